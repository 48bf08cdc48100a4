// Decides which entries a stream's retention policy removes next, in bounded steps. It changes no data.

import { TIMESTAMP_MIN_MS } from 'millrace-shared/clock'
import { compareIds, equalIds, ID_MAX, ID_MIN, idOf } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { finishedAtLeast, hasManyGroups, isAmong, lowestReach, someGroup } from '../../stream/groups/many-groups.js'
import type { Among } from '../../stream/groups/many-groups.js'
import { findNeeded } from '../../stream/groups/reference-search.js'
import type { ReferenceSearch } from '../../stream/groups/reference-search.js'
import { jobsOf } from '../accessors.js'
import type { StreamValue } from '../../stream/stream-value.js'
import { countCut, shareOf } from '../prefix/shares.js'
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
  /** DROP ANY: the entries at the front, which go whether or not a group needs them. There is no prefix then. */
  dropped: readonly StreamId[]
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

/** Whether retention may have to remove entries: under a limit of the stream, or up to a cut of MAXTOTALBYTES. */
export function hasWorkUnder(stream: StreamValue, limits: StreamSettings): boolean {
  return hasRetention(limits) || shareOf(stream)?.cut !== undefined
}

/** The Unix ms from which some entry may be beyond a limit, unless the stream is written to. Opens no group. */
export function exceedsLimitsAtMs(stream: StreamValue, { maxage, maxlen, maxbytes }: StreamSettings): number {
  if (stream.length > (maxlen ?? Infinity) || isTooLarge(stream, maxbytes) || shareOf(stream)?.cut) return 0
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

export interface RetentionQuery {
  readonly nowMs: number
  readonly steps: ClockSteps
  /** That of the previous step. */
  readonly cursor: StreamId | undefined
  /** Leaves the entries behind the first one that a group needs. */
  readonly isFrontOnly: boolean
  readonly search: ReferenceSearch | undefined
}

/** A work queue waits for its group, also if it has others that hold nothing back. */
function inForce(stream: StreamValue, limits: StreamSettings): StreamSettings {
  const awaitsGroup = limits.maxlen === 0 && limits.drop !== 'any' && !someGroup(stream, holdsBack => holdsBack)
  return awaitsGroup ? { ...limits, maxlen: Infinity } : limits
}

/** @throws PageMiss */
export function planRetention(stream: StreamValue, limits: StreamSettings, query: RetentionQuery): RetentionStep {
  const { nowMs, steps, cursor, isFrontOnly } = query
  const keptMs = steps.before(limits.maxage ?? Infinity, nowMs)
  const excess = Math.max(excessEntries(stream, inForce(stream, limits), keptMs), countCut(stream))
  const [read, finished] = [readCount(stream), finishedCount(stream, 'holding')]
  const eligible = limits.drop === 'any' ? stream.length : isFrontOnly ? finished : read
  const end = Math.min(excess, eligible)
  const step: RetentionStep = {
    prefix: 0,
    holes: [],
    dropped: [],
    spared: 0,
    cursor,
    more: false,
    nextExpiryMs: Infinity,
  }
  const from = cursor === undefined || isFrontOnly ? 0 : stream.rank(cursor)
  const start = limits.drop === 'any' || finished > 0 || from >= end ? from : skipUnread(stream, from, 'holding')
  if (end > 0 && finished > 0) {
    const losesPending = stream.isExtended && someGroup(stream, (holdsBack, hasPending) => !holdsBack && hasPending)
    const max = losesPending ? SCAN_ENTRIES_MAX : PREFIX_ENTRIES_MAX
    step.prefix = stream.countFitting(ID_MIN, Math.min(end, finished, max), PREFIX_BYTES_MAX)
    step.more = step.prefix < end
  } else if (start < end) {
    const firstId = stream.idAtRank(start)
    const count = stream.countFitting(firstId, Math.min(end - start, SCAN_ENTRIES_MAX), SCAN_BYTES_MAX)
    const ids = stream.idsIn(firstId, ID_MAX, count)
    step.more = start + count < end
    if (limits.drop === 'any') step.dropped = ids
    else {
      const decided = dropFinished(stream, ids, start === 0, step, query.search)
      step.more = start + decided < end
      if (step.more && decided > 0) step.cursor = stream.idAtRank(start + decided)
    }
  }
  if (!step.more && limits.maxage !== undefined && end < eligible) {
    step.nextExpiryMs = steps.after(limits.maxage, addedMsOf(stream, stream.idAtRank(end))) + 1
  }
  return step
}

/**
 * How many entries at the front are beyond a limit, and finished by every group, also those with HOLD NO.
 * @param keptMs the earliest time that MAXAGE keeps
 * @throws PageMiss
 */
export function finishedExcess(stream: StreamValue, limits: StreamSettings, keptMs: number): number {
  const excess = excessEntries(stream, limits, keptMs)
  if (excess === 0) return 0
  return stream.countFitting(
    ID_MIN,
    Math.min(excess, finishedCount(stream, 'all'), PREFIX_ENTRIES_MAX),
    PREFIX_BYTES_MAX,
  )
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

/** How many entries at the front all groups that hold retention back have looked at. */
export function readCount(stream: StreamValue): number {
  if (awaitsJobGroup(stream)) return 0
  return stream.length - stream.countAfter(lowestReach(stream, 'holding'))
}

/** How many entries at the front precede the first entry that any group needs. Among many, maybe fewer. */
function finishedCount(stream: StreamValue, among: Among): number {
  if (awaitsJobGroup(stream)) return 0
  if (stream.groupCount === 0) return stream.length
  if (hasManyGroups(stream)) return finishedAtLeast(stream, among)
  let lowWaterMark = ID_MAX
  let firstPending = ID_MAX
  for (const group of stream.groups()) {
    if (!isAmong(among, group)) continue
    const { lastDeliveredId } = group
    if (compareIds(lastDeliveredId, lowWaterMark) < 0) lowWaterMark = lastDeliveredId
    const id = group.firstPendingId()
    if (id !== undefined && compareIds(id, firstPending) < 0) firstPending = id
  }
  return Math.min(stream.length - stream.countAfter(lowWaterMark), stream.rank(firstPending))
}

/** Returns how many of `ids`, from the first on, it has decided about. Among many groups, that may take steps. */
function dropFinished(
  stream: StreamValue,
  ids: readonly StreamId[],
  atFront: boolean,
  step: RetentionStep,
  search: ReferenceSearch | undefined,
): number {
  const earlier = search?.idsIn(stream)
  const searched = earlier?.some(id => equalIds(id, ids[0])) === true ? earlier : ids
  const isNeeded = findNeeded(stream, searched, search, undefined, 'holding')
  if (isNeeded === undefined) return 0
  let decided = 0
  for (let at = 0; at < searched.length && decided < ids.length; at++) {
    if (!equalIds(searched[at], ids[decided])) continue
    if (isNeeded[at]) step.spared++
    else if (atFront && step.spared === 0) step.prefix++
    else step.holes.push(ids[decided])
    decided++
  }
  return decided
}
