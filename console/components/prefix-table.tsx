// Prefix groups with their health and totals.

import type { ReactNode } from 'react'
import type { PrefixQueue } from '../../src/http/api.js'
import { count, duration } from '../lib/format.js'
import { prefixHref } from '../lib/route.js'
import { Reasons, SeverityBadge } from './group-table.js'
import { Name } from './layout.js'
import { Empty } from './status.js'
import { Table } from './table.js'
import type { Column } from './table.js'

const COLUMNS: readonly Column<PrefixQueue>[] = [
  { label: 'Status', kind: 'compact', cell: row => <SeverityBadge severity={row.severity} /> },
  {
    label: 'Prefix / group',
    kind: 'name',
    cell: row => (
      <>
        <a href={prefixHref(row)}>
          <Name value={row.prefix} /> / <Name value={row.group} />
        </a>
        {row.db !== 0 && <small>database {row.db}</small>}
      </>
    ),
  },
  { label: 'Reason', kind: 'wide', cell: row => <Reasons reasons={row.reasons} /> },
  { label: 'Streams', kind: 'number', cell: row => count(row.streams) },
  { label: 'Unread', kind: 'number', cell: row => count(row.lag) },
  { label: 'Pending', kind: 'number', cell: row => count(row.pending) },
  { label: 'Oldest', kind: 'number', cell: row => duration(row.oldestMs) },
]

export function PrefixTable({ queues }: { queues: readonly PrefixQueue[] }): ReactNode {
  const empty = (
    <Empty title="No prefix groups to show">
      Create one with <code>XPREFIXSET hooks: GROUP senders</code>. Your user needs to read all keys of a prefix.
    </Empty>
  )
  return <Table rows={queues} columns={COLUMNS} rowKey={prefixHref} empty={empty} />
}
