// The groups that are worst off, or furthest behind, among those that a user may see.

import { globMatch } from '../../base/glob.js'
import { requestOf } from '../../resp/request.js'
import type { Distance, GroupHealth } from '../api.js'
import { describeGroup, displayOrder, furthestBehind } from '../health/diagnosis.js'
import type { Diagnosis } from '../health/diagnosis.js'
import type { GroupTracker } from '../health/group-tracker.js'
import type { Observation } from '../health/observation.js'
import type { Task } from '../health/stream-reader.js'
import { stuckMsOf } from './context.js'
import type { RequestContext } from './context.js'
import type { Command } from './http-client.js'

export const LIST_GROUPS: Command = ['XINFO', 'GROUPS', '']
/** Of all names in a list. Every series of a group repeats them. */
export const NAME_CHARACTERS_MAX = 256 * 1024

export function* describeWorst(ctx: RequestContext, found: Diagnosis[], order = displayOrder): Task<GroupHealth[]> {
  const groups: GroupHealth[] = []
  let characters = 0
  for (const { observation } of found.sort(order)) {
    const health = describeGroup(observation, stuckMsOf(ctx))
    if ((characters += health.stream.length + health.group.length) > NAME_CHARACTERS_MAX) break
    groups.push(health)
    yield
  }
  return groups
}

interface Selection {
  /** Globs in latin1, of which a stream must match one. */
  readonly patterns?: readonly string[]
  /** Only the groups of job queues, or only the others. */
  readonly queues?: boolean
  readonly isWanted?: (group: Observation) => boolean
  /** In place of the order by trouble. */
  readonly by?: Distance
}

export interface GroupSeries {
  readonly groups: GroupHealth[]
  readonly omitted: number
  readonly scanning: boolean
  readonly oldestObservationMs: number
}

export async function rankGroups(
  ctx: RequestContext,
  tracker: GroupTracker,
  count: number,
  selection: Selection,
): Promise<GroupSeries> {
  const { patterns, queues, by, isWanted } = selection
  const { client, reader } = ctx
  const isVisible = ({ db, key, jobs }: Observation): boolean =>
    (queues === undefined || queues === (jobs !== undefined)) &&
    (patterns?.some(pattern => globMatch(pattern, key)) ?? true) &&
    (db === 0 || client.may(['SELECT', db])) &&
    client.may(['XINFO', 'GROUPS', key])
  const { first, others } = await reader.run(
    tracker.list(count, group => isWanted?.(group) !== false && isVisible(group), by),
  )
  const groups = await reader.run(describeWorst(ctx, first, by && furthestBehind(by)))
  const request = requestOf(LIST_GROUPS)
  const seesAll =
    patterns === undefined && client.user.readsEveryKeyWith(reader.executor.table.lookup(request)!, request)
  const nowMs = reader.nowMs()
  return {
    groups,
    // Groups outside the index have no names to filter by.
    omitted: others + first.length - groups.length + (seesAll ? tracker.unindexed : Math.min(tracker.unindexed, 1)),
    scanning: !tracker.complete,
    oldestObservationMs: groups.reduce((ms, group) => Math.max(ms, nowMs - group.observedAtMs), 0),
  }
}
