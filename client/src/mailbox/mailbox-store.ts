// The mailboxes themselves: what every backend offers. The contract is client/test/mailbox/contract.

import type { RedisClient } from '../common/redis-client.js'
import type { Cursor } from './cursor.js'
import type { DispatchLog } from './dispatch-log.js'
import type { EventGroup, MailboxEvent } from './event-group.js'
import { CursorExpired, ForeignEpoch, Malformed } from './mailbox-error.js'
import type { MailboxError } from './mailbox-error.js'
import { beforeEpoch, endOfEpoch, epochOf, formatSeq, maxSeq } from './mailbox-seq.js'
import type { MailboxSeq } from './mailbox-seq.js'
import type { MaterializerCounts, MaterializerOptions } from './materializer.js'
import type { OwnerProgress } from './owner-progress.js'

export const SCAN_LIMIT_MAX = 10_000
const EPOCHS_AT_ONCE = 64

/**
 * 'replayed': the same group again, nothing changed; 'replaced': another group of the same record and day took its
 * place; 'expired': its day is over, only the gap boundary moved; 'trimmed': it was truncated, nothing changed.
 */
export type AppendOutcome = 'appended' | 'replayed' | 'replaced' | 'expired' | 'trimmed'

/** One mailbox: a user's events of one epoch in one shard. */
export interface MailboxPlace {
  readonly shard: number
  readonly user: string
  readonly epoch: number
}

/** What became of a record on the hot path; with the last three nothing was written. */
export type FreshOutcome = AppendOutcome | 'duplicate' | 'past' | 'gap' | 'diverged'

/** A record with one recipient. */
export interface FreshRecord {
  readonly group: EventGroup
  readonly epoch: number
  /** W of all lanes as the caller knows it; undefined when they are empty. */
  readonly expectedPrevious: number | undefined
  readonly dispatchId: string
}

export interface Retention {
  /** Greatest sequence that has expired; a cursor below it may have crossed a gap. */
  readonly gapBoundary: MailboxSeq | undefined
  /** Greatest sequence that truncation may have removed. */
  readonly trimWatermark: MailboxSeq | undefined
  /** Days with events, ascending. */
  readonly activeDays: readonly number[]
}

export type Boundaries = Omit<Retention, 'activeDays'>

export interface RangeRequest extends MailboxPlace {
  /** Exclusive; beforeEpoch(epoch) for everything. */
  readonly afterSeq: MailboxSeq
  /** Inclusive. Not above what is durably whole: the watermark of the user's lane. */
  readonly upTo: MailboxSeq
  /** Events; a group is never cut, so that one larger group may exceed it. */
  readonly limit: number
  /** Losses up to here do not refuse the scan, which returns the events that are left. */
  readonly knownGap?: MailboxSeq | undefined
}

export interface ScannedEvent extends MailboxEvent {
  readonly seq: MailboxSeq
}

export interface RangePage {
  /** Ascending by sequence and ordinal; groups whole. */
  readonly events: readonly ScannedEvent[]
  /** Everything up to this is in `events` or was never there. */
  readonly covered: MailboxSeq
}

export interface PullWait {
  /** How long to wait for an event, at least 1. */
  readonly blockMs: number
  /** A connection to the same server, busy while the pull waits. In another database or prefix, the pull polls. */
  readonly client: RedisClient
}

export interface LaneRequest extends Omit<RangeRequest, 'upTo' | 'knownGap'> {
  readonly epochId?: string | undefined
  readonly wait?: PullWait | undefined
}

export interface LanePage extends RangePage {
  /** The watermark of the user's lane. */
  readonly watermark: MailboxSeq
}

/** The work of an owner in one epoch. */
export interface CopyTask {
  readonly log: DispatchLog
  readonly shard: number
  readonly epoch: number
  /** The most records of one step. */
  readonly batch: number
  /** The lanes whose users a split has moved away. */
  readonly movedLanes: ReadonlySet<number>
  readonly options: MaterializerOptions
  readonly counts: MaterializerCounts
  readonly progress: OwnerProgress
}

/** A way of copying a log into the mailboxes. */
export interface LogCopier {
  /** Copies the next records, and notes that in the task's progress. Resolves with their number. */
  step(): Promise<number>
  /** Waits a moment for the next record, on a connection of its own. False if it could not wait. */
  wait?(): Promise<boolean>
  /** Ends a wait and closes its connection. A later wait opens another. */
  close?(): void
}

export interface FeedMember {
  readonly user: string
  readonly cursor: Cursor
}

export interface FeedListener<Member> {
  /** Whole groups up to the watermark. The listener moves the member's cursor past them, or deletes the member. */
  onEvents(member: Member, events: readonly ScannedEvent[]): void
  /** The feed no longer has the member, which has had all events up to `covered`. A pull finds out why. */
  onDropped(member: Member, covered?: MailboxSeq): void
  /** The feed no longer has the member, and could never serve it. */
  onFailed(member: Member, error: unknown): void
  onError(error: unknown): void
}

/** The events of many mailboxes, as they become visible. */
export interface Feed<Member> {
  /** False if the feed cannot serve this member now. */
  add(member: Member): boolean
  delete(member: Member): void
  close(): void
}

export interface EraseRequest {
  readonly shard: number
  readonly user: string
  /** By default, the log with the back end's server and prefix, or else that of the shard's owner in this process. */
  readonly log?: DispatchLog
}

export interface Erasure {
  /** False if no log was found, or if the log has no `eraseUser`. It may then still hold the user's events. */
  readonly isLogErased: boolean
}

/** What owners and sweeps need to remove expired data. */
export interface StoreUpkeep {
  /** Tells apart the shards that lie on different servers. */
  serverOf?(shard: number): string
  /** By the store's clock, events with an earlier time have expired. */
  expiredBeforeMs(shard: number): Promise<number>
  /** The stored mailboxes of a shard or of all shards, a few at a time. */
  places(shard?: number): AsyncIterable<MailboxPlace[]>
  /** Deletes a mailbox and its boundaries, unless it has an active day, is being rebuilt or is of the last epoch. */
  removeIfIdle(place: MailboxPlace): Promise<void>
}

/** A read that lies between Promote and its repetition; tests put an expiry there. */
export type BetweenReads = () => void | Promise<void>

/** Appends: @throws BadGroup, FutureWindow, DaySpan, Conflict, CorruptEntry, UnknownFormat, Fenced, ShardNotOpen */
export interface MailboxStore {
  append(group: EventGroup, epoch: number): Promise<AppendOutcome>
  /** Many in one go, each for itself; users should differ, see Materializer. */
  appendAll(groups: readonly EventGroup[], epoch: number): Promise<(AppendOutcome | MailboxError)[]>
  /**
   * The hot path: append, deduplicate and move the watermark of all lanes in one step, in the order given; a refusal
   * makes those behind it answer 'gap'.
   */
  materializeFresh(records: readonly FreshRecord[]): Promise<(FreshOutcome | MailboxError)[]>
  /** The store's own way of copying this log, if it has one. It leaves to `general` what it cannot copy. */
  openCopier?(task: CopyTask, general: LogCopier): LogCopier | undefined
  /** @throws ForeignEpoch, CursorExpired, CorruptEntry, UnknownFormat */
  rangeScan(request: RangeRequest): Promise<RangePage>
  /**
   * A scan up to the watermark of the user's lane, in one round trip. Undefined when the shard is in another epoch, or
   * when reading the watermarks and calling rangeScan would throw or needs another layout.
   */
  readLane?(request: LaneRequest): Promise<LanePage | undefined>
  openFeed?<Member extends FeedMember>(listener: FeedListener<Member>): Feed<Member>
  /** Folds what has expired into the gap boundary. @throws CorruptEntry, UnknownFormat; then nothing is half done */
  promote(place: MailboxPlace): Promise<Retention>
  /** The mailboxes of all shards that keep expired days until promote() is called, a few at a time. */
  placesToSweep?(): AsyncIterable<MailboxPlace[]>
  /** Removes the user's events below `before`, in earlier epochs too. Answers the highest trim watermark. */
  truncateBefore(place: MailboxPlace, before: MailboxSeq): Promise<MailboxSeq | undefined>
  /** Removes the user's events from the shard's log and from all its epochs. Call it again if it fails. */
  eraseUser(request: EraseRequest): Promise<Erasure>
  readonly upkeep?: StoreUpkeep
  /**
   * Forgets a damaged mailbox, so that the log can be replayed into it, and raises the gap boundary to `lost`. Scans
   * cover nothing until `finish()`. `ownerEpoch`: the fence.
   */
  openRebuild(place: MailboxPlace, ownerEpoch: number, lost?: MailboxSeq): Promise<Rebuild>
}

export interface Rebuild {
  /** The highest sequence the mailbox had before it was emptied, if known. */
  readonly highest: MailboxSeq | undefined
  /** Opens the mailbox to readers. False if another rebuild has begun since. */
  finish(): Promise<boolean>
}

export function placeName(place: { readonly shard: number; readonly user: string }): string {
  return `shard ${place.shard}, user ${place.user}`
}

/** @throws ForeignEpoch if an owner of `epoch` cannot write the group, because that is of a later epoch */
export function checkNotAfter(group: EventGroup, epoch: number): void {
  if (epochOf(group.seq) > epoch)
    throw new ForeignEpoch(`${placeName(group)}: ${formatSeq(group.seq)} is of an epoch after ${epoch}`)
}

/** What a scan can be refused for before anything is read; true when there is nothing to read. */
export function isEmptyRange(request: RangeRequest): boolean {
  const { afterSeq, upTo, epoch, limit } = request
  const isStart = afterSeq === beforeEpoch(epoch)
  if ((!isStart && epochOf(afterSeq) !== epoch) || epochOf(upTo) !== epoch) {
    throw new ForeignEpoch(`the range ${afterSeq.toString(16)} to ${upTo.toString(16)} is not of epoch ${epoch}`)
  }
  if (!Number.isSafeInteger(limit) || limit < 1 || limit > SCAN_LIMIT_MAX) {
    throw new Malformed(`the limit of a scan is 1 to ${SCAN_LIMIT_MAX}, not ${limit}`)
  }
  return upTo <= afterSeq
}

/** `truncateBefore`, from a function that truncates the mailbox of one epoch. @throws ForeignEpoch, Malformed */
export async function truncateEpochs(
  place: MailboxPlace,
  before: MailboxSeq,
  truncate: MailboxStore['truncateBefore'],
): Promise<MailboxSeq | undefined> {
  if (typeof place.user !== 'string' || typeof before !== 'bigint') {
    throw new Malformed('a truncation needs a user and a sequence')
  }
  if (epochOf(before) !== place.epoch) throw new ForeignEpoch(`${before.toString(16)} is not of epoch ${place.epoch}`)
  let trim: MailboxSeq | undefined
  // The epoch of `before` comes last, so a failure hides no event that it has left behind.
  for (let from = 1; from < place.epoch; from += EPOCHS_AT_ONCE) {
    const epochs = Array.from({ length: Math.min(EPOCHS_AT_ONCE, place.epoch - from) }, (_, i) => from + i)
    const trims = await Promise.all(epochs.map(epoch => truncate({ ...place, epoch }, endOfEpoch(epoch))))
    trim = trims.findLast(found => found !== undefined) ?? trim
  }
  return (await truncate(place, before)) ?? trim
}

/** The greatest sequence that may be gone; undefined when nothing is. */
export function lostUpTo({ gapBoundary, trimWatermark }: Boundaries): MailboxSeq | undefined {
  if (gapBoundary === undefined || trimWatermark === undefined) return gapBoundary ?? trimWatermark
  return maxSeq(gapBoundary, trimWatermark)
}

/** @throws CursorExpired when something behind `afterSeq` and `knownGap` may be gone */
export function checkCursor({ afterSeq, knownGap = afterSeq }: RangeRequest, retention: Boundaries): void {
  const lost = lostUpTo(retention)
  if (lost !== undefined && maxSeq(afterSeq, knownGap) < lost) throw new CursorExpired(lost)
}

/** The first `limit` events, but whole groups and at least one; `complete`: nothing else lies in the range. */
export function pageOf(events: readonly ScannedEvent[], request: RangeRequest, complete: boolean): RangePage {
  let end = events.length
  if (end > request.limit) {
    end = request.limit
    while (end > 0 && events[end - 1].seq === events[end].seq) end--
    if (end === 0) while (end < events.length && events[end].seq === events[0].seq) end++
  }
  const taken = events.slice(0, end)
  const isAll = complete && end === events.length
  return { events: taken, covered: isAll ? request.upTo : taken[taken.length - 1].seq }
}
