// The dead letters of a group or a prefix group, and why each one failed.

import type { ReactNode } from 'react'
import type { DeadLetter, GroupDetail, PrefixQueueDetail } from '../../src/http/api.js'
import { ActionButton } from '../components/dialog.js'
import { FieldSearchForm, useFieldSearch } from '../components/field-search.js'
import { Card, Name, NameLink } from '../components/layout.js'
import { EntryId, FieldPreview } from '../components/payload.js'
import { SearchTable } from '../components/search-table.js'
import { Empty } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { count } from '../lib/format.js'
import { usePage } from '../lib/query.js'
import { groupHref, streamHref } from '../lib/route.js'
import { getLetters, PurgeLetterDialog, RedriveLetterDialog } from './letter-actions.js'
import type { Owner } from './letter-actions.js'

const REASONS = new Map([
  ['timeout', 'Timed out'],
  ['nack', 'Rejected'],
  ['fatal', 'Rejected as fatal'],
  ['consumer-expired', 'Consumer expired'],
  ['max-deliveries', 'Out of attempts'],
])

function Reason({ letter: { reason, consumer } }: { letter: DeadLetter }): ReactNode {
  return (
    <>
      <bdi>{REASONS.get(reason) ?? reason}</bdi>
      <small>
        <bdi>{consumer}</bdi>
      </small>
    </>
  )
}

function Contents({ letter }: { letter: DeadLetter }): ReactNode {
  return (
    <>
      {letter.error !== null && (
        <pre className="letter-error" tabIndex={0}>
          {letter.error}
        </pre>
      )}
      <FieldPreview entry={letter} />
    </>
  )
}

function Actions({ owner, letter }: { owner: Owner; letter: DeadLetter }): ReactNode {
  const target = { db: owner.db, stream: letter.stream, group: owner.group }
  const mayPurgeTenant = owner.allowed.includes('purge-tenant')
  return (
    <div className="row letter-actions">
      <ActionButton
        action="redrive"
        on={owner}
        label="Redrive"
        name={`Redrive letter ${letter.id}`}
        dialog={<RedriveLetterDialog target={target} letter={letter} />}
      />
      <ActionButton
        action="delete-letter"
        on={owner}
        label="Purge"
        name={`Purge letter ${letter.id}`}
        dialog={<PurgeLetterDialog target={target} letter={letter} mayPurgeTenant={mayPurgeTenant} />}
      />
    </div>
  )
}

function columnsOf(owner: Owner, origin: Column<DeadLetter>): Column<DeadLetter>[] {
  return [
    {
      label: 'Letter',
      kind: 'compact',
      cell: row => <EntryId id={row.id} stream={{ db: owner.db, stream: row.storedIn }} />,
    },
    { label: 'Reason', kind: 'name', cell: row => <Reason letter={row} /> },
    origin,
    { label: 'Deliveries', kind: 'number', cell: row => count(row.deliveries) },
    { label: 'Error and fields', kind: 'payload', cell: row => <Contents letter={row} /> },
    { label: 'Actions', kind: 'compact', cell: row => <Actions owner={owner} letter={row} /> },
  ]
}

interface LettersProps {
  readonly owner: Owner
  readonly columns: readonly Column<DeadLetter>[]
  readonly empty: ReactNode
}

const rowKey = (row: DeadLetter): string => `${row.id} ${row.storedIn}`

function AllLetters({ owner, ...table }: LettersProps): ReactNode {
  const query = usePage(owner.group, paging => getLetters(owner, paging))
  return <PagedTable {...table} query={query} rowKey={rowKey} />
}

function Letters(props: LettersProps): ReactNode {
  const { owner, columns } = props
  const search = useFieldSearch()
  return (
    <>
      <FieldSearchForm />
      {search ? (
        <SearchTable
          inputs={[owner.group, search]}
          load={paging => getLetters(owner, { ...search, ...paging })}
          columns={columns}
          rowKey={rowKey}
        />
      ) : (
        <AllLetters {...props} />
      )}
    </>
  )
}

export function PrefixLetters({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const columns = columnsOf(queue, {
    label: 'Stream / original ID',
    kind: 'name',
    cell: row => (
      <>
        <Name value={row.stream} />
        <small>
          <code>{row.originalId}</code>
        </small>
      </>
    ),
  })
  const empty = <Empty title="No dead letters">Entries appear here after their last attempt fails.</Empty>
  return (
    <Card title="Dead letters">
      <Letters owner={queue} columns={columns} empty={empty} />
    </Card>
  )
}

export function DeadLetters({ group }: { group: GroupDetail }): ReactNode {
  const stream = group.policy?.deadLetter ?? null
  const target = stream === null ? undefined : { db: group.db, stream }
  const columns = columnsOf(group, { label: 'Original ID', kind: 'number', cell: row => <code>{row.originalId}</code> })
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
            Stored in <NameLink href={streamHref(target)} value={target.stream} />
          </span>
        )
      }
    >
      <Letters owner={group} columns={columns} empty={empty} />
    </Card>
  )
}
