// The buttons and dialogs that add, edit, move and destroy a prefix group, in all its streams.

import type { ReactNode } from 'react'
import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import type { PrefixDetail, PrefixQueueDetail } from '../../src/http/api.js'
import { ActionButton, Confirm } from '../components/dialog.js'
import { Field } from '../components/form.js'
import type { FormValues } from '../components/form.js'
import { post, prefixGroupRef } from '../lib/client.js'
import { count, parsePosition, plural } from '../lib/format.js'
import { policyRows } from '../lib/policy-options.js'
import { href, navigate, prefixHref } from '../lib/route.js'
import { OptionFields, savingChanges } from './policy.js'

function PositionFields({ initial }: { initial: 'end' | 'position' }): ReactNode {
  const choices = { start: 'The first entry', end: 'The end: only new entries', position: 'The time or ID below' }
  const hint = `Such as 2026-01-31 14:00, in the time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}`
  return (
    <>
      <Field label="Read from" name="place" choices={choices} defaultValue={initial} />
      <Field label="Time or ID" name="position" hint={hint} />
    </>
  )
}

function fromOf({ place, position }: FormValues): string {
  if (place === 'position') return parsePosition(position)
  if (position.trim() !== '') throw new Error('Choose "The time or ID below", or leave that field empty.')
  return place === 'end' ? '$' : '0'
}

export function AddPrefixGroup({ detail }: { detail: PrefixDetail }): ReactNode {
  const { db, prefix } = detail
  const run = async (values: FormValues): Promise<string> => {
    await post('/api/prefix-add-group', { db, prefix, group: values.group, from: fromOf(values) })
    navigate(prefixHref({ db, prefix, group: values.group }))
    return 'Added the group.'
  }
  const dialog = (
    <Confirm title="Add a group" target={{ db, prefix }} verb="Add" run={run}>
      <p>Every stream under the prefix gets the group. A stream that is created later is read from its first entry.</p>
      <Field label="Name" name="group" required />
      <PositionFields initial="end" />
    </Confirm>
  )
  return <ActionButton action="prefix-policy" on={detail} label="Add group" dialog={dialog} />
}

export function EditPrefixGroup({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const rows = policyRows(GROUP_OPTIONS, queue.policy)
  const run = savingChanges(rows, policy => post('/api/prefix-group-policy', { ...prefixGroupRef(queue), policy }))
  const dialog = (
    <Confirm title="Edit the delivery policy" target={queue} verb="Save" run={run}>
      <OptionFields rows={rows} warning="Changes apply to all streams and shards, and to entries that are pending." />
    </Confirm>
  )
  return <ActionButton action="prefix-group-policy" on={queue} label="Edit policy" dialog={dialog} />
}

export function MovePrefixGroup({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const run = async (values: FormValues): Promise<string> => {
    await post('/api/prefix-move', { ...prefixGroupRef(queue), from: fromOf(values) })
    return 'Moved the group in all its streams.'
  }
  const dialog = (
    <Confirm title="Move the prefix group" target={queue} verb="Move" run={run} destructive>
      <p>
        In all {plural(queue.streams, 'stream')}, entries from this point on are delivered again, even acknowledged
        ones. Unread entries before it are skipped. The group now has {count(queue.lag)} unread.
      </p>
      <PositionFields initial="position" />
    </Confirm>
  )
  return <ActionButton action="move-prefix" on={queue} label="Move" dialog={dialog} />
}

export function DestroyPrefixGroup({ queue }: { queue: PrefixQueueDetail }): ReactNode {
  const run = async (): Promise<string> => {
    await post('/api/prefix-destroy', prefixGroupRef(queue))
    // The prefix goes with its last group, unless it has options.
    navigate(href('prefixes'))
    return 'Destroyed the group.'
  }
  const dialog = (
    <Confirm title="Destroy the prefix group" target={queue} verb="Destroy" run={run} destructive>
      <p>
        All {plural(queue.streams, 'stream')} lose the group, with its {count(queue.lag)} unread and{' '}
        {count(queue.pending)} pending entries, which retention may then delete. Its workers get an error.
      </p>
    </Confirm>
  )
  return <ActionButton action="destroy-prefix" on={queue} label="Destroy" dialog={dialog} />
}
