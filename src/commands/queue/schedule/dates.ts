// A named schedule for one date runs once, however often it is set. Each such run leaves a receipt.

import { ReplyError } from '../../../base/errors.js'
import { decodeScheduled, dueMsOf } from '../../../types/queue/policy/schedule.js'
import type { Item } from '../../../types/queue/policy/item-tree.js'
import { receiptDigest, ScheduleReceipts } from '../../../types/queue/policy/schedule-receipts.js'
import type { StreamPolicy } from '../../../types/queue/policy/stream-policy.js'
import { TIME_MS_MAX } from '../../../types/queue/policy/timer-index.js'
import type { CommandContext } from '../../table/context.js'
import { storeReceipt } from './receipts.js'

/** The dates of an application's own schedules are kept for good. Those of a schedule for each user would pile up. */
const LASTING_MAX = 1000
const KEPT_DAYS = 30
const KEPT_MS = KEPT_DAYS * 86_400_000
const FORGOTTEN = `ERR the date is over ${KEPT_DAYS} days ago, and the stream no longer knows whether it has run`
/** IDMP takes no empty producer. */
const NO_PRODUCER = Buffer.alloc(0)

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
