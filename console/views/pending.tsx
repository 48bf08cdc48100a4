// A group's pending entries, with filters and a selection to acknowledge, release or hand over.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { GroupDetail, PendingEntry } from '../../src/http/api.js'
import { ActionButton } from '../components/dialog.js'
import { Card, Name, NameLink } from '../components/layout.js'
import { EntryId, FieldPreview } from '../components/payload.js'
import { Badge, Empty, Notice } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get, groupRef } from '../lib/client.js'
import { count, dueIn, duration, localTime } from '../lib/format.js'
import { usePage } from '../lib/query.js'
import { jobHref } from '../lib/route.js'
import { AckDialog, AckTrimmedDialog, HandOverDialog, ReleaseDialog } from './group-actions.js'
import type { Selection } from './group-actions.js'
import { isFiltered, PendingFilterForm, usePendingFilter } from './pending-filter.js'

function Contents({ group, row }: { group: GroupDetail; row: PendingEntry }): ReactNode {
  return (
    <>
      {row.job !== null && <NameLink href={jobHref(group, row.job)} value={row.job} />}
      {row.error !== null && (
        <pre className="letter-error" tabIndex={0}>
          {row.error}
        </pre>
      )}
      {row.payload ? (
        <FieldPreview entry={row.payload} />
      ) : row.trimmed ? (
        <Badge tone="warning">Trimmed</Badge>
      ) : (
        'Stored'
      )}
    </>
  )
}

function Waiting({ dueAtMs, nowMs }: { dueAtMs: number | null; nowMs: number }): ReactNode {
  if (dueAtMs === null) return <span className="muted">Waiting for delivery</span>
  return (
    <>
      Retry due {dueIn(dueAtMs - nowMs)}
      <small>{localTime(dueAtMs)}</small>
    </>
  )
}

const stateColumns = (group: GroupDetail): Column<PendingEntry>[] => [
  {
    label: 'Consumer',
    kind: 'name',
    cell: row =>
      row.consumer === null ? <Waiting dueAtMs={row.dueAtMs} nowMs={group.nowMs} /> : <Name value={row.consumer} />,
  },
  { label: 'Running for', kind: 'number', cell: row => duration(row.runningMs) },
  { label: 'Idle', kind: 'number', cell: row => duration(row.idleMs) },
  { label: 'Deliveries', kind: 'number', cell: row => count(row.deliveries) },
  { label: 'Error and fields', kind: 'payload', cell: row => <Contents group={group} row={row} /> },
]
const NO_SELECTION = 'Select entries first'
const NONE_PENDING = (
  <Empty title="Nothing is pending">Entries appear here from their delivery until they are acknowledged.</Empty>
)
const NONE_TRIMMED = (
  <Empty title="No payload is missing">Entries appear here if they are trimmed or deleted while pending.</Empty>
)
const NO_MATCH = <Empty title="No entry matches">A consumer’s name must match exactly, and case matters.</Empty>
const TRIMMED_ADVICE = (
  <Notice tone="neutral">
    These entries were deleted from the stream while pending. Acknowledge them to free their delivery state.
  </Notice>
)

function SelectionButtons(selection: Selection): ReactNode {
  const { group, rows } = selection
  const owned = rows.filter(({ consumer }) => consumer !== null)
  const stored = rows.filter(({ trimmed }) => !trimmed)
  return (
    <>
      {!group.queue && (
        <ActionButton
          on={group}
          action="hand-over"
          label="Hand over"
          dialog={<HandOverDialog {...selection} rows={stored} />}
          unavailable={stored.length === 0 && (rows.length === 0 ? NO_SELECTION : 'These have no payload')}
        />
      )}
      <ActionButton
        on={group}
        action="release"
        label="Release"
        dialog={<ReleaseDialog {...selection} rows={owned} />}
        unavailable={owned.length === 0 && (rows.length === 0 ? NO_SELECTION : 'These have no consumer')}
      />
      <ActionButton
        on={group}
        action="ack"
        label="Acknowledge"
        dialog={<AckDialog {...selection} />}
        unavailable={rows.length === 0 && NO_SELECTION}
      />
    </>
  )
}

export function Pending({ group, trimmedOnly }: { group: GroupDetail; trimmedOnly?: boolean }): ReactNode {
  const terms = usePendingFilter()
  const [checked, setChecked] = useState<readonly string[]>([])
  const filter = { ...groupRef(group), ...terms, trimmedOnly }
  const query = usePage(filter, paging => get('/api/pending', { ...filter, ...paging }))
  const visible = query.data?.items.map(row => row.id) ?? []
  const ids = visible.filter(id => checked.includes(id))
  const toggle = (id: string): void => setChecked(ids.includes(id) ? ids.filter(other => other !== id) : [...ids, id])
  const columns: Column<PendingEntry>[] = [
    {
      label: 'Select',
      kind: 'compact',
      cell: ({ id }) => (
        <input type="checkbox" aria-label={`Select ${id}`} checked={ids.includes(id)} onChange={() => toggle(id)} />
      ),
    },
    { label: 'ID', kind: 'name', cell: row => <EntryId id={row.id} stream={row.trimmed ? undefined : group} /> },
    ...stateColumns(group),
  ]
  const hasTrimmed = trimmedOnly && visible.length > 0
  const rows = query.data?.items.filter(row => ids.includes(row.id)) ?? []
  const tools = (
    <>
      <button disabled={visible.length === 0} onClick={() => setChecked(ids.length > 0 ? [] : visible)}>
        {ids.length > 0 ? `Deselect ${ids.length}` : 'Select page'}
      </button>
      <SelectionButtons group={group} rows={rows} onDone={() => setChecked([])} />
      {hasTrimmed && (
        <ActionButton
          on={group}
          action="ack"
          label="Acknowledge all"
          dialog={<AckTrimmedDialog group={group} filter={terms} />}
        />
      )}
    </>
  )
  return (
    <Card title={trimmedOnly ? 'Pending entries without a payload' : 'Pending entries'} tools={tools}>
      <PendingFilterForm filter={terms} />
      {hasTrimmed && TRIMMED_ADVICE}
      <PagedTable
        query={query}
        columns={columns}
        rowKey={row => row.id}
        empty={isFiltered(terms) ? NO_MATCH : trimmedOnly ? NONE_TRIMMED : NONE_PENDING}
      />
    </Card>
  )
}
