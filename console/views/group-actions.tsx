// The dialogs that acknowledge, release and rewind a group's entries, and that pause and resume it.

import type { ReactNode } from 'react'
import type { GroupDetail } from '../../src/http/api.js'
import { Confirm } from '../components/dialog.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { get, groupRef, post } from '../lib/client.js'
import { entryCount, exactDuration, localTime, parseDuration, parsePosition, timeOfId } from '../lib/format.js'

const REWIND_DEFAULT_MS = 300_000

interface Selection {
  readonly group: GroupDetail
  readonly ids: readonly string[]
  readonly onDone: () => void
}

export function AckDialog({ group, ids, onDone }: Selection): ReactNode {
  const run = async (): Promise<string> => {
    const { count } = await post('/api/ack', { ...groupRef(group), ids })
    onDone()
    return `Acknowledged ${entryCount(count)}.`
  }
  return (
    <Confirm title={`Acknowledge ${entryCount(ids.length)}`} target={group} verb="Acknowledge" run={run} destructive>
      <p>Acknowledged entries count as done. This group will not retry them, even if no worker has finished them.</p>
      <pre>{ids.join(', ')}</pre>
    </Confirm>
  )
}

export function AckTrimmedDialog({ group, consumer }: { group: GroupDetail; consumer?: string }): ReactNode {
  const run = async (): Promise<string> => {
    const target = groupRef(group)
    let total = 0
    let cursor: string | undefined
    do {
      const { items, next } = await get('/api/pending', { ...target, consumer, trimmedOnly: true, cursor, count: 200 })
      if (items.length > 0) total += (await post('/api/ack', { ...target, ids: items.map(row => row.id) })).count
      cursor = next ?? undefined
    } while (cursor !== undefined)
    return `Acknowledged ${entryCount(total)}.`
  }
  return (
    <Confirm title="Acknowledge all trimmed entries" target={group} verb="Acknowledge" run={run} destructive>
      <p>Every pending entry without a payload will count as done. The other pending entries stay as they are.</p>
      {consumer !== undefined && <pre>Only of the consumer {consumer}</pre>}
    </Confirm>
  )
}

export function ReleaseDialog({ group, ids, onDone }: Selection): ReactNode {
  const hasNoPolicy = group.policy !== null && Object.values(group.policy).every(value => value === null)
  const run = async (): Promise<string> => {
    const { count } = await post('/api/release', { ...groupRef(group), ids })
    onDone()
    return `Released ${entryCount(count)}.`
  }
  return (
    <Confirm title={`Release ${entryCount(ids.length)}`} target={group} verb="Release" run={run}>
      <p>
        Released entries lose their consumer, and the attempt does not count. If that consumer is still working, they
        may be processed twice.
      </p>
      {hasNoPolicy && (
        <p>
          This group has no delivery policy, so a worker must claim them, as with <code>XAUTOCLAIM</code>.
        </p>
      )}
      <pre>{ids.join(', ')}</pre>
    </Confirm>
  )
}

export function RewindDialog({ group }: { group: GroupDetail }): ReactNode {
  const position = group.lastDeliveredId
  const positionMs = Number.parseInt(position)
  const run = async (values: FormValues): Promise<string> => {
    const toMs = Number(parsePosition(values.time))
    await post('/api/rewind', { ...groupRef(group), toMs })
    return `The group now reads from ${localTime(toMs)}.`
  }
  const suggested = localTime(Math.max(0, Math.min(positionMs, group.nowMs) - REWIND_DEFAULT_MS)).replace(' ', 'T')
  return (
    <Confirm title="Rewind the group" target={group} verb="Rewind" run={run} destructive>
      <p>
        Entries from this time on are delivered again, even acknowledged ones. The group has read up to{' '}
        {timeOfId(position) || position}.
      </p>
      <Field
        label="Read again from"
        hint={`Time zone: ${Intl.DateTimeFormat().resolvedOptions().timeZone}`}
        name="time"
        type="datetime-local"
        step={1}
        defaultValue={suggested}
        required
      />
    </Confirm>
  )
}

export function PauseDialog({ group }: { group: GroupDetail }): ReactNode {
  const run = async (values: FormValues): Promise<string> => {
    const pauseMs = parseDuration(values.duration)
    await post('/api/group-policy', { ...groupRef(group), policy: { pauseMs } })
    return `Paused the group for ${exactDuration(pauseMs)}.`
  }
  return (
    <Confirm title="Pause the group" target={group} verb="Pause" run={run}>
      <p>Workers get no entries until the time is over or you resume. They can finish those that they hold.</p>
      <Field label="Pause for" hint="Such as 30s, 10min or 2h" name="duration" defaultValue="1 h" required />
    </Confirm>
  )
}

export function ResumeDialog({ group }: { group: GroupDetail }): ReactNode {
  const run = async (): Promise<string> => {
    await post('/api/group-policy', { ...groupRef(group), policy: { pauseMs: null } })
    return 'Resumed the group.'
  }
  return (
    <Confirm title="Resume the group" target={group} verb="Resume" run={run}>
      <p>Deliveries start again at once.</p>
    </Confirm>
  )
}
