// What redis-store and streams-store share: everything but where the events lie.
// Identity, days and boundaries are the same keys and scripts in both (lua/mailbox/_retention.lua).

import type { Argument } from '../common/connection.js'
import { checkedEvents } from './event-group.js'
import type { EventGroup, MailboxEvent } from './event-group.js'
import { runInBatches } from './fresh-batches.js'
import { CorruptEntry, errorFromReply, ForeignEpoch, UnknownFormat } from './mailbox-error.js'
import type { MailboxError } from './mailbox-error.js'
import { epochOf, formatSeq, logOffsetOf, mailboxSeq, seqAt } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import { isDamage, outcomesOf, runScripts, textOf } from './mailbox-scripts.js'
import type { MailboxCall } from './mailbox-scripts.js'
import { checkCursor, checkNotAfter, isEmptyRange, pageOf, placeName } from './mailbox-store.js'
import type {
  AppendOutcome,
  Boundaries,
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
import { epochDigits, ServerStore } from './server-store.js'

export interface ActiveDay {
  readonly day: number
  readonly max: MailboxSeq
}

interface Promoted extends Boundaries {
  readonly days: readonly ActiveDay[]
  /** Changes with each rebuild; negative during one. */
  readonly rebuildId: number
}

/** What one read gave: events in order, and whether the range holds no others. */
export interface Slice {
  readonly events: readonly ScannedEvent[]
  readonly complete: boolean
}

export abstract class ScriptStore extends ServerStore implements MailboxStore {
  protected abstract override readonly layout: 'buckets' | 'stream'
  /** The key a group of `day` is written to. */
  protected abstract eventsKey(place: MailboxPlace, day: number): string
  /** The words of one event for _append.lua. */
  protected abstract eventWords(seq: MailboxSeq, event: MailboxEvent): Argument[]
  /** Reads (afterSeq, upTo] with about `count` events, then runs `second` in the same pipeline. */
  protected abstract read(request: RangeRequest, days: readonly ActiveDay[], count: number): Promise<Slice>

  async append(group: EventGroup, epoch: number): Promise<AppendOutcome> {
    return textOf(await this.run(this.#appendCall(group, epoch), group)) as AppendOutcome
  }

  async appendAll(groups: readonly EventGroup[], epoch: number): Promise<(AppendOutcome | MailboxError)[]> {
    if (groups.length === 0) return []
    const calls = groups.map(group => this.#appendCall(group, epoch))
    return outcomesOf(await runScripts(this.connection.client, calls, 'mailbox'))
  }

  async materializeFresh(records: readonly FreshRecord[]): Promise<(FreshOutcome | MailboxError)[]> {
    if (records.length === 0) return []
    const calls = records.map(record => this.#freshCall(record))
    return outcomesOf(await runInBatches(this.connection.client, calls, 'mailbox'))
  }

  async rangeScan(request: RangeRequest): Promise<RangePage> {
    const nothing: RangePage = { events: [], covered: request.afterSeq }
    if (isEmptyRange(request)) return nothing
    const before = await this.#promote(request)
    checkCursor(request, before)
    if (before.rebuildId < 0) return nothing
    await this.options.betweenReads?.()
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

  async truncateEpoch(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined> {
    const { names: keys, bucketSuffix } = this.keys.mailbox(place, this.layout === 'stream')
    const args = [epochDigits(place.epoch), this.aheadS, logOffsetOf(before), before.toString(), bucketSuffix]
    const call: MailboxCall = { script: 'truncate_before', keys, args }
    return seqAt(place.epoch, Number(await this.run(call, place)))
  }

  override async openRebuild(place: MailboxPlace, ownerEpoch: number, lost?: MailboxSeq): Promise<Rebuild> {
    const days = await this.connection
      .send<Buffer[]>('ZRANGE', this.#identityKeys(place)[1], -1, -1)
      .catch(noneIfDamaged)
    for (const day of days) await this.#checkLayout(place, Number(String(day)))
    return super.openRebuild(place, ownerEpoch, lost)
  }

  async #promote(place: MailboxPlace): Promise<Promoted> {
    const args = [epochDigits(place.epoch), this.aheadS]
    const call: MailboxCall = { script: 'promote', keys: this.#identityKeys(place), args }
    const reply = (await this.run(call, place)) as number[]
    const days: ActiveDay[] = []
    for (let i = 3; i < reply.length; i += 3) {
      days.push({ day: reply[i], max: mailboxSeq(place.epoch, reply[i + 1]) })
    }
    const [gap, trim, rebuildId] = reply
    return { gapBoundary: seqAt(place.epoch, gap), trimWatermark: seqAt(place.epoch, trim), rebuildId, days }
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
    const { ownKeys, words } = this.#encode(group)
    checkNotAfter(group, epoch)
    const keys = [this.keys.watermarks(group.shard), ...ownKeys]
    return { script: 'append_event_group', keys, args: [epoch, ...words] }
  }

  #freshCall({ group, epoch, expectedPrevious, dispatchId }: FreshRecord): MailboxCall {
    const { shard, seq } = group
    const { keys } = this
    const { ownKeys, words } = this.#encode(group)
    if (epochOf(seq) !== epoch) throw new ForeignEpoch(`${placeName(group)}: the record is not of epoch ${epoch}`)
    return {
      script: 'materialize_fresh_single_recipient',
      keys: [keys.watermarks(shard), keys.dispatches(shard), ...ownKeys, keys.earlierDispatches(shard)],
      args: [epoch, expectedPrevious ?? '', logOffsetOf(seq), dispatchId, ...words],
    }
  }

  /** The keys and the arguments of a group for _append.lua. */
  #encode(group: EventGroup): { ownKeys: string[]; words: Argument[] } {
    const { day, events } = checkedEvents(group)
    const place = { shard: group.shard, user: group.user, epoch: epochOf(group.seq) }
    const isStream = this.layout === 'stream'
    const words: Argument[] = [
      formatSeq(group.seq),
      isStream ? group.seq.toString() : '',
      isStream ? (group.seq - 1n).toString() : '',
      day,
      this.options.retentionS,
      this.aheadS,
      this.layout,
    ]
    for (const event of events) words.push(...this.eventWords(group.seq, event))
    const ownKeys = this.#identityKeys(place)
    if (!isStream) ownKeys.push(this.eventsKey(place, day))
    return { ownKeys, words }
  }

  #identityKeys({ shard, epoch, user }: MailboxPlace): string[] {
    const { keys } = this
    const identity = [keys.meta(shard, epoch, user), keys.days(shard, epoch, user), keys.index(shard, epoch, user)]
    return this.layout === 'stream' ? [...identity, keys.stream(shard, epoch, user)] : identity
  }
}

/** A damaged key has no items. */
function noneIfDamaged(error: unknown): never[] {
  if (isDamage(error)) return []
  throw error
}
