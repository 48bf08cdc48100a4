// Labelled inputs and form submission.

import { useEffect, useId, useState } from 'react'
import type { ComponentProps, ReactNode, SyntheticEvent } from 'react'
import { hasCode } from '../lib/client.js'
import { rights } from '../lib/session.js'

interface FieldProps extends ComponentProps<'input'> {
  readonly label: string
  readonly hint?: string
  /** Makes it a drop-down list of labels by value. */
  readonly choices?: Readonly<Record<string, string>>
  readonly multiline?: boolean
}

export function Field({ label, hint, choices, multiline, ...input }: FieldProps): ReactNode {
  const id = useId()
  const shared = {
    id,
    name: input.name,
    defaultValue: input.defaultValue,
    spellCheck: false,
    'aria-describedby': hint && `${id}-hint`,
  }
  return (
    <div className="field">
      <label htmlFor={id}>{label}</label>
      {choices && (
        <select {...shared}>
          {Object.entries(choices).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      )}
      {multiline && <textarea {...shared} rows={3} />}
      {!choices && !multiline && <input autoComplete="off" {...shared} {...input} />}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  )
}

/** By input name. An unchecked box is absent. */
export type FormValues = Readonly<Record<string, string>>

export const valuesOf = (form: HTMLFormElement): FormValues => Object.fromEntries(new FormData(form)) as FormValues

interface Submission {
  readonly busy: boolean
  readonly error?: Error
  readonly onSubmit: (event: SyntheticEvent<HTMLFormElement>) => void
}

/** Runs one submission at a time. After a failure the form keeps what was typed. */
export function useSubmit(run: (values: FormValues) => Promise<void>): Submission {
  const [state, setState] = useState<Omit<Submission, 'onSubmit'>>({ busy: false })
  useEffect(
    () => rights.subscribe(() => setState(old => (hasCode(old.error, 'forbidden') ? { busy: false } : old))),
    [],
  )
  return {
    ...state,
    onSubmit(event) {
      event.preventDefault()
      if (state.busy) return
      setState({ busy: true })
      run(valuesOf(event.currentTarget)).then(
        () => setState({ busy: false }),
        (error: Error) => setState({ busy: false, error }),
      )
    },
  }
}
