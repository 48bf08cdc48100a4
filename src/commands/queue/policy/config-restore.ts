// XCFGRESTORE: sets one piece of a policy's state, for `millrace load-stream` and for the journal.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { compareIds, formatId, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { deliveryOf, policyOf } from '../../../types/queue/accessors.js'
import { JOB_STATE } from '../../../types/queue/jobs/job-records.js'
import { ownSettings } from '../../../types/queue/prefix/resolve.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { encodeWords } from '../../../types/queue/delivery/entry-fields.js'
import { reachOf } from '../../../types/stream/groups/unread.js'
import { AGE_MARKS_MAX, setAgeMarks } from '../../../types/queue/policy/aging.js'
import { setGroupClock } from '../../../types/queue/policy/group-clock.js'
import { markIdle } from '../../../types/queue/policy/idle.js'
import { findNamed, isTokenInUse, moveScheduled, putScheduled } from '../../../types/queue/policy/named-schedules.js'
import { decodeScheduled, encodeScheduled, scheduleKey, sequenceOf } from '../../../types/queue/policy/schedule.js'
import type { ScheduledWait } from '../../../types/queue/policy/schedule.js'
import { ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import { INDEXED_TO, UNROUTED_FROM } from '../../../types/queue/scheduler/backlog.js'
import { CANCELLED, unansweredMark } from '../../../types/queue/scheduler/marks.js'
import { isValueKey } from '../../../types/queue/scheduler/route.js'
import type { Mark } from '../../../types/queue/scheduler/marks.js'
import type { Pending, StreamGroup } from '../../../types/stream/stream-api.js'
import { pagedGroup } from '../../stream/forms.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag } from '../../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { addOrigin } from '../delivery/dead-letters.js'
import { errorText } from '../delivery/letter-header.js'
import { COUNTERS, PolicyOutcome } from '../delivery/policy-outcome.js'
import { takeName as takeTenant, takePolicyNumber } from './group-options.js'
import { parseJobState } from '../jobs/job-config.js'
import { takeId, takeInRange } from '../../stream/arguments.js'
import { streamNeeded } from '../../stream/write/idempotence.js'
import { countersOf, ensureGroupPolicy, ensureStreamPolicy, STREAM_COUNTERS } from './policies.js'
import { streamToSchedule, takeScheduledFields, takeToken } from '../schedule/schedule.js'
import { takeLastRun } from '../schedule/overlap.js'
import { FORGET_BATCH, takeDigest } from '../schedule/receipts.js'
import { firstDueMs, takeName, takeStoredRule } from '../schedule/rules.js'
import { markRewound } from '../delivery/rewind.js'

export const QUEUE_NAMES: Readonly<Record<Queue, string>> = {
  [Queue.Retry]: 'RETRY',
  [Queue.New]: 'NEW',
  [Queue.Dead]: 'DEAD',
  [Queue.Due]: 'RETRY',
}
const ORIGIN_BYTES_MAX = 1 << 20

type GroupRestore = (outcome: PolicyOutcome) => void
type Restore = (ctx: CommandContext, key: string) => void

function takeCounter<Name extends string>(a: Args, names: readonly Name[]): { name: Name; value: number } {
  const name = names.find(known => a.take(known.toUpperCase()))
  if (name === undefined) throw new ReplyError(`ERR the counter must be one of ${names.join(', ')}`)
  return { name, value: takeInRange(a, 'a counter', 0, Number.MAX_SAFE_INTEGER) }
}

function receiptsOf(ctx: CommandContext, key: string): ScheduleReceipts {
  return new ScheduleReceipts(ensureStreamPolicy(ctx, key, streamNeeded(ctx, key)))
}

function parseStreamState(a: Args): Restore {
  if (a.take('COUNTER')) {
    const { name, value } = takeCounter(a, ['sequence', ...STREAM_COUNTERS, JOB_STATE.DUPLICATES])
    return (ctx, key) => {
      const policy = countersOf(streamToWrite(ctx, key)) ?? ensureStreamPolicy(ctx, key, streamNeeded(ctx, key))
      // A repeated token would overwrite a scheduled entry.
      if (name === 'sequence' && value < policy.counter(name)) throw new ReplyError('ERR the sequence cannot decrease')
      policy.setCounter(name, value)
    }
  }
  if (a.take('IDLE')) {
    const sinceMs = takeMs(a, 'the time')
    return (ctx, key) => {
      const stream = streamToWrite(ctx, key)
      if (policyOf(stream) === undefined) throw new ReplyError('ERR the key is no stream with a policy')
      markIdle(stream!, sinceMs)
    }
  }
  if (a.take('GROUPCLOCK')) return parseGroupClock(a)
  if (a.take('RECEIPT')) {
    const receipt = { digest: takeDigest(a), token: takeToken(a), expiryMs: takeMs(a, 'the expiry') }
    return (ctx, key) => receiptsOf(ctx, key).set(receipt)
  }
  if (a.take('FORGET')) {
    const count = takeInRange(a, 'FORGET', 1, FORGET_BATCH)
    return (ctx, key) => receiptsOf(ctx, key).forgetFirst(count)
  }
  if (a.take('AGES')) return parseAgeMarks(a)
  if (a.take('REPEAT')) return parseMove(a, false)
  if (a.take('RETIME')) return parseMove(a, true)
  const wait = a.take('WAIT') ? { ms: takeMs(a, 'the wait'), firstDueMs: takeMs(a, 'the time') } : undefined
  const lastRun = a.take('NOOVERLAP') ? takeLastRun(a) : undefined
  const isNamed = a.take('NAMED')
  if (!isNamed && (lastRun !== undefined || !a.take('SCHEDULED'))) throw new ReplyError(replyErrors.syntax)
  return parseScheduled(a, isNamed, wait, lastRun)
}

function takeMs(a: Args, what: string): number {
  return takeInRange(a, what, 0, TIME_MS_MAX)
}

/** The wait is an optional last argument, because the journals of earlier releases lack it. */
function takeOptionalWaitMs(a: Args): number | undefined {
  return a.remaining > 0 ? takeMs(a, 'the wait') : undefined
}

function parseGroupClock(a: Args): Restore {
  const clock = { readingMs: takeMs(a, 'a reading'), validFromMs: takeMs(a, 'a reading'), atMs: takeMs(a, 'the time') }
  return (ctx, key) => {
    const stream = streamToWrite(ctx, key)
    if (policyOf(stream) === undefined) throw new ReplyError('ERR the key is no stream with a policy')
    setGroupClock(stream!, clock)
  }
}

function parseAgeMarks(a: Args): Restore {
  const marks = Array.from({ length: takeInRange(a, 'AGES', 0, AGE_MARKS_MAX) }, () => ({
    id: takeId(a),
    atMs: takeMs(a, 'the time'),
  }))
  return (ctx, key) => {
    const policy = policyOf(streamToWrite(ctx, key)) ?? ensureStreamPolicy(ctx, key, streamNeeded(ctx, key))
    setAgeMarks(policy, marks)
  }
}

function parseScheduled(a: Args, isNamed: boolean, wait: ScheduledWait | undefined, lastRun?: string): Restore {
  const token = takeToken(a)
  const [name, rule] = isNamed ? [takeName(a), takeStoredRule(a)] : []
  const value = encodeScheduled({ wait, lastRun, name, rule, fields: takeScheduledFields(a, 'xcfgrestore', isNamed) })
  return (ctx, key) => {
    // Replay must not depend on the zones that this server knows.
    if (rule !== undefined && !ctx.replaying) firstDueMs(rule, ctx.nowMs)
    const stream = streamToSchedule(ctx, key, value.length) ?? streamNeeded(ctx, key)
    const policy = policyOf(stream)
    const replaced = name && policy && findNamed(policy, name)
    if (policy !== undefined && isTokenInUse(policy, token) && replaced?.key.equals(token) !== true) {
      throw new ReplyError('ERR the token is in use')
    }
    putScheduled(ensureStreamPolicy(ctx, key, stream), { key: token, value }, ctx.nowMs)
    // A replica gets XSCHEDULE in this form, so it sends the event of XSCHEDULE.
    if (ctx.replaying && wait !== undefined && !isNamed) ctx.notify('t', 'xschedule', key)
  }
}

/** @param isRetimed whether the move corrects a clock step, instead of advancing a repeating entry */
function parseMove(a: Args, isRetimed: boolean): Restore {
  const token = takeToken(a)
  const next = scheduleKey(takeMs(a, 'the next time'), sequenceOf(token))
  const waitMs = isRetimed ? takeMs(a, 'the wait') : undefined
  const lastRun = !isRetimed && a.take('RUN') ? takeLastRun(a) : undefined
  return (ctx, key) => {
    const policy = policyOf(streamToWrite(ctx, key))
    const value = policy?.schedule.get(token)
    if (value === undefined || (!isRetimed && decodeScheduled(value).rule === undefined)) {
      throw new ReplyError(`ERR the token is not that of a ${isRetimed ? 'scheduled' : 'repeating'} entry`)
    }
    if (lastRun !== undefined && decodeScheduled(value).lastRun === undefined) {
      throw new ReplyError('ERR RUN needs an entry with NOOVERLAP')
    }
    if (policy!.schedule.has(next)) throw new ReplyError('ERR the token is in use')
    moveScheduled(policy!, { key: token, value }, next, { waitMs, lastRun })
  }
}

function parseGroupState(a: Args): Restore {
  const group = a.text()
  const restore = parseGroupChunk(a)
  return (ctx, key) => PolicyOutcome.record(ctx, { key, ...pagedGroup(ctx, key, group) }, restore)
}

function parseGroupChunk(a: Args): GroupRestore {
  if (a.take('HELD')) return parseHeld(a)
  if (a.take('REDRIVEN')) return parseRedriven(a)
  if (a.take('UNANSWERED')) return restoreMark(takeId(a), unansweredMark(a.int64()))
  if (a.take('CANCELLED')) return restoreMark(takeId(a), CANCELLED)
  if (a.take('REWOUND')) return restoreRewound(takeId(a))
  if (a.take('STARTED')) {
    const [id, startedMs] = [takeId(a), takeMs(a, 'the time')]
    return outcome => outcome.keepStart(pendingToRestore(outcome, id).id, startedMs)
  }
  if (a.take('SKIPPED')) return restoreSkip(takeId(a))
  if (a.take('INDEXED')) return parseIndexed(a)
  if (a.take('LIMITS')) return parseLimits(a)
  if (a.take('PURGED')) return parsePurged(a)
  if (a.take('PAUSED-UNTIL')) {
    const untilMs = takeMs(a, 'the end of the pause')
    const waitMs = takeOptionalWaitMs(a) ?? 0
    return outcome => outcome.pauseUntil(untilMs, waitMs)
  }
  if (a.take('ORIGIN')) {
    const origin = a.text()
    if (origin.length > ORIGIN_BYTES_MAX) throw new ReplyError(`ERR an origin has at most ${ORIGIN_BYTES_MAX} bytes`)
    return outcome => addOrigin(outcome, origin)
  }
  if (!a.take('COUNTER')) throw new ReplyError(replyErrors.syntax)
  const { name, value } = takeCounter(a, COUNTERS)
  // The request itself is journaled, and INFO does not count it.
  return ({ ctx, target }) => ensureGroupPolicy(ctx, target).setCounter(name, value)
}

function parseHeld(a: Args): GroupRestore {
  const id = takeId(a)
  const queue = Object.values(Queue).find(number => a.take(QUEUE_NAMES[number]))
  if (queue === undefined) throw new ReplyError(`ERR the queue must be one of RETRY, NEW, DEAD`)
  const dueMs = takeInRange(a, 'the due time', 0, queue === Queue.Retry ? TIME_MS_MAX : 0)
  const [consumer, reason] = [a.text(), a.text()]
  const waitMs = queue === Queue.Dead ? undefined : takeOptionalWaitMs(a)
  const error = a.remaining > 0 ? errorText(a.bytes()) : undefined
  const hold = { queue, dueMs, consumer, reason, error, waitMs }
  return outcome => outcome.hold(id, pendingToRestore(outcome, id).deliveries, hold, '')
}

function restoreMark(id: StreamId, mark: Mark): GroupRestore {
  return outcome => outcome.mark(pendingToRestore(outcome, id).id, mark)
}

function restoreRewound(id: StreamId): GroupRestore {
  return outcome => markRewound(outcome, pendingToRestore(outcome, id).id)
}

function restoreSkip(id: StreamId): GroupRestore {
  return outcome => {
    const { stream, group } = outcome.target
    if (compareIds(id, reachOf(group)) <= 0 || !stream.has(id)) {
      throw new ReplyError('ERR the ID must be that of an entry that the group has not reached')
    }
    outcome.skip(id)
  }
}

/** Each number is 0 for no limit. */
function parseLimits(a: Args): GroupRestore {
  if (a.remaining === 0) throw new ReplyError(replyErrors.syntax)
  const value = takeTenant(a, 'LIMITS')
  const pausedUntil = takeMs(a, 'the end of the pause') || undefined
  const next = (): number | undefined => takePolicyNumber(a, 'a limit', 0) || undefined
  const [count, periodMs, maxPending, maxBacklog] = [next(), next(), next(), next()]
  const rate = count === undefined || periodMs === undefined ? undefined : { count, periodMs }
  const pausedFor = takeOptionalWaitMs(a) || undefined
  return outcome => outcome.setLimits({ value, pausedUntil, pausedFor, rate, maxPending, maxBacklog })
}

function parsePurged(a: Args): GroupRestore {
  const purge = { key: a.text(), lastId: takeId(a) }
  if (!isValueKey(purge.key)) throw new ReplyError('ERR the tenant key is malformed')
  const field = a.remaining > 0 ? takeTenant(a, 'PURGED') : undefined
  return outcome => outcome.purge(purge, ID_MIN, field)
}

/** The group has looked at the entries up to an ID, and has yet to deliver those listed. */
function parseIndexed(a: Args): GroupRestore {
  const lastId = takeId(a)
  const ids = Array.from({ length: a.remaining }, () => takeId(a))
  return outcome => {
    const { stream, group } = outcome.target
    requireNoPolicy(group)
    const bounds = [reachOf(group), ...ids]
    const ascends = ids.every((id, i) => compareIds(bounds[i], id) < 0 && group.pending(id) === undefined)
    if (!ascends || compareIds(bounds[ids.length], lastId) > 0 || compareIds(lastId, stream.lastId) > 0) {
      throw new ReplyError('ERR the IDs must ascend within the unread part of the stream, and not be pending')
    }
    outcome.setValue(INDEXED_TO, formatId(lastId))
    if (ids.length > 0 && outcome.delivery.scheduler.backlog.unroutedFrom === undefined) {
      outcome.setValue(UNROUTED_FROM, formatId(ids[0]))
    }
    outcome.addUnread(ids.map(id => ({ id, route: '' })))
  }
}

function requireNoPolicy(group: StreamGroup): void {
  if (Object.keys(ownSettings(deliveryOf(group)?.policy)).length > 0)
    throw new ReplyError("ERR restore entries before setting the group's policy")
}

function parseRedriven(a: Args): GroupRestore {
  const id = takeId(a)
  if (a.remaining === 0 || a.remaining % 2 === 1) throw new ReplyError(replyErrors.wrongArity('xcfgrestore'))
  const entry = encodeWords(
    Array.from({ length: a.remaining }, () => a.bytes()),
    id,
  )
  return outcome => {
    pendingToRestore(outcome, id)
    outcome.setPayload(id, entry)
  }
}

/** Setting ORDERBY afterwards puts the restored entries in order. @throws ReplyError */
function pendingToRestore({ target: { group } }: PolicyOutcome, id: StreamId): Pending {
  requireNoPolicy(group)
  const pending = group.pending(id)
  if (pending === undefined) throw new ReplyError('ERR the entry is not pending')
  return pending
}

export const xcfgrestore = defineQueueCommand({
  name: 'xcfgrestore',
  arity: -4,
  flags: Flag.Write | Flag.DenyOom,
  keys: UPDATES_KEY,
  summary: 'Sets a counter or other state of a policy, for tools that rebuild streams.',
  complexity: 'O(log N)',
  syntax:
    'key [GROUP group] [WAIT wait-ms:integer first-due-ms:integer] [NOOVERLAP last-run-id] ' +
    '<COUNTER name count | SCHEDULED token field value [field value ...] | ORIGIN name | ' +
    'INDEXED last-id [unread-id [unread-id ...]] | PAUSED-UNTIL until-ms:integer [paused-ms:integer] | ' +
    'RETIME token due-ms:integer left-ms:integer | ' +
    'AGES marks:integer [marked-id marked-ms:integer [marked-id marked-ms:integer ...]] | ' +
    'NAMED token name rule field value [field value ...] | REPEAT token next-ms:integer [RUN run-id] | ' +
    'LIMITS tenant paused-until-ms:integer rate:integer period-ms:integer in-flight:integer backlog:integer ' +
    '[tenant-paused-ms:integer] | ' +
    'PURGED tenant-key last-purged-id [purged-field] | ' +
    'RECEIPT digest token expiry-ms:integer | FORGET receipts:integer | IDLE since-ms:integer | ' +
    'GROUPCLOCK reading-ms:integer valid-from-ms:integer read-at-ms:integer | ' +
    'HELD id <RETRY | NEW | DEAD> unix-time-milliseconds consumer reason [delay-ms:integer] [error] | ' +
    'STARTED started-id started-ms:integer | JOBSETTINGS job-group job-field keep-ms:integer | ' +
    'JOBS location record [location record ...] | FORGETJOBS records:integer [KEEPIDS] | SWEEPIDS ids:integer | ' +
    'INDEXJOBS ended-jobs:integer | FORGETREPLIES replies:integer | RENAMED queue | ' +
    'LETTERSTREAMS letter-stream [letter-stream ...] | ' +
    'UNANSWERED unanswered-id delivery:integer | CANCELLED cancelled-id | SKIPPED skipped-id | ' +
    'REWOUND rewound-id | REDRIVEN id field value [field value ...]>',
  parse(a) {
    const options = {
      key: a.key(),
      restore: a.take('GROUP') ? parseGroupState(a) : (parseJobState(a) ?? parseStreamState(a)),
    }
    a.end()
    return options
  },
  run(ctx, { key, restore }) {
    restore(ctx, key)
    ctx.reply.ok()
    ctx.changed()
    ctx.signalModified(key)
  },
})
