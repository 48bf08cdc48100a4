// The stream options of a prefix, what its streams take together, and the groups that hold its retention back.

import type { ReactNode } from 'react'
import { PREFIX_OPTIONS } from 'millrace-shared/policy-options'
import type { GroupHealth, PrefixDetail } from '../../src/http/api.js'
import { ActionButton, Confirm } from '../components/dialog.js'
import { Card, Name, Stat } from '../components/layout.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { post } from '../lib/client.js'
import { bytes, count, duration } from '../lib/format.js'
import { policyRows } from '../lib/policy-options.js'
import { groupHref } from '../lib/route.js'
import { OptionFields, OptionList, savingChanges } from './policy.js'

const HOLDER_COLUMNS: readonly Column<GroupHealth>[] = [
  {
    label: 'Stream / group',
    kind: 'wide',
    cell: row => (
      <a href={groupHref(row)}>
        <Name value={row.stream} /> / <Name value={row.group} />
      </a>
    ),
  },
  { label: 'Holds', kind: 'number', cell: row => bytes(row.retentionHeldBytes) },
  { label: 'Unfinished', kind: 'number', cell: row => count(row.lag + row.pending) },
  { label: 'Oldest', kind: 'number', cell: row => duration(row.oldestUnfinishedMs) },
]

export function PrefixRetention({ detail }: { detail: PrefixDetail }): ReactNode {
  const { db, prefix, policy, totalBytes, holders } = detail
  const rows = policyRows(PREFIX_OPTIONS, policy)
  const dialog = (
    <Confirm
      title="Edit the stream defaults"
      target={{ db, prefix }}
      verb="Save"
      destructive
      run={savingChanges(rows, changes => post('/api/prefix-policy', { db, prefix, policy: changes }))}
    >
      <OptionFields rows={rows} warning="Entries beyond a new limit are deleted at once, in all streams and shards." />
    </Confirm>
  )
  return (
    <>
      {totalBytes !== null && (
        <dl className="stats">
          <Stat
            label="Total size"
            value={bytes(totalBytes)}
            note={`the limit is ${bytes(Number(policy.maxTotalBytes))} in all`}
          />
        </dl>
      )}
      {holders.length > 0 && (
        <Card title="Groups that hold retention back">
          <Table rows={holders} columns={HOLDER_COLUMNS} rowKey={row => groupHref(row)} empty={null} />
        </Card>
      )}
      <Card
        title="Stream defaults"
        tools={<ActionButton action="prefix-policy" on={detail} label="Edit defaults" dialog={dialog} />}
      >
        <OptionList rows={rows} />
      </Card>
    </>
  )
}
