// A database's streams, found by name or ranked by size.

import type { ReactNode } from 'react'
import type { StreamList, StreamSummary } from '../../src/http/api.js'
import { mergeByName } from '../../src/http/name-order.js'
import { Card, Heading, NameLink, Tabs } from '../components/layout.js'
import { Empty, Notice } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get, PAGE_SIZE } from '../lib/client.js'
import { bytes, count, timeOfId } from '../lib/format.js'
import { ONCE, useDebounced, useQuery } from '../lib/query.js'
import { href, setParams, streamHref, useRoute } from '../lib/route.js'
import { Sizes } from './sizes.js'

const COLUMNS: readonly Column<StreamSummary>[] = [
  { label: 'Stream', kind: 'wide', cell: row => <NameLink href={streamHref(row)} value={row.stream} /> },
  { label: 'Entries', kind: 'number', cell: row => count(row.length) },
  { label: 'Groups', kind: 'number', cell: row => count(row.groups) },
  { label: 'Pending', kind: 'number', cell: row => count(row.pending) },
  { label: 'Payload size', kind: 'number', cell: row => bytes(row.payloadBytes) },
  {
    label: 'Delivery state',
    kind: 'number',
    cell: ({ deliveryBytes, payloadBytes, pending, length }) => (
      <>
        {bytes(deliveryBytes)}
        {(pending ?? 0) > length && (deliveryBytes ?? 0) > payloadBytes && <small>larger than the payload</small>}
      </>
    ),
  },
  { label: 'Last entry', kind: 'number', cell: row => timeOfId(row.lastId) || row.lastId },
]

type Listing = StreamList & { readonly isLong?: boolean }

/** Takes the scan of a large database one request further, or else begins a new one. */
async function loadListing(
  input: { db: number; search?: string; cursor?: string },
  previous?: Listing,
): Promise<Listing> {
  const part = await get('/api/streams', { ...input, scan: previous?.scan, count: PAGE_SIZE })
  if (previous?.scan === undefined) return part
  const absentShards = [...(previous.absentShards ?? []), ...(part.absentShards ?? [])]
  return { ...mergeByName([previous, part], PAGE_SIZE, input.search), scan: part.scan, absentShards, isLong: true }
}

function ByName({ db }: { db: number }): ReactNode {
  const search = useDebounced(useRoute().params.search)
  const input = { db, search, cursor: useRoute().params.cursor }
  const query = useQuery<Listing>(
    input,
    (_signal, previous) => loadListing(input, previous),
    listing => (listing?.scan !== undefined ? 0 : listing?.isLong ? ONCE : undefined),
  )
  const isPartial = query.data?.scan !== undefined
  // The next page must not begin behind streams that this one has yet to find.
  const shown = isPartial ? { ...query, data: { ...query.data!, next: null } } : query
  const empty = search ? (
    <Empty title="No stream matches">
      Search is case-sensitive. Try a part of the name, or a pattern such as <code>jobs:*</code>.
    </Empty>
  ) : (
    <Empty title="No streams to show">
      This database has no stream that you can read. Create one with <code>XADD jobs * task hello</code>, or run{' '}
      <code>millrace demo</code> for a server with sample data.
    </Empty>
  )
  return (
    <Card title={`Database ${db}`}>
      {isPartial && <Notice tone="neutral">Still going through the keys, so this page may lack some streams.</Notice>}
      <PagedTable query={shown} columns={COLUMNS} rowKey={row => row.stream} empty={isPartial ? null : empty} />
    </Card>
  )
}

export function StreamsView({
  db,
  databases,
  clustered,
}: {
  db: number
  databases: number
  clustered: boolean
}): ReactNode {
  const { search: typed, tab } = useRoute().params
  const tabs = [
    { id: 'name', label: 'By name', content: <ByName db={db} /> },
    { id: 'size', label: 'By size', content: <Sizes db={db} /> },
  ]
  return (
    <>
      <Heading title="Streams">
        <div className="row" role="search">
          <input
            type="search"
            aria-label="Search streams"
            placeholder="Search by name or pattern"
            value={typed ?? ''}
            onChange={event => setParams({ search: event.target.value || undefined, tab: undefined }, 'replaceState')}
          />
          {databases > 1 && (
            <select aria-label="Database" value={db} onChange={event => setParams({ db: event.target.value })}>
              {Array.from({ length: databases }, (_, index) => (
                <option key={index} value={index}>
                  db {index}
                </option>
              ))}
            </select>
          )}
        </div>
      </Heading>
      {clustered && <Notice tone="neutral">These are the streams of this node’s shard.</Notice>}
      <Tabs tabs={tabs} selected={tab} link={id => href('streams', { db, tab: id })} />
    </>
  )
}
