// Modal dialogs, and the confirmation that every action goes through. A dialog keeps the data that it was opened
// with, so polling cannot change what the user confirms.

import { useEffect, useId, useLayoutEffect, useRef } from 'react'
import type { ReactNode } from 'react'
import type { Action, PrefixRef, StreamRef } from '../../src/http/api.js'
import { refreshAll } from '../lib/query.js'
import { route } from '../lib/route.js'
import { Store, useStore } from '../lib/store.js'
import { useSubmit, valuesOf } from './form.js'
import type { FormValues } from './form.js'
import { Name } from './layout.js'
import { ErrorNotice } from './status.js'

const TOAST_MS = 8000

const current = new Store<ReactNode>(null)
const toast = new Store({ text: '' })

export const openDialog = (dialog: ReactNode): void => current.set(dialog)
export const closeDialog = (): void => current.set(null)
route.subscribe(closeDialog)

export function DialogHost(): ReactNode {
  const dialog = useStore(current)
  const message = useStore(toast)
  useEffect(() => closeDialog, [])
  useEffect(() => {
    const timer = setTimeout(() => message.text && toast.set({ text: '' }), TOAST_MS)
    return () => clearTimeout(timer)
  }, [message])
  return (
    <>
      {dialog}
      <div role="status">{message.text && <p className="toast">{message.text}</p>}</div>
    </>
  )
}

export function Dialog({ title, busy, children }: { title: string; busy?: boolean; children: ReactNode }): ReactNode {
  const ref = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = ref.current!
    dialog.showModal()
    // Closing it before its removal returns the focus to the button that opened it.
    return () => dialog.close()
  }, [])
  return (
    <dialog
      ref={ref}
      aria-label={title}
      onCancel={event => (busy && event.cancelable ? event.preventDefault() : closeDialog())}
    >
      <h2>{title}</h2>
      {children}
    </dialog>
  )
}

export interface ConfirmProps {
  readonly title: string
  readonly target: (StreamRef | PrefixRef) & { readonly group?: string }
  readonly verb: string
  /** The label of the button that closes the dialog. */
  readonly dismiss?: string
  readonly destructive?: boolean
  readonly disabled?: boolean
  /** Asks `run` to end early. */
  readonly onStop?: () => void
  /** Gets the form's values at first, and after each edit. */
  readonly onValues?: (values: FormValues) => void
  /** Resolves to the message that reports the result. */
  readonly run: (values: FormValues) => Promise<string>
  readonly children: ReactNode
}

export function Confirm(props: ConfirmProps): ReactNode {
  const { title, target, verb, dismiss = 'Cancel', destructive, disabled, onStop, onValues, run, children } = props
  const form = useRef<HTMLFormElement>(null)
  const report = (): void => onValues?.(valuesOf(form.current!))
  useEffect(report, [])
  const { busy, error, onSubmit } = useSubmit(async values => {
    const opened = current.get()
    toast.set({ text: await run(values) })
    if (current.get() === opened) closeDialog()
    refreshAll()
  })
  return (
    <Dialog title={title} busy={busy}>
      <form ref={form} className="stack" onSubmit={onSubmit} onChange={report}>
        <p className="muted">
          <Name value={'prefix' in target ? target.prefix : target.stream} />
          {target.group !== undefined && (
            <>
              {' '}
              / <Name value={target.group} />
            </>
          )}{' '}
          · database {target.db}
        </p>
        {children}
        <ErrorNotice error={error} />
        <div className="row end">
          <button type="button" disabled={busy && !onStop} onClick={busy ? onStop : closeDialog}>
            {busy && onStop ? 'Stop' : dismiss}
          </button>
          <button className={destructive ? 'primary critical' : 'primary'} disabled={busy || disabled}>
            {verb}
          </button>
        </div>
      </form>
    </Dialog>
  )
}

interface ActionButtonProps {
  readonly action: Action
  readonly on: { readonly allowed: readonly Action[] }
  readonly label: string
  /** The button's name for screen readers, where several buttons have the same label. */
  readonly name?: string
  readonly dialog: ReactNode
  readonly primary?: boolean
  /** Why the action makes no sense at the moment. */
  readonly unavailable?: string | false
}

export function ActionButton(props: ActionButtonProps): ReactNode {
  const { action, on, label, name, dialog, primary, unavailable } = props
  const refusal = on.allowed.length === 0 ? 'No write access' : 'Your user may not do this'
  const obstacle = on.allowed.includes(action) ? unavailable || undefined : refusal
  const id = useId()
  return (
    <span className="action">
      <button
        className={primary && !obstacle ? 'primary' : undefined}
        disabled={obstacle !== undefined}
        aria-label={name}
        aria-describedby={obstacle && id}
        onClick={() => openDialog(dialog)}
      >
        {label}
      </button>
      {obstacle && <small id={id}>{obstacle}</small>}
    </span>
  )
}
