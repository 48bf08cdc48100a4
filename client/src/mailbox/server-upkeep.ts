// Finds and removes whole mailboxes on a server, whichever back end has written them.

import { systemClock } from '../shared/clock.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { eraseUser } from './erase-user.js'
import type { TrimMark } from './erase-user.js'
import { dayOf, expiredBeforeMs, SPAN_DAYS_MAX } from './event-group.js'
import type { MailboxKeys } from './mailbox-keys.js'
import { isDamage, MailboxScripts } from './mailbox-scripts.js'
import { placeName } from './mailbox-store.js'
import type { Erasure, EraseRequest, MailboxPlace, MailboxStore, StoreUpkeep } from './mailbox-store.js'
import { RedisRegistry } from './redis-registry.js'
import { RedisWatermarks } from './redis-watermarks.js'
import { StreamDispatchLog } from './stream-dispatch-log.js'

const SCAN_COUNT = 500

export class ServerUpkeep implements StoreUpkeep {
  readonly #connection: Connection

  /** @param format the retention format that the back end writes */
  constructor(
    client: RedisClient,
    private readonly keys: MailboxKeys,
    private readonly retentionS: number,
    private readonly aheadS: () => number,
    private readonly format: 4 | 5,
  ) {
    this.#connection = Connection.borrow(client)
  }

  serverOf(shard: number): string {
    return this.#connection.primaryAddress(this.keys.registry(shard))
  }

  async expiredBeforeMs(shard: number): Promise<number> {
    return expiredBeforeMs(await this.#nowS(shard), this.retentionS)
  }

  async #nowS(shard: number): Promise<number> {
    const [nowS] = await this.#connection.textAt<string[]>(this.keys.registry(shard), 'TIME')
    return Number(nowS) + this.aheadS()
  }

  /** Without a mailbox, a device's consumer group leaves a stream that never expires. */
  places(shard?: number): AsyncIterable<MailboxPlace[]> {
    return this.scan(this.format === 4 ? ['meta', 'stream'] : ['meta'], shard)
  }

  /** The mailboxes that have a key of one of these kinds. A mailbox may come more than once. */
  async *scan(kinds: readonly ('days' | 'meta' | 'stream')[], shard?: number): AsyncIterable<MailboxPlace[]> {
    const connection = this.#connection
    const { keys } = this
    const head = `${connection.keyPrefix}${keys.prefix}mb`
    const initials = kinds.map(([first]) => first).join('')
    const pattern = `${head.replace(/[*?[\]\\]/g, '\\$&')}[${initials}]*:{${shard ?? '*'}}:*`
    const match = ['MATCH', pattern, 'COUNT', SCAN_COUNT]
    const name = new RegExp(`^(?:${kinds.join('|')}):\\{(${shard ?? '\\d+'})\\}:(\\d+):(.+)$`, 's')
    // A cluster knows its nodes only once it has answered.
    await connection.send('EXISTS', keys.registry(shard ?? 0))
    const home = shard === undefined ? undefined : connection.nodeOf(keys.registry(shard))
    for (const node of home === undefined ? connection.primaries() : [home]) {
      for (let cursor: string | undefined; cursor !== '0';) {
        const [next, found] = await node.text<[string, string[]]>('SCAN', cursor ?? 0, match)
        cursor = next
        yield found.flatMap(key => {
          const parts = name.exec(key.slice(head.length))
          return parts === null ? [] : { shard: Number(parts[1]), epoch: Number(parts[2]), user: parts[3] }
        })
      }
    }
  }

  async removeIfIdle(place: MailboxPlace): Promise<void> {
    await this.#remove(place, ['idle'])
  }

  eraseUser(store: MailboxStore, request: EraseRequest): Promise<Erasure> {
    const { client } = this.#connection
    const { keys } = this
    const registry = new RedisRegistry(client, { keys, clock: systemClock })
    const [watermarks, log] = [new RedisWatermarks(client, keys), new StreamDispatchLog(client, keys.prefix)]
    return eraseUser({ store, registry, watermarks, log, remove: this.#erase.bind(this) }, request)
  }

  async #erase(place: MailboxPlace, mark: TrimMark | undefined): Promise<boolean> {
    const { keys, format } = this
    try {
      return await this.#remove(place, mark ? ['mark', mark.least, mark.end, format] : ['all'])
    } catch (error) {
      if (!isDamage(error)) throw error
    }
    // No script may name a quarantined key, but DEL may.
    const { shard, epoch, user } = place
    const firstDay = dayOf(1000 * (await this.#nowS(shard))) - SPAN_DAYS_MAX - 1
    const buckets = Array.from({ length: 2 * SPAN_DAYS_MAX + 2 }, (_, i) =>
      keys.bucket(shard, epoch, firstDay + i, user),
    )
    await this.#connection.send('DEL', keys.mailbox(place).names, buckets)
    return mark !== undefined && this.#remove(place, ['mark', Math.max(mark.least, mark.end), mark.end, format])
  }

  async #remove(place: MailboxPlace, mode: readonly ['idle' | 'all' | 'mark', ...number[]]): Promise<boolean> {
    const { keys, aheadS } = this
    const { shard, epoch } = place
    const { names, bucketSuffix } = keys.mailbox(place)
    const args = [epoch, aheadS(), bucketSuffix, ...mode]
    const call = { script: 'remove_mailbox', keys: [keys.registry(shard), ...names], args } as const
    return Number(await new MailboxScripts(this.#connection.client).run(call, placeName(place))) === 1
  }
}
