// MAXBACKLOGPER, and a tenant's own MAXBACKLOG: refuses an XADD for a tenant that has too many unfinished entries.

import { unlessCorrupt } from '../../../base/errors.js'
import type { Request } from '../../../resp/request.js'
import { deliveryOf, isQuiet, policiesOf, policyOf } from '../../../types/queue/accessors.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { NO_VALUE, valueKey } from '../../../types/queue/scheduler/route.js'
import { Section } from '../../../types/queue/scheduler/scheduler.js'
import type { GroupFilter } from '../../../types/stream/groups/group-figures.js'
import { CHOSEN_MAX } from '../../../types/stream/groups/many-groups.js'
import type { RoomSurvey } from '../../../types/stream/groups/room-survey.js'
import { fewGroupsWhere, hasManyGroups, PackedStream } from '../../../types/stream/stream-api.js'
import type { Stream, StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import { valueIndex } from '../jobs/job-arrival.js'
import { QUOTED_NAME_MAX } from '../policy/policies.js'

const LIMITS_TENANTS: GroupFilter = figures => figures.limitsTenants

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

/** An entry whose fields are the request's arguments in [from, to). */
interface Fields {
  readonly from: number
  readonly to: number
}

/**
 * Where many groups limit their tenants, takes a step of the survey that tenantRefusal() then needs for these entries.
 * False if further steps must follow, or if `survey` is missing. @throws PageMiss
 */
export function surveyTenants(
  stream: StreamValue,
  request: Request,
  entries: readonly Fields[],
  survey: RoomSurvey | undefined,
): boolean {
  if (survey?.isOn(stream) !== true) {
    if (!hasManyGroups(stream) || !mayLimitTenants(stream)) return true
    if (unlessCorrupt(() => limitingGroups(stream), []) !== undefined) return true
  }
  const spareIn = (group: StreamGroup): number => {
    if (!hasLimits(group)) return Infinity
    const rooms = new Map<string, number>()
    for (const fields of entries) {
      const use = usageOf(group, request, fields)
      if (use !== undefined) rooms.set(use.key, (rooms.get(use.key) ?? use.limit - use.backlog) - 1)
    }
    return rooms.values().reduce((least, room) => Math.min(least, room), Infinity)
  }
  return (
    survey?.advance(stream as Stream, {
      matters: LIMITS_TENANTS,
      entries: entries.length,
      additions: policyOf(stream)!.additions,
      spareIn: group => unlessCorrupt(() => spareIn(group), Infinity),
    }) === true
  )
}

/** The error reply for adding the entry, if any. Call it in the last step of surveyTenants(). @throws PageMiss */
export function tenantRefusal(
  stream: StreamValue,
  request: Request,
  fields: Fields,
  survey: RoomSurvey | undefined,
): string | undefined {
  let refusal: string | undefined
  // A corrupt group must not keep producers from the others.
  const ask = (group: StreamGroup): void =>
    unlessCorrupt(() => void (hasLimits(group) && (refusal ??= refusalOf(group, request, fields))), undefined)
  const isSurveyed = survey?.isOn(stream) === true
  const groups = isSurveyed ? undefined : unlessCorrupt(() => limitingGroups(stream), [])
  if (groups !== undefined) groups.forEach(ask)
  else {
    const { groupTable } = stream as Stream
    for (const number of isSurveyed ? survey.doubtful : groupTable.numbersWhere(LIMITS_TENANTS)) {
      if (refusal === undefined) unlessCorrupt(() => groupTable.visit(number, ask), false)
    }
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
    const found = fewGroupsWhere(stream, LIMITS_TENANTS)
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

interface Usage {
  /** The tenant, as the scheduler and as the entry name it. */
  readonly key: string
  readonly value: Buffer | undefined
  readonly limit: number
  /** See backlogOf(). */
  readonly backlog: number
}

/** Undefined if the group has no limit for the entry. */
function usageOf(group: StreamGroup, request: Request, { from, to }: Fields): Usage | undefined {
  const delivery = deliveryOf(group)!
  const { policy, router, scheduler } = delivery
  const value = lastValue(request, from, to, policy.fairBy!)
  const key = value === undefined ? NO_VALUE : valueKey(value)
  const limit = scheduler.limits.of(key).maxBacklog
  if (limit === undefined) return undefined
  if (policy.filter !== undefined && !router.acceptsValue(lastValue(request, from, to, policy.filter))) return undefined
  return { key, value, limit, backlog: backlogOf(delivery, key, limit) }
}

function refusalOf(group: StreamGroup, request: Request, fields: Fields): string | undefined {
  const usage = usageOf(group, request, fields)
  if (usage === undefined || usage.backlog < usage.limit) return undefined
  const { value, backlog, limit } = usage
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
 * tenant is known to have room, so a result below `limit` is only an upper bound.
 */
function backlogOf(delivery: GroupDelivery, key: string, limit: number): number {
  const { scheduler } = delivery
  const { waiting, inFlight, levels } = scheduler.tenants.get(key)
  let backlog = waiting + inFlight
  const { tailCount } = scheduler.backlog
  if (backlog + tailCount < limit) return backlog + tailCount
  backlog += delivery.tail()?.acceptedOf(key) ?? 0
  if (backlog < limit) return backlog
  // The timer has yet to remove those that were trimmed or purged.
  const floor = scheduler.floorOf(key)
  for (const { level } of levels) backlog -= scheduler.subQueues.countBelow(level + key, Section.Unread, floor)
  return backlog
}
