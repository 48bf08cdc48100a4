// What the stores on a server share: finding, emptying and removing whole mailboxes, whichever of them has written one.

import { randomInt } from 'node:crypto'
import { systemClock } from 'millrace-shared/clock'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { eraseUser } from './erase-user.js'
import type { TrimMark } from './erase-user.js'
import { dayOf, expiredBeforeMs, SPAN_DAYS_MAX } from './event-group.js'
import type { ServerMailboxOptions } from './mailbox-backend.js'
import { MailboxKeys } from './mailbox-keys.js'
import { isDamage, runScript } from './mailbox-scripts.js'
import type { MailboxCall } from './mailbox-scripts.js'
import { logOffsetOf, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { placeName, truncateEpochs } from './mailbox-store.js'
import type { EraseRequest, Erasure, MailboxPlace, MailboxStore, Rebuild, StoreUpkeep } from './mailbox-store.js'
import { checkedRetention } from './options.js'
import { RedisRegistry } from './redis-registry.js'
import { RedisWatermarks } from './redis-watermarks.js'
import { StreamDispatchLog } from './stream-dispatch-log.js'

const SCAN_COUNT = 500

export abstract class ServerStore implements StoreUpkeep {
  readonly upkeep: StoreUpkeep = this
  protected readonly keys: MailboxKeys
  protected readonly connection: Connection
  protected readonly options: ServerMailboxOptions
  protected abstract readonly layout: 'buckets' | 'stream' | 'commands'

  constructor(client: RedisClient, options: ServerMailboxOptions) {
    this.keys = new MailboxKeys(options.keyPrefix)
    this.connection = Connection.borrow(client)
    this.options = { ...options, retentionS: checkedRetention(options.retentionS) }
  }

  abstract truncateEpoch(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined>

  protected get aheadS(): number {
    return this.options.clockAheadS?.() ?? 0
  }

  /** The retention format that this store writes. */
  get #format(): 4 | 5 {
    return this.layout === 'commands' ? 5 : 4
  }

  protected run(call: MailboxCall, place: { readonly shard: number; readonly user: string }): Promise<unknown> {
    return runScript(this.connection.client, call, placeName(place))
  }

  truncateBefore(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    return truncateEpochs(place, before, this.truncateEpoch.bind(this))
  }

  async openRebuild(place: MailboxPlace, ownerEpoch: number, lost?: MailboxSeq): Promise<Rebuild> {
    const { names, bucketSuffix } = this.keys.mailbox(place, this.layout !== 'buckets')
    const id = randomInt(1, 2 ** 47)
    const lostOffset = lost === undefined ? -1 : logOffsetOf(lost)
    const keys = [this.keys.watermarks(place.shard), ...names]
    const args = [ownerEpoch, epochDigits(place.epoch), this.aheadS, bucketSuffix, id, lostOffset, this.#format]
    const finish: MailboxCall = { script: 'finish_rebuild', keys: [names[0]], args: [id] }
    return {
      highest: seqAt(place.epoch, Number(await this.run({ script: 'begin_rebuild', keys, args }, place))),
      finish: async () => Number(await this.run(finish, place)) === 1,
    }
  }

  /** Only a mailbox of retention format 4 with an active day has such a key. In format 5 a stream expires by itself. */
  placesToSweep(): AsyncIterable<MailboxPlace[]> {
    return this.#scan(['days'])
  }

  serverOf(shard: number): string {
    return this.connection.primaryAddress(this.keys.registry(shard))
  }

  async expiredBeforeMs(shard: number): Promise<number> {
    return expiredBeforeMs(await this.#nowS(shard), this.options.retentionS)
  }

  async #nowS(shard: number): Promise<number> {
    const [nowS] = await this.connection.textAt<string[]>(this.keys.registry(shard), 'TIME')
    return Number(nowS) + this.aheadS
  }

  /** Without a mailbox, a device's consumer group leaves a stream that never expires. */
  places(shard?: number): AsyncIterable<MailboxPlace[]> {
    return this.#scan(this.#format === 4 ? ['meta', 'stream'] : ['meta'], shard)
  }

  /** The mailboxes that have a key of one of these kinds. A mailbox may come more than once. */
  async *#scan(kinds: readonly ('days' | 'meta' | 'stream')[], shard?: number): AsyncIterable<MailboxPlace[]> {
    const { connection, keys } = this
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

  eraseUser(this: ServerStore & MailboxStore, request: EraseRequest): Promise<Erasure> {
    const { client } = this.connection
    const { keys } = this
    const registry = new RedisRegistry(client, { keys, clock: systemClock })
    const [watermarks, log] = [new RedisWatermarks(client, keys), new StreamDispatchLog(client, keys.prefix)]
    return eraseUser({ store: this, registry, watermarks, log, remove: this.#erase.bind(this) }, request)
  }

  async #erase(place: MailboxPlace, mark: TrimMark | undefined): Promise<boolean> {
    const { keys } = this
    try {
      return await this.#remove(place, mark ? ['mark', mark.least, mark.end, this.#format] : ['all'])
    } catch (error) {
      if (!isDamage(error)) throw error
    }
    // No script may name a quarantined key, but DEL may.
    const { shard, epoch, user } = place
    const firstDay = dayOf(1000 * (await this.#nowS(shard))) - SPAN_DAYS_MAX - 1
    const buckets = Array.from({ length: 2 * SPAN_DAYS_MAX + 2 }, (_, i) =>
      keys.bucket(shard, epoch, firstDay + i, user),
    )
    await this.connection.send('DEL', keys.mailbox(place).names, buckets)
    return mark !== undefined && this.#remove(place, ['mark', Math.max(mark.least, mark.end), mark.end, this.#format])
  }

  async #remove(place: MailboxPlace, mode: readonly ['idle' | 'all' | 'mark', ...number[]]): Promise<boolean> {
    const { names, bucketSuffix } = this.keys.mailbox(place)
    const keys = [this.keys.registry(place.shard), ...names]
    const args = [place.epoch, this.aheadS, bucketSuffix, ...mode]
    return Number(await this.run({ script: 'remove_mailbox', keys, args }, place)) === 1
  }
}

export function epochDigits(epoch: number): string {
  return epoch.toString(16).padStart(4, '0')
}
