// The buttons and dialogs that pause a group, a tenant or a prefix group for a time, and resume it.

import type { ReactNode } from 'react'
import type { Action, GroupDetail, PrefixQueueDetail } from '../../src/http/api.js'
import { ActionButton, Confirm } from '../components/dialog.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { Name } from '../components/layout.js'
import { groupRef, post, prefixGroupRef } from '../lib/client.js'
import { exactDuration, parseDuration } from '../lib/format.js'

interface PauseProps {
  readonly what: 'group' | 'tenant' | 'prefix group'
  readonly action: Action
  readonly on: GroupDetail | PrefixQueueDetail
  readonly isPaused: boolean
  /** Null resumes. */
  readonly send: (pauseMs: number | null, values: FormValues) => Promise<unknown>
  readonly children?: ReactNode
}

function PauseButton({ what, action, on, isPaused, send, children }: PauseProps): ReactNode {
  const verb = isPaused ? 'Resume' : 'Pause'
  const run = async (values: FormValues): Promise<string> => {
    const pauseMs = isPaused ? null : parseDuration(values.duration)
    await send(pauseMs, values)
    return `${verb}d the ${values.stream ? 'stream' : what}${pauseMs === null ? '' : ` for ${exactDuration(pauseMs)}`}.`
  }
  const dialog = (
    <Confirm title={`${verb} the ${what}`} target={on} verb={verb} run={run}>
      {isPaused ? (
        <p>Deliveries start again at once, unless another pause applies to them.</p>
      ) : (
        <>
          <p>Workers get no entries until the time is over or you resume. They can finish those that they hold.</p>
          <Field label="Pause for" hint="Such as 30s, 10min or 2h" name="duration" defaultValue="1 h" required />
        </>
      )}
      {children}
    </Confirm>
  )
  const label = what === 'tenant' ? `${verb} tenant` : verb
  return <ActionButton {...{ action, on, label, dialog }} primary={isPaused} />
}

export function PauseGroup({ group }: { group: GroupDetail }): ReactNode {
  const send = (pauseMs: number | null): Promise<unknown> =>
    post('/api/group-policy', { ...groupRef(group), policy: { pauseMs } })
  const isPaused = Boolean(group.policy?.pauseMs) || group.limitedBy === 'pause'
  return <PauseButton what="group" action="policy" on={group} isPaused={isPaused} send={send} />
}

export function PauseTenant(props: { group: GroupDetail; tenant: string; isPaused: boolean }): ReactNode {
  const { group, tenant, isPaused } = props
  const send = (pauseMs: number | null): Promise<unknown> =>
    post('/api/tenant-limits', { ...groupRef(group), tenant, limits: { pauseMs } })
  return (
    <PauseButton what="tenant" action="limit-tenant" on={group} isPaused={isPaused} send={send}>
      <p>
        This applies only to the entries of <Name value={tenant} />.
      </p>
    </PauseButton>
  )
}

export function PausePrefix({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const { db, prefix, group } = queue
  const send = async (pauseMs: number | null, { stream }: FormValues): Promise<unknown> => {
    if (!stream) return post('/api/prefix-group-policy', { ...prefixGroupRef(queue), policy: { pauseMs } })
    if (!stream.startsWith(prefix)) throw new Error(`The key must begin with ${prefix}`)
    return post('/api/group-policy', { db, stream, group, policy: { pauseMs } })
  }
  const isPaused = queue.policy.pauseMs !== null
  const hint = 'Its whole key, which need not exist. Leave it empty for all streams, on all shards.'
  return (
    <PauseButton what="prefix group" action="prefix-group-policy" on={queue} isPaused={isPaused} send={send}>
      {!isPaused && <Field label="Only the stream" hint={hint} name="stream" />}
    </PauseButton>
  )
}
