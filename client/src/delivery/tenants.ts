// Typed calls of XTENANT and XTENANTS, for groups with `fairBy`.

import { UsageError } from 'millrace-shared/usage-error'
import { policyArguments, PURGED_RETRIES_MAX, TENANT_OPTIONS } from 'millrace-shared/policy-options'
import { checkArity, checkNames, checkStrings } from '../common/call-checks.js'
import { Connection } from '../common/connection.js'
import type { RedisClient } from '../common/redis-client.js'
import { pairsOf } from '../common/replies.js'
import { inCamelCase, statusOf } from './policies.js'
import type { Tenant, TenantLimits, TenantStatus } from './policies.js'

/** Those with the most waiting entries, or with the oldest: 10 by default, at most 100. Empty without `fairBy`. */
export async function listTenants(
  redis: RedisClient,
  key: string,
  group: string,
  options: { by?: 'size' | 'age'; count?: number } = {},
): Promise<Tenant[]> {
  checkNames(options, ['by', 'count'])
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
  checkArity(arguments, 5)
  checkStrings({ tenant })
  const changes = policyArguments<TenantLimits>(TENANT_OPTIONS, limits)
  await Connection.borrow(redis).textWithSubcommand('XTENANT', 'SET', key, group, tenant, changes)
}

export async function getTenant(redis: RedisClient, key: string, group: string, tenant: string): Promise<TenantStatus> {
  checkStrings({ tenant })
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
  checkArity(arguments, 5)
  checkStrings({ tenant })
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
