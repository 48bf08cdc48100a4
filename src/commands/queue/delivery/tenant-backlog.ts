// MAXBACKLOGPER, and a tenant's own MAXBACKLOG: refuses an XADD for a tenant that has too many unfinished entries.

import { unlessCorrupt } from '../../../base/errors.js'
import type { Request } from '../../../resp/request.js'
import { deliveryOf, isQuiet, policiesOf, policyOf } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { NO_VALUE, valueKey } from '../../../types/queue/scheduler/route.js'
import { Section } from '../../../types/queue/scheduler/scheduler.js'
import { CHOSEN_MAX } from '../../../types/stream/groups/many-groups.js'
import { fewGroupsWhere, PackedStream } from '../../../types/stream/stream-api.js'
import type { Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { valueIndex } from '../jobs/job-arrival.js'
import { QUOTED_NAME_MAX } from '../policy/policies.js'

/** Cheap, and errs on the side of true. */
export function mayLimitTenants(stream: StreamValue): boolean {
  if (!(stream instanceof PackedStream)) {
    const policy = policyOf(stream)
    return policy !== undefined && policy.limitingGroups?.size !== 0 && policy.hasIndexedGroups
  }
  const groups = policiesOf(stream)?.profile?.groups
  if (groups === undefined) return false
  for (const { fairBy, maxBacklogPer } of groups.values()) {
    if (fairBy !== undefined && (maxBacklogPer !== undefined || !isQuiet(stream))) return true
  }
  return false
}

/** The error reply for adding an entry whose fields are the arguments in [from, to), if any. @throws PageMiss */
export function tenantRefusal(stream: StreamValue, request: Request, from: number, to: number): string | undefined {
  // A corrupt group must not keep producers from the others.
  const ask = (group: StreamGroup): string | undefined =>
    unlessCorrupt(() => (hasLimits(group) ? refusalOf(group, request, from, to) : undefined), undefined)
  const groups = unlessCorrupt(() => limitingGroups(stream), [])
  if (groups === undefined) return refusalAmongMany(stream as Stream, ask)
  for (const group of groups) {
    const refusal = ask(group)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

function refusalAmongMany({ groupTable }: Stream, ask: (group: StreamGroup) => string | undefined): string | undefined {
  let refusal: string | undefined
  for (const number of groupTable.numbersWhere(figures => figures.limitsTenants)) {
    unlessCorrupt(() => groupTable.visit(number, group => void (refusal = ask(group))), false)
    if (refusal !== undefined) break
  }
  return refusal
}

function hasLimits(group: StreamGroup | undefined): group is StreamGroup {
  const delivery = deliveryOf(group)
  return delivery !== undefined && (delivery.policy.maxBacklogPer !== undefined || delivery.scheduler.limits.count > 0)
}

/** Undefined if they are too many to be loaded together. */
function limitingGroups(stream: StreamValue): StreamGroup[] | undefined {
  if (stream instanceof PackedStream) return stream.groups().filter(hasLimits)
  const policy = policyOf(stream)!
  if (policy.limitingGroups === undefined || policy.limitingGroups.size > CHOSEN_MAX) {
    const found = fewGroupsWhere(stream, figures => figures.limitsTenants)
    policy.limitingGroups = found && new Set(found.map(({ name }) => name))
  }
  const names = policy.limitingGroups
  if (names === undefined) return undefined
  const groups: StreamGroup[] = []
  for (const name of names) {
    const group = stream.group(name)
    if (hasLimits(group)) groups.push(group)
    else names.delete(name)
  }
  return groups
}

function refusalOf(group: StreamGroup, request: Request, from: number, to: number): string | undefined {
  const delivery = deliveryOf(group)!
  const { policy, router, scheduler } = delivery
  const value = lastValue(request, from, to, policy.fairBy!)
  const key = value === undefined ? NO_VALUE : valueKey(value)
  const limit = scheduler.limits.of(key).maxBacklog
  if (limit === undefined) return undefined
  if (policy.filter !== undefined && !router.acceptsValue(lastValue(request, from, to, policy.filter))) return undefined
  const backlog = backlogOf(delivery, key, limit)
  if (backlog < limit) return undefined
  const who = value === undefined ? 'the unnamed tenant' : `tenant '${value.toString('latin1', 0, QUOTED_NAME_MAX)}'`
  const name = group.name.slice(0, QUOTED_NAME_MAX)
  return `BACKLOG ${who} has ${backlog} unfinished entries in group '${name}'; its limit is ${limit}`
}

function lastValue(request: Request, from: number, to: number, field: string): Buffer | undefined {
  const at = valueIndex(request, field, from, to)
  return at === undefined ? undefined : request.bytes(at)
}

/**
 * Counts a tenant's unfinished entries, apart from a backlog that is still being indexed. Counting stops once the
 * tenant is known to have room, so a result below `limit` is only an estimate.
 */
function backlogOf(delivery: GroupDelivery, key: string, limit: number): number {
  const { scheduler } = delivery
  const { waiting, inFlight, levels } = scheduler.tenants.get(key)
  let backlog = waiting + inFlight
  if (backlog + scheduler.backlog.tailCount < limit) return backlog
  backlog += delivery.tail()?.acceptedOf(key) ?? 0
  if (backlog < limit) return backlog
  // The timer has yet to remove those that were trimmed or purged.
  const floor = scheduler.floorOf(key)
  for (const { level } of levels) backlog -= scheduler.subQueues.countBelow(level + key, Section.Unread, floor)
  return backlog
}
