// Durations of a policy with a unit, as in '30d', for the server and its clients.

import { UsageError } from './usage-error.js'

const UNIT_MS = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 } as const

/** Milliseconds, or a whole number with a unit, such as '30d'. */
export type Duration = number | `${bigint}${keyof typeof UNIT_MS}`

/** The milliseconds of a whole number with a unit. Undefined for any other text. */
export function durationWithUnit(text: string): number | undefined {
  const [, count, unit] = /^(\d{1,16})(ms|[smhd])$/i.exec(text) ?? []
  return unit === undefined ? undefined : Number(count) * UNIT_MS[unit.toLowerCase() as keyof typeof UNIT_MS]
}

/** A text in milliseconds. Any other value is returned as it is. @throws UsageError */
export function inMs<Value>(name: string, value: Value): Exclude<Value, string> | number {
  if (typeof value !== 'string') return value as Exclude<Value, string>
  const ms = /^\d+$/.test(value) ? Number(value) : durationWithUnit(value)
  if (ms !== undefined) return ms
  throw new UsageError(`${name} must be milliseconds, or a whole number with ms, s, m, h or d, such as '30s'`)
}
