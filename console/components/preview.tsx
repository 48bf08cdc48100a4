// What an action will take, shown before the user confirms it.

import { useState } from 'react'
import type { ReactNode } from 'react'
import type { Affected } from '../../src/http/api.js'
import { entryCount, timeOfId } from '../lib/format.js'
import { ONCE, useDebounced, useQuery } from '../lib/query.js'
import { Confirm } from './dialog.js'
import type { ConfirmProps } from './dialog.js'
import type { FormValues } from './form.js'
import { ErrorNotice, Notice } from './status.js'

export function Preview({ of, what = entryCount(of.count) }: { of: Affected; what?: string }): ReactNode {
  const line = (label: string, id: string | null): ReactNode =>
    id !== null && (
      <p>
        {label}: <code>{id}</code> <small>{timeOfId(id)}</small>
      </p>
    )
  return (
    <Notice tone={of.count > 0 ? 'warning' : 'neutral'} title={`This affects ${what}`}>
      {line(of.count === 1 ? 'ID' : 'First', of.firstId)}
      {of.count > 1 && line('Last', of.lastId)}
      {of.note}
    </Notice>
  )
}

interface PreviewProps extends Omit<ConfirmProps, 'run'> {
  /** Returns undefined while the form is incomplete, and null if it affects no entries by its nature. */
  readonly preview: (values: FormValues) => Promise<Affected | null> | undefined | null
  readonly run: (values: FormValues, affected: Affected | null) => Promise<string>
  /** The action is of use even if it affects no entry now. */
  readonly mayBeEmpty?: boolean
}

/** It can be confirmed only while it shows the preview of the form's present values. */
export function PreviewDialog({ preview, run, mayBeEmpty, children, ...props }: PreviewProps): ReactNode {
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
      {affected && <Preview of={affected} />}
      {props.destructive && !data && !error && <p aria-busy>Counting…</p>}
    </Confirm>
  )
}
