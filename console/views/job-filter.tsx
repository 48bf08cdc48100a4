// The filter of a queue's jobs. It lives in the URL, and applies as it is typed, so no action can miss a term.

import { useEffect, useRef } from 'react'
import type { ReactNode } from 'react'
import { isFinalState } from 'millrace-shared/job-limits'
import type { JobFilter } from '../../src/http/queue-api.js'
import { localTime } from '../lib/format.js'
import { setParams, useRoute } from '../lib/route.js'

type Terms = Omit<JobFilter, 'state'>

const TEXTS = ['tenant', 'name', 'error'] as const
const TIMES = ['since', 'until'] as const
const TERMS = [...TEXTS, ...TIMES, 'cause'] as const

export const NO_ERROR = 'No error message'
/** A cause travels as a name, but is shown like the errors beside it, whose backslashes are single. */
export const causeText = (cause: string): string => cause.replaceAll('\\\\', '\\') || NO_ERROR
export const hasTerms = (filter: Terms): boolean => TERMS.some(term => filter[term] !== undefined)

function labelsOf({ state }: JobFilter): Record<keyof Terms, string> {
  const event = isFinalState(state) ? 'Ended' : 'Added'
  const times = { since: `${event} since`, until: `${event} until` }
  return { tenant: 'Tenant', name: 'Job name', error: 'Error contains', cause: 'Cause', ...times }
}

/** A time that is no number stays in the filter as NaN, since dropping it would widen the filter. */
export function useJobTerms(): Terms {
  const { params } = useRoute()
  const [tenant, name, error] = TEXTS.map(term => params[term] || undefined)
  const [since, until] = TIMES.map(term => (params[term] ? Number(params[term]) : undefined))
  return { tenant, name, error, since, until, cause: params.cause }
}

/** A time that is half typed has no value, and must not be overwritten. It is reported as NaN. */
function TimeInput({ ms, onChange }: { ms?: number; onChange(ms?: number): void }): ReactNode {
  const ref = useRef<HTMLInputElement>(null)
  useEffect(() => {
    const text = ms === undefined ? '' : localTime(ms).slice(0, 16).replace(' ', 'T')
    if (!Number.isNaN(ms) && (text === '' || ref.current!.value !== text)) ref.current!.value = text
  }, [ms])
  const report = (): void => {
    const { value, validity } = ref.current!
    const typedMs = Date.parse(value)
    onChange(value === '' && !validity.badInput ? undefined : typedMs >= 0 ? typedMs : NaN)
  }
  return <input ref={ref} type="datetime-local" onChange={report} onKeyUp={() => ref.current!.value || report()} />
}

export function JobFilterForm({ filter }: { filter: JobFilter }): ReactNode {
  const labels = labelsOf(filter)
  const change = (terms: Terms): void => setParams(terms, 'replaceState')
  const clear = (): void => setParams(Object.fromEntries(TERMS.map(term => [term, undefined])))
  return (
    <div className="job-filter" role="group" aria-label="Filter">
      {TEXTS.map(term => (
        <label key={term} className="field">
          <small>{labels[term]}</small>
          <input
            value={filter[term] ?? ''}
            autoComplete="off"
            autoCapitalize="off"
            spellCheck={false}
            onChange={event => change({ [term]: event.target.value || undefined })}
          />
        </label>
      ))}
      {TIMES.map(term => (
        <label key={term} className="field time">
          <small>{labels[term]}</small>
          <TimeInput ms={filter[term]} onChange={ms => change({ [term]: ms && term === 'until' ? ms + 59_999 : ms })} />
        </label>
      ))}
      <button disabled={!hasTerms(filter)} onClick={clear}>
        Clear
      </button>
    </div>
  )
}

export function FilterSummary({ filter }: { filter: JobFilter }): ReactNode {
  const labels = labelsOf(filter)
  const lines = TERMS.flatMap(term => {
    const value = filter[term]
    if (value === undefined) return []
    if (typeof value === 'number') return `${labels[term]}: ${localTime(value)}`
    return `${labels[term]}: ${term === 'cause' ? causeText(value) : value}`
  })
  return <pre>{lines.join('\n') || `No filter: all ${filter.state} jobs of the queue`}</pre>
}
