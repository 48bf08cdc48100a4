// The entries that will be added to a stream later, by time or by name.

import type { ReactNode } from 'react'
import type { ScheduledEntry, StreamRef } from '../../src/http/api.js'
import { Card, Name } from '../components/layout.js'
import { FieldPreview } from '../components/payload.js'
import { Empty } from '../components/status.js'
import { PagedTable } from '../components/table.js'
import type { Column } from '../components/table.js'
import { get } from '../lib/client.js'
import { duration, exactDuration, localTime } from '../lib/format.js'
import { useGet, useQuery } from '../lib/query.js'
import { setParams, useRoute } from '../lib/route.js'

function Rule({ everyMs, cron, timeZone }: ScheduledEntry): ReactNode {
  if (cron === null) return everyMs === null ? 'Once' : `Every ${exactDuration(everyMs)}`
  return (
    <>
      <code>{cron}</code>
      <small>{timeZone}</small>
    </>
  )
}

function columnsOf(nowMs: number, nameLabel: string): Column<ScheduledEntry>[] {
  return [
    {
      label: 'Due',
      kind: 'compact',
      cell: ({ dueAtMs }) => (
        <>
          {dueAtMs < nowMs ? 'Overdue by' : 'In'} {duration(Math.abs(dueAtMs - nowMs))}
          <small>{localTime(dueAtMs)}</small>
        </>
      ),
    },
    {
      label: nameLabel,
      kind: 'name',
      cell: ({ name, token }) => (name === null ? <code>{token}</code> : <Name value={name} />),
    },
    { label: 'Repeats', kind: 'compact', cell: row => <Rule {...row} /> },
    { label: 'Fields', kind: 'payload', cell: row => <FieldPreview entry={row} /> },
  ]
}

/** Of a job queue, whose delayed jobs have their own tab. */
export function Schedules({ target, nowMs }: { target: StreamRef; nowMs: number }): ReactNode {
  const query = useGet('/api/schedules', { ...target, cursor: useRoute().params.cursor })
  const empty = (
    <Empty title="No schedules">
      Repeat a job with <code>queue.setSchedule(name, when, data)</code>.
    </Empty>
  )
  return (
    <Card title="Schedules">
      <PagedTable query={query} columns={columnsOf(nowMs, 'Name')} rowKey={row => row.token} empty={empty} />
    </Card>
  )
}

export function Scheduled({ target, nowMs }: { target: StreamRef; nowMs: number }): ReactNode {
  const { cursor, name: from } = useRoute().params
  const query = useQuery([target, cursor, from], () =>
    from === undefined
      ? get('/api/scheduled', { ...target, cursor })
      : get('/api/schedules', { ...target, cursor, from }),
  )
  const columns = columnsOf(nowMs, 'Name or token')
  const tools = (
    <>
      {from !== undefined && (
        <input
          type="search"
          aria-label="Start at a name"
          placeholder="Start at a name"
          value={from}
          onChange={event => setParams({ name: event.target.value }, 'replaceState')}
        />
      )}
      <select
        aria-label="Order"
        value={from === undefined ? 'time' : 'name'}
        onChange={event => setParams({ name: event.target.value === 'name' ? '' : undefined })}
      >
        <option value="time">All, earliest first</option>
        <option value="name">Named, by name</option>
      </select>
    </>
  )
  const empty =
    from === undefined ? (
      <Empty title="Nothing is scheduled">
        Delay an entry with <code>XSCHEDULE stream IN ms field value</code>.
      </Empty>
    ) : (
      <Empty title={from === '' ? 'No named schedules' : 'No schedules from this name on'}>
        Repeat an entry with <code>XSCHEDULE stream NAME name EVERY ms field value</code>.
      </Empty>
    )
  return (
    <Card title="Scheduled entries" tools={tools}>
      <PagedTable query={query} columns={columns} rowKey={row => row.token} empty={empty} />
    </Card>
  )
}
