// The search for a job by its ID, and the page of one job.

import { useEffect } from 'react'
import type { ReactNode } from 'react'
import type { JobState } from '../../src/base/job-limits.js'
import type { Fields, JobDetail, JobSummary, StreamRef } from '../../src/http/api.js'
import { Breadcrumb } from '../components/breadcrumb.js'
import { useSubmit } from '../components/form.js'
import { Card, Heading, Name, Stat } from '../components/layout.js'
import { FieldList } from '../components/payload.js'
import { Badge, Empty, Loaded, Notice } from '../components/status.js'
import type { Tone } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { fillPage, get, groupRef } from '../lib/client.js'
import { capitalize, count, dueIn, duration, localTime } from '../lib/format.js'
import { ONCE, refreshAll, useGet, useQuery } from '../lib/query.js'
import { groupHref, href, jobHref, navigate, useRoute } from '../lib/route.js'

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
  {
    label: 'Queue',
    kind: 'wide',
    cell: row => (
      <a href={jobHref(row, row.job)}>
        <Name value={row.stream} />
      </a>
    ),
  },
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
  const query = useQuery(
    [job, cursor],
    signal => fillPage(cursor, signal, paging => get('/api/jobs', { job, ...paging })),
    ONCE,
  )
  const { items = [], next } = query.data ?? {}
  const only = cursor === undefined && next === null && items.length === 1 ? items[0] : undefined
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
    <Card title="Payload">
      {payload ? (
        <div className="padded">
          <FieldList entry={payload} />
        </div>
      ) : (
        <Empty title="Not available">The entry has been deleted, or you may not read it.</Empty>
      )}
    </Card>
  )
}

/** A dead job's payload outlasts its entry in the letter, which was written when the job ended. */
function LetterPayload({ job, entry, endedAtMs }: { job: JobDetail; entry: string; endedAtMs: number }): ReactNode {
  const { data, error } = useGet(
    '/api/dead-letters',
    { ...groupRef(job), cursor: String(endedAtMs - 1), field: 'dead.id', contains: entry },
    ONCE,
  )
  return (data ?? error) && <PayloadCard payload={data?.items.find(({ originalId }) => originalId === entry)} />
}

function Times({ job }: { job: JobDetail }): ReactNode {
  const { nowMs, state, addedAtMs, dueAtMs, startedAtMs, endedAtMs } = job
  const ago = (ms: number): string => `${duration(nowMs - ms)} ago`
  return (
    <dl className="stats">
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
  const { payload, state, entry, endedAtMs } = job
  const reported = Object.entries({ Progress: job.progress, 'Last error': job.error, Result: job.result })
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
      {payload === null && state === 'dead' && entry !== null && endedAtMs !== null ? (
        <LetterPayload job={job} entry={entry} endedAtMs={endedAtMs} />
      ) : (
        <PayloadCard payload={payload} />
      )}
    </>
  )
}

export function JobView({ target, job }: { target: StreamRef; job: string }): ReactNode {
  const query = useGet('/api/job', { ...target, job })
  const { data } = query
  return (
    <>
      <Heading title={job} parents={<Breadcrumb {...target} />} badge={data && <StateBadge state={data.state} />}>
        {data?.state === 'dead' && (
          <a href={groupHref(data, { tab: 'dead', field: 'dead.id', contains: data.entry })}>Show dead letter</a>
        )}
        {data && <a href={groupHref(data)}>Show group</a>}
      </Heading>
      <Loaded query={query}>{detail => <Details job={detail} />}</Loaded>
    </>
  )
}
