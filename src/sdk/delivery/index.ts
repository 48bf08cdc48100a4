// millrace/delivery: typed calls of the delivery policy commands, over an ioredis client. See docs/delivery.md.

import { UsageError } from '../../base/errors.js'
import { Connection } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { pairsOf } from '../client/replies.js'
import { GROUP_OPTIONS, policyArguments, statusOf, STREAM_OPTIONS } from './policies.js'
import type { GroupPolicy, GroupStatus, IdempotenceWindow, StreamPolicy, StreamStatus } from './policies.js'

export type { GroupPolicy, GroupStatus, IdempotenceWindow, RedisClient, StreamPolicy, StreamStatus }

/** A delay, or a time as a Date or in Unix ms. */
export type DueTime = { inMs: number; at?: never } | { at: Date | number; inMs?: never }

export interface ScheduledEntry {
  token: string
  dueMs: number
  fields: Record<string, string>
}

export type NackOptions = { mode?: 'fail' | 'silent'; delayMs?: number } | { mode: 'fatal'; delayMs?: never }

/** Options that are left out stay as they are; `null` clears one, except those of the window. */
export async function setStreamPolicy(
  redis: RedisClient,
  key: string,
  policy: Partial<StreamPolicy & IdempotenceWindow>,
): Promise<void> {
  await Connection.borrow(redis).textWithKey('XCFGSET', key, policyArguments(policy, STREAM_OPTIONS))
}

export async function getStreamPolicy(redis: RedisClient, key: string): Promise<StreamStatus> {
  return statusOf(await Connection.borrow(redis).textWithKey('XCFGGET', key), STREAM_OPTIONS)
}

/** Options that are left out stay as they are; `null` clears one. */
export async function setGroupPolicy(
  redis: RedisClient,
  key: string,
  group: string,
  policy: Partial<GroupPolicy>,
): Promise<void> {
  const connection = Connection.borrow(redis)
  const { deadLetter } = policy
  const prefixed =
    typeof deadLetter === 'string' ? { ...policy, deadLetter: connection.keyPrefix + deadLetter } : policy
  await connection.textWithKey('XCFGSET', key, 'GROUP', group, policyArguments(prefixed, GROUP_OPTIONS))
}

export async function getGroupPolicy(redis: RedisClient, key: string, group: string): Promise<GroupStatus> {
  const connection = Connection.borrow(redis)
  const { keyPrefix } = connection
  const reply = await connection.textWithKey<string[]>('XCFGGET', key, 'GROUP', group)
  type Flat = GroupStatus & { backoffMin: number | null; backoffMax: number }
  const { backoffMin, backoffMax, ...status } = statusOf<Flat>(reply, GROUP_OPTIONS)
  status.backoff = backoffMin === null ? null : { minMs: backoffMin, maxMs: backoffMax }
  if (status.deadLetter?.startsWith(keyPrefix)) status.deadLetter = status.deadLetter.slice(keyPrefix.length)
  return status
}

/** Resolves with the token that cancels the entry. */
export async function schedule(
  redis: RedisClient,
  key: string,
  { inMs, at }: DueTime,
  fields: Readonly<Record<string, string | Buffer | number>>,
): Promise<string> {
  if ((inMs === undefined) === (at === undefined)) throw new UsageError('expected either inMs or at')
  const due = inMs === undefined ? ['AT', Math.ceil(Number(at))] : ['IN', Math.ceil(inMs)]
  return Connection.borrow(redis).textWithKey('XSCHEDULE', key, due, Object.entries(fields).flat())
}

/** False when the entry was already added or cancelled. */
export async function unschedule(redis: RedisClient, key: string, token: string): Promise<boolean> {
  return (await Connection.borrow(redis).textWithKey('XUNSCHEDULE', key, token)) === 1
}

/** Earliest first. */
export async function* listScheduled(redis: RedisClient, key: string): AsyncGenerator<ScheduledEntry> {
  const connection = Connection.borrow(redis)
  for (let after: string[] = []; ;) {
    const page = await connection.textWithKey<[string, number, string[]][]>('XSCHEDULED', key, after)
    if (page.length === 0) return
    for (const [token, dueMs, words] of page) yield { token, dueMs, fields: Object.fromEntries(pairsOf(words)) }
    after = ['AFTER', page[page.length - 1][0]]
  }
}

/** Resolves with the number of entries released. */
export async function nack(
  redis: RedisClient,
  key: string,
  group: string,
  ids: string | readonly string[],
  { mode = 'fail', delayMs }: NackOptions = {},
): Promise<number> {
  const list = typeof ids === 'string' ? [ids] : ids
  if (list.length === 0) return 0
  const delay = delayMs === undefined ? [] : ['DELAY', Math.ceil(delayMs)]
  return Connection.borrow(redis).textWithKey('XNACK', key, group, mode, 'IDS', list.length, list, delay)
}

/** Resolves with the number of dead letters that went back to the group. */
export async function redrive(
  redis: RedisClient,
  key: string,
  group: string,
  { count }: { count?: number } = {},
): Promise<number> {
  return Connection.borrow(redis).textWithKey('XREDRIVE', key, group, count === undefined ? [] : ['COUNT', count])
}

/** Whether XADD failed because the stream is at MAXBACKLOG. */
export function isBacklogError(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith('BACKLOG ')
}
