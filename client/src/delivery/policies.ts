// The policies of streams and groups as objects, and their translation from XCFGGET and XTENANTS.

import type { Duration } from 'millrace-shared/durations'
import { UsageError } from 'millrace-shared/usage-error'
import { GROUP_OPTIONS, policyArguments, STREAM_OPTIONS, takeOptions } from 'millrace-shared/policy-options'
import type {
  FieldValue,
  GroupLimit,
  GroupOptions,
  OptionTable,
  StreamOptions,
  TenantLimit,
  TenantOptions,
} from 'millrace-shared/policy-options'
import { checkDefined } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { Argument } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { requireMillrace } from '../common/server-check.js'
import { isRefusal } from './error-kinds.js'

/** `null` means not set. */
export interface StreamPolicy extends StreamOptions<Duration> {}

/** How far back `XADD … IDMP` recognizes a resend. A change makes the stream forget the IDs that it knows. */
export interface IdempotenceWindow {
  /** Seconds. */
  idmpDuration: number
  /** IDs per producer: at least as many as it sends without a reply. */
  idmpMaxsize: number
}

export interface StreamStatus extends StreamOptions, IdempotenceWindow {
  maxBytes: number | null
  bytes: number
  backlog: number
  slowestGroup: string | null
  scheduled: number
  /** Unix ms. */
  nextDue: number | null
  scheduledAdded: number
  trimmed: number
  droppedUnfinished: number
}

/** `null` means not set. */
export interface GroupPolicy extends GroupOptions<Duration> {}

/** `weights` has the first 1,000 of `weightedTenants`, and `pauseMs` is the time that remains. */
export interface GroupStatus extends GroupOptions {
  inFlight: number
  retrying: number
  ready: number
  lookaheadUsed: number
  reindexing: 0 | 1
  deadLettersWaiting: number
  deadLetterError: string | null
  timedOut: number
  nacked: number
  redelivered: number
  deadLettered: number
  deadLetterFailures: number
  discarded: number
  deleted: number
  redriven: number
  consumersExpired: number
  filtered: number
  /** Entries that retention has removed before a group with `hold: 'no'` had finished them. */
  missed: number
  weightedTenants: number
  tenants: number
  /** Undelivered entries in the scheduler's index, and those that it has yet to take in. */
  indexed: number
  unindexed: number
  tenantsAtMaxpendingper: number
  tenantsAtRateper: number
  tenantsPaused: number
  tenantsWithLimits: number
  limitedBy: GroupLimit | null
}

export interface Tenant {
  /** Cut at 256 bytes. Null for the entries without the field. */
  value: string | null
  waiting: number
  /** Null unless `maxPendingPer` or `ratePer` is set. */
  inFlight: number | null
  weight: number
  oldestId: string | null
  limitedBy: TenantLimit | null
}

/** In place of the group's limits per tenant. `null` means not set. */
export interface TenantLimits extends TenantOptions<Duration> {}

/** `pauseMs` is the time that remains. */
export interface TenantStatus extends TenantOptions {
  /** Its unfinished entries, and those of them that have an owner. */
  backlog: number
  inFlight: number
  oldestMs: number | null
  limitedBy: GroupLimit | null
}

export const STREAM_AND_WINDOW_OPTIONS: OptionTable<StreamPolicy & IdempotenceWindow> = {
  ...STREAM_OPTIONS,
  idmpDuration: { keyword: 'IDMP-DURATION', kind: 'count', label: 'Resend window', summary: 'in seconds' },
  idmpMaxsize: { keyword: 'IDMP-MAXSIZE', kind: 'count', label: 'Remembered IDs', summary: 'per producer' },
}

/** @throws UsageError */
export function groupArguments(policy: Partial<GroupPolicy>, { keyPrefix = '' } = {}): Argument[] {
  checkDefined(policy, ['filter'])
  const { deadLetter } = policy
  const prefixed = typeof deadLetter === 'string' ? { ...policy, deadLetter: keyPrefix + deadLetter } : policy
  return policyArguments<GroupPolicy>(GROUP_OPTIONS, prefixed)
}

/**
 * Sends a change of a policy. The server is checked only after a refusal, so that the request keeps its place among
 * those of the application's client. A prefix is routed as a key would be, which finds a primary.
 */
export async function sendPolicy(
  redis: RedisClient,
  name: Uppercase<string>,
  key: string,
  args: Argument[],
): Promise<unknown> {
  const connection = Connection.borrow(redis)
  try {
    return await connection.textWithKey(name, key, args)
  } catch (error) {
    if (!isRefusal(error as Error)) throw error
    const unfit: unknown = await requireMillrace(connection, key, 'a policy').catch(cause => cause)
    throw unfit instanceof UsageError ? unfit : error
  }
}

export function inCamelCase<Result>(fields: Iterable<[string, FieldValue]>): Result {
  const propertyOf = (field: string): string => field.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase())
  return Object.fromEntries(Array.from(fields, ([field, value]) => [propertyOf(field), value])) as Result
}

export function statusOf<Options, Status extends Options>(
  reply: readonly string[],
  table: OptionTable<Options>,
): Status {
  const fields = new Map<string, FieldValue>(pairsOf(reply))
  const options = takeOptions(table, fields)
  return { ...options, ...inCamelCase<Status>(fields) }
}

export function groupStatusOf<Status extends GroupOptions>(connection: Connection, reply: readonly string[]): Status {
  const status = statusOf<GroupOptions, Status>(reply, GROUP_OPTIONS)
  return { ...status, deadLetter: status.deadLetter && connection.withoutKeyPrefix(status.deadLetter) }
}
