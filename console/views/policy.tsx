// Shows and edits the policy of a stream or group, beside its counters.

import type { ReactNode } from 'react'
import { GROUP_OPTIONS, STREAM_OPTIONS } from 'millrace-shared/policy-options'
import type { Affected, Counters, GroupDetail, StreamDetail, StreamPolicy } from '../../src/http/api.js'
import { ActionButton } from '../components/dialog.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { Card } from '../components/layout.js'
import { PreviewDialog } from '../components/preview.js'
import { Empty } from '../components/status.js'
import { get, groupRef, post, streamRef } from '../lib/client.js'
import { capitalize, count, localTime } from '../lib/format.js'
import { policyChanges, policyRows } from '../lib/policy-options.js'
import type { PolicyRow } from '../lib/policy-options.js'

interface PolicyProps {
  readonly title: string
  readonly target: StreamDetail | GroupDetail
  readonly rows: readonly PolicyRow[] | null
  readonly warning: string
  readonly save: (policy: object) => Promise<unknown>
  /** The entries that these changes delete, if they concern any. */
  readonly preview?: (changes: object) => Promise<Affected> | null
}

function counterText(name: string, value: Counters[string]): string {
  if (typeof value === 'string') return value
  return name === 'next-due' && value !== null ? localTime(value) : count(value)
}

function CounterCard({ counters }: { counters: Counters }): ReactNode {
  return (
    <Card title="Counters">
      <dl className="properties">
        {Object.entries(counters).map(([name, value]) => (
          <div key={name}>
            <dt className="muted">{capitalize(name.replaceAll('-', ' '))}</dt>
            <dd>
              <bdi>{counterText(name, value)}</bdi>
            </dd>
          </div>
        ))}
      </dl>
    </Card>
  )
}

export function OptionList({ rows }: { rows: readonly PolicyRow[] }): ReactNode {
  return (
    <dl className="properties">
      {rows.map(({ name, label, hint, choices, text }) => (
        <div key={name}>
          <dt>{label}</dt>
          <dd>
            {text === '' ? (
              <span className="muted">Not set</span>
            ) : (
              <strong>
                <bdi>{choices?.[text] ?? text}</bdi>
              </strong>
            )}
            <small>{hint}</small>
          </dd>
        </div>
      ))}
    </dl>
  )
}

export function OptionFields({ rows, warning }: { rows: readonly PolicyRow[]; warning: string }): ReactNode {
  return (
    <>
      <p>{warning} Empty a field to clear its option.</p>
      <div className="form-grid">
        {rows.map(({ name, label, hint, choices, text }) => (
          <Field key={name} {...{ name, label, hint, choices }} defaultValue={text} placeholder="Not set" />
        ))}
      </div>
    </>
  )
}

/** What a form of OptionFields does when it is confirmed. */
export function savingChanges(
  rows: readonly PolicyRow[],
  save: PolicyProps['save'],
): (values: FormValues) => Promise<string> {
  return async values => {
    const changes = policyChanges(rows, values)
    if (Object.keys(changes).length === 0) return 'The policy is unchanged.'
    await save(changes)
    return 'Saved the policy.'
  }
}

function Policy({ title, target, rows, warning, save, preview }: PolicyProps): ReactNode {
  if (rows === null)
    return (
      <Empty title="The policy is hidden">
        Your user needs permission to run <code>XCFGGET</code>.
      </Empty>
    )
  const dialog = (
    <PreviewDialog
      title={`Edit the ${title.toLowerCase()}`}
      target={target}
      verb="Save"
      preview={values => {
        const changes = policyChanges(rows, values)
        return preview?.(changes) ?? null
      }}
      run={savingChanges(rows, save)}
      mayBeEmpty
    >
      <OptionFields rows={rows} warning={warning} />
    </PreviewDialog>
  )
  return (
    <>
      <Card title={title} tools={<ActionButton action="policy" on={target} label="Edit policy" dialog={dialog} />}>
        <OptionList rows={rows} />
      </Card>
      <CounterCard counters={target.counters} />
    </>
  )
}

function previewLimits(stream: StreamDetail, changes: Partial<StreamPolicy>): Promise<Affected> | null {
  const names = ['maxLen', 'maxBytes', 'maxAgeMs', 'drop'] as const
  if (!names.some(name => name in changes)) return null
  const policy = { ...stream.policy!, ...changes }
  const limits = Object.fromEntries(names.map(name => [name, policy[name] ?? undefined]))
  return get('/api/retention-preview', { ...streamRef(stream), ...limits })
}

export function StreamPolicyCard({ stream }: { stream: StreamDetail }): ReactNode {
  return (
    <Policy
      title="Stream policy"
      target={stream}
      rows={stream.policy && policyRows(STREAM_OPTIONS, stream.policy)}
      warning="Entries beyond a new limit are deleted at once."
      save={policy => post('/api/stream-policy', { ...streamRef(stream), policy })}
      preview={changes => previewLimits(stream, changes)}
    />
  )
}

export function GroupPolicyCard({ group }: { group: GroupDetail }): ReactNode {
  return (
    <Policy
      title="Delivery policy"
      target={group}
      rows={group.policy && policyRows(GROUP_OPTIONS, group.policy)}
      warning="Changes also apply to pending entries. Retention deletes at once what the group no longer holds."
      save={policy => post('/api/group-policy', { ...groupRef(group), policy })}
    />
  )
}
