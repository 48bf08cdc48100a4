// The job queues with their health and counts, worst first.

import type { ReactNode } from 'react'
import { JOB_STATES } from 'millrace-shared/job-limits'
import type { GroupHealth } from '../../src/http/api.js'
import { Reasons, SeverityBadge } from '../components/group-table.js'
import { Card, Heading, NameLink } from '../components/layout.js'
import { Empty, Loaded, Notice } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { capitalize, count, retries } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { queueHref } from '../lib/route.js'

const COLUMNS: readonly Column<GroupHealth>[] = [
  { label: 'Status', kind: 'compact', cell: row => <SeverityBadge severity={row.severity} /> },
  {
    label: 'Queue',
    kind: 'name',
    cell: row => (
      <>
        <NameLink href={queueHref(row)} value={row.stream} />
        {row.db !== 0 && <small>database {row.db}</small>}
      </>
    ),
  },
  { label: 'Reason', kind: 'wide', cell: row => <Reasons reasons={row.queue!.reasons} /> },
  ...JOB_STATES.map((state): Column<GroupHealth> => ({
    label: capitalize(state),
    kind: 'number',
    cell(row) {
      const jobs = row.queue!.counts[state]
      if (jobs === 0) return <span className="muted">0</span>
      return (
        <>
          <a href={queueHref(row, { tab: state })} aria-label={`${count(jobs)} ${state} in ${row.stream}`}>
            {count(jobs)}
          </a>
          {state === 'waiting' && row.queue!.retrying > 0 && <small>{retries(row.queue!.retrying)}</small>}
        </>
      )
    },
  })),
]

export function QueueTable({ queues }: { queues: readonly GroupHealth[] }): ReactNode {
  const empty = (
    <Empty title="No job queues to show">
      A queue appears here once a <code>JobQueue</code> adds a job or starts a worker.
    </Empty>
  )
  return <Table rows={queues} columns={COLUMNS} rowKey={queueHref} empty={empty} />
}

export function QueuesView({ clustered }: { clustered: boolean }): ReactNode {
  const query = useGet('/api/groups', { count: 1000, queues: true })
  return (
    <>
      <Heading title="Queues" />
      {clustered && <Notice tone="neutral">This list has only the queues of this node’s shard.</Notice>}
      <Card title="Job queues">
        <Loaded query={query}>{({ groups }) => <QueueTable queues={groups} />}</Loaded>
        {(query.data?.truncated || query.data?.scanning) && (
          <footer className="muted">Some queues may be missing. Find them under Streams.</footer>
        )}
      </Card>
    </>
  )
}
