// The next time of a cron expression in a time zone. Croner matches the calendar, always in UTC: its own search in a
// zone tries every second of a skipped hour, for 400 years, and so does not end for `* * 2 * 3 0L` in Berlin.

import { createRequire } from 'node:module'
import type { CronPattern } from 'croner'
import { ambiguity, foreignSyntax } from './cron-dialects.js'

export const UTC = 'UTC'
const EXPRESSION_LENGTH_MAX = 256
/** No `+`, with which Croner allows conditions on the day that never hold together. */
const EXPRESSION = /^[\w*?/,#@ -]+$/
/** Only some versions of Node know offsets such as +02:00, and every node must be able to go on with a schedule. */
const ZONE = /^[a-z][\w+/-]{0,63}$/i
/** ICU knows further abbreviations, and takes BST for Bangladesh. */
const ABBREVIATION = /^(?!utc|uct|gmt|[cemw]et|[ehm]st|prc|ro[ck])[a-z]{3}$/i
const OFFSET = /GMT([+-])(\d\d):(\d\d)/
const DAYS_IN_MONTH = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
/** No zone changes its offset twice within this time, or by more. */
const DAY_MS = 86_400_000
const REMEMBERED_MAX = 4096
const OPTIONS = { mode: '5-or-6-parts', sloppyRanges: true } as const

/** Its message is for the user. */
export class CronError extends Error {}

/** The first match after a time. Both are what a wall clock shows, read as UTC. Infinity when there is none. */
type Calendar = (wallMs: number) => number
/** How far the wall clock is ahead of UTC. */
type Zone = (unixMs: number) => number

let croner: typeof import('croner') | undefined
/** By name in lower case, so there are only as many as exist. */
const zones = new Map<string, Zone>([['utc', () => 0]])
/** Parsing costs far more than adding an entry, and many schedules share a rule. */
const remembered = new Map<string, { readonly afterMs: number; readonly nextMs: number }>()

/** The first Unix ms after `afterMs` that matches; Infinity beyond the year 9999. @throws CronError */
export function nextCronMs(expression: string, zoneName: string, afterMs: number): number {
  const zone = zoneOf(zoneName)
  const key = `${zoneName} ${expression}`
  const known = remembered.get(key)
  if (known !== undefined && known.afterMs <= afterMs && afterMs < known.nextMs) return known.nextMs
  const { calendar, isHourly } = parse(expression)
  const nextMs = (isHourly ? nextShownMs : nextReachedMs)(calendar, zone, afterMs)
  if (remembered.size === REMEMBERED_MAX) remembered.clear()
  remembered.set(key, { afterMs, nextMs })
  return nextMs
}

/**
 * Refuses a valid expression whose author may mean other times. Only new rules are checked: nextCronMs() must keep
 * reading stored rules as it did when they were set.
 * @throws CronError
 */
export function checkUnambiguous(expression: string): void {
  const cause = ambiguity(expression, () => patternOf(expression))
  if (cause !== undefined) throw new CronError(`ambiguous cron expression: ${cause}`)
}

function patternOf(expression: string): CronPattern {
  if (expression.length > EXPRESSION_LENGTH_MAX) {
    throw new CronError(`a cron expression has at most ${EXPRESSION_LENGTH_MAX} characters`)
  }
  const invalid = (reason: string): CronError =>
    new CronError(`invalid cron expression: ${foreignSyntax(expression) ?? reason}`)
  if (!EXPRESSION.test(expression)) throw invalid('empty, or with an illegal character')
  croner ??= createRequire(import.meta.url)('croner') as NonNullable<typeof croner>
  try {
    return new croner.CronPattern(expression, undefined, OPTIONS)
  } catch (error) {
    const reason = (error as Error).message.replace(/^CronPattern: /, '')
    if (reason.startsWith('From value is larger')) throw invalid('a range must ascend; write FRI-MON as FRI-SUN,MON')
    throw invalid(/ parts/.test(reason) ? 'expected 5 or 6 fields' : reason)
  }
}

function parse(expression: string): { calendar: Calendar; isHourly: boolean } {
  const pattern = patternOf(expression)
  if (!hasDay(pattern)) throw new CronError('the cron expression never matches: its months do not have its days')
  return {
    calendar: wallMs => new croner!.CronDate(new Date(wallMs), 0).increment(pattern, {}, false)?.getTime() ?? Infinity,
    isHourly: pattern.hour.every(Boolean),
  }
}

/** Croner would search 400 years to find that out. */
function hasDay({ starDOW, lastDayOfMonth, lastWeekday, month, day, nearestWeekdays }: CronPattern): boolean {
  if (!starDOW || lastDayOfMonth || lastWeekday) return true
  const first = day.findIndex((isSet, i) => isSet || nearestWeekdays[i])
  return first >= 0 && DAYS_IN_MONTH.some((days, i) => month[i] && first < days)
}

function zoneOf(name: string): Zone {
  if (!ZONE.test(name) || ABBREVIATION.test(name))
    throw new CronError('invalid time zone: expected a name such as Europe/Berlin')
  let zone = zones.get(name.toLowerCase())
  if (zone !== undefined) return zone
  let format: Intl.DateTimeFormat
  try {
    format = new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' })
  } catch {
    throw new CronError(`unknown time zone '${name}'`)
  }
  zone = unixMs => {
    const [, sign = '+', hours = 0, minutes = 0] = OFFSET.exec(format.format(unixMs)) ?? []
    return (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes))
  }
  zones.set(name.toLowerCase(), zone)
  return zone
}

/** When the offset changes in (fromMs, toMs]; undefined if it is the same at both ends. */
function changeMs(zone: Zone, fromMs: number, toMs: number): number | undefined {
  const before = zone(fromMs)
  if (zone(toMs) === before) return undefined
  let [low, high] = [Math.floor(fromMs / 1000), Math.floor(toMs / 1000)]
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2)
    if (zone(middle * 1000) === before) low = middle
    else high = middle
  }
  return high * 1000
}

/** When the clock first reaches or passes a match: a skipped one counts at the change, and a repeated one once. */
function nextReachedMs(calendar: Calendar, zone: Zone, afterMs: number): number {
  const lastChangeMs = changeMs(zone, afterMs - DAY_MS, afterMs) ?? afterMs
  const wallMs = calendar(Math.max(afterMs + zone(afterMs), lastChangeMs - 1 + zone(lastChangeMs - 1)))
  if (wallMs === Infinity) return Infinity
  const unchangedMs = wallMs - zone(wallMs - DAY_MS)
  const atMs = changeMs(zone, wallMs - DAY_MS, unchangedMs)
  return atMs === undefined ? unchangedMs : Math.max(atMs, wallMs - zone(atMs))
}

/** When the clock shows a match: a skipped one does not count, and a repeated one counts twice. */
function nextShownMs(calendar: Calendar, zone: Zone, afterMs: number): number {
  for (let fromMs = afterMs + 1; ;) {
    const offsetMs = zone(fromMs)
    const nextMs = calendar(fromMs - 1 + offsetMs) - offsetMs
    const atMs = changeMs(zone, fromMs, Math.min(nextMs, fromMs + DAY_MS))
    if (atMs === undefined && (nextMs === Infinity || nextMs <= fromMs + DAY_MS)) return nextMs
    fromMs = atMs ?? Math.max(fromMs + DAY_MS, nextMs - DAY_MS)
  }
}
