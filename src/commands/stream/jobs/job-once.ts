// The option ONCE of the commands that cancel, retry and remove jobs: a resend only gets the first reply.

import { ReplyError } from '../../../base/errors.js'
import type { CommandContext } from '../../table/context.js'
import { countDuplicates } from './job-arrival.js'
import { inJobBatch, storeReceipt } from './job-store.js'
import type { JobStream } from './job-store.js'

export const FOREIGN_TOKEN = 'ERR the ONCE token belongs to another command'
const RECEIPT = /^(\d{1,9}) ([\da-f]*)$/

/** The count is 0 if nothing has changed. The cursor may be empty. */
export type Result = [count: number, next: string]

/** @param check runs first unless the command is a resend, and may have effects of its own */
export function once(
  ctx: CommandContext,
  target: JobStream,
  token: string | undefined,
  { check, work }: { readonly check?: () => void; readonly work: () => Result },
): Result {
  const receipt = token === undefined ? undefined : target.jobs.receipts.find(token, ctx.nowMs)
  if (receipt?.reply !== undefined) {
    const [, count, next] = RECEIPT.exec(receipt.reply) ?? []
    if (count === undefined) throw new ReplyError(FOREIGN_TOKEN)
    countDuplicates(ctx, target, 0)
    return [Number(count), next]
  }
  check?.()
  return inJobBatch(ctx, target, () => {
    const result = work()
    if (result[0] > 0 && receipt !== undefined) storeReceipt(target, receipt.key, result.join(' '))
    return result
  })
}
