// Delayed and repeating entries: XSCHEDULE and XUNSCHEDULE.

import { ReplyError, replyErrors } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request } from '../../../resp/request.js'
import { limitsOf, policyOf } from '../../../types/queue/accessors.js'
import { scheduleTokenOf, tokenLocation } from '../../../types/queue/jobs/job-record.js'
import { PACKED_SCHEDULE } from '../../../types/queue/policy/copying.js'
import { SKEW_MS } from '../../../types/queue/policy/clock-steps.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { findByToken, findNamed, putScheduled, removeScheduled } from '../../../types/queue/policy/named-schedules.js'
import {
  decodeScheduled,
  dueMsOf,
  encodeScheduled,
  keyOfToken,
  restoreArguments,
  ruleText,
  SCHEDULE_KEY_BYTES,
  scheduleKey,
  scheduleValue,
  SEQUENCE_MAX,
  tokenOf,
} from '../../../types/queue/policy/schedule.js'
import type { Rule, Scheduled } from '../../../types/queue/policy/schedule.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import type { Stream, StreamValue } from '../../../types/stream/stream-api.js'
import { requireDiskRoom, requireMemoryRoom } from '../../shared/room.js'
import { inPages, putStream } from '../../stream/forms.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { Flag, keysAt } from '../../table/spec.js'
import { defineQueueCommand, UPDATES_KEY } from '../define.js'
import { requireOrdinaryStream } from '../delivery/namesakes.js'
import { takeOnceToken } from '../jobs/job-arguments.js'
import {
  admitJob,
  arrivalOf,
  countDuplicates,
  isKnownRun,
  requireOwnSchedule,
  scheduledJob,
} from '../jobs/job-arrival.js'
import type { JobArrival } from '../jobs/job-arrival.js'
import { cancelJobs } from '../jobs/job-events.js'
import { FOREIGN_TOKEN, onceAt } from '../jobs/job-once.js'
import { jobsToChange } from '../jobs/job-store.js'
import { takeInRange } from '../../stream/arguments.js'
import { EFFECT_FRAMING_BYTES, ensureStreamPolicy, policyStream } from '../policy/policies.js'
import { FULL_BATCH_BYTES } from './due.js'
import { lastRunToKeep } from './overlap.js'
import { findReceipt, hasRunAt, newReceipt, storeReceipt, takeIdempotentId } from './receipts.js'
import { checkNewRule, firstDueMs, takeName, takeRule, trueCronMs } from './rules.js'

/** A due entry is copied and journaled in one step, which blocks all clients. */
const ENTRY_BYTES_MAX = 64 << 20
/** A named one is also read to be replaced or listed, and rewritten each time it repeats. */
const NAMED_BYTES_MAX = 1 << 20
const TOKEN_LENGTH_MAX = 31
const TRACE_FIELDS = ['traceparent', 'tracestate']

interface ScheduleOptions extends Scheduled {
  readonly key: string
  /** Of ONCE. */
  readonly once?: string | undefined
  readonly digest: Buffer | undefined
  /** Of IN or AT; undefined with a rule. */
  readonly time: { readonly relative: boolean; readonly ms: number } | undefined
  readonly fieldsAt: number
  /** The job, if the caller has looked it up. Its fields need not be the last arguments. */
  readonly arrival?: JobArrival
}

/** The next `count` arguments as the fields of a scheduled entry. @throws ReplyError */
export function takeScheduledFields(a: Args, command: string, isNamed: boolean, count = a.remaining): Buffer {
  const { request } = a
  if (count === 0 || count % 2 === 1) throw new ReplyError(replyErrors.wrongArity(command))
  const { from, to } = request.encoded(a.at, a.at + count)
  const fields = request.buffer.subarray(from, to)
  const [kind, bytesMax] = isNamed ? ['named', NAMED_BYTES_MAX] : ['scheduled', ENTRY_BYTES_MAX]
  if (fields.length > bytesMax) throw new ReplyError(`ERR a ${kind} entry has at most ${bytesMax} bytes`)
  a.at += count
  return scheduleValue(count, fields)
}

/** @throws ReplyError */
export function takeToken(a: Args): Buffer {
  const key = a.remaining > 0 && a.request.lengths[a.at] <= TOKEN_LENGTH_MAX ? keyOfToken(a.text()) : undefined
  if (key === undefined) throw new ReplyError('ERR invalid token: expected one that XSCHEDULE returned')
  return key
}

/** Journals the new key separately, in a form that a Redis replica can run. */
function createStream(ctx: CommandContext, key: string, bytes: number): StreamValue {
  ctx.reserveEffects(2 * (EFFECT_FRAMING_BYTES + key.length))
  const stream = putStream(ctx, key, bytes > PACKED_SCHEDULE.bytes ? Infinity : bytes + EFFECT_FRAMING_BYTES)
  ctx.effect('XGROUP', 'CREATE', key, 'new', '0', 'MKSTREAM')
  ctx.effect('XGROUP', 'DESTROY', key, 'new')
  return stream
}

/** The stream, in pages unless its record can hold one more scheduled entry of `bytes`. */
export function streamToSchedule(ctx: CommandContext, key: string, bytes: number): StreamValue | undefined {
  const stream = policyStream(ctx, key)
  if (stream?.record === undefined) return stream
  const schedule = policyOf(stream)?.schedule ?? { count: 0, bytes: 0 }
  const fits = schedule.count < PACKED_SCHEDULE.entries && schedule.bytes + bytes <= PACKED_SCHEDULE.bytes
  return fits ? stream : inPages(ctx, key, stream)
}

function parseSchedule(a: Args): ScheduleOptions {
  const key = a.key()
  const once = takeOnceToken(a)
  const name = a.take('NAME') ? takeName(a) : undefined
  if (once !== undefined && name === undefined) throw new ReplyError('ERR ONCE needs NAME after its token')
  const lastRun = a.take('NOOVERLAP') ? '' : undefined
  if (lastRun !== undefined && name === undefined) throw new ReplyError('ERR NOOVERLAP needs NAME and a name before it')
  const digest = takeIdempotentId(a)
  if (digest !== undefined && (name !== undefined || a.peekIs('NAME'))) {
    throw new ReplyError('ERR XSCHEDULE takes either NAME or IDMP')
  }
  const rule = name && takeRule(a)
  const time = rule === undefined ? takeTime(a, name, digest) : undefined
  const fieldsAt = a.at
  const fields = takeScheduledFields(a, 'xschedule', name !== undefined)
  return { key, once, name, lastRun, digest, rule, time, fieldsAt, fields }
}

function takeTime(a: Args, name: Buffer | undefined, digest: Buffer | undefined): ScheduleOptions['time'] {
  const relative = a.take('IN')
  if (relative || a.take('AT')) return { relative, ms: takeInRange(a, relative ? 'IN' : 'AT', 0, TIME_MS_MAX) }
  if (name !== undefined) throw new ReplyError('ERR XSCHEDULE needs IN, AT, EVERY or CRON after the name')
  if (a.peekIs('EVERY') || a.peekIs('CRON')) throw new ReplyError('ERR EVERY and CRON need NAME and a name before them')
  const before = digest === undefined ? 'the key' : 'IDMP, a producer and an ID'
  throw new ReplyError(`ERR XSCHEDULE needs IN ms or AT unix-ms after ${before}`)
}

/** @throws ReplyError */
function dueMsFor(ctx: CommandContext, { key, name, rule, time, fields }: ScheduleOptions): number {
  // The command's time was read after the previous command, which may be before the client sent this one.
  const nowMs = time?.relative === false ? 0 : ctx.server.clock.nowMs()
  let dueMs = rule === undefined ? nowMs + time!.ms : firstDueMs(rule, nowMs)
  // Each IN asks for another run, so the ID that the due time gives it must be free.
  const target = name !== undefined && time?.relative ? jobsToChange(ctx, key, streamToWrite(ctx, key)) : undefined
  if (target !== undefined) while (isKnownRun(ctx, target, fields, dueMs)) dueMs++
  if (dueMs > TIME_MS_MAX) throw new ReplyError(`ERR the due time must not be after ${TIME_MS_MAX}`)
  return dueMs
}

/** The existing entry with this name and rule, provided that it has a next occurrence. */
function sameRule(policy: StreamPolicy | undefined, name: Buffer, rule: Rule): Item | undefined {
  const old = policy && findNamed(policy, name)
  if (old === undefined || dueMsOf(old.key) === TIME_MS_MAX) return undefined
  return ruleText(decodeScheduled(old.value).rule) === ruleText(rule) ? old : undefined
}

/** Whether `dueMs` can only come from a clock that was ahead. @param firstMs when a new entry would be due */
function isTooFar(rule: Rule, dueMs: number, firstMs: number, nowMs: number): boolean {
  return dueMs > firstMs + SKEW_MS && (rule.cron === undefined || trueCronMs(rule, dueMs, nowMs) !== undefined)
}

/** @throws ReplyError */
function newKey(policy: StreamPolicy | undefined, dueMs: number): Buffer {
  const sequence = (policy?.counter('sequence') ?? 0) + 1
  if (sequence > SEQUENCE_MAX) throw new ReplyError('ERR the stream has no tokens left')
  return scheduleKey(dueMs, sequence)
}

/** The fields without the trace context at their end, which differs each time a client sends them. */
function withoutTrace(fields: Buffer): Buffer {
  const words = new Request()
  if (parseOne(fields, 0, words) !== fields.length) return fields
  let end = words.argc
  while (end > 2 && TRACE_FIELDS.includes(words.text(end - 2))) end -= 2
  return fields.subarray(words.headerOf(0), end === words.argc ? fields.length : words.headerOf(end))
}

/** Whether the waiting entry `old` is what the request asks for. */
function isUnchanged(old: Item, { lastRun, rule, fields }: ScheduleOptions, dueMs: number, nowMs: number): boolean {
  const [stored, storedMs] = [decodeScheduled(old.value), dueMsOf(old.key)]
  if (ruleText(stored.rule) !== ruleText(rule) || stored.lastRun !== lastRun) return false
  if (rule === undefined) {
    return stored.wait === undefined && storedMs === dueMs && withoutTrace(stored.body).equals(withoutTrace(fields))
  }
  return stored.body.equals(fields) && storedMs !== TIME_MS_MAX && !isTooFar(rule, storedMs, dueMs, nowMs)
}

/** Returns the token. A schedule that is unchanged, or whose date has run, is not stored and needs no room. */
function setNamed(ctx: CommandContext, asked: ScheduleOptions, name: Buffer): string {
  const { key, time, fields } = asked
  const dueMs = dueMsFor(ctx, asked)
  const stream = streamToWrite(ctx, key)
  requireOwnSchedule(jobsToChange(ctx, key, stream), name, fields)
  const options = asked.lastRun === undefined ? asked : { ...asked, lastRun: lastRunToKeep(stream, name, fields) }
  const policy = time?.relative === true ? undefined : policyOf(stream)
  if (policy !== undefined) {
    const old = findNamed(policy, name)
    const target = time && jobsToChange(ctx, key, stream)
    const isSame = old !== undefined && isUnchanged(old, options, dueMs, ctx.nowMs)
    const hasRecord = !isSame && target !== undefined && isKnownRun(ctx, target, fields, dueMs)
    if (isSame || hasRecord || (time !== undefined && hasRunAt(policy, name, dueMs, ctx.nowMs))) {
      if (old !== undefined && !isSame) {
        ctx.reserveEffects(EFFECT_FRAMING_BYTES + key.length)
        unscheduleEntry(ctx, key, stream!, old)
        ctx.effect('XUNSCHEDULE', key, tokenOf(old.key))
      }
      if (limitsOf(stream)?.fsync !== undefined) ctx.syncBeforeReply()
      return tokenOf(isSame ? old.key : scheduleKey(dueMs, 0))
    }
  }
  // Transactions and scripts are judged before they begin.
  if (ctx.isTopLevel) {
    requireMemoryRoom(ctx)
    requireDiskRoom(ctx)
  }
  return scheduleEntry(ctx, options, dueMs)
}

/** Returns the token. */
export function scheduleEntry(ctx: CommandContext, options: ScheduleOptions, dueMs = dueMsFor(ctx, options)): string {
  const { key, digest, lastRun, name, rule, fieldsAt } = options
  let wait = options.time?.relative === true ? { ms: options.time.ms, firstDueMs: dueMs } : undefined
  let value = encodeScheduled({ wait, lastRun, name, rule, fields: options.fields })
  // Receipts exist only in pages.
  const bytes = digest === undefined ? value.length : Infinity
  const stream = streamToSchedule(ctx, key, bytes)
  requireOrdinaryStream(ctx, key, stream, fieldsAt)
  const effectBytes = 2 * EFFECT_FRAMING_BYTES + key.length + (lastRun?.length ?? 0)
  if ((digest ?? name ?? wait) !== undefined) ctx.reserveEffects(effectBytes)
  const known = digest && findReceipt(ctx, stream as Stream | undefined, digest)
  if (known !== undefined) {
    // As a write, the reply waits for the sync and the replicas that the first one may still be waiting for.
    storeReceipt(ctx, key, policyOf(stream)!, known)
    return tokenOf(known.token)
  }
  const arrival = options.arrival ?? (name === undefined ? arrivalOf(ctx, key, stream, fieldsAt) : undefined)
  if (arrival?.known !== undefined) {
    countDuplicates(ctx, arrival.target)
    return tokenOf(scheduleTokenOf(arrival.known) ?? scheduleKey(0, 0))
  }
  if (stream !== undefined && stream.idAt(ctx.nowMs) === undefined) throw new ReplyError(streamErrors.exhausted)
  const old = rule && sameRule(policyOf(stream), name!, rule)
  if (rule !== undefined && old === undefined) checkNewRule(rule)
  const kept = old && !isTooFar(rule!, dueMsOf(old.key), dueMs, ctx.nowMs) ? old : undefined
  wait ??= kept && decodeScheduled(kept.value).wait
  if (kept !== undefined && wait !== undefined) value = encodeScheduled({ ...options, wait })
  const item = { key: kept?.key ?? newKey(policyOf(stream), dueMs), value }
  const isLarge = value.length > FULL_BATCH_BYTES
  const refusal = isLarge ? ctx.server.durability.disk.refusal('later-move', value.length) : undefined
  if (refusal !== undefined && !ctx.replaying) throw new ReplyError(refusal)
  const target = stream ?? createStream(ctx, key, bytes)
  const policy = ensureStreamPolicy(ctx, key, target)
  const record = arrival && admitJob(ctx, arrival, tokenLocation(item.key))
  putScheduled(policy, item, ctx.nowMs)
  record?.()
  const token = tokenOf(item.key)
  const fields = ctx.request.encoded(fieldsAt, arrival?.request.to)
  if ((name ?? wait) === undefined) ctx.effect(ctx.request.encoded(0, 2), 'AT', String(dueMs), fields)
  else ctx.effect('XCFGRESTORE', key, restoreArguments(item.key, { wait, lastRun, name, rule }), fields)
  if (digest !== undefined) storeReceipt(ctx, key, policy, newReceipt(ctx, target as Stream, digest, item.key))
  ctx.signalModified(key)
  ctx.notify('t', 'xschedule', key)
  return token
}

export const xschedule = defineQueueCommand({
  name: 'xschedule',
  arity: -6,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: UPDATES_KEY,
  summary: 'Adds an entry to a stream at a later time or repeatedly, and returns a token that cancels it.',
  complexity: 'O(log N) in the scheduled entries',
  syntax:
    'key [IDMP producer-id idempotent-id | [ONCE once-token] NAME name [NOOVERLAP]] ' +
    '<IN ms | AT unix-time-milliseconds | EVERY period-ms:integer | CRON expression [TZ zone]> ' +
    'field value [field value ...]',
  tips: ['nondeterministic_output'],
  checksRoom: request => request.large === undefined && (request.is(2, 'NAME') || request.is(2, 'ONCE')),
  parse: parseSchedule,
  run(ctx, options) {
    const { key, once, name } = options
    if (name === undefined) return ctx.reply.latin1(scheduleEntry(ctx, options))
    const [, hex] = onceAt(ctx, key, once, () => [1, keyOfToken(setNamed(ctx, options, name))!.toString('hex')])
    if (hex.length !== 2 * SCHEDULE_KEY_BYTES) throw new ReplyError(FOREIGN_TOKEN)
    ctx.reply.latin1(tokenOf(Buffer.from(hex, 'hex')))
  },
})

/** The caller journals the removal. */
export function unscheduleEntry(ctx: CommandContext, key: string, stream: StreamValue, item: Item): void {
  const target = jobsToChange(ctx, key, stream)
  const remove = (): void => removeScheduled(policyOf(stream)!, item)
  const job = target && scheduledJob(target.jobs, item)
  if (job === undefined) remove()
  else cancelJobs(ctx, target!, [job], remove)
  ctx.signalModified(key)
  ctx.notify('t', 'xunschedule', key)
}

export const xunschedule = defineQueueCommand({
  name: 'xunschedule',
  arity: -3,
  flags: Flag.Write | Flag.Fast | Flag.Frees,
  keys: keysAt(['RW', 'delete'], 1),
  summary: 'Cancels a scheduled entry, or ends a named schedule. Returns 0 if it was already added or cancelled.',
  complexity: 'O(log N) in the scheduled entries',
  syntax: 'key [ONCE once-token] <token | NAME name>',
  parse(a) {
    const key = a.key()
    const once = takeOnceToken(a)
    const byName = a.take('NAME')
    if (a.remaining !== 1) throw new ReplyError(replyErrors.wrongArity('xunschedule'))
    return { key, once, byName, which: byName ? takeName(a) : takeToken(a) }
  },
  run(ctx, { key, once, byName, which }) {
    const [count] = onceAt(ctx, key, once, () => {
      const stream = streamToWrite(ctx, key)
      const policy = policyOf(stream)
      const item = policy && (byName ? findNamed : findByToken)(policy, which)
      if (item === undefined) return [0, '']
      unscheduleEntry(ctx, key, stream!, item)
      if (once === undefined) ctx.changed()
      else ctx.effect('XUNSCHEDULE', key, tokenOf(item.key))
      return [1, '']
    })
    ctx.reply.integer(count)
  },
})
