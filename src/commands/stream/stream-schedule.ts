// Delayed entries: XSCHEDULE, XUNSCHEDULE, XSCHEDULED, and adding the entries that are due.

import { CorruptionError, ReplyError, replyErrors } from '../../base/errors.js'
import { streamErrors } from '../../base/stream-errors.js'
import { formatId } from '../../base/stream-id.js'
import { parseOne } from '../../resp/request-parser.js'
import { Request } from '../../resp/request.js'
import { PACKED_SCHEDULE } from '../../types/stream/packed/packed-stream.js'
import type { Item } from '../../types/stream/policy/item-tree.js'
import {
  dueMsOf,
  keyOfToken,
  scheduleKey,
  scheduleValue,
  SEQUENCE_MAX,
  sequenceOf,
  tokenOf,
} from '../../types/stream/policy/schedule.js'
import type { StreamPolicy } from '../../types/stream/policy/stream-policy.js'
import { TIME_MS_MAX } from '../../types/stream/policy/timer-index.js'
import type { Stream, StreamValue } from '../../types/stream/stream-api.js'
import type { Args } from '../table/args.js'
import type { CommandContext } from '../table/context.js'
import { defineCommand, Flag, keysAt } from '../table/spec.js'
import { movesThatFit, SPACE_POLL_MS } from './delivery/disk-limits.js'
import { inPages, nodeLimits, policyStream, putStream, streamAt, streamToWrite } from './stream-arguments.js'
import { addToCounter, backlogRoom, EFFECT_FRAMING_BYTES, ensureStreamPolicy, takeInRange } from './stream-policy.js'
import { findReceipt, newReceipt, storeReceipt, takeIdempotentId } from './stream-schedule-receipts.js'

/** A due entry is copied and journaled in one step, which blocks all clients. */
const ENTRY_BYTES_MAX = 64 << 20
const BATCH_ENTRIES = 256
const BATCH_BYTES = 1 << 20
/** Fits in the smallest disk reserve. */
const FULL_BATCH_BYTES = 16 << 10
const LIST_COUNT_DEFAULT = 100
const LIST_COUNT_MAX = 10_000
const LIST_BYTES = 4 << 20
/** For a stream that has run out of IDs. */
const RETRY_MS = 1000
const TOKEN_LENGTH_MAX = 31
const COMMON = { categories: ['stream'], group: 'stream', since: '8.8.0' } as const

/** The remaining arguments as the value of a scheduled entry. @throws ReplyError */
export function takeScheduledFields(a: Args, command: string): Buffer {
  const { request, remaining } = a
  if (remaining === 0 || remaining % 2 === 1) throw new ReplyError(replyErrors.wrongArity(command))
  const fields = request.buffer.subarray(request.headerOf(a.at), request.to)
  if (fields.length > ENTRY_BYTES_MAX)
    throw new ReplyError(`ERR a scheduled entry has at most ${ENTRY_BYTES_MAX} bytes`)
  a.at = request.argc
  return scheduleValue(remaining, fields)
}

/** @throws ReplyError */
export function takeToken(a: Args): Buffer {
  const key = a.remaining > 0 && a.request.lengths[a.at] <= TOKEN_LENGTH_MAX ? keyOfToken(a.text()) : undefined
  if (key === undefined) throw new ReplyError('ERR invalid token: expected one that XSCHEDULE returned')
  return key
}

export function putScheduled(policy: StreamPolicy, { key, value }: Item): void {
  policy.schedule.set(key, value)
  policy.setCounter('sequence', Math.max(sequenceOf(key), policy.counter('sequence')))
  policy.wakeAt(dueMsOf(key))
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
function streamToSchedule(ctx: CommandContext, key: string, bytes: number): StreamValue | undefined {
  const stream = policyStream(ctx, key)
  if (stream?.record === undefined) return stream
  const schedule = stream.policy?.schedule ?? { count: 0, bytes: 0 }
  const fits = schedule.count < PACKED_SCHEDULE.entries && schedule.bytes + bytes <= PACKED_SCHEDULE.bytes
  return fits ? stream : inPages(ctx, key, stream)
}

export const xschedule = defineCommand({
  ...COMMON,
  name: 'xschedule',
  arity: -6,
  flags: Flag.Write | Flag.DenyOom | Flag.Fast,
  keys: keysAt(['RW', 'update'], 1),
  summary: 'Adds an entry to a stream at a later time, and returns a token that cancels it.',
  complexity: 'O(log N) in the scheduled entries',
  syntax: 'key [IDMP producer-id idempotent-id] <IN ms | AT unix-time-milliseconds> field value [field value ...]',
  tips: ['nondeterministic_output'],
  parse(a) {
    const key = a.key()
    const digest = takeIdempotentId(a)
    const relative = a.take('IN')
    if (!relative && !a.take('AT')) {
      const before = digest === undefined ? 'the key' : 'IDMP, a producer and an ID'
      throw new ReplyError(`ERR XSCHEDULE needs IN ms or AT unix-ms after ${before}`)
    }
    const ms = takeInRange(a, relative ? 'IN' : 'AT', 0, TIME_MS_MAX)
    return { key, digest, relative, ms, fieldsAt: a.at, value: takeScheduledFields(a, 'xschedule') }
  },
  run(ctx, { key, digest, relative, ms, fieldsAt, value }) {
    // The command's time was read after the previous command, which may be before the client sent this one.
    const dueMs = relative ? ctx.server.clock.nowMs() + ms : ms
    if (dueMs > TIME_MS_MAX) throw new ReplyError(`ERR the due time must not be after ${TIME_MS_MAX}`)
    // Receipts exist only in pages.
    const bytes = digest === undefined ? value.length : Infinity
    const stream = streamToSchedule(ctx, key, bytes)
    if (digest !== undefined) ctx.reserveEffects(2 * EFFECT_FRAMING_BYTES + key.length)
    const known = digest && findReceipt(ctx, stream as Stream | undefined, digest)
    if (known !== undefined) {
      // As a write, the reply waits for the sync and the replicas that the first one may still be waiting for.
      storeReceipt(ctx, key, stream!.policy!, known)
      return ctx.reply.latin1(tokenOf(known.token))
    }
    if (stream !== undefined && stream.idAt(ctx.nowMs) === undefined) throw new ReplyError(streamErrors.exhausted)
    const sequence = (stream?.policy?.counter('sequence') ?? 0) + 1
    if (sequence > SEQUENCE_MAX) throw new ReplyError('ERR the stream has no tokens left')
    const isLarge = value.length > FULL_BATCH_BYTES
    const refusal = isLarge ? ctx.server.durability.keepRoomForMove?.(value.length) : undefined
    if (refusal !== undefined && !ctx.replaying) throw new ReplyError(refusal)
    const item = { key: scheduleKey(dueMs, sequence), value }
    const target = stream ?? createStream(ctx, key, bytes)
    const policy = ensureStreamPolicy(ctx, key, target)
    putScheduled(policy, item)
    ctx.reply.latin1(tokenOf(item.key))
    ctx.effect(ctx.request.encoded(0, 2), 'AT', String(dueMs), ctx.request.encoded(fieldsAt))
    if (digest !== undefined) storeReceipt(ctx, key, policy, newReceipt(ctx, target as Stream, digest, item.key))
    ctx.signalModified(key)
    ctx.notify('t', 'xschedule', key)
  },
})

export const xunschedule = defineCommand({
  ...COMMON,
  name: 'xunschedule',
  arity: 3,
  flags: Flag.Write | Flag.Fast,
  keys: keysAt(['RW', 'delete'], 1),
  summary: 'Cancels a scheduled entry. Returns 0 if it was already added or cancelled.',
  complexity: 'O(log N) in the scheduled entries',
  syntax: 'key token',
  parse: a => ({ key: a.key(), token: takeToken(a) }),
  run(ctx, { key, token }) {
    if (streamToWrite(ctx, key)?.policy?.schedule.delete(token) !== true) return ctx.reply.integer(0)
    ctx.reply.integer(1)
    ctx.changed()
    ctx.signalModified(key)
    ctx.notify('t', 'xunschedule', key)
  },
})

export const xscheduled = defineCommand({
  ...COMMON,
  name: 'xscheduled',
  arity: -2,
  flags: Flag.ReadOnly,
  keys: keysAt(['RO', 'access'], 1),
  summary: 'Lists a page of the scheduled entries of a stream, earliest first.',
  complexity: 'O(log N + M) for M entries returned',
  syntax: 'key [AFTER token] [COUNT count]',
  parse(a) {
    const options = { key: a.key(), from: Buffer.alloc(0), count: LIST_COUNT_DEFAULT }
    while (a.remaining > 0) {
      if (a.take('AFTER')) options.from = Buffer.concat([takeToken(a), Buffer.of(0)])
      else if (a.take('COUNT')) options.count = takeInRange(a, 'COUNT', 1, LIST_COUNT_MAX)
      else a.end()
    }
    return options
  },
  run(ctx, { key, from, count }) {
    const items = firstItems(streamAt(ctx, key)?.policy?.schedule.from(from) ?? [], count, LIST_BYTES, Infinity)
    const { reply } = ctx
    reply.array(items.length)
    for (const item of items) {
      reply.array(3)
      reply.latin1(tokenOf(item.key))
      reply.integer(dueMsOf(item.key))
      reply.wire(item.value, 0, item.value.length)
    }
  },
})

function firstItems(items: Iterable<Item>, countMax: number, bytesMax: number, dueMsMax: number): Item[] {
  const first: Item[] = []
  let bytes = 0
  for (const item of items) {
    if (dueMsOf(item.key) > dueMsMax) break
    bytes += item.value.length
    if (first.push(item) === countMax || bytes >= bytesMax) break
  }
  return first
}

/** Infinity when nothing is scheduled. */
export function nextDueMs(policy: StreamPolicy): number {
  const first = policy.schedule.first()
  return first === undefined ? Infinity : dueMsOf(first.key)
}

/**
 * Moves a batch of due entries into the stream. Each is journaled as an XADD and an XUNSCHEDULE of the same record, so
 * a crash keeps both or neither. Returns when to run again, in Unix ms.
 */
export function addDueEntries(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  const { nowMs } = ctx
  const effectBytes = 2 * (EFFECT_FRAMING_BYTES + key.length)
  const { durability } = ctx.server
  const bytesMax = durability.headroom?.full === true ? FULL_BATCH_BYTES : BATCH_BYTES
  const countMax = Math.min(BATCH_ENTRIES, Math.ceil(bytesMax / effectBytes))
  const due = firstItems(policy.schedule.from(), countMax, bytesMax, nowMs)
  const allowed = due.slice(0, backlogRoom(stream, due.length))
  policy.scheduleBlocked = allowed.length < due.length
  // A write to the stream sets the timer of a blocked schedule.
  if (allowed.length === 0) return policy.scheduleBlocked ? Infinity : nextDueMs(policy)
  const bytesOf = ({ value }: Item): number => effectBytes + value.length
  const batch = allowed.slice(0, movesThatFit(ctx, allowed, bytesOf))
  if (batch.length === 0) return nowMs + SPACE_POLL_MS
  ctx.reserveEffects(batch.reduce((sum, item) => sum + bytesOf(item), effectBytes))
  const fields = new Request()
  let added = 0
  for (const { key: token, value } of batch) {
    const id = stream.idAt(nowMs)
    if (id === undefined) break
    if (parseOne(value, 0, fields) !== value.length) throw new CorruptionError(`entry ${tokenOf(token)} is malformed`)
    const effect: (string | Buffer)[] = ['XADD', key, formatId(id)]
    for (let i = 0; i < fields.argc; i++) effect.push(fields.bytes(i))
    stream.append(id, fields.argc / 2, value, fields.headerOf(0), value.length, nodeLimits(ctx))
    policy.schedule.dropFirst(1)
    ctx.effect(effect)
    ctx.effect('XUNSCHEDULE', key, tokenOf(token))
    ctx.notify('t', 'xadd', key)
    added++
  }
  if (added === 0) return nowMs + RETRY_MS
  addToCounter(ctx, key, policy, 'scheduled-added', added)
  ctx.signalModified(key)
  return nextDueMs(policy)
}
