// Recognizes cron expressions that were written for another scheduler, or that schedulers read in different ways. Each
// check returns an explanation for the user, or undefined.

import type { CronPattern } from 'croner'

const ORDER = 'the fields are [second] minute hour day month weekday, without a year'
const YEAR = /^\d{4}\b/
const NUMBER_OF_WEEKDAY = /(?<![#/\d])\d+/g
const OPEN_STEP = /^(\w+)\/(\d+)$/
const WEEKDAYS = ['SUN', 'MON', 'TUE', 'WED', 'THU', 'FRI', 'SAT']
/** The value in Croner's `dayOfWeek` table for a weekday without `#` or `L`. */
const EVERY_WEEK = 63

/** Explains why an expression failed to parse, if the expression uses the syntax of another scheduler. */
export function foreignSyntax(expression: string): string | undefined {
  const fields = expression.toUpperCase().split(' ')
  if (/^(CRON_)?TZ=/.test(fields[0])) return 'give the zone with the option TZ'
  if (/^(RATE\(|@EVERY)/.test(fields[0])) return 'use EVERY for a fixed period'
  if (fields[0].startsWith('CRON(')) return `EventBridge's cron(...) is not supported; ${ORDER}`
  if (fields.some(field => /(^|,)H($|[(/,])/.test(field))) return "Jenkins' H is not supported; choose a number"
  if (fields.length === 7 || (fields.length === 6 && YEAR.test(fields[5]))) return `expected 5 or 6 fields: ${ORDER}`
  if (fields.length !== 5 && fields.length !== 6) return undefined
  if (/L-\d/.test(fields.at(-3)!)) return 'an offset from the last day, such as L-3, is not supported'
  if (fields.at(-1) === 'L') return 'L needs a weekday, as in FRI#L; for every Saturday, write SAT'
  return misplacedQuestionMark(fields)
}

/** Why the author of a valid expression may mean other times than those that `pattern` matches. */
export function ambiguity(expression: string, pattern: () => CronPattern): string | undefined {
  if (expression.startsWith('@')) return undefined
  const fields = expression.toUpperCase().split(' ')
  return misplacedQuestionMark(fields) ?? unclearWeekdays(fields, pattern) ?? unclearDays(fields, pattern)
}

/** EventBridge requires a `?` in its day or weekday field. This parser reads those fields as hour and month. */
function misplacedQuestionMark(fields: readonly string[]): string | undefined {
  const isAllowed = (i: number): boolean => fields[i] === '?' && (i === fields.length - 3 || i === fields.length - 1)
  if (fields.every((field, i) => !field.includes('?') || isAllowed(i))) return undefined
  return `? stands only for the whole day or weekday; ${ORDER}. Remove the year from an EventBridge expression`
}

function unclearWeekdays(fields: readonly string[], pattern: () => CronPattern): string | undefined {
  const weekday = fields.at(-1)!
  const numbers = (weekday.match(NUMBER_OF_WEEKDAY) ?? []).map(Number)
  // Quartz and EventBridge always have a `?`, and no weekday 0.
  if (fields.at(-3) === '?' && numbers.length > 0 && !numbers.includes(0) && !hasAllWeekdays(pattern())) {
    return 'with ?, the weekday 1 may be Sunday as in Quartz and EventBridge, or Monday; use names such as MON-FRI'
  }
  for (const item of weekday.split(',')) {
    // Spring, which has six fields, counts a step such as */2 from Monday.
    if (fields.length === 6 && /^\*?\/(?!0*1$)/.test(item)) {
      return `the weekdays ${item} may begin on Sunday or on Monday; list their names`
    }
    const [, from, step] = OPEN_STEP.exec(item) ?? []
    const first = WEEKDAYS.includes(from) ? WEEKDAYS.indexOf(from) : Number(from)
    if (first > 0 && first < 7 && (7 - first) % Number(step) === 0) {
      return `the weekdays ${item} may end on Saturday or on Sunday; list their names`
    }
  }
  return undefined
}

/** With both a day and a weekday, Croner matches either, as POSIX does. */
function unclearDays(fields: readonly string[], parsed: () => CronPattern): string | undefined {
  const [day, , weekday] = fields.slice(-3)
  if ([day, weekday].some(field => field === '*' || field === '?')) return undefined
  const pattern = parsed()
  const [hasAllDays, isEveryWeekday] = [pattern.day.every(Boolean), hasAllWeekdays(pattern)]
  if (hasAllDays && isEveryWeekday) return undefined
  if (hasAllDays) return `the day ${day} is every day, which would override the weekday; write * for the day`
  if (isEveryWeekday)
    return `the weekday ${weekday} is every day, which would override the day; write * for the weekday`
  const advice = 'write * for one of them, or name a week as in MON#1'
  if (/^[*/]/.test(day) || /^[*/]/.test(weekday)) {
    return `with a step of * in the day or the weekday, a crontab needs both to match, and others either; ${advice}`
  }
  if (fields.length === 5) return undefined
  return `with seconds, a day and a weekday, Spring needs both to match, and others either; ${advice}`
}

function hasAllWeekdays({ dayOfWeek }: CronPattern): boolean {
  return dayOfWeek.every(weeks => weeks === EVERY_WEEK)
}
