// The dialogs that retry, remove and cancel jobs, and that pause and resume their queue.

import type { ReactNode } from 'react'
import { isFinalState } from 'millrace-shared/job-limits'
import type { JobState } from 'millrace-shared/job-limits'
import type { Affected, JobChange, JobDetail, QueueDetail, StreamRef } from '../../src/http/api.js'
import type { JobFilter, JobKey } from '../../src/http/queue-api.js'
import { joinSpans, spanOf } from '../../src/http/spans.js'
import { BulkDialog } from '../components/bulk-dialog.js'
import { Confirm } from '../components/dialog.js'
import { Preview } from '../components/preview.js'
import { Notice } from '../components/status.js'
import { get, groupRef, post, streamRef } from '../lib/client.js'
import { plural } from '../lib/format.js'
import { changeMatching, countMatching } from '../lib/matching-jobs.js'
import { useScan } from '../lib/scan.js'
import { FilterSummary } from './job-filter.js'

/** The largest value of PAUSE, which queue.pause() sets too. */
const UNTIL_RESUMED_MS = 10 ** 13

const WORDS = {
  retry: { verb: 'Retry', past: 'Retried', skipped: 'The others have changed, have no data, or their IDs are in use.' },
  promote: { verb: 'Run', past: 'Brought forward', skipped: 'The others were already due, or have changed meanwhile.' },
  remove: { verb: 'Remove', past: 'Removed', skipped: 'The others have changed meanwhile.', destructive: true },
}

interface ChangeProps {
  readonly queue: StreamRef
  readonly change: JobChange
}

const keyOf = ({ job, atMs }: JobKey): JobKey => ({ job, atMs })
const spanOfJobs = (jobs: readonly JobKey[]): Affected => spanOf(jobs.map(({ job }) => job))

export function changesOf(state: JobState): JobChange[] {
  if (state === 'dead') return ['retry', 'remove']
  return state === 'scheduled' || state === 'waiting' ? ['promote', 'remove'] : ['remove']
}

/** @param scope which jobs it takes, unless it is the page's only job */
export function labelOf(change: JobChange, scope?: string): string {
  return [WORDS[change].verb, scope, change === 'promote' && 'now'].filter(Boolean).join(' ')
}

function effectOf(change: JobChange, state: JobState): string {
  if (change === 'promote') {
    const waiters = state === 'waiting' ? 'Retries that wait for a later time' : 'Delayed jobs'
    return `${waiters} become due now, and keep their attempts. Pauses, rates and order keys still apply.`
  }
  if (change === 'retry')
    return 'A retried job gets all its attempts again. Fix the cause first, or it will fail again.'
  return `A removed job is ${isFinalState(state) ? '' : 'cancelled and '}deleted for good, and its ID becomes free.`
}

function LeftOut({ change, left = 0 }: { change: JobChange; left?: number }): ReactNode {
  if (left === 0) return null
  return (
    <Notice tone="neutral" title={`This leaves out ${plural(left, 'job')}`}>
      {change === 'retry'
        ? 'A job cannot be retried if its data was discarded or deleted, or while a newer job has its ID.'
        : 'A job that is due already waits only for a worker, or for a pause or a limit to end.'}
    </Notice>
  )
}

/** @param start the cursor at which the page's own list began, if that list is not live */
export function ChangeMatchingDialog(props: ChangeProps & { filter: JobFilter; start?: string }): ReactNode {
  const { change, filter } = props
  const target = streamRef(props.queue)
  const selection = { ...target, ...filter, change }
  const scan = useScan(selection, () => countMatching(selection, props.start))
  const steps = ({ start }: { start: string }): AsyncIterable<number> => changeMatching(selection, start)
  return (
    <BulkDialog {...WORDS[change]} target={target} noun={`${filter.state} job`} scan={scan} steps={steps}>
      <FilterSummary filter={filter} />
      <p>{effectOf(change, filter.state)}</p>
      <LeftOut change={change} left={scan.found?.left} />
    </BulkDialog>
  )
}

/** A cursor does not leave out the jobs that start later, so this dialog lists the running jobs first. */
export function ChangeRunningDialog({ queue, change, filter }: ChangeProps & { filter: JobFilter }): ReactNode {
  const target = streamRef(queue)
  const scan = useScan(filter, async function* () {
    const pages: JobKey[][] = []
    for (let [cursor, span] = ['0', spanOf([])]; ;) {
      const { items, next } = await get('/api/queue-jobs', { ...target, ...filter, cursor })
      if (items.length > 0) pages.push(items.map(keyOf))
      yield { pages, ...(span = joinSpans(span, spanOfJobs(items))) }
      if (next === null) return
      cursor = next
    }
  })
  async function* steps({ pages }: { pages: JobKey[][] }): AsyncGenerator<number> {
    for (const jobs of pages)
      yield (await post('/api/change-jobs', { ...target, change, state: 'running', jobs })).count
  }
  return (
    <BulkDialog {...WORDS[change]} target={target} noun="running job" scan={scan} steps={steps}>
      <FilterSummary filter={filter} />
      <p>{effectOf(change, 'running')}</p>
    </BulkDialog>
  )
}

export function ChangeJobsDialog(
  props: ChangeProps & { state: JobState; jobs: readonly (JobKey & { isMovable?: boolean })[]; onChanged?: () => void },
): ReactNode {
  const { change, state } = props
  const target = streamRef(props.queue)
  const jobs = props.jobs.filter(({ isMovable }) => change === 'remove' || isMovable !== false).map(keyOf)
  async function* steps(): AsyncGenerator<number> {
    const { count } = await post('/api/change-jobs', { ...target, change, state, jobs })
    yield count
    if (count > 0) props.onChanged?.()
  }
  const scan = { found: spanOfJobs(jobs), isComplete: true }
  return (
    <BulkDialog {...WORDS[change]} target={target} noun={`${state} job`} scan={scan} steps={steps}>
      <p>{effectOf(change, state)}</p>
      <LeftOut change={change} left={props.jobs.length - jobs.length} />
    </BulkDialog>
  )
}

export function CancelJobDialog({ job }: { job: JobDetail }): ReactNode {
  const run = async (): Promise<string> => {
    const { count } = await post('/api/cancel-job', { ...streamRef(job), job: job.job })
    return count > 0 ? 'Cancelled the job.' : 'The job had already ended.'
  }
  return (
    <Confirm title="Cancel the job" target={streamRef(job)} verb="Cancel job" dismiss="Keep it" run={run} destructive>
      <p>A job that has not started never runs, and a running one is aborted. Its record stays.</p>
      <Preview of={spanOf([job.job])} what="1 job" />
    </Confirm>
  )
}

/** Resumes a queue that is paused. */
export function PauseQueueDialog({ queue }: { queue: QueueDetail }): ReactNode {
  const { isPaused } = queue.counts
  const verb = isPaused ? 'Resume' : 'Pause'
  const run = async (): Promise<string> => {
    await post('/api/group-policy', { ...groupRef(queue), policy: { pauseMs: isPaused ? null : UNTIL_RESUMED_MS } })
    return `${verb}d the queue.`
  }
  return (
    <Confirm title={`${verb} the queue`} target={streamRef(queue)} verb={verb} run={run}>
      <p>
        {isPaused
          ? 'Workers get jobs again at once.'
          : 'Workers get no jobs until you resume. Running jobs finish, and new jobs can still be added.'}
      </p>
    </Confirm>
  )
}
