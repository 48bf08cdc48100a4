// The filter that lists and bulk actions share.

import type { JobState } from 'millrace-shared/job-limits'
import { FILTER_TEXT_BYTES_MAX, JOB_STATES } from 'millrace-shared/job-limits'
import { causeOf } from '../../../base/error-cause.js'
import { quoting, ReplyError } from '../../../base/errors.js'
import type { JobRange } from '../../../types/queue/jobs/job-order.js'
import type { JobLabels, JobRecord } from '../../../types/queue/jobs/job-record.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import { takeInRange } from '../../stream/arguments.js'
import type { Args } from '../../table/args.js'
import { takeBounded } from './job-arguments.js'

const TEXTS = ['tenant', 'name', 'error', 'cause'] as const

export const FILTER_SYNTAX =
  'STATE state [TENANT tenant] [NAME name] [SINCE since-ms:integer] [UNTIL until-ms:integer] [ERROR part] [CAUSE cause]'

export type JobFilter = JobRange & Partial<Readonly<Record<(typeof TEXTS)[number], string>>>

/**
 * Takes all remaining arguments.
 * @param takeOther takes an option of the command itself, and returns whether there was one
 * @throws ReplyError
 */
export function takeFilter(a: Args, takeOther = (): boolean => false): JobFilter {
  const filter: { -readonly [Name in keyof JobFilter]?: JobFilter[Name] } = {}
  while (a.remaining > 0) {
    const text = TEXTS.find(name => filter[name] === undefined && a.take(name.toUpperCase()))
    if (text !== undefined) filter[text] = takeBounded(a, text.toUpperCase(), FILTER_TEXT_BYTES_MAX)
    else if (filter.sinceMs === undefined && a.take('SINCE')) filter.sinceMs = takeInRange(a, 'SINCE', 0, TIME_MS_MAX)
    else if (filter.untilMs === undefined && a.take('UNTIL')) filter.untilMs = takeInRange(a, 'UNTIL', 0, TIME_MS_MAX)
    else if (filter.state === undefined && a.take('STATE')) filter.state = takeState(a)
    else if (!takeOther()) throw new ReplyError(quoting`ERR unknown or repeated option '${a.text()}'`)
  }
  if (filter.state === undefined) throw new ReplyError('ERR the filter needs STATE')
  if (filter.error === '') throw new ReplyError('ERR ERROR needs a part of a message, and an empty one matches all')
  return { sinceMs: 0, untilMs: TIME_MS_MAX, ...filter, state: filter.state }
}

function takeState(a: Args): JobState {
  const state = JOB_STATES.find(name => a.take(name.toUpperCase()))
  if (state === undefined) throw new ReplyError(`ERR STATE must be one of ${JOB_STATES.join(', ')}`)
  return state
}

export function selectsAll(state: JobState, filter: JobFilter): boolean {
  const isAnyTime = filter.sinceMs === 0 && filter.untilMs === TIME_MS_MAX
  return filter.state === state && isAnyTime && TEXTS.every(name => filter[name] === undefined)
}

/** All but the state. @param labels is called only if the filter needs them */
export function matches(filter: JobFilter, job: JobRecord, labels: (job: JobRecord) => JobLabels): boolean {
  const { tenant, name, error, cause } = filter
  const atMs = job.outcome === 'open' ? job.addedMs : job.endedMs
  if (atMs < filter.sinceMs || atMs > filter.untilMs || (error !== undefined && !job.error.includes(error)))
    return false
  const own = (tenant ?? name) === undefined ? undefined : labels(job)
  if ((tenant !== undefined && own!.tenant !== tenant) || (name !== undefined && own!.name !== name)) return false
  return cause === undefined || causeOf(job.error) === cause
}
