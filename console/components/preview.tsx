// What an action will take, shown before the user confirms it.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Affected, Holder, Holders } from '../../src/http/api.js'
import { count, entryCount, plural, timeOfId } from '../lib/format.js'
import { ONCE, useDebounced, useQuery } from '../lib/query.js'
import { Confirm } from './dialog.js'
import type { ConfirmProps } from './dialog.js'
import type { FormValues } from './form.js'
import { Name } from './layout.js'
import { ErrorNotice, Notice } from './status.js'

function HolderNotice({ areSpared, groups, others, isPartial }: Holders): ReactNode {
  const line = ({ group, unread, pending, isQueue }: Holder): ReactNode => (
    <p key={group}>
      <Name value={group} />: {count(unread)} unread and {count(pending)} pending
      {isQueue && !areSpared && ', whose jobs are cancelled'}
    </p>
  )
  const title = areSpared ? 'These groups hold entries back' : 'These groups lose entries that they have not finished'
  return (
    <Notice tone={areSpared ? 'neutral' : 'critical'} title={title}>
      {groups.map(line)}
      {others > 0 && <p>And {plural(others, 'more group')}.</p>}
      {isPartial && <p>The count stopped early, so there may be more.</p>}
    </Notice>
  )
}

function LetterNotice({ origins, areSpared }: NonNullable<Affected['letters']>): ReactNode {
  return (
    <Notice tone={areSpared ? 'neutral' : 'critical'} title="This stream holds dead letters">
      <p>
        They come from <Name value={origins.join(', ')} />.{' '}
        {areSpared
          ? 'A letter that waits is not acknowledged, so nothing is deleted.'
          : 'Deleting a letter destroys its dead job or entry, which can then never be retried.'}
      </p>
    </Notice>
  )
}

export function Preview({ of, what = entryCount(of.count) }: { of: Affected; what?: string }): ReactNode {
  const line = (label: string, id: string | null): ReactNode =>
    id !== null && (
      <p>
        {label}: <code>{id}</code> <small>{timeOfId(id)}</small>
      </p>
    )
  return (
    <>
      <Notice tone={of.count > 0 ? 'warning' : 'neutral'} title={`This affects ${what}`}>
        {line(of.count === 1 ? 'ID' : 'First', of.firstId)}
        {of.count > 1 && line('Last', of.lastId)}
        {of.note}
      </Notice>
      {of.letters && <LetterNotice {...of.letters} />}
      {of.holders && <HolderNotice {...of.holders} />}
    </>
  )
}

interface PreviewProps<T> extends Omit<ConfirmProps, 'run'> {
  /** Returns undefined while the form is incomplete, and null if it affects no entries by its nature. */
  readonly preview: (values: FormValues) => Promise<T | null> | undefined | null
  readonly run: (values: FormValues, affected: T | null) => Promise<string>
  /** Names what is affected, unless that is just entries. */
  readonly what?: (affected: T) => string
  /** The action is of use even if it affects no entry now. */
  readonly mayBeEmpty?: boolean
}

/** It can be confirmed only while it shows the preview of the form's present values. */
export function PreviewDialog<T extends Affected>(all: PreviewProps<T>): ReactNode {
  const { preview, run, what, mayBeEmpty, children, ...props } = all
  const [typed, setTyped] = useState<FormValues>()
  const values = useDebounced(typed)
  const query = useQuery(values ?? null, async () => ({ affected: values && (await preview(values)) }), ONCE)
  const { data, error } = values === typed ? query : {}
  const affected = data?.affected
  const isReady = affected !== undefined && (affected?.count !== 0 || mayBeEmpty)
  return (
    <Confirm {...props} disabled={!isReady} onValues={setTyped} run={form => run(form, affected!)}>
      {children}
      <ErrorNotice error={error} />
      {affected && <Preview of={affected} what={what?.(affected)} />}
      {props.destructive && !data && !error && <p aria-busy>Counting…</p>}
    </Confirm>
  )
}
