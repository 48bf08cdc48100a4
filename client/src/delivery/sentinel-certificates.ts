// Finds out whether certificates keep a client from all its sentinels. ioredis discards the errors that would tell.

import { errorMonitor } from 'node:events'
import type { Redis, SentinelAddress } from 'ioredis'
import { isCertificateError } from './error-kinds.js'

type Address = Partial<SentinelAddress>

/** Private members of ioredis 5 and 6, which an application's own `Connector` may lack. */
interface Connector {
  readonly sentinelIterator?: { readonly sentinels: readonly Address[] }
  connectToSentinel?(address: Address, ...rest: unknown[]): Redis
}

const watched = new WeakMap<Redis, SentinelCertificates>()

export class SentinelCertificates {
  #count = 0
  readonly #connector: Connector
  /** The latest refusal of each sentinel. */
  readonly #refusals = new WeakMap<Address, { readonly error: Error; readonly number: number }>()

  private constructor(private readonly client: Redis) {
    const connector = (this.#connector = (client as unknown as { connector: Connector }).connector)
    const connect = connector.connectToSentinel?.bind(connector)
    if (connect === undefined) return
    connector.connectToSentinel = (address, ...rest) =>
      connect(address, ...rest).on(errorMonitor, (error: Error) => {
        if (isCertificateError(error)) this.#refusals.set(address, { error, number: ++this.#count })
      })
  }

  /** The number of refusals so far. */
  get count(): number {
    return this.#count
  }

  static of(client: Redis): SentinelCertificates {
    return watched.getOrInsertComputed(client, () => new SentinelCertificates(client))
  }

  /** Undefined unless the client has no primary, and has refused every sentinel after the first `count` refusals. */
  errorSince(count: number): Promise<Error> | undefined {
    const refusals = this.#connector.sentinelIterator?.sentinels.map(address => this.#refusals.get(address)) ?? []
    const areAllRefused = refusals.length > 0 && refusals.every(one => one !== undefined && one.number > count)
    return areAllRefused && this.client.status !== 'ready' ? Promise.resolve(refusals[0]!.error) : undefined
  }
}
