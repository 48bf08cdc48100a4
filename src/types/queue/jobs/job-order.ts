// The candidates for a list of the jobs in one state: ended jobs newest first, and open ones oldest first. Jobs far
// outside a range of times are passed over without being read. The caller applies the exact filter.

import type { JobState } from 'millrace-shared/job-limits'
import { ID_MAX, ID_MIN, idKey, idOf, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { getU48 } from '../../../storage/row.js'
import { timeOf } from '../policy/aging.js'
import type { ItemTree } from '../policy/item-tree.js'
import { TIME_MS_MAX } from '../policy/timer-index.js'
import { idIn, keyOf, numberKey } from '../scheduler/keys.js'
import type { StreamValue } from '../../stream/stream-value.js'
import { JOB_TREE } from './job-indexes.js'
import { decodeJob, entryIdOf, entryLocation, PLACE } from './job-record.js'
import type { JobRecord } from './job-record.js'
import type { JobRecords } from './job-records.js'
import { boundary, DELAYED_ADDS, disorderMs, ENDS, ENTRY_SKEW, isSkewKnown } from './job-times.js'

export interface JobRange {
  readonly state: JobState
  /** Unix ms, both inclusive. */
  readonly sinceMs: number
  readonly untilMs: number
}

/** Where a scan stands, and the last entry and the last token's sequence number when it began. */
export interface ScanBounds {
  /** Empty at the start. */
  readonly position: string
  readonly lastId: StreamId
  readonly lastSequence: number
}

export interface Candidate {
  /** A scan from this position goes on with the next candidate. */
  readonly position: string
  readonly job: JobRecord | undefined
}

type Candidates = Generator<Candidate, undefined>

/** Dead jobs lie among the others, so each may have a page of its own. A cold scan fetches those of so many at once. */
const DEAD_FETCHED_TOGETHER = 256

/** Nothing may change during the iteration. @throws PageMiss */
export function candidatesOf(stream: StreamValue, jobs: JobRecords, range: JobRange, bounds: ScanBounds): Candidates {
  if (range.state === 'dead') return dead(jobs, range, bounds.position)
  if (range.state === 'scheduled') return scheduled(jobs, range, bounds)
  if (range.state === 'waiting') return entered(jobs, range, bounds)
  return range.state === 'running' ? inFlight(stream, jobs, bounds) : byEnding(jobs, range, bounds.position)
}

function endedAtRank(jobs: JobRecords, index: ItemTree, rank: number): Candidate {
  const { key, value } = index.at(rank)!
  return { position: key.latin1Slice(), job: jobs.endedRecordAt(value.latin1Slice()) }
}

function* dead(jobs: JobRecords, { sinceMs, untilMs }: JobRange, position: string): Candidates {
  const index = jobs.policy.tree(JOB_TREE.DEAD)
  const first = index.rank(keyOf(numberKey(sinceMs)))
  const end = index.rank(keyOf(position || `${numberKey(untilMs)}\xff`))
  const records = jobs.policy.tree(JOB_TREE.ENDED)
  const { misses } = index.rows
  for (let top = end - 1; top >= first; top -= DEAD_FETCHED_TOGETHER) {
    const count = Math.min(DEAD_FETCHED_TOGETHER, top - first + 1)
    if (misses.isCold) misses.gather(count, i => records.preload(index.at(top - i)!.value))
    for (let i = 0; i < count; i++) yield endedAtRank(jobs, index, top - i)
  }
}

function* byEnding(jobs: JobRecords, { state, sinceMs, untilMs }: JobRange, position: string): Candidates {
  const index = jobs.policy.tree(state === 'done' ? JOB_TREE.ENDINGS : JOB_TREE.CANCELLATIONS)
  if (index.count === 0) return
  const slackMs = disorderMs(jobs.policy, ENDS, getU48(index.first()!.key, 0))
  const isLate = (rank: number): boolean => (endedAtRank(jobs, index, rank).job?.endedMs ?? 0) > untilMs + slackMs
  let rank = position === '' ? index.count : index.rank(keyOf(position))
  if (rank > 0 && isLate(rank - 1)) rank = boundary(0, rank, isLate)
  while (rank-- > 0) {
    const candidate = endedAtRank(jobs, index, rank)
    const { endedMs = sinceMs, outcome = state } = candidate.job ?? {}
    if (endedMs < sinceMs - slackMs) return
    yield candidate
    if (state === 'done' && outcome !== state) rank = startOfUnsuccessful(jobs, rank)
  }
}

/** The first rank in the completion order of the run of dead and cancelled jobs that includes `last`. */
function startOfUnsuccessful({ policy }: JobRecords, last: number): number {
  const doneBelow = (rank: number): number => {
    const { key } = policy.tree(JOB_TREE.ENDINGS).at(rank)!
    return rank - policy.tree(JOB_TREE.CANCELLATIONS).rank(key) - policy.tree(JOB_TREE.DEATHS).rank(key)
  }
  const done = doneBelow(last)
  let step = 1
  while (step <= last && doneBelow(last - step) === done) step *= 2
  return boundary(Math.max(last - step + 1, 0), last, rank => doneBelow(rank) === done)
}

function* entered(jobs: JobRecords, range: JobRange, bounds: ScanBounds): Candidates {
  const { policy } = jobs
  const firstMs = range.sinceMs - policy.counter(ENTRY_SKEW.EARLY)
  const lastMs = range.untilMs + policy.counter(ENTRY_SKEW.LATE)
  const last = entryLocation(bounds.lastId)
  for (const job of jobs.openFrom(`${bounds.position}\0`)) {
    const id = entryIdOf(job)
    if (id === undefined) return
    // A redriven entry may be above the last ID of a recreated stream.
    if (job.location > last && job.revision === 0) return
    if (isSkewKnown(policy, id)) {
      if (Math.min(timeOf(id), TIME_MS_MAX) > lastMs) return
      if (timeOf(id) < firstMs) {
        const position = entryLocation({ ...idOf(firstMs - 1), seqHi: ID_MAX.seqHi, seqLo: ID_MAX.seqLo })
        return yield* entered(jobs, range, { ...bounds, position })
      }
    }
    yield { position: job.location, job }
  }
}

function* inFlight(stream: StreamValue, jobs: JobRecords, { position, lastId }: ScanBounds): Candidates {
  const start = position === '' ? ID_MIN : nextId(idIn(position, 0))
  const last = entryLocation(lastId)
  for (const { id } of (start && stream.group(jobs.group)?.pendingIdleRange(start, ID_MAX, TIME_MS_MAX)) ?? []) {
    const job = jobs.openAt(entryLocation(id))
    if (job !== undefined && job.location > last && job.revision === 0) return
    yield { position: idKey(id), job }
  }
}

/** The jobs of format version 13 come first, in the order of their due times. */
function* scheduled(jobs: JobRecords, { sinceMs, untilMs }: JobRange, bounds: ScanBounds): Candidates {
  const { position } = bounds
  const isPastOld = position[0] === PLACE.SCHEDULED
  for (const job of isPastOld ? [] : jobs.openFrom(`${PLACE.SCHEDULED_BY_TIME}${position.slice(1)}\0`)) {
    yield { position: job.location, job }
  }
  const open = jobs.policy.tree(JOB_TREE.OPEN)
  const jobAt = (rank: number): JobRecord => {
    const { key, value } = open.at(rank)!
    return decodeJob(key.latin1Slice(), value)
  }
  const end = open.rank(keyOf(PLACE.SCHEDULED + numberKey(bounds.lastSequence) + '\xff'.repeat(7)))
  let rank = open.rank(keyOf(isPastOld ? `${position}\0` : PLACE.SCHEDULED))
  if (rank >= end) return
  const slackMs = disorderMs(jobs.policy, DELAYED_ADDS, getU48(open.at(rank)!.key, 1))
  const isInTime = (at: number): boolean => jobAt(at).addedMs >= sinceMs - slackMs
  if (!isInTime(rank)) rank = boundary(rank, end, isInTime)
  for (; rank < end; rank++) {
    const job = jobAt(rank)
    if (job.addedMs > untilMs + slackMs) return
    yield { position: job.location, job }
  }
}
