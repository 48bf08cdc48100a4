// A stream's entries: paged or searched between two IDs or times, followed live, downloaded, or one at a time.

import type { ReactNode } from 'react'
import type { Entry, EntryRange, EntrySelection, StreamRef } from '../../src/http/api.js'
import { Breadcrumb } from '../components/breadcrumb.js'
import { FieldSearchForm, useFieldSearch } from '../components/field-search.js'
import { useSubmit } from '../components/form.js'
import { Card, Heading } from '../components/layout.js'
import { EntryId, FieldList, FieldPreview } from '../components/payload.js'
import { SearchTable } from '../components/search-table.js'
import { Empty, ErrorNotice, Loaded } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { download, get, PAGE_SIZE } from '../lib/client.js'
import { parsePosition, positionHint, timeOfId } from '../lib/format.js'
import { ONCE, useGet, useQuery } from '../lib/query.js'
import { setParams, streamHref, useRoute } from '../lib/route.js'

const rowKey = (row: Entry): string => row.id

function columnsOf(target: StreamRef): Column<Entry>[] {
  return [
    { label: 'ID', kind: 'compact', cell: row => <EntryId id={row.id} stream={target} /> },
    { label: 'Fields', kind: 'payload', cell: row => <FieldPreview entry={row} /> },
  ]
}

function Nothing({ range: { order, from, to }, live }: { range: EntryRange; live: boolean }): ReactNode {
  if (to !== undefined) return <Empty title="No entries in this range">Choose another start or end.</Empty>
  return from === undefined ? (
    <Empty title={live ? 'No entries yet' : 'This stream is empty'}>
      {live ? 'Waiting for new entries…' : 'Add an entry, or turn on the live tail to watch for new ones.'}
    </Empty>
  ) : (
    <Empty title={`No entries ${order === 'asc' ? 'after' : 'before'} this point`}>
      Reverse the order to look the other way.
    </Empty>
  )
}

/** With a search, it shows the matches among the entries that one step examines. */
function PolledEntries({ selection, live }: { selection: EntrySelection; live: boolean }): ReactNode {
  const input = { ...selection, cursor: useRoute().params.cursor, count: PAGE_SIZE }
  const query = useQuery(
    input,
    () => get('/api/entries', input),
    // An entry that the user has opened must not be pushed off the page.
    () => (live ? 1000 : document.querySelector('details[open]') ? ONCE : undefined),
  )
  const empty = <Nothing range={selection} live={live} />
  return <PagedTable query={query} columns={columnsOf(selection)} rowKey={rowKey} empty={empty} />
}

function positionOf(text: string, hasTimeIds: boolean): string | undefined {
  return text.trim() === '' ? undefined : parsePosition(text, hasTimeIds)
}

function PositionInput(props: { name: string; label: string; position?: string; hasTimeIds: boolean }): ReactNode {
  const { name, label, position, hasTimeIds } = props
  return (
    <label className="row">
      <span className="muted">{label}</span>
      <input
        name={name}
        placeholder={positionHint(hasTimeIds)}
        autoComplete="off"
        defaultValue={(position !== undefined && /^\d+000$/.test(position) && timeOfId(position)) || position}
      />
    </label>
  )
}

export function Entries({ target, hasTimeIds }: { target: StreamRef; hasTimeIds: boolean }): ReactNode {
  const { params } = useRoute()
  const { from, to } = params
  const live = params.live === '1'
  const order = params.order === 'asc' ? 'asc' : 'desc'
  const search = useFieldSearch()
  const selection: EntrySelection = { ...target, order, from, to, ...search }
  const saving = useSubmit(() => download(selection))
  const tools = (
    <>
      <select
        aria-label="Order"
        value={order}
        onChange={event => setParams({ order: event.target.value, live: undefined })}
      >
        <option value="desc">Newest first</option>
        <option value="asc">Oldest first</option>
      </select>
      <button
        aria-pressed={live}
        onClick={() => setParams({ live: live ? undefined : 1, from: undefined, to: undefined, order: undefined })}
      >
        Live tail
      </button>
      <form onSubmit={saving.onSubmit}>
        <button disabled={saving.busy} title={`Saves all ${search ? 'matches' : 'entries'} of the range as JSON lines`}>
          Download
        </button>
      </form>
    </>
  )
  return (
    <Card title="Entries" tools={tools}>
      <FieldSearchForm
        key={`${from} ${to}`}
        paramsOf={ends => ({ from: positionOf(ends.from, hasTimeIds), to: positionOf(ends.to, hasTimeIds) })}
      >
        <PositionInput name="from" label="Start at" position={from} hasTimeIds={hasTimeIds} />
        <PositionInput name="to" label="End at" position={to} hasTimeIds={hasTimeIds} />
      </FieldSearchForm>
      <ErrorNotice error={saving.error} />
      {search && !live ? (
        <SearchTable
          inputs={selection}
          load={paging => get('/api/entries', { ...selection, ...paging })}
          columns={columnsOf(target)}
          rowKey={rowKey}
        />
      ) : (
        <PolledEntries selection={selection} live={live} />
      )}
    </Card>
  )
}

export function EntryView({ target, id }: { target: StreamRef; id: string }): ReactNode {
  const query = useGet('/api/entry', { ...target, id })
  return (
    <>
      <Heading title={id} parents={<Breadcrumb {...target} />}>
        <span className="muted">{timeOfId(id)}</span>
        <a href={streamHref(target, { from: id })}>Show in stream</a>
      </Heading>
      <Loaded query={query}>
        {entry => (
          <div className="card padded">
            <FieldList entry={entry} />
          </div>
        )}
      </Loaded>
    </>
  )
}
