// The option ONCE of the commands that change a queue: a copy of a request only gets the first reply, whether it is a
// resend or has been delayed on its way.

import { DiskLevel } from '../../../base/disk-headroom.js'
import { ReplyError } from '../../../base/errors.js'
import { diskReaches } from '../../shared/room.js'
import { streamToWrite } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { isDepleted } from '../../stream/groups/disk-limits.js'
import { countDuplicates } from './job-arrival.js'
import { inJobBatch, jobsToChange, reserveRows, storeReceipt } from './job-store.js'
import type { JobStream } from './job-store.js'

export const FOREIGN_TOKEN = 'ERR the ONCE token is revoked, or belongs to another command'
const RECEIPT = /^(\d{1,9}) ([\da-f]*)$/
/** No command takes this for its own reply. */
const REVOKED = 'x'
/** An upper bound for a receipt in the journal. */
const RECEIPT_BYTES = 512

/** The count is 0 if nothing has changed. The rest is hexadecimal, and may be empty. */
export type Result = [count: number, rest: string]

/** A receipt that comes with no change must not use up the space that consumers need to drain their queues. */
function hasSpareRoom(ctx: CommandContext): boolean {
  return !diskReaches(ctx.server, DiskLevel.Overdrawn) && !isDepleted(ctx)
}

function keepReceipt(ctx: CommandContext, target: JobStream, key: string, reply: string): void {
  target.stream.rows.misses.disarm()
  storeReceipt(target, key, reply)
  // The receipt may be the only effect. The command counts as a write, but its request must not be journaled.
  ctx.journalRequest()
  ctx.changed()
}

/** @param check runs first unless the request is a copy, and may have effects of its own */
export function once(
  ctx: CommandContext,
  target: JobStream,
  token: string | undefined,
  { check, work }: { readonly check?: () => void; readonly work: () => Result },
): Result {
  const receipt = token === undefined ? undefined : target.jobs.receipts.find(token, ctx.nowMs)
  if (receipt?.reply !== undefined) {
    const [, count, rest] = RECEIPT.exec(receipt.reply) ?? []
    if (count === undefined) throw new ReplyError(FOREIGN_TOKEN)
    countDuplicates(ctx, target, 0)
    return [Number(count), rest]
  }
  check?.()
  if (receipt !== undefined) ctx.reserveEffects(RECEIPT_BYTES + target.key.length)
  return inJobBatch(ctx, target, () => {
    const result = work()
    if (receipt !== undefined && (result[0] > 0 || hasSpareRoom(ctx)))
      keepReceipt(ctx, target, receipt.key, result.join(' '))
    return result
  })
}

/** As once(), for a command that also works on plain streams. `work` must name its effects. @throws ReplyError */
export function onceAt(ctx: CommandContext, key: string, token: string | undefined, work: () => Result): Result {
  if (token === undefined) return work()
  const target = jobsToChange(ctx, key, streamToWrite(ctx, key))
  if (target === undefined) throw new ReplyError('NOJOBS ONCE needs a stream with job records; see XJOBSET')
  return once(ctx, target, token, { work })
}

/** For the option TOKEN of a worker's commands, which stores nothing. @throws PageMiss, ReplyError */
export function requireUnrevoked(ctx: CommandContext, key: string, token: string | undefined): void {
  if (token === undefined) return
  const receipt = jobsToChange(ctx, key, streamToWrite(ctx, key))?.jobs.receipts.find(token, ctx.nowMs)
  if (receipt?.reply === REVOKED) throw new ReplyError('ERR the token is revoked')
}

/** Makes the server refuse each later request with one of the tokens. @throws PageMiss, ReplyError */
export function revokeTokens(ctx: CommandContext, target: JobStream, tokens: readonly string[]): void {
  if (!hasSpareRoom(ctx)) throw new ReplyError('MISCONF The disk reserve is used up: no token can be revoked.')
  const keys = tokens.map(token => target.jobs.receipts.find(token, ctx.nowMs).key)
  storeReceipts(ctx, target, keys, REVOKED)
}

/** For a command that has no other effect. @throws ReplyError */
export function storeReceipts(ctx: CommandContext, target: JobStream, keys: readonly string[], reply: string): void {
  if (keys.length === 0) return
  reserveRows(ctx, target, keys.length * RECEIPT_BYTES)
  inJobBatch(ctx, target, () => keys.forEach(key => keepReceipt(ctx, target, key, reply)))
}
