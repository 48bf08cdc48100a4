// The names and rules of named schedules: reading them from arguments, and when a rule is next due.

import { checkUnambiguous, CronError, nextCronMs, UTC } from '../../../base/cron.js'
import { ReplyError } from '../../../base/errors.js'
import { EVERY_MS_MAX, parseRule, ruleText } from '../../../types/queue/policy/schedule.js'
import type { Rule } from '../../../types/queue/policy/schedule.js'
import { takeInRange } from '../../stream/arguments.js'
import type { Args } from '../../table/args.js'

const NAME_BYTES_MAX = 512
const RULE_BYTES_MAX = 1024
/** The clock may be set back by this much without a cron rule adding any occurrence twice. */
const CRON_SKEW_MS = 60_000
/** After a larger step back, the next occurrence is still not added twice if it is at most this far ahead. */
const CRON_NEAR_MS = 3 * 3_600_000

/** @throws ReplyError */
export function takeName(a: Args): Buffer {
  const length = a.remaining > 0 ? a.request.lengths[a.at] : 0
  if (length === 0 || length > NAME_BYTES_MAX) throw new ReplyError(`ERR a name has 1 to ${NAME_BYTES_MAX} bytes`)
  return a.bytes()
}

function takeShortText(a: Args, what: string): string {
  if (a.remaining > 0 && a.request.lengths[a.at] > RULE_BYTES_MAX) throw new ReplyError(`ERR ${what} is too long`)
  return a.text()
}

/** Takes `EVERY ms` or `CRON expression [TZ zone]` if it comes next. firstDueMs() checks it. @throws ReplyError */
export function takeRule(a: Args): Rule | undefined {
  if (a.take('EVERY')) return { everyMs: takeInRange(a, 'EVERY', 1, EVERY_MS_MAX) }
  if (!a.take('CRON')) return undefined
  const cron = takeShortText(a, 'the cron expression').trim().replace(/\s+/g, ' ')
  return { cron, zone: a.take('TZ') ? takeShortText(a, 'the time zone') : UTC }
}

/** Takes a rule as it is stored; the empty string stands for none. @throws ReplyError */
export function takeStoredRule(a: Args): Rule | undefined {
  const text = takeShortText(a, 'the rule')
  const rule = parseRule(text)
  if (ruleText(rule) !== text) throw new ReplyError("ERR a rule is empty, 'EVERY ms' or 'CRON zone expression'")
  return rule
}

/** Of a rule that is set at `nowMs`. @throws ReplyError for a bad expression or zone */
export function firstDueMs(rule: Rule, nowMs: number): number {
  return rule.cron === undefined ? nowMs + rule.everyMs : withReplyError(() => nextCronMs(rule.cron, rule.zone, nowMs))
}

/** Checks a rule that a client sets anew. A stored rule that is restored or set again is exempt. @throws ReplyError */
export function checkNewRule({ cron }: Rule): void {
  if (cron !== undefined) withReplyError(() => checkUnambiguous(cron))
}

function withReplyError<T>(work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw error instanceof CronError ? new ReplyError(`ERR ${error.message}`) : error
  }
}

/**
 * The first time after `nowMs` of a rule that was due at `dueMs`, so the times in between give no entries. Infinity
 * when this server cannot tell, as for a zone that only another version of Node knows.
 */
export function repeatMs(rule: Rule, dueMs: number, nowMs: number): number {
  if (rule.cron === undefined) return nowMs + rule.everyMs - ((nowMs - dueMs) % rule.everyMs)
  try {
    return nextCronMs(rule.cron, rule.zone, nowMs)
  } catch (error) {
    if (error instanceof CronError) return Infinity
    throw error
  }
}

/** The corrected due time of a cron rule whose `dueMs` came from a clock that was ahead; otherwise undefined. */
export function trueCronMs(rule: Rule, dueMs: number, nowMs: number): number | undefined {
  const nextMs = repeatMs(rule, dueMs, nowMs)
  if (nextMs >= dueMs) return undefined
  const mayHaveAddedToMs = Math.max(nowMs + CRON_SKEW_MS, nextMs <= nowMs + CRON_NEAR_MS ? nextMs : 0)
  return repeatMs(rule, dueMs, mayHaveAddedToMs) < dueMs ? nextMs : undefined
}
