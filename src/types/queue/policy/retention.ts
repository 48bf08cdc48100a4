// Decides which entries a stream's retention policy removes next, in bounded steps. It changes no data.

import { TIMESTAMP_MIN_MS } from 'millrace-client/shared/clock'
import { compareIds, ID_MAX, ID_MIN, idOf } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { isUnread, reachOf } from '../../stream/groups/unread.js'
import { eachAmong } from '../../stream/id-order.js'
import { jobsOf } from '../accessors.js'
import type { StreamGroup, StreamValue } from '../../stream/stream-value.js'
import { skipUnread } from '../scheduler/unread-runs.js'
import { addedMsOf, isCounter, marksOfStream } from './arrival.js'
import type { ClockSteps } from './clock-steps.js'
import type { StreamSettings } from './stream-policy.js'

/** Removing a prefix reads one page, but each removed page is a record to delete. */
const PREFIX_ENTRIES_MAX = 20_000
const PREFIX_BYTES_MAX = 8 << 20
/** Entries that one step looks up in the pending lists. */
const SCAN_ENTRIES_MAX = 1024
const SCAN_BYTES_MAX = 512 << 10

export interface RetentionStep {
  /** Entries to remove from the front. */
  prefix: number
  /** Finished entries behind one that is spared. */
  holes: StreamId[]
  /** How many of the prefix some group has not read and acknowledged. */
  unfinished: number
  /** The pending entries among the prefix. */
  pending: { group: StreamGroup; ids: StreamId[] }[]
  /** Entries that were examined and stay. */
  spared: number
  /** Where the next step continues, if not at the front. */
  cursor: StreamId | undefined
  more: boolean
  /** When MAXAGE next finds work, unless the stream is written to. Only set by the last step. */
  nextExpiryMs: number
}

export function hasRetention({ maxage, maxlen, maxbytes }: StreamSettings): boolean {
  return (maxage ?? maxlen ?? maxbytes) !== undefined
}

/** The Unix ms from which some entry may be beyond a limit, unless the stream is written to. Opens no group. */
export function exceedsLimitsAtMs(stream: StreamValue, { maxage, maxlen, maxbytes }: StreamSettings): number {
  if (stream.length > (maxlen ?? Infinity) || isTooLarge(stream, maxbytes)) return 0
  if (maxage === undefined) return Infinity
  const addedMs = addedMsOf(stream, stream.firstId)
  return addedMs === Infinity ? 0 : addedMs + maxage + 1
}

function isTooLarge(stream: StreamValue, maxBytes = Infinity): boolean {
  return stream.entryBytes > maxBytes && stream.length > sparedBy(maxBytes)
}

/** MAXBYTES keeps the newest entry whatever its size, unless it is meant to keep nothing. */
function sparedBy(maxBytes: number): number {
  return maxBytes === 0 ? 0 : 1
}

/**
 * @param cursor that of the previous step
 * @param isFrontOnly leaves the entries behind the first one that a group needs
 * @throws PageMiss
 */
export function planRetention(
  stream: StreamValue,
  limits: StreamSettings,
  { nowMs, steps }: { readonly nowMs: number; readonly steps: ClockSteps },
  cursor?: StreamId,
  isFrontOnly = false,
): RetentionStep {
  const excess = excessEntries(stream, limits, steps.before(limits.maxage ?? Infinity, nowMs))
  const [read, finished] = [readCount(stream), finishedCount(stream)]
  const eligible = limits.drop === 'any' ? stream.length : isFrontOnly ? finished : read
  const end = Math.min(excess, eligible)
  const step: RetentionStep = {
    prefix: 0,
    holes: [],
    unfinished: 0,
    pending: [],
    spared: 0,
    cursor,
    more: false,
    nextExpiryMs: Infinity,
  }
  const from = cursor === undefined || isFrontOnly ? 0 : stream.rank(cursor)
  const start = limits.drop === 'any' || finished > 0 || from >= end ? from : skipUnread(stream, from)
  if (end > 0 && finished > 0) {
    step.prefix = stream.countFitting(ID_MIN, Math.min(end, finished, PREFIX_ENTRIES_MAX), PREFIX_BYTES_MAX)
    step.more = step.prefix < end
  } else if (start < end) {
    const firstId = stream.idAtRank(start)
    const count = stream.countFitting(firstId, Math.min(end - start, SCAN_ENTRIES_MAX), SCAN_BYTES_MAX)
    const ids = stream.idsIn(firstId, ID_MAX, count)
    step.more = start + count < end
    if (limits.drop === 'any') dropAll(stream, ids, read, step)
    else {
      dropFinished(stream, ids, start === 0, step)
      if (step.more) step.cursor = stream.idAtRank(start + count)
    }
  }
  if (!step.more && limits.maxage !== undefined && end < eligible) {
    step.nextExpiryMs = steps.after(limits.maxage, addedMsOf(stream, stream.idAtRank(end))) + 1
  }
  return step
}

/**
 * How many entries at the front are beyond a limit, and needed by no group: what the first step of a pass removes.
 * @param keptMs the earliest time that MAXAGE keeps
 * @throws PageMiss
 */
export function finishedExcess(stream: StreamValue, limits: StreamSettings, keptMs: number): number {
  const excess = excessEntries(stream, limits, keptMs)
  if (excess === 0) return 0
  return stream.countFitting(ID_MIN, Math.min(excess, finishedCount(stream), PREFIX_ENTRIES_MAX), PREFIX_BYTES_MAX)
}

/** How many entries at the front are beyond a limit. @param keptMs the earliest time that MAXAGE keeps */
export function excessEntries(
  stream: StreamValue,
  { maxage, maxlen, maxbytes, drop }: StreamSettings,
  keptMs: number,
): number {
  const agedTo = maxage === undefined ? undefined : marksOfStream(stream).findLast(({ atMs }) => atMs < keptMs)?.id
  // A work queue keeps its entries before its first group is created, and while that group is being replaced.
  const awaitsGroup = maxlen === 0 && drop !== 'any' && stream.groupCount === 0
  const excess = Math.max(
    maxlen === undefined || awaitsGroup ? 0 : stream.length - maxlen,
    agedTo === undefined ? 0 : stream.length - stream.countAfter(agedTo),
    isTooLarge(stream, maxbytes)
      ? Math.min(stream.countCovering(stream.entryBytes - maxbytes!), stream.length - sparedBy(maxbytes!))
      : 0,
  )
  if (keptMs <= TIMESTAMP_MIN_MS) return excess
  // An old time in a later ID says nothing about the arrival of the counters before it.
  const keepsCounter = isCounter(stream.firstId) && excess < stream.rank(idOf(TIMESTAMP_MIN_MS))
  return keepsCounter ? excess : Math.max(excess, stream.rank(idOf(keptMs)))
}

/** Whether open jobs wait for their group to be created again. That group counts as having read nothing. */
function awaitsJobGroup(stream: StreamValue): boolean {
  const jobs = jobsOf(stream)
  return jobs !== undefined && jobs.openCount > 0 && stream.group(jobs.group) === undefined
}

/** How many entries at the front all groups have looked at. */
function readCount(stream: StreamValue): number {
  if (awaitsJobGroup(stream)) return 0
  let lastRead = ID_MAX
  for (const group of stream.groups()) if (compareIds(reachOf(group), lastRead) < 0) lastRead = reachOf(group)
  return stream.length - stream.countAfter(lastRead)
}

/** How many entries at the front precede the first entry that any group needs. */
function finishedCount(stream: StreamValue): number {
  if (awaitsJobGroup(stream)) return 0
  if (stream.groupCount === 0) return stream.length
  let lowWaterMark = ID_MAX
  let firstPending = ID_MAX
  for (const group of stream.groups()) {
    const { lastDeliveredId } = group
    if (compareIds(lastDeliveredId, lowWaterMark) < 0) lowWaterMark = lastDeliveredId
    const id = group.firstPendingId()
    if (id !== undefined && compareIds(id, firstPending) < 0) firstPending = id
  }
  return Math.min(stream.length - stream.countAfter(lowWaterMark), stream.rank(firstPending))
}

function dropAll(stream: StreamValue, ids: readonly StreamId[], read: number, step: RetentionStep): void {
  const unfinished = new Set([...ids.slice(read), ...unreadAmong(stream, ids)])
  step.pending = pendingByGroup(stream, ids)
  for (const pending of step.pending) for (const id of pending.ids) unfinished.add(id)
  step.prefix = ids.length
  step.unfinished = unfinished.size
}

function dropFinished(stream: StreamValue, ids: readonly StreamId[], atFront: boolean, step: RetentionStep): void {
  const spared = new Set([...pendingByGroup(stream, ids).flatMap(pending => pending.ids), ...unreadAmong(stream, ids)])
  if (atFront) while (step.prefix < ids.length && !spared.has(ids[step.prefix])) step.prefix++
  step.holes = ids.slice(step.prefix).filter(id => !spared.has(id))
  step.spared = spared.size
}

/** In indexed groups. */
function unreadAmong(stream: StreamValue, ids: readonly StreamId[]): StreamId[] {
  const indexed = stream.groups().filter(group => group.isIndexed)
  return indexed.flatMap(group => ids.filter(id => isUnread(group, id)))
}

/** Returns the objects of `ids` themselves, so that sets can compare them. */
function pendingByGroup(stream: StreamValue, ids: readonly StreamId[]): RetentionStep['pending'] {
  return stream.groups().flatMap(group => {
    const isPending = group.pendingCount === 0 ? [] : eachAmong(ids, group.pendingAmong(ids))
    return isPending.includes(true) ? [{ group, ids: ids.filter((_, i) => isPending[i]) }] : []
  })
}
