// What uses the disk: a database's streams summed by key prefix, and the largest of them.

import type { ReactNode } from 'react'
import type { SizedStream, StreamSizes, StreamsTotal } from '../../src/http/api.js'
import { Card, Name, NameLink, Stat } from '../components/layout.js'
import { Empty, Loaded, Notice } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get } from '../lib/client.js'
import { bytes, count, localTime } from '../lib/format.js'
import { useQuery } from '../lib/query.js'
import { href, streamHref, useRoute } from '../lib/route.js'

const BARS_MAX = 20

interface Bar extends StreamsTotal {
  /** Undefined for the streams that the other bars leave out. */
  readonly prefix?: string
}

const sizesHref = (db: number, prefix?: string): string => href('streams', { db, tab: 'size', prefix })

function shareColumn<T extends { diskBytes: number }>(total: number): Column<T> {
  const cell = ({ diskBytes }: T): ReactNode => (
    <div className="share">
      <div aria-hidden>
        <i style={{ width: `${(100 * diskBytes) / total}%` }} />
      </div>
      <small>{((100 * diskBytes) / total).toFixed(1)}%</small>
    </div>
  )
  return { label: 'Share', kind: 'payload', cell }
}

function Prefixes({ db, sizes }: { db: number; sizes: StreamSizes }): ReactNode {
  const shown = sizes.prefixes.slice(0, BARS_MAX)
  const rest = shown.reduce(
    (left: StreamsTotal, bar) => ({ streams: left.streams - bar.streams, diskBytes: left.diskBytes - bar.diskBytes }),
    sizes,
  )
  const columns: Column<Bar>[] = [
    {
      label: 'Prefix',
      kind: 'name',
      cell: ({ prefix }) =>
        prefix === undefined ? <em>Other streams</em> : <NameLink href={sizesHref(db, prefix)} value={prefix} />,
    },
    { label: 'Streams', kind: 'number', cell: row => count(row.streams) },
    { label: 'On disk', kind: 'number', cell: row => bytes(row.diskBytes) },
    shareColumn(sizes.diskBytes),
  ]
  const bars: Bar[] = rest.streams > 0 ? [...shown, rest] : shown
  return (
    shown.length > 0 && (
      <Card title="By key prefix">
        <Table rows={bars} columns={columns} rowKey={row => row.prefix ?? ''} empty={null} />
      </Card>
    )
  )
}

function Largest({ sizes }: { sizes: StreamSizes }): ReactNode {
  const columns: Column<SizedStream>[] = [
    { label: 'Stream', kind: 'name', cell: row => <NameLink href={streamHref(row)} value={row.stream} /> },
    { label: 'Entries', kind: 'number', cell: row => count(row.length) },
    { label: 'Uncompressed', kind: 'number', cell: row => bytes(row.payloadBytes + (row.deliveryBytes ?? 0)) },
    { label: 'On disk', kind: 'number', cell: row => bytes(row.diskBytes) },
    shareColumn(sizes.diskBytes),
  ]
  const empty = <Empty title="No streams to show">There is no stream here that you can read.</Empty>
  return (
    <Card title="Largest streams">
      <Table rows={sizes.largest} columns={columns} rowKey={row => row.stream} empty={empty} />
      <footer className="muted">
        Sizes on disk are estimates. They leave out the journal, free pages and keys of other types.
      </footer>
    </Card>
  )
}

export function Sizes({ db }: { db: number }): ReactNode {
  const { prefix } = useRoute().params
  // Only requests advance the first scan, so they follow each other closely until it has ended.
  const query = useQuery<StreamSizes>(
    [db, prefix],
    () => get('/api/sizes', { db, prefix }),
    sizes => (typeof sizes?.progress === 'number' ? 0 : undefined),
  )
  return (
    <>
      {prefix !== undefined && (
        <Notice tone="neutral">
          Only keys that begin with <Name value={prefix} /> <a href={sizesHref(db)}>Show all</a>
        </Notice>
      )}
      <Loaded query={query}>
        {sizes => (
          <>
            {sizes.progress !== null && (
              <Notice tone="warning" title="These figures are incomplete">
                The server has measured {Math.floor(100 * sizes.progress)}% of its keys. Keep this page open.
              </Notice>
            )}
            <dl className="stats">
              <Stat label="Streams" value={count(sizes.streams)} />
              <Stat label="On disk" value={bytes(sizes.diskBytes)} note={`as of ${localTime(sizes.measuredAtMs)}`} />
            </dl>
            <Prefixes db={db} sizes={sizes} />
            <Largest sizes={sizes} />
          </>
        )}
      </Loaded>
    </>
  )
}
