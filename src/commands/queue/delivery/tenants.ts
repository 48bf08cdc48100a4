// XTENANTS: the largest or oldest tenants of a group with FAIRBY.

import { writeFields } from '../../shared/reply-fields.js'
import type { FieldValue } from 'millrace-shared/policy-options'
import { ReplyError } from '../../../base/errors.js'
import { formatId } from '../../../base/stream-id.js'
import { deliveryOf } from '../../../types/queue/accessors.js'
import { fieldOf } from '../../../types/queue/delivery/entry-fields.js'
import { rankTenants } from '../../../types/queue/scheduler/ranking.js'
import type { RankedTenant } from '../../../types/queue/scheduler/ranking.js'
import { NO_VALUE, valueOfKey } from '../../../types/queue/scheduler/route.js'
import type { StreamGroup } from '../../../types/stream/stream-api.js'
import { groupAt } from '../../stream/lookup.js'
import type { Args } from '../../table/args.js'
import { Flag } from '../../table/spec.js'
import { takeInRange } from '../../stream/arguments.js'
import { defineQueueCommand, READS_KEY } from '../define.js'

const COUNT_DEFAULT = 10
const COUNT_MAX = 100
const VALUE_BYTES_MAX = 256
/** By the values of Limit. */
const LIMIT_NAMES = [null, 'maxpendingper', 'rateper', 'pause'] as const

interface TenantQuery {
  readonly key: string
  readonly group: string
  by: 'size' | 'age'
  count: number
}

function parseTenants(a: Args): TenantQuery {
  const query = { key: a.key(), group: a.text(), by: 'size' as 'size' | 'age', count: COUNT_DEFAULT }
  while (a.remaining > 0) {
    if (a.take('COUNT')) query.count = takeInRange(a, 'COUNT', 1, COUNT_MAX)
    else if (!a.take('BY')) a.end()
    else if (a.take('AGE')) query.by = 'age'
    else if (a.take('SIZE')) query.by = 'size'
    else throw new ReplyError('ERR BY must be SIZE or AGE')
  }
  return query
}

function fieldsOf(group: StreamGroup, ranked: RankedTenant): [string, FieldValue][] {
  const { tenant, oldestId } = ranked
  const { scheduler, limitsTenants } = deliveryOf(group)!
  return [
    ['value', valueOf(group, ranked)],
    ['waiting', ranked.waiting],
    ['in-flight', limitsTenants ? tenant.inFlight : null],
    ['weight', scheduler.weights.of(tenant.key)],
    ['oldest-id', oldestId === undefined ? null : formatId(oldestId)],
    ['limited-by', LIMIT_NAMES[tenant.limit]],
  ]
}

/** The scheduler has only the hash of a long value, which is shown when no entry is at hand. */
function valueOf(group: StreamGroup, { tenant: { key }, oldestId }: RankedTenant): string | null {
  if (key === NO_VALUE) return null
  const short = valueOfKey(key)
  if (short !== undefined) return short
  const entry = oldestId && group.entry(oldestId)
  const value = entry && fieldOf(entry, deliveryOf(group)!.policy.fairBy!)
  return value?.toString('latin1', 0, VALUE_BYTES_MAX) ?? `sha512:${Buffer.from(key, 'latin1').toString('hex', 1, 9)}`
}

export const xtenants = defineQueueCommand({
  name: 'xtenants',
  arity: -3,
  flags: Flag.ReadOnly,
  keys: READS_KEY,
  summary: 'Lists the tenants of a group that have the most waiting entries, or the oldest.',
  complexity: 'O(log N) for each of at most about 1,000 tenants',
  syntax: 'key group [BY <SIZE | AGE>] [COUNT count]',
  parse: parseTenants,
  run(ctx, { key, group: name, by, count }) {
    const { group } = groupAt(ctx, key, name)
    const delivery = deliveryOf(group)
    const ranked = delivery?.policy.fairBy === undefined ? [] : rankTenants(delivery, group.rows, by, count)
    const rows = ranked.map(tenant => fieldsOf(group, tenant))
    ctx.reply.array(rows.length)
    for (const fields of rows) writeFields(ctx.reply, fields)
  },
})
