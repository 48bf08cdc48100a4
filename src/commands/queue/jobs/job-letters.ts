// What a redrive or a deletion of letters does to job records.

import { formatId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { jobsOfGroup } from '../../../types/queue/accessors.js'
import { fieldOf, sliceOfEntry } from '../../../types/queue/delivery/entry-fields.js'
import {
  entryIdOf,
  entryLocation,
  isJobIdLength,
  LETTER,
  newJob,
  withLetter,
} from '../../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import type { JobRecords } from '../../../types/queue/jobs/job-records.js'
import type { StreamGroup, StreamValue, WireSlice } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'
import type { CommandContext } from '../../table/context.js'
import type { Original } from '../delivery/dead-letters.js'
import { changeJobs, jobsToChange } from './job-store.js'
import type { JobChange } from './job-store.js'

/** Undefined unless the entry has a valid job ID. */
export function jobIdOfEntry(jobs: JobRecords, entry: WireSlice): string | undefined {
  const id = fieldOf(entry, jobs.field)
  return id !== undefined && isJobIdLength(id.length) ? id.latin1Slice() : undefined
}

/** The letter of an entry without a job ID goes by that entry's ID. */
export function jobIdOfLetter(jobs: JobRecords, { id, entry }: Original): string {
  return jobIdOfEntry(jobs, sliceOfEntry(entry)) ?? formatId(id)
}

/** Whether the job ID of a dead letter now has the record of another job. */
export function isIdReused(group: StreamGroup, { id, entry }: Original): boolean {
  const jobs = jobsOfGroup(group.stream as StreamValue, group)
  const jobId = jobs && jobIdOfEntry(jobs, sliceOfEntry(entry))
  const job = jobId === undefined ? undefined : jobs!.get(jobId)
  return job !== undefined && job.location !== entryLocation(id)
}

/**
 * Opens dead jobs again. A job whose ID has passed to another job runs without a record.
 * @param work returns their entries to the group
 */
export function reopenJobs(
  ctx: CommandContext,
  { key, stream, group }: KeyedGroup,
  letters: readonly (Original & { readonly letterId?: StreamId })[],
  work: () => void,
): void {
  const target = jobsToChange(ctx, key, stream, group)
  if (target === undefined) return work()
  const { jobs } = target
  const changes: JobChange[] = []
  const reopened = new Set<string>()
  for (const letter of letters) {
    const location = entryLocation(letter.id)
    const [old, linked] = [jobs.at(location), letter.letterId && jobs.ofLetter(letter.letterId)]
    const id = old?.id ?? jobIdOfEntry(jobs, sliceOfEntry(letter.entry))
    const ownsId = old !== undefined && !old.isDetached
    const reopens = ownsId ? old.outcome !== 'open' : id !== undefined && !reopened.has(id) && !jobs.get(id)
    if (linked !== undefined && (linked.location === location ? !reopens : entryIdOf(linked) === undefined)) {
      changes.push({ before: linked, after: undefined })
    }
    if (!reopens) continue
    const { addedMs = ctx.nowMs, labels, maxDeliver, error = '' } = old ?? linked ?? {}
    const revision = jobs.lastRevision + reopened.add(id!).size
    const failures = old?.failures ?? ''
    changes.push({
      before: old,
      after: { ...newJob(id!, location, addedMs, labels, maxDeliver), error, revision, failures },
    })
  }
  changeJobs(ctx, target, changes, work)
}

export function withoutLetter(before: JobRecord): JobChange {
  return { before, after: withLetter(before, LETTER.ABSENT) }
}

/** @param work deletes the letters, which must be distinct */
export function forgetLetters(
  ctx: CommandContext,
  source: KeyedGroup,
  ids: readonly StreamId[],
  work: () => void,
): void {
  const target = jobsToChange(ctx, source.key, source.stream, source.group)
  if (target === undefined) return work()
  changeJobs(ctx, target, ids.flatMap(id => target.jobs.ofLetter(id) ?? []).map(withoutLetter), work)
}
