// The entries that will be added to a stream later.

import type { ReactNode } from 'react'
import type { ScheduledEntry, StreamRef } from '../../src/http/api.js'
import { Card } from '../components/layout.js'
import { FieldPreview } from '../components/payload.js'
import { Empty } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { duration, localTime } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { useRoute } from '../lib/route.js'

export function Scheduled({ target, nowMs }: { target: StreamRef; nowMs: number }): ReactNode {
  const query = useGet('/api/scheduled', { ...target, cursor: useRoute().params.cursor })
  const columns: Column<ScheduledEntry>[] = [
    {
      label: 'Due',
      kind: 'compact',
      cell: ({ dueAtMs }) => (
        <>
          {dueAtMs < nowMs ? 'Overdue by' : 'In'} {duration(Math.abs(dueAtMs - nowMs))}
          <small>{localTime(dueAtMs)}</small>
        </>
      ),
    },
    { label: 'Token', kind: 'compact', cell: row => <code>{row.token}</code> },
    { label: 'Fields', kind: 'payload', cell: row => <FieldPreview entry={row} /> },
  ]
  const empty = (
    <Empty title="Nothing is scheduled">
      Delay an entry with <code>XSCHEDULE stream IN ms field value</code>.
    </Empty>
  )
  return (
    <Card title="Scheduled entries">
      <PagedTable query={query} columns={columns} rowKey={row => row.token} empty={empty} />
    </Card>
  )
}
