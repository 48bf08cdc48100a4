// Consumer groups with their health and its reasons.

import type { ReactNode } from 'react'
import type { GroupHealth, GroupRef, Severity } from '../../src/http/api.js'
import { capitalize, count, duration, plural } from '../lib/format.js'
import { groupHref } from '../lib/route.js'
import { Name } from './layout.js'
import { Empty, Verdict } from './status.js'
import type { Tone } from './status.js'
import { Table } from './table.js'
import type { Column } from './table.js'

export const SEVERITIES: Readonly<Record<Severity, { tone: Tone; label: string }>> = {
  stuck: { tone: 'critical', label: 'Stuck' },
  warning: { tone: 'warning', label: 'Warning' },
  unknown: { tone: 'neutral', label: 'Unknown' },
  ok: { tone: 'ok', label: 'Healthy' },
}

export function SeverityBadge({ severity }: { severity: Severity }): ReactNode {
  return <Verdict tone={SEVERITIES[severity].tone}>{SEVERITIES[severity].label}</Verdict>
}

/** For a table that shows only the first rows of a list that is worst first. */
export function MoreInTrouble(props: {
  hidden: readonly { readonly severity: Severity }[]
  /** The list goes on after them. */
  truncated?: boolean
  noun: string
  href: string
}): ReactNode {
  const { hidden, truncated, noun, href } = props
  const troubled = hidden.filter(({ severity }) => severity !== 'ok')
  const parts = Object.entries(SEVERITIES).flatMap(([name, { label }]) => {
    const total = troubled.filter(({ severity }) => severity === name).length
    return total === 0 ? [] : `${label}: ${count(total)}`
  })
  const atLeast = truncated && troubled.length === hidden.length ? 'At least ' : ''
  return (
    troubled.length > 0 && (
      <footer>
        <a href={href}>
          {atLeast}
          {plural(troubled.length, `more ${noun} needs`, `more ${noun}s need`)} attention ({parts.join(', ')})
        </a>
      </footer>
    )
  )
}

export function Reasons({ reasons: [first, ...others] }: { reasons: readonly string[] }): ReactNode {
  if (first === undefined) return <span className="muted">No problems found</span>
  return (
    <>
      <bdi>{capitalize(first)}</bdi>
      <small>{capitalize(others.join('; '))}</small>
    </>
  )
}

export function BlockingLink({ group }: { group: GroupRef & { readonly blockingId?: string } }): ReactNode {
  const from = group.blockingId
  return from !== undefined && <a href={groupHref(group, { tab: 'pending', from })}>Show the entry</a>
}

const COLUMNS: readonly Column<GroupHealth>[] = [
  { label: 'Status', kind: 'compact', cell: row => <SeverityBadge severity={row.severity} /> },
  {
    label: 'Stream / group',
    kind: 'name',
    cell: row => (
      <>
        <a href={groupHref(row)}>
          <Name value={row.stream} /> / <Name value={row.group} />
        </a>
        {row.db !== 0 && <small>database {row.db}</small>}
      </>
    ),
  },
  {
    label: 'Reason',
    kind: 'wide',
    cell: row => (
      <>
        <Reasons reasons={row.reasons} />
        <small>
          <BlockingLink group={row} />
        </small>
      </>
    ),
  },
  { label: 'Unread', kind: 'number', cell: row => count(row.lag) },
  { label: 'Pending', kind: 'number', cell: row => count(row.pending) },
  { label: 'Oldest', kind: 'number', cell: row => duration(row.oldestUnfinishedMs) },
  { label: 'Dead', kind: 'number', cell: row => count(row.deadLetters) },
  { label: 'Consumers', kind: 'number', cell: row => count(row.consumers) },
]

export function GroupTable({ groups }: { groups: readonly GroupHealth[] }): ReactNode {
  const empty = (
    <Empty title="No consumer groups to show">
      Create one with <code>XGROUP CREATE stream group 0 MKSTREAM</code>.
    </Empty>
  )
  return <Table rows={groups} columns={COLUMNS} rowKey={groupHref} empty={empty} />
}
