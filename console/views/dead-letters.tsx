// A group's dead letters and why each one failed.

import type { ReactNode } from 'react'
import type { DeadLetter, GroupDetail } from '../../src/http/api.js'
import { Card, Name } from '../components/layout.js'
import { EntryId, FieldPreview } from '../components/payload.js'
import { Empty } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { fillPage, get, groupRef } from '../lib/client.js'
import { count } from '../lib/format.js'
import { ONCE, useQuery } from '../lib/query.js'
import { groupHref, streamHref, useRoute } from '../lib/route.js'

const REASONS = new Map([
  ['timeout', 'Timed out'],
  ['nack', 'Rejected'],
  ['fatal', 'Rejected as fatal'],
  ['consumer-expired', 'Consumer expired'],
  ['max-deliveries', 'Out of attempts'],
])

export function DeadLetters({ group }: { group: GroupDetail }): ReactNode {
  const { cursor } = useRoute().params
  const stream = group.policy?.deadLetter ?? null
  const target = stream === null ? undefined : { db: group.db, stream }
  // Without letters of its own, each poll would walk those of all groups that share the stream.
  const hasLetters = group.deadLetters > 0
  const query = useQuery(
    [cursor, hasLetters],
    signal => fillPage(cursor, signal, paging => get('/api/dead-letters', { ...groupRef(group), ...paging })),
    hasLetters ? 5000 : ONCE,
  )
  const columns: Column<DeadLetter>[] = [
    { label: 'Letter', kind: 'compact', cell: row => <EntryId id={row.id} stream={target} /> },
    {
      label: 'Reason',
      kind: 'name',
      cell: row => (
        <>
          <bdi>{REASONS.get(row.reason) ?? row.reason}</bdi>
          <small>
            <bdi>{row.consumer}</bdi>
          </small>
        </>
      ),
    },
    { label: 'Original ID', kind: 'number', cell: row => <code>{row.originalId}</code> },
    { label: 'Deliveries', kind: 'number', cell: row => count(row.deliveries) },
    { label: 'Fields', kind: 'payload', cell: row => <FieldPreview entry={row} /> },
  ]
  const empty = (
    <Empty title="No dead letters">
      {target ? (
        'Entries appear here after their last attempt fails.'
      ) : (
        <>
          To keep entries that fail repeatedly, set a dead-letter stream in the{' '}
          <a href={groupHref(group, { tab: 'policy' })}>policy</a>.
        </>
      )}
    </Empty>
  )
  return (
    <Card
      title="Dead letters"
      tools={
        target && (
          <span className="muted">
            Stored in{' '}
            <a href={streamHref(target)}>
              <Name value={target.stream} />
            </a>
          </span>
        )
      }
    >
      <PagedTable query={query} columns={columns} rowKey={row => row.id} empty={empty} />
    </Card>
  )
}
