// The scripts of lua/mailbox, called with typed errors.

import { LuaScripts } from '../common/lua-scripts.js'
import type { ScriptCall } from '../common/lua-scripts.js'
import type { RedisClient } from '../common/redis-client.js'
import { withRights } from './failures.js'
import { CorruptEntry, errorFromReply, MailboxError, UnknownFormat } from './mailbox-error.js'

export type MailboxScript =
  | 'advance_log_watermark'
  | 'advance_log_watermarks'
  | 'append_batch'
  | 'append_dispatches'
  | 'append_event_group'
  | 'begin_rebuild'
  | 'claim_dispatch'
  | 'convert_watermarks'
  | 'finish_rebuild'
  | 'gc_completed_dispatch'
  | 'materialize_fresh_batch'
  | 'materialize_fresh_single_recipient'
  | 'promote'
  | 'raise_epoch'
  | 'read_log_watermarks'
  | 'redact_log'
  | 'remove_mailbox'
  | 'trim_log'
  | 'truncate_before'

export type MailboxCall = ScriptCall<MailboxScript>

/** After a failover, these would write records that the log has lost. */
const NEVER_RESENT: ReadonlySet<MailboxScript> = new Set([
  'advance_log_watermark',
  'advance_log_watermarks',
  'append_batch',
  'append_event_group',
  'claim_dispatch',
  'materialize_fresh_batch',
  'materialize_fresh_single_recipient',
])

/** What a key of another type means: damage of watermarks or of entries. */
type Damage = new (message: string) => MailboxError

export const MAILBOX_SCRIPTS = LuaScripts.from<MailboxScript>(new URL('../../lua/mailbox/', import.meta.url))

/** @throws MailboxError, or the connection's error */
export async function runScript(
  client: RedisClient,
  call: MailboxCall,
  place: string,
  damage?: Damage,
): Promise<unknown> {
  try {
    return await MAILBOX_SCRIPTS.run(client, call.script, call.keys, call.args, isOnce(call))
  } catch (error) {
    throw errorFromReply(withRights(error), place, damage)
  }
}

/** Outcomes in the order of the calls; an Error stands where a call was refused. @throws the connection's error */
export async function runScripts(
  client: RedisClient,
  calls: readonly MailboxCall[],
  place: string,
): Promise<unknown[]> {
  const marked = calls.map(call => ({ ...call, atMostOnce: isOnce(call) }))
  const outcomes = await MAILBOX_SCRIPTS.runAll(client, marked)
  return outcomes.map(({ reply, error }) => (error ? errorFromReply(withRights(error), place) : reply))
}

function isOnce({ script, atMostOnce }: MailboxCall): boolean {
  return atMostOnce ?? NEVER_RESENT.has(script)
}

/** The second is how a stream refuses a script's event if it has a foreign entry above the mailbox's last. */
const SERVER_DAMAGE = /^(\S+ )?CORRUPT |ID specified in XADD is equal or smaller/

/** Whether a key is damaged: by the rules of a mailbox, or in the server's storage. */
export function isDamage(error: unknown): boolean {
  return errorFromReply(error, '') instanceof CorruptEntry || SERVER_DAMAGE.test((error as Error).message)
}

/** For work that goes on without a mailbox that is damaged or has another format. Throws every other error again. */
export function ignoreUnreadable(error: unknown): undefined {
  if (isDamage(error) || error instanceof UnknownFormat) return undefined
  throw error
}

/** A bulk string or status of a script as text. */
export function textOf(reply: unknown): string {
  return Buffer.isBuffer(reply) ? reply.toString('latin1') : String(reply)
}

/** The replies of a batch's groups. If the whole batch has failed, each of its `groups` gets the batch's error. */
export function repliesOfBatch(reply: unknown, groups: number, place: string): unknown[] {
  return Array.isArray(reply) ? reply.map(one => errorFromReply(one, place)) : Array<unknown>(groups).fill(reply)
}

/** Replies of appends as outcomes and refusals. Throws the first error that is no MailboxError. */
export function outcomesOf<Outcome extends string>(replies: readonly unknown[]): (Outcome | MailboxError)[] {
  return replies.map((reply, i) => {
    if (reply instanceof MailboxError) return reply
    if (reply instanceof Error && isDamage(reply)) return new CorruptEntry(reply.message)
    // After earlier writes it must not pass for a refusal of the whole call.
    if (reply instanceof Error) throw withRights(i === 0 ? reply : new Error(reply.message, { cause: reply }))
    return textOf(reply) as Outcome
  })
}
