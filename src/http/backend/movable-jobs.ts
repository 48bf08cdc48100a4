// Tells which listed jobs XJOBRETRY or XJOBPROMOTE would change, so that a preview counts no others.

import { matches } from '../../commands/queue/jobs/job-filter.js'
import { jobsOf } from '../../types/queue/accessors.js'
import { LETTER, letterIdOf } from '../../types/queue/jobs/job-record.js'
import type { JobRecord } from '../../types/queue/jobs/job-record.js'
import type { JobRecords } from '../../types/queue/jobs/job-records.js'
import type { StreamRef } from '../api.js'
import { fromName, utf8Bytes } from '../names.js'
import type { JobFilter, JobRow, ListedJob } from '../queue-api.js'
import { notFound, readStream } from './context.js'
import type { RequestContext } from './context.js'

const NO_LABELS = { name: undefined, tenant: undefined }

function selectorOf({ state, since = 0, until = Infinity, error, ...terms }: JobFilter): (job: JobRecord) => boolean {
  const [tenant, name, cause] = [terms.tenant, terms.name, terms.cause].map(text => text && fromName(text))
  const filter = { state, sinceMs: since, untilMs: until, tenant, name, cause, error: error && utf8Bytes(error) }
  return job => matches(filter, job, ({ labels }) => labels ?? NO_LABELS)
}

/** It needs its data, and its ID. Of the selected jobs that have given up one ID, the newest gets that back. */
function canRetry(jobs: JobRecords, listed: ListedJob, isSelected: (job: JobRecord) => boolean): boolean {
  const id = fromName(listed.job)
  const job = jobs.get(id) ?? jobs.detachedWith(id).find(isSelected)
  if (job?.outcome !== 'dead' || job.endedMs !== listed.atMs || job.addedMs !== listed.addedAtMs) return false
  return job.letter === LETTER.WAITS || letterIdOf(job) !== undefined
}

export async function markMovable(
  ctx: RequestContext,
  input: StreamRef & JobFilter,
  listed: readonly ListedJob[],
): Promise<JobRow[]> {
  const nowMs = ctx.reader.nowMs()
  if (input.state !== 'dead') return listed.map(job => ({ ...job, isMovable: (job.dueAtMs ?? 0) > nowMs }))
  const isSelected = selectorOf(input)
  return readStream(ctx, input.db, fromName(input.stream), function* (stream) {
    const rows: JobRow[] = []
    for (const job of listed) {
      rows.push({ ...job, isMovable: canRetry(jobsOf(stream) ?? notFound('queue'), job, isSelected) })
      yield
    }
    return rows
  })
}
