// XSCHEDULE … NOOVERLAP: which job is the last run of a named schedule, and whether that job is open.

import { JOB_ID_BYTES_MAX } from 'millrace-shared/job-limits'
import { ReplyError } from '../../../base/errors.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request } from '../../../resp/request.js'
import { jobsOf, policyOf } from '../../../types/queue/accessors.js'
import { JOB_TREE } from '../../../types/queue/jobs/job-indexes.js'
import { findJob, jobStatusOf } from '../../../types/queue/jobs/job-status.js'
import { findNamed } from '../../../types/queue/policy/named-schedules.js'
import { decodeScheduled } from '../../../types/queue/policy/schedule.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import { takeBounded } from '../jobs/job-arguments.js'
import { valueIndex } from '../jobs/job-arrival.js'

/** The ID of a run is that of its schedule, `@` and a time. */
const ID_BYTES_MAX = JOB_ID_BYTES_MAX - `@${TIME_MS_MAX}`.length
/** How many other jobs, whose IDs only begin like those of runs, a search for the latest run passes. */
const OTHER_IDS_MAX = 16

/** The value of the job field. Undefined if there is none, or it is too long for an ID. */
export function jobIdIn(stream: StreamValue, fields: Buffer): string | undefined {
  const [field, words] = [jobsOf(stream)?.field, new Request()]
  if (field === undefined || parseOne(fields, 0, words) !== fields.length) return undefined
  const at = valueIndex(words, field)
  return at === undefined || words.lengths[at] > JOB_ID_BYTES_MAX ? undefined : words.text(at)
}

/** Takes the ID of a last run, which may be empty. @throws ReplyError */
export function takeLastRun(a: Args): string {
  return takeBounded(a, 'a job ID', JOB_ID_BYTES_MAX)
}

/** The last run of a schedule that is being set with NOOVERLAP; empty for none. @throws ReplyError, PageMiss */
export function lastRunToKeep(stream: StreamValue | undefined, name: Buffer, fields: Buffer): string {
  if (stream === undefined || jobsOf(stream) === undefined) {
    throw new ReplyError('ERR NOOVERLAP needs a stream that keeps job records')
  }
  const id = jobIdIn(stream, fields)
  if (id === undefined || id === '' || id.length > ID_BYTES_MAX) {
    throw new ReplyError(`ERR NOOVERLAP needs the stream's job field, with an ID of 1 to ${ID_BYTES_MAX} bytes`)
  }
  const policy = policyOf(stream)!
  const item = findNamed(policy, name)
  const old = item && decodeScheduled(item.value)
  return old?.lastRun ?? latestRun(policy, (old && jobIdIn(stream, old.body)) ?? id)
}

/** For a schedule that has not noted its runs: the recorded one with the highest time, or the empty string. */
function latestRun(policy: StreamPolicy, id: string): string {
  const [ids, prefix] = [policy.tree(JOB_TREE.IDS), `${id}@`]
  // The colon follows the digits.
  const end = ids.rank(Buffer.from(`${prefix}:`, 'latin1'))
  for (let rank = end - 1; rank >= Math.max(end - 1 - OTHER_IDS_MAX, 0); rank--) {
    const run = ids.at(rank)!.key.latin1Slice()
    if (!run.startsWith(prefix)) break
    if (/^\d+$/.test(run.slice(prefix.length))) return run
  }
  return ''
}

/** @throws PageMiss */
export function isRunOpen(stream: StreamValue, id: string | undefined, nowMs: number): boolean {
  const jobs = id ? jobsOf(stream) : undefined
  const job = jobs && findJob(stream, jobs, id!, nowMs)
  return job !== undefined && ['scheduled', 'waiting', 'running'].includes(jobStatusOf(stream, jobs!, job).state)
}
