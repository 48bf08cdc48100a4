// The search for a job by its ID, and the page of one job.

import { useEffect } from 'react'
import type { ReactNode } from 'react'
import { isFinalState } from 'millrace-shared/job-limits'
import type { JobState } from 'millrace-shared/job-limits'
import type { Fields, JobDetail, JobSummary, StreamRef } from '../../src/http/api.js'
import type { JobFailure } from '../../src/http/queue-api.js'
import { QueueBreadcrumb } from '../components/breadcrumb.js'
import { ActionButton } from '../components/dialog.js'
import { useSubmit } from '../components/form.js'
import { Card, Heading, Name, NameLink, Stat } from '../components/layout.js'
import { FieldList } from '../components/payload.js'
import { Badge, Empty, Loaded, Notice, ReadOnlyBadge } from '../components/status.js'
import type { Tone } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get } from '../lib/client.js'
import { capitalize, count, dueIn, duration, localTime } from '../lib/format.js'
import { refreshAll, useGet, usePage } from '../lib/query.js'
import { groupHref, href, jobHref, navigate, queueHref, useRoute } from '../lib/route.js'
import { CancelJobDialog, ChangeJobsDialog, changesOf, labelOf } from './job-actions.js'
import { NO_ERROR } from './job-filter.js'

const TONES: Readonly<Record<JobState, Tone>> = {
  scheduled: 'neutral',
  waiting: 'neutral',
  running: 'neutral',
  done: 'ok',
  dead: 'critical',
  cancelled: 'warning',
}

function StateBadge({ state }: { state: JobState }): ReactNode {
  return <Badge tone={TONES[state]}>{capitalize(state)}</Badge>
}

const MATCH_COLUMNS: readonly Column<JobSummary>[] = [
  { label: 'Queue', kind: 'wide', cell: row => <NameLink href={jobHref(row, row.job)} value={row.stream} /> },
  { label: 'Database', kind: 'number', cell: row => row.db },
  { label: 'State', kind: 'text', cell: row => <StateBadge state={row.state} /> },
  { label: 'Added', kind: 'number', cell: row => localTime(row.addedAtMs) },
]

export function JobSearchBox(): ReactNode {
  const { onSubmit } = useSubmit(async ({ job }) => {
    if (job.trim() === '') return
    navigate(href('jobs', { id: job.trim() }))
    refreshAll()
  })
  return (
    <form role="search" onSubmit={onSubmit}>
      <input
        name="job"
        aria-label="Find a job"
        placeholder="Find a job by its ID"
        autoComplete="off"
        spellCheck={false}
      />
    </form>
  )
}

/** A single match opens at once. */
export function JobSearchView({ job, clustered }: { job: string; clustered: boolean }): ReactNode {
  const { cursor } = useRoute().params
  const query = usePage(job, paging => get('/api/jobs', { job, ...paging }))
  const { items = [], next, absentShards = [] } = query.data ?? {}
  const isWhole = cursor === undefined && next === null && absentShards.length === 0
  const only = isWhole && items.length === 1 ? items[0] : undefined
  useEffect(() => only && navigate(jobHref(only, only.job), 'replaceState'), [only])
  const empty = (
    <Empty title="No job has this ID">
      Its record may have expired{clustered && ', or be on another shard'}. To search the fields of entries or dead
      letters, open their <a href={href('streams')}>stream</a> or group.
    </Empty>
  )
  return (
    <>
      <Heading title={job} />
      <Card title="Queues with this job">
        <PagedTable query={query} columns={MATCH_COLUMNS} rowKey={row => `${row.db} ${row.stream}`} empty={empty} />
      </Card>
    </>
  )
}

function PayloadCard({ payload }: { payload?: Fields | null }): ReactNode {
  return (
    <Card title="Data">
      {payload ? (
        <div className="padded">
          <FieldList entry={payload} />
        </div>
      ) : (
        <Empty title="Not available">The job’s data has been deleted, or you may not read it.</Empty>
      )}
    </Card>
  )
}

/** The stack of a JavaScript error begins with its message, but that of another language may not. */
function Failures({ failures }: { failures: readonly JobFailure[] }): ReactNode {
  return (
    <Card title="Failures, newest first">
      <dl className="fields padded">
        {failures.toReversed().map(({ attempt, atMs, message, stack }, index) => (
          <div key={index} className="field">
            <dt>
              <strong>Attempt {attempt}</strong> <small>{localTime(atMs)}</small>
            </dt>
            <dd>
              <pre tabIndex={0}>{(stack.includes(message) ? stack : `${message}\n${stack}`) || NO_ERROR}</pre>
            </dd>
          </div>
        ))}
      </dl>
    </Card>
  )
}

function Times({ job }: { job: JobDetail }): ReactNode {
  const { nowMs, state, addedAtMs, dueAtMs, startedAtMs, endedAtMs } = job
  const ago = (ms: number): string => `${duration(nowMs - ms)} ago`
  return (
    <dl className="stats">
      {!job.payload && job.name && <Stat label="Name" value={job.name} />}
      {!job.payload && job.tenant && <Stat label="Tenant" value={job.tenant} />}
      <Stat label="Attempt" value={count(job.attempt)} note={job.consumer !== null && <Name value={job.consumer} />} />
      <Stat label="Added" value={ago(addedAtMs)} note={localTime(addedAtMs)} />
      {dueAtMs !== null && <Stat label="Due" value={dueIn(dueAtMs - nowMs)} note={localTime(dueAtMs)} />}
      {startedAtMs !== null &&
        (state === 'running' || state === 'done' || (state === 'dead' && endedAtMs !== null)) && (
          <Stat
            label={state === 'running' ? 'Running for' : 'Ran for'}
            value={duration((endedAtMs ?? nowMs) - startedAtMs)}
            note={`from ${localTime(startedAtMs)}`}
          />
        )}
      {endedAtMs !== null && <Stat label="Ended" value={ago(endedAtMs)} note={localTime(endedAtMs)} />}
    </dl>
  )
}

function Details({ job }: { job: JobDetail }): ReactNode {
  const { payload, failures = [] } = job
  const error = failures.at(-1)?.message === job.error?.data ? null : job.error
  const reported = Object.entries({ Progress: job.progress, 'Last error': error, Result: job.result })
  const fields = reported.flatMap(([name, value]) => (value === null ? [] : { name, value }))
  return (
    <>
      {job.resultLost && <Notice tone="warning">The disk had no room for the result.</Notice>}
      <Times job={job} />
      {fields.length > 0 && (
        <Card title="Record">
          <div className="padded">
            <FieldList entry={{ fields, fieldsOmitted: 0 }} />
          </div>
        </Card>
      )}
      <div className="columns">
        <PayloadCard payload={payload} />
        {failures.length > 0 && <Failures failures={failures} />}
      </div>
    </>
  )
}

function Actions({ job }: { job: JobDetail }): ReactNode {
  const { state, letter } = job
  const jobs = [{ job: job.job, atMs: job.endedAtMs ?? job.addedAtMs }]
  const leave = (): void => navigate(queueHref(job, { tab: state }), 'replaceState')
  const search = { tab: 'dead', field: 'dead.id', value: job.entry }
  const cursor = letter ? Math.max(Number.parseInt(letter) - 1, 0) : undefined
  const obstacles = {
    retry: letter === null && 'The job has no dead letter',
    promote: (job.dueAtMs ?? 0) <= job.nowMs && 'The job is already due',
    remove: false as const,
  }
  return (
    <>
      <ReadOnlyBadge allowed={job.allowed} />
      {state === 'dead' && letter !== null && <a href={groupHref(job, { ...search, cursor })}>Show dead letter</a>}
      {!isFinalState(state) && (
        <ActionButton action="cancel" on={job} label="Cancel" dialog={<CancelJobDialog job={job} />} />
      )}
      {changesOf(state).map(change => (
        <ActionButton
          key={change}
          action={change}
          on={job}
          label={labelOf(change)}
          primary={change === 'retry'}
          unavailable={obstacles[change]}
          dialog={
            <ChangeJobsDialog
              queue={job}
              change={change}
              state={state}
              jobs={jobs}
              onChanged={change === 'remove' ? leave : undefined}
            />
          }
        />
      ))}
    </>
  )
}

export function JobView({ target, job }: { target: StreamRef; job: string }): ReactNode {
  const query = useGet('/api/job', { ...target, job })
  const { data } = query
  const { added } = useRoute().params
  return (
    <>
      <Heading title={job} parents={<QueueBreadcrumb {...target} />} badge={data && <StateBadge state={data.state} />}>
        {data && <Actions job={data} />}
      </Heading>
      {data && data.addedAtMs > Number(added) && (
        <Notice tone="warning" title="This is a newer job with the same ID">
          The job that you chose was added at {localTime(Number(added))}. If it is dead, its data is in{' '}
          <a href={groupHref(data, { tab: 'dead', field: data.idField, value: job.replaceAll('\\\\', '\\') })}>
            the letters of this ID
          </a>
          .
        </Notice>
      )}
      <Loaded query={query}>{detail => <Details job={detail} />}</Loaded>
    </>
  )
}
