// A queue's jobs in one state. Dead and filtered jobs are shown as of one moment, and actions take only those jobs.

import { useState } from 'react'
import type { ReactNode } from 'react'
import { isFinalState } from 'millrace-shared/job-limits'
import type { JobState } from 'millrace-shared/job-limits'
import type { QueueDetail } from '../../src/http/api.js'
import type { JobFilter, JobRow } from '../../src/http/queue-api.js'
import { ActionButton } from '../components/dialog.js'
import { Card, Name } from '../components/layout.js'
import { Empty, ErrorNotice, Loaded, Notice } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { fillPage, get, streamRef } from '../lib/client.js'
import { count, dueIn, duration, localTime, MISSING, plural, retries } from '../lib/format.js'
import { ONCE, refreshAll, useQuery } from '../lib/query.js'
import { jobHref, setParams, useRoute } from '../lib/route.js'
import { useTally } from '../lib/scan.js'
import { ChangeJobsDialog, ChangeMatchingDialog, ChangeRunningDialog, changesOf, labelOf } from './job-actions.js'
import { Causes } from './job-causes.js'
import { hasTerms, JobFilterForm } from './job-filter.js'

interface ListProps {
  readonly queue: QueueDetail
  readonly filter: JobFilter
}

interface Snapshot {
  readonly cursor: string
  readonly nowMs: number
}

const keyOf = ({ job, atMs, addedAtMs }: JobRow): string => `${addedAtMs} ${atMs} ${job}`

function timingOf({ atMs, dueAtMs, startedAtMs, consumer }: JobRow, state: JobState, nowMs: number): string {
  if (dueAtMs !== null) return `${state === 'waiting' ? 'Retry due' : 'Due'} ${dueIn(dueAtMs - nowMs)}`
  if (startedAtMs === null) return ''
  if (state === 'running') return `Running for ${duration(nowMs - startedAtMs)} on ${consumer}`
  return state === 'done' ? `Ran for ${duration(atMs - startedAtMs)}` : ''
}

function columnsOf({ queue, filter: { state } }: ListProps): Column<JobRow>[] {
  const text = (value: string | null): ReactNode =>
    value === null ? (
      MISSING
    ) : (
      <span className="short" title={value}>
        <Name value={value} />
      </span>
    )
  return [
    {
      label: 'Job',
      kind: 'name',
      cell: row => <a href={jobHref(queue, row.job, { added: row.addedAtMs })}>{text(row.job)}</a>,
    },
    {
      label: state === 'dead' ? 'Last error' : 'Details',
      kind: 'payload',
      cell: row => (
        <>
          <bdi>{timingOf(row, state, queue.nowMs)}</bdi>
          {state !== 'done' && <bdi className="clamped">{row.error}</bdi>}
        </>
      ),
    },
    { label: 'Name', kind: 'text', cell: row => text(row.name) },
    { label: 'Tenant', kind: 'text', cell: row => text(row.tenant) },
    { label: 'Attempts', kind: 'number', cell: row => count(row.attempt) },
    { label: isFinalState(state) ? 'Ended' : 'Added', kind: 'number', cell: row => localTime(row.atMs) },
  ]
}

function Actions(props: ListProps & { start?: string; selected: readonly JobRow[]; isEmpty: boolean }): ReactNode {
  const { queue, filter, start, selected, isEmpty } = props
  const scope = selected.length > 0 ? `${selected.length} selected` : hasTerms(filter) ? 'all matching' : 'all'
  return changesOf(filter.state).map(change => (
    <ActionButton
      key={change}
      action={change}
      on={queue}
      label={labelOf(change, scope)}
      primary={change === 'retry'}
      unavailable={isEmpty && 'No jobs are shown'}
      dialog={
        selected.length > 0 ? (
          <ChangeJobsDialog queue={queue} change={change} state={filter.state} jobs={selected} />
        ) : filter.state === 'running' ? (
          <ChangeRunningDialog queue={queue} change={change} filter={filter} />
        ) : (
          <ChangeMatchingDialog queue={queue} change={change} filter={filter} start={start} />
        )
      }
    />
  ))
}

function refresh(): void {
  setParams({}, 'replaceState')
  refreshAll()
}

function Jobs(props: ListProps & { title: string; snapshot?: Snapshot }): ReactNode {
  const { queue, filter, title, snapshot } = props
  const { cursor = snapshot?.cursor } = useRoute().params
  const [checked, setChecked] = useState<readonly string[]>([])
  const input = { ...streamRef(queue), ...filter }
  const query = useQuery(
    [input, cursor],
    signal => fillPage(cursor, signal, paging => get('/api/queue-jobs', { ...input, ...paging })),
    // Rows must not move while the user selects them.
    snapshot || checked.length > 0 ? ONCE : undefined,
  )
  const rows = query.data?.items ?? []
  const selected = rows.filter(row => checked.includes(keyOf(row)))
  if (checked.length > selected.length) setChecked(selected.map(keyOf))
  const select = (jobs: readonly JobRow[]): void => setChecked(jobs.map(keyOf))
  const checkbox = (row: JobRow): ReactNode => (
    <input
      type="checkbox"
      aria-label={`Select ${row.job}`}
      checked={selected.includes(row)}
      onChange={({ target }) => select(target.checked ? [...selected, row] : selected.filter(other => other !== row))}
    />
  )
  const tools = (
    <>
      {snapshot && (
        <button className="quiet" onClick={refresh}>
          As of {localTime(snapshot.nowMs).slice(11)} · Refresh
        </button>
      )}
      <button disabled={rows.length === 0} onClick={() => select(selected.length > 0 ? [] : rows)}>
        {selected.length > 0 ? 'Deselect' : 'Select page'}
      </button>
      <Actions queue={queue} filter={filter} start={snapshot?.cursor} selected={selected} isEmpty={rows.length === 0} />
    </>
  )
  const empty = hasTerms(filter) ? (
    <Empty title="No job matches">The tenant and the name must match exactly, and case matters.</Empty>
  ) : (
    <p className="empty muted">No job is {filter.state}.</p>
  )
  const columns: Column<JobRow>[] = [{ label: 'Select', kind: 'compact', cell: checkbox }, ...columnsOf(props)]
  return (
    <Card title={title} tools={tools}>
      <PagedTable query={query} columns={columns} rowKey={keyOf} empty={empty} />
    </Card>
  )
}

function CountedJobs(props: ListProps & { snapshot: Snapshot }): ReactNode {
  const { queue, filter, snapshot } = props
  const { found, isComplete, error } = useTally(queue, filter, snapshot.cursor)
  const jobs = plural(found?.count ?? 0, `${hasTerms(filter) ? 'matching ' : ''}${filter.state} job`)
  return (
    <>
      <ErrorNotice error={error} />
      {found && filter.state === 'dead' && <Causes queue={queue} filter={filter} tally={found} />}
      <Jobs {...props} title={isComplete ? jobs : error ? 'Jobs' : `Counting… ${jobs} so far`} />
    </>
  )
}

function SnapshotJobs(props: ListProps): ReactNode {
  const { queue, filter } = props
  const query = useQuery(filter, () => get('/api/queue-cursor', { ...streamRef(queue), state: filter.state }), ONCE)
  return (
    <Loaded query={{ ...query, oldSinceMs: undefined }}>
      {snapshot => <CountedJobs key={snapshot.nowMs} {...props} snapshot={snapshot} />}
    </Loaded>
  )
}

export function JobList(props: ListProps): ReactNode {
  const { queue, filter } = props
  const { state, since, until } = filter
  const among = state === 'waiting' && queue.retrying > 0 ? `, including ${retries(queue.retrying)}` : ''
  return (
    <>
      <JobFilterForm filter={filter} />
      {[since, until].some(Number.isNaN) ? (
        <Notice tone="warning">A time in the filter is incomplete. Complete it, or clear the filter.</Notice>
      ) : state === 'dead' || hasTerms(filter) ? (
        <SnapshotJobs {...props} />
      ) : (
        <Jobs {...props} title={plural(queue.counts[state], `${state} job`) + among} />
      )}
    </>
  )
}
