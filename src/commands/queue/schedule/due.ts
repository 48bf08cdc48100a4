// Adds the scheduled entries that are due, and moves those that repeat to their next time.

import { JOB_ID_BYTES_MAX } from 'millrace-shared/job-limits'
import { DiskLevel } from '../../../base/disk-headroom.js'
import { CorruptionError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request } from '../../../resp/request.js'
import type { JobRecord } from '../../../types/queue/jobs/job-record.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { isSuperseded, moveScheduled, removeScheduled } from '../../../types/queue/policy/named-schedules.js'
import {
  decodeScheduled,
  dueMsOf,
  firstItems,
  keyAfter,
  scheduleKey,
  sequenceOf,
  tokenOf,
} from '../../../types/queue/policy/schedule.js'
import type { ScheduledHeader } from '../../../types/queue/policy/schedule.js'
import { scheduledBytes, scheduledFields, withinBytes } from '../../../types/queue/policy/schedule-data.js'
import { prefetchFields } from '../../../types/queue/policy/schedule-preload.js'
import { ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { diskReaches } from '../../shared/room.js'
import { nodeLimits } from '../../stream/write/node-limits.js'
import type { CommandContext } from '../../table/context.js'
import { movesThatFit, SPACE_POLL_MS } from '../delivery/disk-limits.js'
import { admitDue, dueJobOf, fieldsOfRun, isKnownRun } from '../jobs/job-arrival.js'
import { inJobBatch, jobsToChange } from '../jobs/job-store.js'
import { addToCounter, backlogRoom, EFFECT_FRAMING_BYTES } from '../policy/policies.js'
import { isRunOpen, jobIdIn } from './overlap.js'
import { dateDigestOf, noteRun } from './receipts.js'
import { repeatMs } from './rules.js'

const BATCH_ENTRIES = 256
const BATCH_BYTES = 1 << 20
/** Different ones; each may take a millisecond to evaluate. */
const BATCH_CRON_RULES = 8
/** Fits in the smallest disk reserve. */
export const FULL_BATCH_BYTES = 16 << 10
/** For a stream that has run out of IDs, and for repeats on a full disk. */
const RETRY_MS = 1000

interface Due extends ScheduledHeader {
  readonly item: Item
  /** For the receipt of a named schedule's date. */
  readonly digest: Buffer | undefined
  /** Until readBatch(), perhaps only a reference to them. */
  fields: Buffer
  /** With NOOVERLAP, the job ID of the run that was added. */
  run?: string | undefined
  job?: JobRecord | undefined
  /** The key that it moves to, if it repeats. */
  next?: Buffer
}

/** Infinity when nothing is scheduled. @param from a key */
export function nextDueMs(policy: StreamPolicy, from?: Buffer): number {
  const [first] = from === undefined ? [policy.schedule.first()] : policy.schedule.from(from)
  return first === undefined ? Infinity : dueMsOf(first.key)
}

/**
 * Moves a batch of due entries into the stream. Each is journaled as an XADD and its removal or next time in the same
 * record, so a crash keeps both or neither. Returns when to run again, in Unix ms.
 */
export function addDueEntries(ctx: CommandContext, key: string, stream: StreamValue, policy: StreamPolicy): number {
  const isFull = diskReaches(ctx.server, DiskLevel.Full)
  policy.scheduleCursor = isFull ? skipRepeats(policy, ctx.nowMs) : undefined
  const nextMs = inJobBatch(ctx, jobsToChange(ctx, key, stream), () => addBatch(ctx, key, stream, policy, isFull))
  return policy.scheduleCursor === undefined ? nextMs : Math.min(nextMs, ctx.nowMs + RETRY_MS)
}

/**
 * A repeat adds data, so on a full disk it waits like a producer. The other entries only move, and pass it, since
 * consuming them may be what frees the disk. Returns the key from which to look for those.
 */
function skipRepeats(policy: StreamPolicy, nowMs: number): Buffer | undefined {
  let from = policy.scheduleCursor
  for (const { key, value } of firstItems(policy.schedule.from(from), BATCH_ENTRIES, BATCH_BYTES, nowMs)) {
    if (decodeScheduled(value).rule === undefined) break
    from = keyAfter(key)
  }
  return from
}

function dueEntries(policy: StreamPolicy, nowMs: number, effectBytes: number, isFull: boolean): Due[] {
  const bytesMax = isFull ? FULL_BATCH_BYTES : BATCH_BYTES
  const countMax = Math.min(BATCH_ENTRIES, Math.ceil(bytesMax / effectBytes))
  const cronRules = new Set<string>()
  const due: Due[] = []
  const first = firstItems(policy.schedule.from(policy.scheduleCursor), countMax, bytesMax, nowMs)
  for (const item of withinBytes(first, bytesMax)) {
    const { lastRun, name, rule, body } = decodeScheduled(item.value)
    if (isFull && rule !== undefined) break
    if (rule?.cron !== undefined && cronRules.add(rule.zone + rule.cron).size > BATCH_CRON_RULES) break
    due.push({ item, digest: name && dateDigestOf(item), lastRun, name, rule, fields: body })
  }
  return due
}

/** Reads what the change of a named entry needs, and finds its next key. */
function planNamed(policy: StreamPolicy, due: Due, nowMs: number): void {
  const { item, name, rule } = due
  if (name === undefined || isSuperseded(policy.scheduleNames, name, item.key) || rule === undefined) return
  // One without a next time stays listed, so that it can be seen and set again.
  const nextMs = Math.min(repeatMs(rule, dueMsOf(item.key), nowMs), TIME_MS_MAX)
  due.next = scheduleKey(nextMs, sequenceOf(item.key))
  policy.schedule.preload(due.next)
}

/** Reads what adding the entries needs, apart from their job records. @throws PageMiss, CorruptionError */
function readBatch(ctx: CommandContext, stream: StreamValue, policy: StreamPolicy, batch: readonly Due[]): void {
  ctx.keyspace.rows.misses.readFirst(batch.length, i => {
    const due = batch[i]
    due.fields = scheduledFields(policy, due.item)
    planNamed(policy, due, ctx.nowMs)
    if (due.digest !== undefined) new ScheduleReceipts(policy).preload(due.digest)
    void isRunOpen(stream, due.lastRun, ctx.nowMs)
  })
}

function addBatch(
  ctx: CommandContext,
  key: string,
  stream: StreamValue,
  policy: StreamPolicy,
  isFull: boolean,
): number {
  const { nowMs } = ctx
  const from = policy.scheduleCursor
  const effectBytes = 2 * (EFFECT_FRAMING_BYTES + key.length)
  const due = dueEntries(policy, nowMs, effectBytes, isFull)
  const allowed = due.slice(0, backlogRoom(stream, due.length))
  policy.scheduleBlocked = allowed.length < due.length
  // A write to the stream sets the timer of a blocked schedule.
  if (allowed.length === 0) return policy.scheduleBlocked ? Infinity : nextDueMs(policy, from)
  const bytesOf = ({ item, digest, lastRun }: Due): number =>
    (digest === undefined ? 1 : 2) * effectBytes + scheduledBytes(item) + (lastRun === undefined ? 0 : JOB_ID_BYTES_MAX)
  const batch = allowed.slice(0, movesThatFit(ctx, allowed, bytesOf))
  if (batch.length === 0) return nowMs + SPACE_POLL_MS
  readBatch(ctx, stream, policy, batch)
  const jobs = jobsToChange(ctx, key, stream)
  if (jobs !== undefined)
    ctx.keyspace.rows.misses.readFirst(batch.length, i => void (batch[i].job = dueJobOf(jobs, batch[i].item)))
  ctx.reserveEffects(batch.reduce((sum, one) => sum + bytesOf(one), effectBytes))
  const words = new Request()
  const journal = ({ digest, item }: Due, outcome: string[]): void => {
    ctx.effect(outcome)
    if (digest !== undefined) noteRun(ctx, key, policy, digest, item.key)
  }
  let [added, skipped] = [0, 0]
  for (const one of batch) {
    const isRun = jobs !== undefined && one.name !== undefined
    if (isRun && (isRunOpen(stream, one.lastRun, nowMs) || isKnownRun(ctx, jobs, one.fields, dueMsOf(one.item.key)))) {
      ctx.keyspace.rows.misses.disarm()
      journal(one, advance(ctx, key, policy, one, from === undefined))
      skipped++
      continue
    }
    const fields = isRun ? fieldsOfRun(jobs, one.item, one.fields) : one.fields
    const id = stream.idAt(nowMs)
    if (id === undefined) break
    if (parseOne(fields, 0, words) !== fields.length) {
      throw new CorruptionError(`entry ${tokenOf(one.item.key)} is malformed`)
    }
    if (one.lastRun !== undefined) one.run = jobIdIn(stream, fields)
    const move = (): string[] => {
      stream.append(id, words.argc / 2, fields, words.headerOf(0), fields.length, nodeLimits(ctx))
      return advance(ctx, key, policy, one, from === undefined)
    }
    const outcome = jobs === undefined ? move() : admitDue(ctx, jobs, { job: one.job, words, id }, move)
    ctx.effect('XADD', key, formatId(id), words.encoded())
    journal(one, outcome)
    ctx.notify('t', 'xadd', key)
    added++
  }
  if (added + skipped === 0) return nowMs + RETRY_MS
  addToCounter(ctx, key, stream, 'scheduled-added', added)
  ctx.signalModified(key)
  prefetchFields(policy, nowMs)
  return nextDueMs(policy, from)
}

/** Removes an entry that was due, or moves it to its next time. Returns the effect. */
function advance(ctx: CommandContext, key: string, policy: StreamPolicy, due: Due, isFirst: boolean): string[] {
  const { item, next, run } = due
  // Only XCFGRESTORE can have given two entries the same sequence number.
  const repeats = next !== undefined && !policy.schedule.has(next)
  if (next !== undefined && (!repeats || dueMsOf(next) === TIME_MS_MAX)) ctx.server.timers?.count('timer-errors', 1)
  if (!repeats) {
    removeScheduled(policy, item, isFirst)
    return ['XUNSCHEDULE', key, tokenOf(item.key)]
  }
  moveScheduled(policy, item, next, { isFirst, lastRun: run })
  return [
    'XCFGRESTORE',
    key,
    'REPEAT',
    tokenOf(item.key),
    String(dueMsOf(next)),
    ...(run === undefined ? [] : ['RUN', run]),
  ]
}
