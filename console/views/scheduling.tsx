// What a group's scheduler is doing: the limit that holds entries back, its indexing, and its tenants.

import type { ReactNode } from 'react'
import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupDetail, Tenant } from '../../src/http/api.js'
import { Card, NameLink } from '../components/layout.js'
import { Badge, Empty, Loaded, Notice } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { groupRef } from '../lib/client.js'
import { count, duration, entryCount, MISSING, pauseText, timeOfId } from '../lib/format.js'
import { policyRows } from '../lib/policy-options.js'
import { useGet } from '../lib/query.js'
import { groupHref, streamHref } from '../lib/route.js'
import { TenantFinder } from './tenant.js'

export function LimitNotice({ group }: { group: GroupDetail }): ReactNode {
  const { policy, limitedBy } = group
  if (policy?.pauseMs) {
    return <Notice tone="neutral" title={pauseText(policy.pauseMs)} />
  }
  if (limitedBy === null) return null
  if (limitedBy === 'tenant-pause') return <Notice tone="neutral" title="The waiting tenants are paused" />
  const keyword = limitedBy.toUpperCase()
  const index = Object.values(GROUP_OPTIONS).findIndex(option => option.keyword === keyword)
  return (
    <Notice tone="neutral" title="A limit is the reason for the lag">
      Entries wait for{' '}
      <a href={groupHref(group, { tab: 'policy' })}>
        {keyword} {policy && policyRows(GROUP_OPTIONS, policy)[index].text}
      </a>
      . More workers would not get more of them.
    </Notice>
  )
}

export function IndexingNotice({ group: { counters } }: { group: GroupDetail }): ReactNode {
  const [done, left] = [Number(counters.indexed), Number(counters.unindexed)]
  if (counters.reindexing !== 1) return null
  return (
    <Notice tone="neutral" title="Indexing the backlog">
      {left > 0 && (
        <p>
          <progress aria-label="Indexing progress" value={done} max={done + left} /> {entryCount(done)} indexed,{' '}
          {count(left)} to go
        </p>
      )}
    </Notice>
  )
}

function TenantCard({ group, by, title }: { group: GroupDetail; by: 'size' | 'age'; title: string }): ReactNode {
  const query = useGet('/api/tenants', { ...groupRef(group), by })
  const oldest = (id: string): ReactNode => (
    <a href={streamHref(group, { order: 'asc', from: id })}>
      {timeOfId(id) === '' ? id : duration(group.nowMs - Number.parseInt(id))}
    </a>
  )
  const columns: Column<Tenant & { rank: number }>[] = [
    {
      label: 'Tenant',
      kind: 'wide',
      cell: ({ value }) =>
        value === null ? (
          <em>(without the field)</em>
        ) : (
          <NameLink href={groupHref(group, { tab: 'tenants', tenant: value })} value={value} />
        ),
    },
    {
      label: 'Limit',
      kind: 'compact',
      cell: ({ limitedBy }) => limitedBy && <Badge tone="warning">{limitedBy.toUpperCase()}</Badge>,
    },
    { label: 'Waiting', kind: 'number', cell: row => count(row.waiting) },
    { label: 'Oldest', kind: 'number', cell: row => (row.oldestId === null ? MISSING : oldest(row.oldestId)) },
    { label: 'In flight', kind: 'number', cell: row => count(row.inFlight) },
    { label: 'Weight', kind: 'number', cell: row => count(row.weight) },
  ]
  const empty = <Empty title="No tenant is waiting">A tenant is listed while it has undelivered entries.</Empty>
  return (
    <Card title={title}>
      <Loaded query={query}>
        {({ tenants }) => (
          // Long values are cut, so two rows may show the same one.
          <Table
            rows={tenants.map((tenant, rank) => ({ ...tenant, rank }))}
            columns={columns}
            rowKey={row => String(row.rank)}
            empty={empty}
          />
        )}
      </Loaded>
    </Card>
  )
}

export function Tenants({ group }: { group: GroupDetail }): ReactNode {
  return (
    <>
      <TenantFinder group={group} />
      <TenantCard group={group} by="size" title="Largest tenants" />
      <TenantCard group={group} by="age" title="Oldest tenants" />
    </>
  )
}
