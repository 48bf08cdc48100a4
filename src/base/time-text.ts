// Moments as operators write and read them.

import { UsageError } from './errors.js'

const ISO =
  /^(\d{4})-?(\d\d)-?(\d\d)(?:[T ](\d\d)(?::?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)? ?(Z|[+-]\d\d(?::?\d\d)?)?)?$/i
/** Anything lower is before 1974 as milliseconds, and was meant as seconds. */
const UNIX_MS_MIN = 1e11
const UNIX_MS_MAX = Date.UTC(9999, 11, 31)

/** ISO 8601 with a zone, or Unix milliseconds. Finer fractions are dropped. @throws UsageError */
export function parseTime(flag: string, text: string): number {
  const refuse = (why: string): UsageError =>
    new UsageError(`${flag} '${text.slice(0, 64)}' ${why}. Write it as 2026-03-14T09:26:53Z, or as Unix milliseconds.`)
  if (/^\d+$/.test(text)) {
    if (Number(text) < UNIX_MS_MIN) throw refuse('is too small for milliseconds')
    if (Number(text) > UNIX_MS_MAX) throw refuse('is too large for milliseconds')
    return Number(text)
  }
  const match = ISO.exec(text)
  if (match === null) throw refuse('is not a time')
  const [, year, month, day, hour = '00', minute = '00', second = '00', fraction = '', zone] = match
  if (zone === undefined) throw refuse('has no time zone, such as Z or +01:00')
  const local = `${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}Z`
  const localMs = Date.parse(local)
  const [zoneHours, zoneMinutes] = [zone.slice(1, 3), zone.slice(3).replace(':', '')].map(Number)
  // Date.parse() takes 30 February for a day in March.
  if (Number.isNaN(localMs) || timeText(localMs) !== local || zoneHours > 23 || zoneMinutes > 59) {
    throw refuse('does not exist')
  }
  return localMs - (zone[0] === '-' ? -1 : 1) * (zoneHours * 60 + zoneMinutes) * 60_000
}

/** As parseTime(), but ISO 8601 without a zone is local time. Undefined for any other text. @throws UsageError */
export function parseLocalTime(flag: string, text: string): number | undefined {
  const match = ISO.exec(text)
  if (match === null || match[8] !== undefined) return undefined
  const asUtcMs = parseTime(flag, `${text.trimEnd()}${match[4] === undefined ? 'T00' : ''}Z`)
  return Date.parse(timeText(asUtcMs).slice(0, -1))
}

export function timeText(ms: number): string {
  return new Date(ms).toISOString()
}
