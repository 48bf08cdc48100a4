// The worker's `serverPolicy` option: stores its retry settings as the group's delivery policy.

import type { Connection } from '../common/connection.js'
import { asError } from '../common/events.js'
import { listDeadLetters } from './dead-letters.js'
import type { WorkerSettings } from './worker-options.js'

/** Redis before 8.6 lacks the command, and later versions lack its GROUP form. */
const UNSUPPORTED = /^ERR (unknown command|syntax error)/

/** @returns false when the server has no delivery policies */
export async function storePolicy(redis: Connection, settings: WorkerSettings): Promise<boolean> {
  const { stream, group, idleMs, deliveriesMax, deadLetters, retireMs } = settings
  const retries = ['ACKWAIT', idleMs, 'MAXDELIVER', deliveriesMax, 'DEADLETTER', redis.keyPrefix + deadLetters]
  const ttl = Number.isFinite(retireMs) ? Math.ceil(retireMs) : 'NONE'
  try {
    await redis.textWithKey('XCFGSET', stream, 'GROUP', group, retries, 'CONSUMERTTL', ttl)
    return true
  } catch (error) {
    if (UNSUPPORTED.test(asError(error).message)) return false
    throw error
  }
}

/** Those of the entries that have a dead letter. The server writes letters without telling the authority. */
export async function deadAmong(
  redis: Connection,
  { stream, group, deadLetters }: WorkerSettings,
  entryIds: readonly string[],
): Promise<string[]> {
  if (entryIds.length === 0) return []
  const wanted = new Set(entryIds)
  const dead: string[] = []
  for await (const letter of listDeadLetters(redis.client, deadLetters)) {
    if (letter.stream === stream && letter.group === group && wanted.delete(letter.entryId)) dead.push(letter.entryId)
    if (wanted.size === 0) break
  }
  return dead
}
