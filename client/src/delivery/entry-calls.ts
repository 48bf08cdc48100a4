// Typed calls of the commands that fail, extend and cancel the entries of a group.

import { UsageError } from 'millrace-shared/usage-error'
import { checkArity, checkStrings } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { failureOf, nackArguments } from './arguments.js'
import type { NackOptions } from './arguments.js'

/** Resolves with the number of entries released. */
export async function nack(
  redis: RedisClient,
  key: string,
  group: string,
  ids: string | readonly string[],
  options: NackOptions | Error | string = {},
): Promise<number> {
  checkArity(arguments, 5)
  const list = typeof ids === 'string' ? [ids] : ids
  if (list.length === 0) return 0
  return Connection.borrow(redis).textWithKey('XNACK', key, group, nackArguments(list, failureOf(options)))
}

/** Restarts ACKWAIT. Resolves with a flag for each ID: false if the consumer does not own that entry. */
export async function extend(
  redis: RedisClient,
  key: string,
  group: string,
  consumer: string,
  ids: string | readonly string[],
): Promise<boolean[]> {
  checkArity(arguments, 5)
  const list = typeof ids === 'string' ? [ids] : ids
  if (list.length === 0) return []
  const connection = Connection.borrow(redis)
  const reply = await connection.textWithKey<number[]>('XEXTEND', key, group, consumer, 'IDS', list.length, list)
  return reply.map(flag => flag === 1)
}

/** Cancels a job in this group: a waiting job never runs, and a running job is aborted. False if the job has ended. */
export async function cancel(redis: RedisClient, key: string, group: string, id: string): Promise<boolean> {
  checkArity(arguments, 4)
  checkStrings({ key, group, id })
  const connection = Connection.borrow(redis)
  const [state] = await connection.textWithKey<number[]>('XCANCEL', key, group, 'IDS', 1, id)
  if (state === 0 && (await isScheduleToken(connection, key, id))) {
    throw new UsageError(`'${id}' is the token of a scheduled job, not an entry's ID; pass it to unschedule()`)
  }
  return state !== 0
}

/** The token of a scheduled entry has the form of an ID. False if the user may not list scheduled entries. */
async function isScheduleToken(connection: Connection, key: string, token: string): Promise<boolean> {
  const [dueMs, sequence] = token.split('-')
  const after = ['AFTER', `${dueMs}-${Number(sequence) - 1}`, 'COUNT', 1]
  const [[next], entries] = await Promise.all([
    connection.textWithKey<string[][]>('XSCHEDULED', key, after).catch(() => []),
    connection.textWithKey<unknown[]>('XRANGE', key, token, token).catch(() => []),
  ])
  return next?.[0] === token && entries.length === 0
}
