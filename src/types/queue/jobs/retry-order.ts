// The candidates for a bulk retry: dead jobs in the order of their entries, which is the order in which the jobs of one
// ORDERBY value must run. The order of their deaths would not do, since a retried job can die again after a later one.

import { STREAM_ID_BYTES } from '../../../base/stream-id.js'
import { keyOf, numberKey } from '../scheduler/keys.js'
import { JOB_TREE } from './job-indexes.js'
import type { Candidate, JobRange } from './job-order.js'
import { decodeJob, PLACE } from './job-record.js'
import type { JobRecords } from './job-records.js'

/** Each step sorts up to so many dead jobs. More are found by a walk over the ended records. */
export const SORTED_MAX = 8192
/** The jobs that are known only from their letters have lost their records, so they are the oldest. */
const PLACES: readonly string[] = [PLACE.LETTER, PLACE.ENTRY]

/** Whether a position is the start, or a location as deadByEntry() yields it. */
export function isRetryPosition(position: string): boolean {
  return position === '' || (position.length === 1 + STREAM_ID_BYTES && PLACES.includes(position[0]))
}

function compareLocations(a: string, b: string): number {
  return PLACES.indexOf(a[0]) - PLACES.indexOf(b[0]) || (a < b ? -1 : Number(a > b))
}

/** For a caller that retries chosen jobs one at a time. An unknown ID comes first. @throws PageMiss */
export function inRetryOrder<T>(jobs: JobRecords, items: readonly T[], idOf: (item: T) => string): T[] {
  const located = items.map(item => {
    const id = idOf(item)
    return { item, location: (jobs.get(id) ?? jobs.detachedWith(id).next().value)?.location ?? '' }
  })
  return located.sort((a, b) => compareLocations(a.location, b.location)).map(({ item }) => item)
}

/** The caller applies the exact filter. Nothing may change during the iteration. @throws PageMiss */
export function* deadByEntry(jobs: JobRecords, range: JobRange, position: string): Generator<Candidate, undefined> {
  const index = jobs.policy.tree(JOB_TREE.DEAD)
  const first = keyOf(numberKey(range.sinceMs))
  const count = index.rank(keyOf(`${numberKey(range.untilMs)}\xff`)) - index.rank(first)
  if (count > SORTED_MAX) return yield* amongEnded(jobs, position)
  const locations = Array.from(index.from(first).take(Math.max(count, 0)), ({ value }) => value.latin1Slice())
  const ahead = locations.filter(location => compareLocations(location, position) > 0).sort(compareLocations)
  yield* withRecords(jobs, ahead)
}

/** Dead jobs lie among the others, so each may have a page of its own. A cold scan fetches those of so many at once. */
const FETCHED_TOGETHER = 256

function* withRecords(jobs: JobRecords, locations: readonly string[]): Generator<Candidate, undefined> {
  const records = jobs.policy.tree(JOB_TREE.ENDED)
  const { misses } = records.rows
  for (let first = 0; first < locations.length; first += FETCHED_TOGETHER) {
    const batch = locations.slice(first, first + FETCHED_TOGETHER)
    if (misses.isCold) misses.gather(batch.length, i => records.preload(keyOf(batch[i])))
    for (const position of batch) yield { position, job: jobs.endedRecordAt(position) }
  }
}

function* amongEnded(jobs: JobRecords, after: string): Generator<Candidate, undefined> {
  for (const place of PLACES.slice(Math.max(PLACES.indexOf(after[0]), 0))) {
    const start = Buffer.from(place === after[0] ? `${after}\0` : place, 'latin1')
    for (const { key, value } of jobs.policy.tree(JOB_TREE.ENDED).from(start)) {
      const position = key.latin1Slice()
      if (position[0] !== place) break
      yield { position, job: decodeJob(position, value) }
    }
  }
}
