// One stream: its sizes, entries, groups, scheduled entries and policy.

import type { ReactNode } from 'react'
import type { StreamDetail, StreamRef } from '../../src/http/api.js'
import { Breadcrumb } from '../components/breadcrumb.js'
import { ActionButton } from '../components/dialog.js'
import { GroupTable } from '../components/group-table.js'
import { Card, Heading, Stat, Tabs } from '../components/layout.js'
import { Badge, Loaded, ReadOnlyBadge } from '../components/status.js'
import { streamRef } from '../lib/client.js'
import { bytes, count, plural } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { streamHref, useRoute } from '../lib/route.js'
import { Entries } from './entries.js'
import { StreamPolicyCard } from './policy.js'
import { Scheduled } from './scheduled.js'
import { AddDialog, TrimDialog } from './stream-actions.js'

function Details({ stream }: { stream: StreamDetail }): ReactNode {
  const target = streamRef(stream)
  const omitted = stream.groups - stream.groupHealth.length
  const groups = (
    <Card title="Consumer groups">
      <GroupTable groups={stream.groupHealth} />
      {omitted > 0 && <footer className="muted">{plural(omitted, 'more group')} not shown</footer>}
    </Card>
  )
  const tabs = [
    { id: 'entries', label: 'Entries', content: <Entries target={target} hasTimeIds={stream.hasTimeIds} /> },
    { id: 'groups', label: 'Groups', total: stream.groups, content: groups },
    {
      id: 'scheduled',
      label: 'Scheduled',
      total: Number(stream.counters.scheduled) || undefined,
      content: <Scheduled target={target} nowMs={stream.nowMs} />,
    },
    { id: 'policy', label: 'Policy', content: <StreamPolicyCard stream={stream} /> },
  ]
  return (
    <>
      <dl className="stats">
        <Stat label="Entries" value={count(stream.length)} note={`${count(stream.entriesAdded)} ever added`} />
        <Stat label="Pending" value={count(stream.pending)} note={`in ${plural(stream.groups, 'group')}`} />
        <Stat label="Payload size" value={bytes(stream.payloadBytes)} note="uncompressed" />
        <Stat label="On disk" value={bytes(stream.diskBytes)} note="estimated" />
        <Stat label="Delivery state" value={bytes(stream.deliveryBytes)} note="pending lists" />
      </dl>
      <Tabs tabs={tabs} selected={useRoute().params.tab} link={tab => streamHref(stream, { tab })} />
    </>
  )
}

export function StreamView({ target }: { target: StreamRef }): ReactNode {
  const query = useGet('/api/stream', target)
  const { data } = query
  const stuck = data?.groupHealth.filter(group => group.severity === 'stuck').length ?? 0
  const badge = stuck > 0 && (
    <a href={streamHref(target, { tab: 'groups' })}>
      <Badge tone="critical">{plural(stuck, 'stuck group')}</Badge>
    </a>
  )
  return (
    <>
      <Heading title={target.stream} parents={<Breadcrumb db={target.db} />} badge={badge}>
        {data && (
          <>
            <ReadOnlyBadge allowed={data.allowed} />
            <ActionButton action="trim" on={data} label="Trim" dialog={<TrimDialog stream={data} />} />
            <ActionButton action="add" on={data} label="Add entry" dialog={<AddDialog stream={data} />} primary />
          </>
        )}
      </Heading>
      <Loaded query={query}>{stream => <Details stream={stream} />}</Loaded>
    </>
  )
}
