// Finds where a queue's destroyed group resumes, so that it delivers every job that has not ended and no other.

import { compareIds, ID_MAX, ID_MIN, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { FieldFinder } from '../../../types/queue/delivery/entry-fields.js'
import { entryIdOf, entryLocation } from '../../../types/queue/jobs/job-record.js'
import type { JobRecords } from '../../../types/queue/jobs/job-records.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'

/** The pages of one batch are in memory together. */
const BATCH_ENTRIES = 256

export interface GroupStart {
  /** All entries up to this ID have ended. */
  readonly lastId: StreamId
  /** The later entries that have ended. */
  readonly ended: readonly StreamId[]
}

export const FROM_THE_START: GroupStart = { lastId: ID_MIN, ended: [] }

function* entriesOf(stream: StreamValue): Generator<WireSlice, undefined> {
  for (let from: StreamId | undefined = ID_MIN; from !== undefined;) {
    const batch: WireSlice[] = Array.from(stream.range(from, ID_MAX, BATCH_ENTRIES)).flatMap(run => [...run.singly()])
    from = batch.length === 0 ? undefined : nextId(batch.at(-1)!.firstId)
    yield* batch
  }
}

/** Nothing tells what became of an entry that never had a record, so such an entry is delivered. */
export function findGroupStart(stream: StreamValue, jobs: JobRecords): GroupStart {
  if (jobs.lastEnding === 0) return FROM_THE_START
  // A retry after each cold page would begin the scan again.
  stream.rows.misses.disarm()
  const [firstOpen] = jobs.openFrom('')
  const firstOpenId = (firstOpen && entryIdOf(firstOpen)) ?? ID_MAX
  const mayHaveExpired = jobs.lastEnding > jobs.endedCount
  const finder = new FieldFinder([jobs.field])
  const hasEnded = ({ firstId, bytes, from, to }: WireSlice): boolean => {
    finder.find(bytes, from, to)
    const endedUnlessOpen = mayHaveExpired && finder.starts[0] >= 0
    if (endedUnlessOpen && compareIds(firstId, firstOpenId) < 0) return true
    const job = jobs.at(entryLocation(firstId))
    return job === undefined ? endedUnlessOpen : job.outcome !== 'open'
  }
  const ended: StreamId[] = []
  let lastId = ID_MIN
  let isAtFront = true
  for (const entry of entriesOf(stream)) {
    if (!hasEnded(entry)) isAtFront = false
    else if (isAtFront) lastId = entry.firstId
    else ended.push(entry.firstId)
  }
  return { lastId, ended }
}
