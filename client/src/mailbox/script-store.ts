// What redis-store and streams-store share: everything but where the events lie.
// Identity, days and boundaries are the same keys and scripts in both (lua/mailbox/_retention.lua).

import type { ScriptArgument } from '../common/lua-scripts.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { checkedEvents, DAY_S, RETENTION_S_MAX } from './event-group.js'
import type { EventGroup, MailboxEvent } from './event-group.js'
import { runInBatches } from './fresh-batches.js'
import { CorruptEntry, errorFromReply, ForeignEpoch, Malformed, UnknownFormat } from './mailbox-error.js'
import type { MailboxError } from './mailbox-error.js'
import { MailboxKeys } from './mailbox-keys.js'
import { epochOf, formatSeq, logOffsetOf, mailboxSeq, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { isDamage, MailboxScripts, outcomesOf, textOf } from './mailbox-scripts.js'
import type { MailboxCall } from './mailbox-scripts.js'
import { checkCursor, isEmptyRange, pageOf, placeName, truncateEpochs } from './mailbox-store.js'
import type {
  AppendOutcome,
  BetweenReads,
  EraseRequest,
  Erasure,
  FreshOutcome,
  FreshRecord,
  MailboxPlace,
  MailboxStore,
  RangePage,
  RangeRequest,
  Rebuild,
  Retention,
  ScannedEvent,
} from './mailbox-store.js'
import { startRebuild } from './script-rebuild.js'
import { ServerUpkeep } from './server-upkeep.js'

export interface StoreOptions {
  readonly keys?: MailboxKeys
  /** Seconds from the beginning of the UTC day of created_at until its bucket expires; 1 to 31 days' worth. */
  readonly retentionS: number
  /** For tests: how far the scripts' clock runs ahead of the server's; 0. */
  readonly clockAheadS?: () => number
  /** For tests: called between the two Promotes of a scan, before the read. */
  readonly betweenReads?: BetweenReads
}

interface ActiveDay {
  readonly day: number
  readonly max: MailboxSeq
}

export interface Promoted extends Retention {
  readonly days: readonly ActiveDay[]
  /** Changes with each rebuild; negative during one. */
  readonly rebuildId: number
}

/** What one read gave: events in order, and whether the range holds no others. */
export interface Slice {
  readonly events: readonly ScannedEvent[]
  readonly complete: boolean
}

export abstract class ScriptStore implements MailboxStore {
  readonly upkeep: ServerUpkeep
  protected readonly connection: Connection
  protected readonly keys: MailboxKeys
  readonly #scripts: MailboxScripts
  readonly #retentionS: number
  readonly #aheadS: () => number
  readonly #betweenReads: BetweenReads | undefined

  constructor(client: RedisClient, options: StoreOptions) {
    this.connection = Connection.borrow(client)
    this.keys = options.keys ?? new MailboxKeys()
    this.#scripts = new MailboxScripts(client)
    this.#retentionS = checkedRetention(options.retentionS)
    this.#aheadS = options.clockAheadS ?? (() => 0)
    this.#betweenReads = options.betweenReads
    this.upkeep = new ServerUpkeep(client, this.keys, this.#retentionS, this.#aheadS, 4)
  }

  protected abstract readonly layout: 'buckets' | 'stream'
  /** The key a group of `day` is written to. */
  protected abstract eventsKey(place: MailboxPlace, day: number): string
  /** The words of one event for _append.lua. */
  protected abstract eventWords(seq: MailboxSeq, event: MailboxEvent): ScriptArgument[]
  /** Reads (afterSeq, upTo] with about `count` events, then runs `second` in the same pipeline. */
  protected abstract read(request: RangeRequest, days: readonly ActiveDay[], count: number): Promise<Slice>

  async append(group: EventGroup, epoch: number): Promise<AppendOutcome> {
    return textOf(await this.#scripts.run(this.#appendCall(group, epoch), placeName(group))) as AppendOutcome
  }

  async appendAll(groups: readonly EventGroup[], epoch: number): Promise<(AppendOutcome | MailboxError)[]> {
    if (groups.length === 0) return []
    const calls = groups.map(group => this.#appendCall(group, epoch))
    return outcomesOf(await this.#scripts.runAll(calls, 'mailbox'))
  }

  async materializeFresh(records: readonly FreshRecord[]): Promise<(FreshOutcome | MailboxError)[]> {
    if (records.length === 0) return []
    const calls = records.map(record => this.#freshCall(record))
    return outcomesOf(await runInBatches(this.#scripts, calls, 'mailbox'))
  }

  async rangeScan(request: RangeRequest): Promise<RangePage> {
    const nothing: RangePage = { events: [], covered: request.afterSeq }
    if (isEmptyRange(request)) return nothing
    const before = await this.#promote(request)
    checkCursor(request, before)
    if (before.rebuildId < 0) return nothing
    await this.#betweenReads?.()
    for (let count = request.limit + 1; ; count *= 4) {
      const slice = await this.read(request, before.days, count).catch((error: unknown) => {
        throw errorFromReply(error, placeName(request))
      })
      const after = await this.#promote(request)
      checkCursor(request, after)
      if (after.rebuildId !== before.rebuildId) return nothing
      const upTo = slice.complete ? request.upTo : (slice.events.at(-1)?.seq ?? request.afterSeq)
      // An erasure may have removed the days meanwhile.
      const days = before.days.filter(({ day }) => after.days.some(kept => kept.day === day))
      await this.#checkMaxima({ ...request, upTo }, days, slice.events)
      // A slice without one whole group is read again, larger.
      if (slice.complete || slice.events.length > 0) return pageOf(slice.events, request, slice.complete)
    }
  }

  async promote(place: MailboxPlace): Promise<Retention> {
    const { days, gapBoundary, trimWatermark } = await this.#promote(place)
    return { gapBoundary, trimWatermark, activeDays: days.map(({ day }) => day).sort((a, b) => a - b) }
  }

  /** A mailbox without an active day has no such key. */
  placesToSweep(): AsyncIterable<MailboxPlace[]> {
    return this.upkeep.scan(['days'])
  }

  eraseUser(request: EraseRequest): Promise<Erasure> {
    return this.upkeep.eraseUser(this, request)
  }

  truncateBefore(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    return truncateEpochs(place, before, this.truncateEpoch.bind(this))
  }

  async truncateEpoch(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    const offset = logOffsetOf(before)
    const { names: keys, bucketSuffix } = this.keys.mailbox(place, this.layout === 'stream')
    const args = [epochDigits(place.epoch), this.#aheadS(), offset, before.toString(), bucketSuffix]
    const call: MailboxCall = { script: 'truncate_before', keys, args }
    return seqAt(place.epoch, Number(await this.#scripts.run(call, placeName(place))))
  }

  async openRebuild(place: MailboxPlace, ownerEpoch: number, lost?: MailboxSeq): Promise<Rebuild> {
    const days = await this.connection
      .send<Buffer[]>('ZRANGE', this.#identityKeys(place)[1], -1, -1)
      .catch(noneIfDamaged)
    for (const day of days) await this.#checkLayout(place, Number(String(day)))
    const request = { place, ownerEpoch, layout: this.layout, aheadS: this.#aheadS(), lost }
    return startRebuild(this.#scripts, this.keys, request)
  }

  async #promote(place: MailboxPlace): Promise<Promoted> {
    const args = [epochDigits(place.epoch), this.#aheadS()]
    const call: MailboxCall = { script: 'promote', keys: this.#identityKeys(place), args }
    const reply = (await this.#scripts.run(call, placeName(place))) as number[]
    const days: ActiveDay[] = []
    for (let i = 3; i < reply.length; i += 3) {
      days.push({ day: reply[i], max: mailboxSeq(place.epoch, reply[i + 1]) })
    }
    return {
      gapBoundary: seqAt(place.epoch, reply[0]),
      trimWatermark: seqAt(place.epoch, reply[1]),
      activeDays: [],
      rebuildId: reply[2],
      days,
    }
  }

  /** The greatest group that each day proves must have been read: a bucket that vanished alone is damage. */
  async #checkMaxima(
    request: RangeRequest,
    days: readonly ActiveDay[],
    events: readonly ScannedEvent[],
  ): Promise<void> {
    const found = new Set(events.map(event => event.seq))
    for (const { day, max } of days) {
      if (max > request.afterSeq && max <= request.upTo && !found.has(max)) {
        await this.#checkLayout(request, day)
        throw new CorruptEntry(`${placeName(request)}: day ${day} proves ${formatSeq(max)}, which is gone`)
      }
    }
  }

  /** Both layouts have retention format 4, so only the keys of the events tell them apart. @throws UnknownFormat */
  async #checkLayout(place: MailboxPlace, day: number): Promise<void> {
    const { shard, epoch, user } = place
    const [members, entries] = await Promise.all([
      this.connection.send<unknown[]>('ZRANGE', this.keys.bucket(shard, epoch, day, user), 0, 0).catch(noneIfDamaged),
      this.connection
        .send<unknown[]>('XRANGE', this.keys.stream(shard, epoch, user), '-', '+', 'COUNT', 1)
        .catch(noneIfDamaged),
    ])
    const [own, other] = this.layout === 'stream' ? [entries, members] : [members, entries]
    if (own.length > 0 || other.length === 0) return
    const backEnd = this.layout === 'stream' ? 'redisMailbox' : 'streamsMailbox'
    throw new UnknownFormat(`${placeName(place)}: the mailbox was written by ${backEnd}`)
  }

  #appendCall(group: EventGroup, epoch: number): MailboxCall {
    const { place, day, words } = this.#words(group)
    if (place.epoch > epoch) {
      throw new ForeignEpoch(`${placeName(group)}: ${formatSeq(group.seq)} is of an epoch after ${epoch}`)
    }
    const [meta, days, index] = this.#identityKeys(place)
    const keys = [this.keys.watermarks(group.shard), meta, days, index, this.eventsKey(place, day)]
    return { script: 'append_event_group', keys, args: [epoch, ...words] }
  }

  #freshCall(record: FreshRecord): MailboxCall {
    const { group, epoch, expectedPrevious, dispatchId } = record
    const { place, day, words } = this.#words(group)
    if (place.epoch !== epoch) throw new ForeignEpoch(`${placeName(group)}: the record is not of epoch ${epoch}`)
    const [meta, days, index] = this.#identityKeys(place)
    return {
      script: 'materialize_fresh_single_recipient',
      keys: [
        this.keys.watermarks(group.shard),
        this.keys.dispatches(group.shard),
        meta,
        days,
        index,
        this.eventsKey(place, day),
        this.keys.earlierDispatches(group.shard),
      ],
      args: [epoch, expectedPrevious ?? '', logOffsetOf(group.seq), dispatchId, ...words],
    }
  }

  #words(group: EventGroup): { place: MailboxPlace; day: number; words: ScriptArgument[] } {
    const { day, events } = checkedEvents(group)
    const place = { shard: group.shard, user: group.user, epoch: epochOf(group.seq) }
    const isStream = this.layout === 'stream'
    const words: ScriptArgument[] = [
      formatSeq(group.seq),
      isStream ? group.seq.toString() : '',
      isStream ? (group.seq - 1n).toString() : '',
      day,
      this.#retentionS,
      this.#aheadS(),
      this.layout,
    ]
    for (const event of events) words.push(...this.eventWords(group.seq, event))
    return { place, day, words }
  }

  #identityKeys({ shard, epoch, user }: MailboxPlace): string[] {
    const { keys } = this
    const identity = [keys.meta(shard, epoch, user), keys.days(shard, epoch, user), keys.index(shard, epoch, user)]
    return this.layout === 'stream' ? [...identity, keys.stream(shard, epoch, user)] : identity
  }
}

/** Returns at least two days: expiry counts from the start of an event's day, and every event must stay for a day. */
export function checkedRetention(retentionS: number): number {
  if (!Number.isSafeInteger(retentionS) || retentionS < DAY_S || retentionS > RETENTION_S_MAX) {
    throw new Malformed(`retentionS must be ${DAY_S} to ${RETENTION_S_MAX}, since events expire a whole day at a time`)
  }
  return Math.max(retentionS, 2 * DAY_S)
}

/** A damaged key has no items. */
function noneIfDamaged(error: unknown): never[] {
  if (isDamage(error)) return []
  throw error
}

function epochDigits(epoch: number): string {
  return epoch.toString(16).padStart(4, '0')
}
