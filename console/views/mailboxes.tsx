// The mailbox shards of all databases, each with its owner and its progress through its log.

import type { ReactNode } from 'react'
import type { MailboxShard } from '../../src/http/api.js'
import { MoreInTrouble, Reasons, SeverityBadge } from '../components/group-table.js'
import { Card, Heading, Name } from '../components/layout.js'
import { Empty, Loaded, Notice } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { count, localTime } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { href, streamHref } from '../lib/route.js'

const TROUBLED_MAX = 5
const COUNTED_MAX = 200
const NONE = <span className="muted">none</span>
const UNKNOWN = <span className="muted">unknown</span>

const logHref = ({ db, prefix, shard }: MailboxShard): string => streamHref({ db, stream: `${prefix}mblog:{${shard}}` })

const COLUMNS: readonly Column<MailboxShard>[] = [
  { label: 'Status', kind: 'compact', cell: row => <SeverityBadge severity={row.severity} /> },
  {
    label: 'Shard',
    kind: 'text',
    cell: row => (
      <>
        {row.prefix !== '' && <Name value={row.prefix} />} {row.shard}
        {row.db !== 0 && <small>database {row.db}</small>}
      </>
    ),
  },
  { label: 'Owner', kind: 'text', cell: row => (row.owner === '' ? NONE : <Name value={row.owner} />) },
  {
    label: 'Reason',
    kind: 'wide',
    cell: row => (
      <>
        <Reasons reasons={row.reasons} />
        {row.severity !== 'ok' && row.waitingSinceAtMs !== null && (
          <small>Waiting since {localTime(row.waitingSinceAtMs)}</small>
        )}
      </>
    ),
  },
  { label: 'Epoch', kind: 'number', cell: row => row.epoch },
  {
    label: 'Watermark',
    kind: 'number',
    cell: ({ watermark }) => (watermark === null ? UNKNOWN : watermark < 0 ? NONE : watermark),
  },
  {
    label: 'Lag',
    kind: 'number',
    cell: row =>
      (row.lag ?? row.unopenedRecords) === null ? (
        UNKNOWN
      ) : (
        <a href={logHref(row)}>{row.lag === null ? 'unknown' : count(row.lag)}</a>
      ),
  },
  { label: 'Regressions', kind: 'number', cell: row => count(row.regressions) },
]

/** For the overview. Shows nothing while all shards are healthy, or if the user may see none. */
export function TroubledMailboxes(): ReactNode {
  const { shards = [], truncated } = useGet('/api/mailboxes', { count: COUNTED_MAX }).data ?? {}
  const troubled = shards.filter(({ severity }) => severity !== 'ok')
  const title = `Mailbox shards ${troubled.at(0)?.severity === 'unknown' ? 'of unknown health' : 'in trouble'}`
  return (
    troubled.length > 0 && (
      <Card title={title} tools={<a href={href('mailboxes')}>Show all</a>}>
        <Table rows={troubled.slice(0, TROUBLED_MAX)} columns={COLUMNS} rowKey={logHref} empty={null} />
        <MoreInTrouble
          hidden={shards.slice(TROUBLED_MAX)}
          truncated={truncated}
          noun="shard"
          href={href('mailboxes')}
        />
      </Card>
    )
  )
}

export function MailboxesView({ clustered }: { clustered: boolean }): ReactNode {
  const query = useGet('/api/mailboxes', { count: 1000 })
  const empty = (
    <Empty title="No mailbox shards to show">
      A shard appears once it has a record or an owner. Your user needs to read the shard’s keys.
    </Empty>
  )
  return (
    <>
      <Heading title="Mailboxes" />
      {clustered && <Notice tone="neutral">These are the mailbox shards in this node’s slots.</Notice>}
      <Loaded query={query}>
        {({ shards, truncated, scanning }) => (
          <Card title="Shards">
            <Table rows={shards} columns={COLUMNS} rowKey={logHref} empty={empty} />
            {scanning && <footer className="muted">The server is still searching its keys for shards.</footer>}
            {truncated && <footer className="muted">There are more. These need attention most.</footer>}
          </Card>
        )}
      </Loaded>
    </>
  )
}
