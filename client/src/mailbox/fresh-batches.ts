// Combines consecutive calls of materialize_fresh_single_recipient into calls of materialize_fresh_batch.

import type { RedisClient } from '../common/redis-client.js'
import { repliesOfBatch, runScripts } from './mailbox-scripts.js'
import type { MailboxCall } from './mailbox-scripts.js'

/** These bound how long one script blocks other clients. */
const RECORDS_MAX = 32
const BYTES_MAX = 256 * 1024

/** The arguments of materialize_fresh_single_recipient. */
const AT = {
  EPOCH: 0,
  EXPECTED: 1,
  OFFSET: 2,
  DISPATCH: 3,
  ID: 5,
  PREVIOUS_ID: 6,
  DAY: 7,
  RETENTION: 8,
  AHEAD: 9,
  LAYOUT: 10,
  EVENTS: 11,
} as const

/** Its keys. The recipient's own keys lie from RECIPIENT up to EARLIER_DISPATCHES. */
const KEY = { WATERMARKS: 0, DISPATCHES: 1, RECIPIENT: 2, EARLIER_DISPATCHES: 6 } as const

/** The calls must come from one store. Returns what runScripts() would. */
export async function runInBatches(
  client: RedisClient,
  calls: readonly MailboxCall[],
  place: string,
): Promise<unknown[]> {
  const batches = batchesOf(calls)
  const replies = await runScripts(client, batches.map(combine), place)
  return replies.flatMap((reply, i) => repliesOfBatch(reply, batches[i].length, place))
}

function batchesOf(calls: readonly MailboxCall[]): MailboxCall[][] {
  const batches: MailboxCall[][] = []
  let batchBytes = 0
  for (const call of calls) {
    const bytes = call.args.reduce<number>((sum, arg) => sum + (typeof arg === 'number' ? 0 : arg.length), 0)
    const batch = batches.at(-1)
    batchBytes += bytes
    if (batch && batch.length < RECORDS_MAX && batchBytes <= BYTES_MAX && follows(call, batch.at(-1)!)) {
      batch.push(call)
    } else {
      batches.push([call])
      batchBytes = bytes
    }
  }
  return batches
}

function follows({ keys, args }: MailboxCall, previous: MailboxCall): boolean {
  return (
    keys[0] === previous.keys[0] &&
    args[AT.EPOCH] === previous.args[AT.EPOCH] &&
    args[AT.EXPECTED] === previous.args[AT.OFFSET] &&
    args[AT.AHEAD] === previous.args[AT.AHEAD]
  )
}

/** What the records share is sent once: encoding arguments is most of the client's work. */
function combine(batch: readonly MailboxCall[]): MailboxCall {
  const [first] = batch
  if (batch.length === 1) return first
  const keys = [KEY.WATERMARKS, KEY.DISPATCHES, KEY.EARLIER_DISPATCHES].map(at => first.keys[at])
  const args = [AT.EPOCH, AT.EXPECTED, AT.RETENTION, AT.AHEAD, AT.LAYOUT].map(at => first.args[at])
  const own: number[] = [AT.OFFSET, AT.DISPATCH, AT.DAY]
  if (first.args[AT.LAYOUT] === 'stream') own.push(AT.ID, AT.PREVIOUS_ID)
  for (const call of batch) {
    for (let i = KEY.RECIPIENT; i < KEY.EARLIER_DISPATCHES; i++) keys.push(call.keys[i])
    args.push(own.length + call.args.length - AT.EVENTS)
    for (const at of own) args.push(call.args[at])
    for (let i = AT.EVENTS; i < call.args.length; i++) args.push(call.args[i])
  }
  return { script: 'materialize_fresh_batch', keys, args }
}
