// One job queue, in the words of JobQueue: its last day, a tab for each state, its workers and its schedules.

import { useEffect } from 'react'
import type { ReactNode } from 'react'
import { JOB_STATES } from 'millrace-shared/job-limits'
import type { ConsumerInfo, QueueDetail, StreamRef } from '../../src/http/api.js'
import { QueueBreadcrumb } from '../components/breadcrumb.js'
import { ActionButton } from '../components/dialog.js'
import { BlockingLink, SeverityBadge } from '../components/group-table.js'
import { HistoryChart } from '../components/history-chart.js'
import { Card, Heading, Name, Tabs } from '../components/layout.js'
import type { Tab } from '../components/layout.js'
import { Badge, Empty, Loaded, ReadOnlyBadge } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { streamRef } from '../lib/client.js'
import { capitalize, count, duration } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { groupHref, queueHref, setParams, useRoute } from '../lib/route.js'
import { PauseQueueDialog } from './job-actions.js'
import { useJobTerms } from './job-filter.js'
import { JobList } from './job-list.js'
import { Schedules } from './scheduled.js'

/** A link without a tab opens the first of these that has jobs. */
const BY_INTEREST = ['dead', 'waiting', 'running', 'done', 'scheduled'] as const

const WORKER_COLUMNS: readonly Column<ConsumerInfo>[] = [
  { label: 'Worker', kind: 'wide', cell: row => <Name value={row.name} /> },
  { label: 'Running', kind: 'number', cell: row => count(row.pending) },
  { label: 'Last seen', kind: 'number', cell: row => `${duration(row.idleMs)} ago` },
]

function Workers({ workers }: { workers: readonly ConsumerInfo[] }): ReactNode {
  const empty = (
    <Empty title="No live workers">
      Start one with <code>queue.work(handler)</code>.
    </Empty>
  )
  return (
    <Card title="Live workers">
      <Table rows={workers} columns={WORKER_COLUMNS} rowKey={row => row.name} empty={empty} />
    </Card>
  )
}

function Details({ queue }: { queue: QueueDetail }): ReactNode {
  const { counts, workers, schedules } = queue
  const first = BY_INTEREST.find(state => counts[state] > 0) ?? 'waiting'
  const { params } = useRoute()
  const { tab = first } = params
  useEffect(() => {
    if (params.tab === undefined) setParams({ tab }, 'replaceState')
  })
  const terms = useJobTerms()
  const history = useGet('/api/queue-history', streamRef(queue))
  const tabs: Tab[] = JOB_STATES.map(state => ({
    id: state,
    label: capitalize(state),
    total: counts[state],
    content: <JobList queue={queue} filter={{ state, ...terms }} />,
  }))
  const listTab = tabs.some(({ id }) => id === tab) ? tab : first
  if (workers)
    tabs.push({ id: 'workers', label: 'Workers', total: workers.length, content: <Workers workers={workers} /> })
  if (schedules !== null) {
    const content = <Schedules target={streamRef(queue)} nowMs={queue.nowMs} />
    tabs.push({ id: 'schedules', label: 'Schedules', total: schedules, content })
  }
  return (
    <>
      <Loaded query={history}>
        {data => (
          <HistoryChart history={data} range={terms} onSelect={range => setParams({ tab: listTab, ...range })} />
        )}
      </Loaded>
      <Tabs tabs={tabs} selected={tab} link={id => queueHref(queue, { tab: id, ...terms, cause: undefined })} />
    </>
  )
}

function Status({ queue }: { queue: QueueDetail }): ReactNode {
  const { severity, reasons, counts } = queue
  return (
    <>
      <SeverityBadge severity={severity} />
      {counts.isPaused && <Badge tone="warning">Paused</Badge>}
      <span>{capitalize(reasons.join('; '))}</span>
      <BlockingLink group={queue} />
    </>
  )
}

export function QueueView({ target }: { target: StreamRef }): ReactNode {
  const query = useGet('/api/queue', target)
  const { data } = query
  const isPaused = data?.counts.isPaused
  return (
    <>
      <Heading
        title={target.stream}
        parents={<QueueBreadcrumb db={target.db} />}
        badge={data && <Status queue={data} />}
      >
        {data && (
          <>
            <ReadOnlyBadge allowed={data.allowed} />
            <a href={groupHref(data)}>Tenants and policy</a>
            <ActionButton
              action="policy"
              on={data}
              label={isPaused ? 'Resume' : 'Pause'}
              dialog={<PauseQueueDialog queue={data} />}
              primary={isPaused}
            />
          </>
        )}
      </Heading>
      <Loaded query={query}>{queue => <Details queue={queue} />}</Loaded>
    </>
  )
}
