// Finds, stores and forgets the receipts of XSCHEDULE: the token of an idempotent ID, and the run of a named schedule
// for one date, which thus runs once however often it is set. Each change is journaled as XCFGRESTORE.

import { ReplyError } from '../../../base/errors.js'
import { streamErrors } from '../../../base/stream-errors.js'
import { policyOf } from '../../../types/queue/accessors.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { decodeScheduled, dueMsOf, tokenOf } from '../../../types/queue/policy/schedule.js'
import { RECEIPT_DIGEST_BYTES, receiptDigest, ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import type { Receipt } from '../../../types/queue/policy/schedule-receipts.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import type { Stream } from '../../../types/stream/stream-api.js'
import type { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { idempotenceDefaults } from '../../stream/write/idempotence.js'
import { changeState } from '../policy/policies.js'

/** Each may change a page of its own. */
export const FORGET_BATCH = 256
const DIGEST_TEXT = new RegExp(`^[0-9a-f]{${2 * RECEIPT_DIGEST_BYTES}}$`)
/** The dates of an application's own schedules are kept for good. Those of a schedule for each user would pile up. */
const LASTING_MAX = 1000
const KEPT_DAYS = 30
const KEPT_MS = KEPT_DAYS * 86_400_000
const FORGOTTEN = `ERR the date is over ${KEPT_DAYS} days ago, and the stream no longer knows whether it has run`
/** IDMP takes no empty producer. */
const NO_PRODUCER = Buffer.alloc(0)

/** Takes `IDMP producer id` if it comes next, and returns its digest. @throws ReplyError */
export function takeIdempotentId(a: Args): Buffer | undefined {
  if (!a.take('IDMP')) return undefined
  const [producer, id] = [a.bytes(), a.bytes()]
  if (producer.length === 0) throw new ReplyError(streamErrors.producerEmpty('IDMP'))
  if (id.length === 0) throw new ReplyError(streamErrors.idempotentIdEmpty)
  return receiptDigest(producer, id)
}

/** @throws ReplyError */
export function takeDigest(a: Args): Buffer {
  const text = a.remaining > 0 && a.request.lengths[a.at] === 2 * RECEIPT_DIGEST_BYTES ? a.text() : ''
  if (!DIGEST_TEXT.test(text)) throw new ReplyError(`ERR a digest has ${2 * RECEIPT_DIGEST_BYTES} hexadecimal digits`)
  return Buffer.from(text, 'hex')
}

/** The arguments of XCFGRESTORE after the key. */
export function receiptArguments({ digest, token, expiryMs }: Receipt): (string | number)[] {
  return ['RECEIPT', digest.toString('hex'), tokenOf(token), expiryMs]
}

/** The receipt that still counts, if any. */
export function findReceipt(ctx: CommandContext, stream: Stream | undefined, digest: Buffer): Receipt | undefined {
  const policy = policyOf(stream)
  const receipt = policy && new ScheduleReceipts(policy).get(digest)
  return receipt !== undefined && receipt.expiryMs > ctx.nowMs ? receipt : undefined
}

export function newReceipt(ctx: CommandContext, stream: Stream, digest: Buffer, token: Buffer): Receipt {
  const { durationS } = stream.idempotence.limits ?? idempotenceDefaults(ctx)
  return { digest, token, expiryMs: Math.min(Math.max(dueMsOf(token), ctx.nowMs) + durationS * 1000, TIME_MS_MAX) }
}

/** The caller has reserved room for the effect. */
export function storeReceipt(ctx: CommandContext, key: string, policy: StreamPolicy, receipt: Receipt): void {
  new ScheduleReceipts(policy).set(receipt)
  ctx.effect('XCFGRESTORE', key, receiptArguments(receipt))
}

function digestOf(name: Buffer, dueMs: number): Buffer {
  return receiptDigest(NO_PRODUCER, Buffer.concat([Buffer.from(`${dueMs} `), name]))
}

/** Whether every run has left a lasting receipt, and the next one will. Such a receipt would defeat IDLETTL. */
function remembersAll(policy: StreamPolicy): boolean {
  return policy.limits.idlettl === undefined && new ScheduleReceipts(policy).lastingCount < LASTING_MAX
}

/** The digest of an entry that was scheduled with NAME and AT; undefined for any other. */
export function dateDigestOf({ key, value }: Item): Buffer | undefined {
  const { name, rule, wait } = decodeScheduled(value)
  return name === undefined || (rule ?? wait) !== undefined ? undefined : digestOf(name, dueMsOf(key))
}

/** @throws PageMiss, and ReplyError if the receipt may have expired */
export function hasRunAt(policy: StreamPolicy, name: Buffer, dueMs: number, nowMs: number): boolean {
  if (new ScheduleReceipts(policy).get(digestOf(name, dueMs)) !== undefined) return true
  if (dueMs + KEPT_MS <= nowMs && !remembersAll(policy)) throw new ReplyError(FORGOTTEN)
  return false
}

/** The stream must be in pages, and the caller has reserved room for the effect. */
export function noteRun(ctx: CommandContext, key: string, policy: StreamPolicy, digest: Buffer, token: Buffer): void {
  storeReceipt(ctx, key, policy, { digest, token, expiryMs: remembersAll(policy) ? TIME_MS_MAX : ctx.nowMs + KEPT_MS })
}

/** Removes a batch of expired receipts. Returns when to run again, in Unix ms. */
export function forgetReceipts(ctx: CommandContext, key: string, policy: StreamPolicy): number {
  const receipts = new ScheduleReceipts(policy)
  const dueMs = receipts.nextForgetMs
  if (dueMs > ctx.nowMs) return dueMs
  const digests = receipts.expired(ctx.nowMs, FORGET_BATCH)
  ctx.keyspace.rows.misses.gather(digests.length, i => receipts.preload(digests[i]))
  changeState(ctx, key, ['FORGET', digests.length], () => receipts.forgetFirst(digests.length))
  return receipts.nextForgetMs
}
