// Hands out the entries of a prefix group one by one. At most one batch per primary is buffered, and the batches take
// turns.

import type { Connection } from '../client/connection.js'
import { Answers } from './answers.js'
import { ConsumerCommands } from './consumer-commands.js'
import type { Delivery } from './delivery.js'
import { Entry } from './entry.js'
import { Leases } from './leases.js'
import type { AnyPayload } from './payload.js'
import { checkSource, newConsumerName, Reads } from './reads.js'
import type { ReaderOptions } from './reads.js'
import { RenewedConnection } from './renewed-connection.js'
import { untraced } from './tracing.js'
import { reviewOptions } from './unknown-options.js'
import { WarningEvents } from './warning-events.js'

export interface ReaderEvents {
  /** A request failed. The reader goes on. */
  error: Error
}

interface Batch {
  /** The next one is last. */
  readonly deliveries: Delivery[]
  readonly taken: () => void
}

const COUNT = 16
const CLOSE_MS = 3000
const OPTION_NAMES = ['redis', 'key', 'prefix', 'group', 'consumer', 'count', 'refreshMs']

export class PrefixReader<Payload = AnyPayload>
  extends WarningEvents<ReaderEvents>
  implements AsyncIterable<Entry<Payload>>
{
  readonly consumer: string
  readonly #answers: Answers
  readonly #leases: Leases
  readonly #reads: Reads
  readonly #batches: Batch[] = []
  readonly #takers: ((entry: Entry<Payload> | undefined) => void)[] = []
  #isStarted = false
  #stopped: Promise<void> | undefined

  /** Reading begins at the first call of next(). @throws UsageError */
  constructor(options: ReaderOptions) {
    super()
    checkSource(options)
    if (new.target === PrefixReader) reviewOptions('PrefixReader', options, OPTION_NAMES)
    const { redis, group, consumer = newConsumerName(), count = COUNT } = options
    this.consumer = consumer
    const connection = untraced(() => new RenewedConnection(redis))
    this.#answers = new Answers(new ConsumerCommands(connection, group, consumer), false, {
      error: error => this.emit('error', error),
      confirmed: () => this.#reads.confirmed(),
    })
    this.#leases = new Leases(this.#answers, Infinity)
    untraced(() => this.#leases.follow(Infinity))
    this.#reads = new Reads({ ...options }, this.#answers, this.#leases, {
      wanted: () => count,
      take: read => this.#offer(read),
    })
  }

  /** The one on which entries are acknowledged. */
  get connection(): Connection {
    return this.#answers.commands.connection.current
  }

  /** Waits for an entry. Undefined once the reader is stopped. Calls may overlap. */
  next(): Promise<Entry<Payload> | undefined> {
    if (this.#reads.isStopped) return Promise.resolve(undefined)
    if (!this.#isStarted) untraced(() => this.#reads.start())
    this.#isStarted = true
    return new Promise(resolve => {
      this.#takers.push(resolve)
      this.#handOut()
    })
  }

  /** Leaving the loop does not close the reader. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Entry<Payload>, void> {
    for (let entry = await this.next(); entry !== undefined; entry = await this.next()) yield entry
  }

  /** Ends reading, and gives back what was fetched ahead. Entries that were handed out can still be acknowledged. */
  stop(): Promise<void> {
    this.#stopped ??= this.#reads.stop()
    for (const take of this.#takers.splice(0)) take(undefined)
    for (const { taken } of this.#batches.splice(0)) taken()
    return this.#stopped
  }

  /** As stop(), and closes the connections. */
  async close(): Promise<void> {
    await this.stop()
    await this.#answers.drain(CLOSE_MS)
    this.#leases.stop()
    this.#answers.close()
  }

  /** Resolves when all deliveries are handed out or given back. */
  async #offer(deliveries: Delivery[]): Promise<void> {
    deliveries.reverse()
    if (deliveries.length > 0 && !this.#reads.isStopped) {
      await new Promise<void>(taken => {
        this.#batches.push({ deliveries, taken })
        this.#handOut()
      })
    }
    await this.#answers.giveBack(deliveries.reverse())
  }

  #handOut(): void {
    while (this.#takers.length > 0 && this.#batches.length > 0) {
      const batch = this.#batches.shift()!
      const delivery = batch.deliveries.pop()!
      if (delivery.start()) this.#takers.shift()!(Entry.of(this.#answers, delivery))
      if (batch.deliveries.length > 0) this.#batches.push(batch)
      else batch.taken()
    }
  }
}
