// Combines consecutive calls of materialize_fresh_single_recipient into calls of materialize_fresh_batch.

import { errorFromReply } from './mailbox-error.js'
import type { MailboxCall, MailboxScripts } from './mailbox-scripts.js'

/** These bound how long one script blocks other clients. */
const RECORDS_MAX = 32
const BYTES_MAX = 256 * 1024

/** Returns what `scripts.runAll(calls, place)` would. */
export async function runInBatches(
  scripts: MailboxScripts,
  calls: readonly MailboxCall[],
  place: string,
): Promise<unknown[]> {
  const batches = batchesOf(calls)
  const replies = await scripts.runAll(batches.map(combine), place)
  return replies.flatMap((reply, i) =>
    Array.isArray(reply) ? reply.map(outcome => errorFromReply(outcome, place)) : batches[i].map(() => reply),
  )
}

function batchesOf(calls: readonly MailboxCall[]): MailboxCall[][] {
  const batches: MailboxCall[][] = []
  let batchBytes = 0
  for (const call of calls) {
    const bytes = call.args.reduce<number>((sum, arg) => sum + (typeof arg === 'number' ? 0 : arg.length), 0)
    const batch = batches.at(-1)
    batchBytes += bytes
    if (batch && batch.length < RECORDS_MAX && batchBytes <= BYTES_MAX && sameShardAndEpoch(batch[0], call)) {
      batch.push(call)
    } else {
      batches.push([call])
      batchBytes = bytes
    }
  }
  return batches
}

function sameShardAndEpoch(a: MailboxCall, b: MailboxCall): boolean {
  return a.keys[0] === b.keys[0] && a.args[0] === b.args[0]
}

function combine(batch: readonly MailboxCall[]): MailboxCall {
  const [first] = batch
  if (batch.length === 1) return first
  const keys = [first.keys[0], first.keys[1], first.keys[6]]
  const args = [first.args[0]]
  for (const call of batch) {
    for (let i = 2; i < 6; i++) keys.push(call.keys[i])
    args.push(call.args.length - 1)
    for (let i = 1; i < call.args.length; i++) args.push(call.args[i])
  }
  return { script: 'materialize_fresh_batch', keys, args }
}
