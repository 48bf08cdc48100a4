// A stream's entries: paged from an ID or a time, followed live, or one at a time.

import type { ReactNode } from 'react'
import type { Entry, EntryQuery, FieldSearch, Page, Paging, StreamRef } from '../../src/http/api.js'
import { Breadcrumb } from '../components/breadcrumb.js'
import { FieldSearchForm, NO_MATCH, searchMsOf, useFieldSearch } from '../components/field-search.js'
import { useSubmit } from '../components/form.js'
import { Card, Heading } from '../components/layout.js'
import { EntryId, FieldList, FieldPreview } from '../components/payload.js'
import { Empty, ErrorNotice, Loaded } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { fillPage, get, PAGE_SIZE } from '../lib/client.js'
import { parsePosition, positionHint, timeOfId } from '../lib/format.js'
import { ONCE, useGet, useQuery } from '../lib/query.js'
import type { Query } from '../lib/query.js'
import { setParams, streamHref, useRoute } from '../lib/route.js'

function useEntries(input: EntryQuery, search: FieldSearch | undefined, live: boolean): Query<Page<Entry>> {
  const load = (paging: Paging): Promise<Page<Entry>> => get('/api/entries', { ...input, ...search, ...paging })
  return useQuery(
    [input, search],
    signal => (search && !live ? fillPage(input.cursor, signal, load, searchMsOf(search)) : load({ count: PAGE_SIZE })),
    // An entry that the user has opened must not be pushed off the page.
    () => (live ? 1000 : document.querySelector('details[open]') ? ONCE : undefined),
  )
}

export function Entries({ target, hasTimeIds }: { target: StreamRef; hasTimeIds: boolean }): ReactNode {
  const { params } = useRoute()
  const { from, cursor } = params
  const live = params.live === '1'
  const order = params.order === 'asc' ? 'asc' : 'desc'
  const search = useFieldSearch()
  const query = useEntries({ ...target, order, from, cursor }, search, live)
  const { error, onSubmit } = useSubmit(async ({ position }) =>
    setParams({ from: position.trim() === '' ? undefined : parsePosition(position, hasTimeIds), live: undefined }),
  )
  const columns: Column<Entry>[] = [
    { label: 'ID', kind: 'compact', cell: row => <EntryId id={row.id} stream={target} /> },
    { label: 'Fields', kind: 'payload', cell: row => <FieldPreview entry={row} /> },
  ]
  const tools = (
    <>
      <form className="row" role="search" onSubmit={onSubmit}>
        <input
          key={from}
          name="position"
          aria-label="Start at"
          placeholder={positionHint(hasTimeIds)}
          autoComplete="off"
          defaultValue={(from !== undefined && /^\d+000$/.test(from) && timeOfId(from)) || from}
        />
        <button>Go</button>
      </form>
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
        onClick={() => setParams({ live: live ? undefined : 1, from: undefined, order: undefined })}
      >
        Live tail
      </button>
    </>
  )
  const empty =
    from === undefined ? (
      <Empty title="This stream is empty">
        {live ? 'Waiting for new entries…' : 'Add an entry, or turn on the live tail to watch for new ones.'}
      </Empty>
    ) : (
      <Empty title={`No entries ${order === 'asc' ? 'after' : 'before'} this point`}>
        Reverse the order to look the other way.
      </Empty>
    )
  return (
    <Card title="Entries" tools={tools}>
      <ErrorNotice error={error} />
      <FieldSearchForm />
      <PagedTable query={query} columns={columns} rowKey={row => row.id} empty={search ? NO_MATCH : empty} />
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
