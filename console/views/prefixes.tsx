// The prefix groups of all databases, each as one queue, and the prefixes that only set defaults.

import type { ReactNode } from 'react'
import type { PrefixRef } from '../../src/http/api.js'
import { Card, Heading, NameLink } from '../components/layout.js'
import { PrefixTable } from '../components/prefix-table.js'
import { Loaded, Notice } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { useGet } from '../lib/query.js'
import { prefixHref } from '../lib/route.js'

const PLAIN_COLUMNS: readonly Column<PrefixRef>[] = [
  { label: 'Prefix', kind: 'wide', cell: row => <NameLink href={prefixHref(row)} value={row.prefix} /> },
  { label: 'Database', kind: 'number', cell: row => row.db },
]

export function ShardNotice(): ReactNode {
  return <Notice tone="neutral">These figures cover the streams of this node’s shard.</Notice>
}

export function PrefixesView({ clustered }: { clustered: boolean }): ReactNode {
  const query = useGet('/api/prefixes', { count: 1000 })
  return (
    <>
      <Heading title="Prefixes" />
      {clustered && <ShardNotice />}
      <Loaded query={query}>
        {({ queues, plain, truncated }) => (
          <>
            <Card title="Prefix groups">
              <PrefixTable queues={queues} />
              {truncated && <footer className="muted">There are more. These need attention most.</footer>}
            </Card>
            {plain.length > 0 && (
              <Card title="Prefixes without a group">
                <Table rows={plain} columns={PLAIN_COLUMNS} rowKey={prefixHref} empty={null} />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </>
  )
}
