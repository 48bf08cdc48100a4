// Typed calls of XTENANT and XTENANTS, for groups with `fairBy`.

import { UsageError } from '../../base/errors.js'
import { policyArguments, PURGED_RETRIES_MAX, TENANT_OPTIONS } from '../../base/policy-options.js'
import { Connection } from '../client/connection.js'
import type { RedisClient } from '../client/redis-client.js'
import { pairsOf } from '../client/replies.js'
import { checkNames } from './arguments.js'
import { inCamelCase, statusOf } from './policies.js'
import type { Tenant, TenantLimits, TenantStatus } from './policies.js'
import { reviewOptions } from './unknown-options.js'

/** Those with the most waiting entries, or with the oldest: 10 by default, at most 100. Empty without `fairBy`. */
export async function listTenants(
  redis: RedisClient,
  key: string,
  group: string,
  options: { by?: 'size' | 'age'; count?: number } = {},
): Promise<Tenant[]> {
  reviewOptions('listTenants', options, ['by', 'count'])
  const { by = 'size', count } = options
  const limit = count === undefined ? [] : ['COUNT', count]
  const reply = await Connection.borrow(redis).textWithKey<string[][]>('XTENANTS', key, group, 'BY', by, limit)
  return reply.map(fields => inCamelCase<Tenant>(pairsOf(fields)))
}

/** Limits that are left out stay as they are; `null` clears one. */
export async function setTenant(
  redis: RedisClient,
  key: string,
  group: string,
  tenant: string,
  limits: Partial<TenantLimits>,
): Promise<void> {
  const changes = policyArguments(TENANT_OPTIONS, limits)
  await Connection.borrow(redis).textWithSubcommand('XTENANT', 'SET', key, group, tenant, changes)
}

export async function getTenant(redis: RedisClient, key: string, group: string, tenant: string): Promise<TenantStatus> {
  const reply = await Connection.borrow(redis).textWithSubcommand<string[]>('XTENANT', 'GET', key, group, tenant)
  return statusOf<TenantLimits, TenantStatus>(reply, TENANT_OPTIONS)
}

/**
 * The tenant's undelivered entries count as done for the group. With `retries`, so do its entries that wait for a
 * retry. Resolves with the number of purged entries.
 */
export async function purgeTenant(
  redis: RedisClient,
  key: string,
  group: string,
  tenant: string,
  options: { retries?: boolean } = {},
): Promise<number> {
  checkNames(options, ['retries'])
  const { retries = false } = options
  if (typeof retries !== 'boolean') throw new UsageError('retries must be true or false')
  const connection = Connection.borrow(redis)
  const words = retries ? ['RETRIES'] : []
  for (let total = 0; ;) {
    const purged = await connection.textWithSubcommand<number>('XTENANT', 'PURGE', key, group, tenant, words)
    total += purged
    if (!retries || purged < PURGED_RETRIES_MAX) return total
  }
}
