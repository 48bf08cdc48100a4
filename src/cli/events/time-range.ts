// `--since` and `--until` as a range of IDs.

import { positionOf } from 'millrace-client/internal'
import type { Position } from 'millrace-client/internal'
import { UsageError } from '../../base/errors.js'
import { parseLocalTime, parseTime, timeText } from '../../base/time-text.js'
import type { ToolOutput } from '../../base/tool.js'

/** Both ends belong to it. */
export interface Range {
  readonly from: Position
  readonly to: Position
}

const SEQUENCE_MAX = 2n ** 64n - 1n
/** A lower ID is a counter, which the clock says nothing about. */
const UNIX_MS_MIN = 100_000_000_000n
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5 }
const AGE_PART = /(\d+(?:\.\d+)?)(ms|[smhdw])/g
const LIKE_A_DATE = /^20\d\d(-\d\d|\d{4})?$/
const LIKE_UNIX_SECONDS = /^[12]\d{9}$/

/** @throws UsageError */
export function rangeOf(
  since: string | undefined,
  until: string | undefined,
  nowMs: number,
  output: ToolOutput,
): Range {
  const bound = (flag: string, text: string, sequence: bigint): Position => {
    if (!/^\d+(-\d+)?$/.test(text)) return (BigInt(Math.max(msOf(flag, text, nowMs, output), 0)) << 64n) | sequence
    if (LIKE_A_DATE.test(text)) output.err(`${flag} ${text} is taken as an ID. Write a date as 2026-03-14.\n`)
    if (LIKE_UNIX_SECONDS.test(text))
      output.err(`${flag} ${text} is taken as an ID. Write Unix seconds as ${text}000.\n`)
    try {
      return positionOf(text) | (text.includes('-') ? 0n : sequence)
    } catch {
      throw new UsageError(`${flag} '${text.slice(0, 64)}' is too large for an ID.`)
    }
  }
  const from = bound('--since', since ?? '0', 0n)
  const to = bound('--until', until ?? String(SEQUENCE_MAX), SEQUENCE_MAX)
  if (from > to) throw new UsageError(`--since ${since} is after --until ${until}.`)
  return { from, to }
}

function msOf(flag: string, text: string, nowMs: number, output: ToolOutput): number {
  if (text !== '' && text.replace(AGE_PART, '') === '') {
    const ageMs = text.matchAll(AGE_PART).reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit], 0)
    return nowMs - Math.round(ageMs)
  }
  if (!/^\d{4}-?\d\d-?\d\d/.test(text)) {
    const forms = 'a time such as 2026-03-14T09:26:53Z, an age such as 90s, 15m, 2h or 7d, or an ID'
    throw new UsageError(`${flag} takes ${forms}, not '${text.slice(0, 64)}'.`)
  }
  const localMs = parseLocalTime(flag, text)
  if (localMs === undefined) return parseTime(flag, text)
  output.err(`${flag} ${text} has no time zone, and is taken as local time: ${timeText(localMs)}.\n`)
  return localMs
}

export function isTime(id: Position): boolean {
  return id >> 64n >= UNIX_MS_MIN
}

/** How much of the range lies before `at`, from 0 to 1, if its entries are spread evenly. */
export function shareBefore(at: Position, { from, to }: Range): number {
  return to > from ? Math.min(Math.max(Number(at - from) / Number(to - from), 0), 1) : 0
}

/** @param bound as a page of a scan gives it */
export function positionAt(bound: string): Position {
  return bound.startsWith('(') ? positionOf(bound.slice(1)) + 1n : positionOf(bound)
}
