// millrace/delivery: a job queue, a worker, and typed policy commands. See docs/reference/node-api.md.

import { UsageError } from '../../base/errors.js'
import { GROUP_OPTIONS, policyArguments } from '../../base/policy-options.js'
import type { GroupOptions } from '../../base/policy-options.js'
import { Connection } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { failureOf, nackArguments } from './arguments.js'
import type { Failure, Fields, Idempotence, NackOptions } from './arguments.js'
import { statusOf, STREAM_AND_WINDOW_OPTIONS } from './policies.js'
import type { GroupPolicy, GroupStatus, IdempotenceWindow, StreamPolicy, StreamStatus, Tenant } from './policies.js'

export type { GroupPolicy, GroupStatus, IdempotenceWindow, RedisClient, StreamPolicy, StreamStatus, Tenant }
export type { Failure, Fields, Idempotence, NackOptions }
export type { TenantLimits, TenantStatus } from './policies.js'
export { PartitionedProducer, partitionOf } from './partitions.js'
export type { ProducerOptions } from './partitions.js'
export type { AnyPayload, TextFields } from './payload.js'
export { add, addMany, AddManyError } from './producer.js'
export { cancel, request } from './requests.js'
export type { RequestOptions } from './requests.js'
export { CancelledError, JobFailedError, JobNotFoundError, RequestTimeoutError, UnrecoverableError } from './errors.js'
export { RetryLaterError } from './errors.js'
export { HandlerTimeoutError } from '../client/handler-timeout.js'
export { UsageError }
export type { JobState } from '../../base/job-limits.js'
export { JobQueue } from './jobs/job-queue.js'
export type { JobQueueEvents } from './jobs/job-queue.js'
export type { AddedJob } from './jobs/job-adds.js'
export type { JobSchedule, JobScheduleOptions } from './jobs/job-schedules.js'
export type { WorkOptions } from './jobs/job-worker.js'
export type { DeadJob } from './jobs/dead-jobs.js'
export type { JobOptions, NewJob } from './jobs/job-fields.js'
export type { Job, JobHandler, RunningJob } from './jobs/job-run.js'
export type { JobFilter } from './jobs/job-filter.js'
export type { JobCounts, JobDetails, JobFailure } from './jobs/job-views.js'
export type { JobInfo } from './jobs/job-lookup.js'
export type { JobQueueOptions } from './jobs/queue-setup.js'
export type { Entry, Entry as PrefixEntry } from './entry.js'
export { PrefixReader } from './reader.js'
export type { ReaderEvents } from './reader.js'
export type { ReaderOptions } from './reads.js'
export { PrefixWorker, Worker } from './worker.js'
export type { BatchLimits, BatchWorkerOptions, PrefixWorkerOptions, WorkerOptions } from './worker-options.js'
export type { WorkerEvents, WorkerEvents as PrefixWorkerEvents } from './worker-options.js'
export { deleteLetters, redrive } from './letters.js'
export type { PrefixRedriveOptions, RedriveOptions } from './letters.js'
export * from './prefixes.js'
export * from './schedules.js'
export * from './tenants.js'

/** Options that are left out stay as they are; `null` clears one, except those of the window. */
export async function setStreamPolicy(
  redis: RedisClient,
  key: string,
  policy: Partial<StreamPolicy & IdempotenceWindow>,
): Promise<void> {
  await Connection.borrow(redis).textWithKey('XCFGSET', key, policyArguments(STREAM_AND_WINDOW_OPTIONS, policy))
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
  const connection = Connection.borrow(redis)
  const { deadLetter } = policy
  const prefixed =
    typeof deadLetter === 'string' ? { ...policy, deadLetter: connection.keyPrefix + deadLetter } : policy
  await connection.textWithKey('XCFGSET', key, 'GROUP', group, policyArguments(GROUP_OPTIONS, prefixed))
}

/** Creates the stream and the group if they are missing, and sets the policy. A new group begins at the first entry. */
export async function ensureGroup(
  redis: RedisClient,
  key: string,
  group: string,
  policy: Partial<GroupPolicy> = {},
): Promise<void> {
  if (typeof key !== 'string' || typeof group !== 'string') throw new UsageError('the key and group must be strings')
  const hasOptions = policyArguments(GROUP_OPTIONS, policy).length > 0
  try {
    await Connection.borrow(redis).textWithSubcommand('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM')
  } catch (error) {
    if (!(error as Error).message.startsWith('BUSYGROUP ')) throw error
  }
  if (hasOptions) await setGroupPolicy(redis, key, group, policy)
}

export async function getGroupPolicy(redis: RedisClient, key: string, group: string): Promise<GroupStatus> {
  const connection = Connection.borrow(redis)
  const { keyPrefix } = connection
  const reply = await connection.textWithKey<string[]>('XCFGGET', key, 'GROUP', group)
  const status = statusOf<GroupOptions, GroupStatus>(reply, GROUP_OPTIONS)
  if (status.deadLetter?.startsWith(keyPrefix)) status.deadLetter = status.deadLetter.slice(keyPrefix.length)
  return status
}

/** Resolves with the number of entries released. */
export async function nack(
  redis: RedisClient,
  key: string,
  group: string,
  ids: string | readonly string[],
  options: NackOptions = {},
): Promise<number> {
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
  const list = typeof ids === 'string' ? [ids] : ids
  if (list.length === 0) return []
  const connection = Connection.borrow(redis)
  const reply = await connection.textWithKey<number[]>('XEXTEND', key, group, consumer, 'IDS', list.length, list)
  return reply.map(flag => flag === 1)
}

/** Whether XADD failed because the stream or the tenant is at its limit of unfinished entries. */
export function isBacklogError(error: unknown): boolean {
  return error instanceof Error && error.message.startsWith('BACKLOG ')
}
