// Typed calls of XCFGSET and XCFGGET, which set and read the policies of a stream and its groups.

import { UsageError } from 'millrace-shared/usage-error'
import { policyArguments } from 'millrace-shared/policy-options'
import { checkArity } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { groupArguments, groupStatusOf, sendPolicy, statusOf, STREAM_AND_WINDOW_OPTIONS } from './policies.js'
import type { GroupPolicy, GroupStatus, IdempotenceWindow, StreamPolicy, StreamStatus } from './policies.js'

/** Options that are left out stay as they are; `null` clears one, except those of the window. */
export async function setStreamPolicy(
  redis: RedisClient,
  key: string,
  policy: Partial<StreamPolicy & IdempotenceWindow>,
): Promise<void> {
  checkArity(arguments, 3)
  await sendPolicy(redis, 'XCFGSET', key, policyArguments(STREAM_AND_WINDOW_OPTIONS, policy))
}

export async function getStreamPolicy(redis: RedisClient, key: string): Promise<StreamStatus> {
  const reply = await Connection.borrow(redis).textWithKey<string[]>('XCFGGET', key)
  return statusOf<StreamPolicy & IdempotenceWindow, StreamStatus>(reply, STREAM_AND_WINDOW_OPTIONS)
}

/** Options that are left out stay as they are; `null` clears one. */
export async function setGroupPolicy(
  redis: RedisClient,
  key: string,
  group: string,
  policy: Partial<GroupPolicy>,
): Promise<void> {
  checkArity(arguments, 4)
  await sendPolicy(redis, 'XCFGSET', key, ['GROUP', group, ...groupArguments(policy, Connection.borrow(redis))])
}

/** Creates the stream and the group if they are missing, and sets the policy. A new group begins at the first entry. */
export async function ensureGroup(
  redis: RedisClient,
  key: string,
  group: string,
  policy: Partial<GroupPolicy> = {},
): Promise<void> {
  checkArity(arguments, 4)
  if (typeof key !== 'string' || typeof group !== 'string') throw new UsageError('the key and group must be strings')
  const hasOptions = groupArguments(policy).length > 0
  try {
    await Connection.borrow(redis).textWithSubcommand('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM')
  } catch (error) {
    if (!(error as Error).message.startsWith('BUSYGROUP ')) throw error
  }
  if (hasOptions) await setGroupPolicy(redis, key, group, policy)
}

export async function getGroupPolicy(redis: RedisClient, key: string, group: string): Promise<GroupStatus> {
  const connection = Connection.borrow(redis)
  const reply = await connection.textWithKey<string[]>('XCFGGET', key, 'GROUP', group)
  return groupStatusOf<GroupStatus>(connection, reply)
}
