// The filter that selects jobs for a list or a bulk action. It is strict, since an ignored part would widen a removal.

import { types } from 'node:util'
import { UsageError } from 'millrace-shared/usage-error'
import type { JobState } from 'millrace-shared/job-limits'
import { FILTER_TEXT_BYTES_MAX, JOB_STATES } from 'millrace-shared/job-limits'
import { checkDefined, checkNames } from '../../common/call-checks.js'
import type { Argument } from '../../common/connection.js'

export interface JobFilter {
  readonly state: JobState
  readonly tenant?: string
  readonly name?: string
  /** Inclusive. Both times refer to a job's end if it has ended, and otherwise to its add. */
  readonly since?: Date
  readonly until?: Date
  /** A part of the last failure's message. */
  readonly error?: string
}

const TEXTS = ['tenant', 'name', 'error'] as const
const TIMES = ['since', 'until'] as const
const NAMES = ['state', ...TEXTS, ...TIMES]
/** The latest time that the server takes. */
const TIME_MS_MAX = 2 ** 48 - 1

/** @throws UsageError */
export function filterWords(filter: JobFilter, states = JOB_STATES): Argument[] {
  checkNames(filter, NAMES)
  checkDefined(filter, [...TEXTS, ...TIMES])
  if (!states.includes(filter.state)) throw new UsageError(`the filter's state must be ${states.join(' or ')}`)
  if (filter.error === '') throw new UsageError("the filter's error must not be empty")
  const words: Argument[] = ['STATE', filter.state]
  for (const name of TEXTS) {
    const text = filter[name]
    if (text === undefined) continue
    if (typeof text !== 'string') throw new UsageError(`the filter's ${name} must be a string`)
    if (Buffer.byteLength(text) > FILTER_TEXT_BYTES_MAX)
      throw new UsageError(`the filter's ${name} must have at most ${FILTER_TEXT_BYTES_MAX} bytes`)
    // UTF-8 would turn a lone surrogate into another name. A tenant or an error was stored with the same change.
    if (name === 'name' && /\p{Cs}/u.test(text)) throw new UsageError("the filter's name must be valid Unicode")
    words.push(name.toUpperCase(), text)
  }
  for (const name of TIMES) {
    const date = filter[name]
    if (date === undefined) continue
    if (!types.isDate(date) || Number.isNaN(date.getTime()))
      throw new UsageError(`the filter's ${name} must be a valid Date`)
    words.push(name.toUpperCase(), Math.min(Math.max(date.getTime(), 0), TIME_MS_MAX))
  }
  return words
}
