// One consumer group: its diagnosis, figures and consumers, and tabs for its entries and policy.

import { useEffect, useState } from 'react'
import type { ReactNode } from 'react'
import type { ConsumerInfo, GroupDetail, GroupRef } from '../../src/http/api.js'
import { Breadcrumb } from '../components/breadcrumb.js'
import { ActionButton } from '../components/dialog.js'
import { BlockingLink, SEVERITIES, SeverityBadge } from '../components/group-table.js'
import { Card, Heading, NameLink, Stat, Tabs } from '../components/layout.js'
import { Empty, Loaded, Notice, ReadOnlyBadge } from '../components/status.js'
import { Table } from '../components/table.js'
import type { Column } from '../components/table.js'
import { streamRef } from '../lib/client.js'
import { bytes, capitalize, compact, count, duration, MISSING, plural } from '../lib/format.js'
import { useGet } from '../lib/query.js'
import { groupHref, queueHref, streamHref, useRoute } from '../lib/route.js'
import { DeadLetters } from './dead-letters.js'
import { RewindDialog } from './group-actions.js'
import { RedriveDialog } from './letter-actions.js'
import { PauseGroup } from './pause.js'
import { Pending } from './pending.js'
import { GroupPolicyCard } from './policy.js'
import { Scheduled } from './scheduled.js'
import { IndexingNotice, LimitNotice, Tenants } from './scheduling.js'

const ago = (ms: number | null): string => (ms === null ? 'Never' : `${duration(ms)} ago`)

function pendingNote({ pending, oldestPendingMs }: GroupDetail): string {
  if (oldestPendingMs !== null) return `oldest ${duration(oldestPendingMs)}`
  return pending === 0 ? 'nothing in flight' : 'waiting for another delivery'
}

const RATE_WINDOW_MS = 60_000

/** Measured between the page's own polls. */
function CompletionRate({ group: { nowMs, completed } }: { group: GroupDetail }): ReactNode {
  const [samples, setSamples] = useState<readonly Pick<GroupDetail, 'nowMs' | 'completed'>[]>([])
  // A rewind or a step of the clock starts the measurement again.
  const recent = samples.filter(
    old => old.nowMs < nowMs && old.nowMs >= nowMs - RATE_WINDOW_MS && old.completed <= completed,
  )
  useEffect(() => setSamples([...recent, { nowMs, completed }]), [nowMs])
  const first = recent.at(0)
  if (first === undefined) return <Stat label="Completed" value={MISSING} note="measuring…" />
  const [done, ms] = [completed - first.completed, nowMs - first.nowMs]
  return (
    <Stat
      label="Completed"
      value={`${compact((1000 * done) / ms)}/s`}
      note={`${count(done)} in the last ${duration(ms)}`}
    />
  )
}

function Consumers({ group }: { group: GroupDetail }): ReactNode {
  const columns: Column<ConsumerInfo>[] = [
    {
      label: 'Consumer',
      kind: 'wide',
      cell: ({ name }) => <NameLink href={groupHref(group, { tab: 'pending', consumer: name })} value={name} />,
    },
    { label: 'Pending', kind: 'number', cell: row => count(row.pending) },
    { label: 'Last seen', kind: 'number', cell: row => ago(row.idleMs) },
    { label: 'Last delivery', kind: 'number', cell: row => ago(row.inactiveMs) },
  ]
  const empty = (
    <Empty title="No consumers">
      Start a worker that reads this group with <code>XREADGROUP</code>.
    </Empty>
  )
  const omitted = group.consumers - group.consumerList.length
  return (
    <Card title="Consumers">
      <Table rows={group.consumerList} columns={columns} rowKey={row => row.name} empty={omitted > 0 ? null : empty} />
      {omitted > 0 && <footer className="muted">{plural(omitted, 'consumer')} not shown</footer>}
    </Card>
  )
}

function Details({ group }: { group: GroupDetail }): ReactNode {
  const [reason, ...otherReasons] = group.reasons.map(capitalize)
  const isFair = typeof group.policy?.fairBy === 'string'
  const tenants = Number(group.counters.tenants)
  const tabs = [
    ...(isFair ? [{ id: 'tenants', label: 'Tenants', total: tenants, content: <Tenants group={group} /> }] : []),
    { id: 'consumers', label: 'Consumers', total: group.consumers, content: <Consumers group={group} /> },
    { id: 'pending', label: 'Pending', total: group.pending, content: <Pending group={group} /> },
    { id: 'trimmed', label: 'Trimmed', total: group.trimmedPending, content: <Pending group={group} trimmedOnly /> },
    { id: 'dead', label: 'Dead letters', total: group.deadLetters, content: <DeadLetters group={group} /> },
    { id: 'scheduled', label: 'Scheduled', content: <Scheduled target={streamRef(group)} nowMs={group.nowMs} /> },
    { id: 'policy', label: 'Policy', content: <GroupPolicyCard group={group} /> },
  ]
  const unread = streamHref(group, { order: 'asc', cursor: group.lastDeliveredId })
  return (
    <>
      {reason && (
        <Notice tone={SEVERITIES[group.severity].tone} title={reason}>
          {otherReasons.map(text => (
            <p key={text}>{text}</p>
          ))}
          <BlockingLink group={group} />
        </Notice>
      )}
      <LimitNotice group={group} />
      <IndexingNotice group={group} />
      <dl className="stats">
        <Stat
          label="Unread (lag)"
          value={count(group.lag)}
          note={group.lag > 0 ? <a href={unread}>oldest {duration(group.oldestUnreadMs)}</a> : 'up to date'}
        />
        <Stat label="Pending" value={count(group.pending)} note={pendingNote(group)} />
        <Stat label="Longest wait" value={duration(group.oldestUnfinishedMs)} note="of an unfinished entry" />
        <CompletionRate group={group} />
        <Stat
          label="Dead letters"
          value={count(group.deadLetters)}
          note={plural(group.redelivered, 'redelivery', 'redeliveries')}
        />
        <Stat label="Delivery state" value={bytes(group.deliveryBytes)} note={plural(group.consumers, 'consumer')} />
      </dl>
      <Tabs tabs={tabs} selected={useRoute().params.tab} link={tab => groupHref(group, { tab })} />
    </>
  )
}

export function GroupView({ target }: { target: GroupRef }): ReactNode {
  const query = useGet('/api/group', target)
  const { data } = query
  return (
    <>
      <Heading
        title={target.group}
        parents={<Breadcrumb {...target} />}
        badge={data && <SeverityBadge severity={data.severity} />}
      >
        {data && (
          <>
            <ReadOnlyBadge allowed={data.allowed} />
            {data.queue && <a href={queueHref(data)}>Show as job queue</a>}
            <PauseGroup group={data} />
            <ActionButton
              action="rewind"
              on={data}
              label="Rewind"
              dialog={<RewindDialog group={data} />}
              unavailable={data.queue && 'Ended jobs would run again. Retry them on the queue’s page.'}
            />
            <ActionButton
              action="redrive"
              on={data}
              label="Redrive"
              dialog={<RedriveDialog group={data} />}
              primary={data.deadLetters > 0}
              unavailable={data.policy?.deadLetter === null && 'This group has no dead-letter stream'}
            />
          </>
        )}
      </Heading>
      <Loaded query={query}>{group => <Details group={group} />}</Loaded>
    </>
  )
}
