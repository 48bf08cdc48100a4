// The GROUP forms of XCFGSET and XCFGGET.

import { writeFields } from '../../shared/reply-fields.js'
import { fieldsOfOption, GROUP_OPTIONS, optionsIn } from 'millrace-shared/policy-options'
import type { FieldValue, GroupOptions } from 'millrace-shared/policy-options'
import { ReplyError } from '../../../base/errors.js'
import { deliveryOf, jobsOfGroup } from '../../../types/queue/accessors.js'
import { PAUSED_UNTIL } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import {
  LOOK_AHEAD_DEFAULT,
  needsIndex,
  optionsOf,
  usesDefaultTarget,
} from '../../../types/queue/delivery/group-policy.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import { inherit, letterTargetOf, ownSettings } from '../../../types/queue/prefix/resolve.js'
import { Queue } from '../../../types/queue/scheduler/hold.js'
import { NO_VALUE } from '../../../types/queue/scheduler/route.js'
import { Limit } from '../../../types/queue/scheduler/tenant.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { groupAt } from '../../stream/lookup.js'
import type { CommandContext } from '../../table/context.js'
import { LAST_REFUSAL } from '../delivery/dead-letters.js'
import { advanceIndex, GATHERED_ENTRIES, INDEXED_AT_ONCE, STEP_ENTRIES } from '../delivery/indexing.js'
import { COUNTERS, PolicyOutcome } from '../delivery/policy-outcome.js'
import { beginRewind } from '../delivery/rewind.js'
import { queuesOf } from '../queues-of.js'
import { ownAfter } from './group-options.js'
import type { GroupConfig } from './group-options.js'
import { reindexPending } from '../delivery/group-timer.js'
import { jobsToChange } from '../jobs/job-store.js'
import { keepLetterStream } from '../jobs/letter-streams.js'
import { absentPolicyOf, createForPause } from '../prefix/absent-streams.js'
import { nextPolicyOf, profileOf } from '../prefix/adoption.js'
import { policyGroup } from './policies.js'

export const OWN_TARGET = 'ERR DEADLETTER must name another stream'
const WEIGHTS_LISTED_MAX = 1000
const WEIGHT_BYTES_LISTED_MAX = 256 << 10
/** Clients may know fields by their position, so XCFGGET lists the options in four runs, with counters between. */
const LEADING_OPTIONS = 8
const MIDDLE_OPTIONS = 16
const LATER_OPTIONS = 17
const LEADING_COUNTERS = 10

/** Turning the default dead-letter stream on takes the rights that naming it would. @throws ReplyError */
export function requireDefaultTargetAccess(
  ctx: CommandContext,
  key: string,
  before: GroupPolicy | undefined,
  after: GroupPolicy,
): void {
  if (!usesDefaultTarget(after) || usesDefaultTarget(before ?? {})) return
  requireKeyAccess(ctx, 'XCFGSET', key, 'R')
  requireKeyAccess(ctx, 'XCFGSET', letterTargetOf(queuesOf(ctx.db), key, after)!, 'W')
}

export function setGroupConfig(ctx: CommandContext, key: string, config: GroupConfig): void {
  const { deadLetter = null, pauseMs } = config.changes
  // Whoever chooses the target can read the stream's entries there.
  if (deadLetter !== null) requireKeyAccess(ctx, 'XCFGSET', key, 'R')
  const absent = pauseMs === undefined ? undefined : absentPolicyOf(ctx, key, config.group)
  if (absent !== undefined) {
    // Options that are refused must not leave a stream behind.
    if (deadLetter === key) throw new ReplyError(OWN_TARGET)
    requireDefaultTargetAccess(ctx, key, absent, inherit(ownAfter({}, absent, config), absent))
    createForPause(ctx, key, config.group)
  }
  const target = { key, ...policyGroup(ctx, key, config.group) }
  if (deadLetter === key) throw new ReplyError(OWN_TARGET)
  if (config.changes.hold === 'no' && !ctx.replaying && jobsOfGroup(target.stream, target.group) !== undefined)
    throw new ReplyError('ERR the group of a job queue always holds its jobs')
  const defaults = profileOf(ctx, target.stream)?.groups.get(config.group)
  const delivery = deliveryOf(target.group)
  const policy: GroupPolicy = inherit(ownAfter(ownSettings(delivery?.policy), defaults, config), defaults)
  requireDefaultTargetAccess(ctx, key, delivery?.policy, policy)
  const hadWeights = (delivery?.scheduler.weights.count() ?? 0) > 0
  const hadLimits = (delivery?.scheduler.limits.count ?? 0) > 0
  if (Object.keys(policy).length > 0 || delivery !== undefined || (pauseMs ?? 0) > 0) {
    if (letterTargetOf(queuesOf(ctx.db), key, policy) !== letterTargetOf(queuesOf(ctx.db), key, delivery?.policy))
      keepLetterStream(ctx, jobsToChange(ctx, key, target.stream, target.group))
    // What lag has counted as done must stay so under another filter.
    if (delivery?.policy.filter !== undefined) advanceIndex(ctx, target, STEP_ENTRIES)
    PolicyOutcome.record(ctx, target, outcome => {
      outcome.configure(policy)
      if (pauseMs !== undefined) outcome.pauseUntil(pauseMs ? ctx.nowMs + pauseMs : 0, pauseMs ?? 0)
      for (const [value, weight] of config.weights) outcome.setWeight(value, weight)
      if (hadWeights && policy.fairBy === undefined) outcome.setWeight(null, null)
      if (hadLimits && policy.fairBy === undefined) outcome.setLimits(null)
      // The group may have been rewound before it had a policy.
      beginRewind(outcome)
      // With few pending entries, deliveries do not pause at all.
      reindexPending(outcome)
    })
    advanceIndex(ctx, target, INDEXED_AT_ONCE)
    ctx.signalModified(key)
    ctx.notify('t', 'xcfgset', key)
  }
}

export function replyGroupConfig(ctx: CommandContext, key: string, name: string): void {
  const { stream, group } = groupAt(ctx, key, name)
  const delivery = deliveryOf(group)
  const policy = nextPolicyOf(ctx, key, stream, group)
  const { scheduler, record } = delivery ?? {}
  const shown = {
    ...shownOptions(delivery, policy, ctx.nowMs),
    deadLetter: letterTargetOf(queuesOf(ctx.db), key, policy) ?? null,
  }
  const options = optionsIn(GROUP_OPTIONS).map(([option, spec]) => fieldsOfOption(spec, shown[option]))
  const counters = COUNTERS.map(counter => [counter, record?.counter(counter) ?? 0] as const)
  const refused = scheduler?.length(Queue.Dead) ?? 0
  // Plain entries need no index, and count as indexed.
  const { unread = 0, retries = 0 } = delivery?.unindexedPlain() ?? {}
  const isUnnamedMissing = unread + retries > 0 && scheduler!.tenants.get(NO_VALUE).waiting === 0
  const unindexed = delivery === undefined ? 0 : unindexedCount(delivery) - unread
  const isIndexing = (scheduler?.backlog.unroutedCount ?? 0) > 0 || unindexed > 2 * GATHERED_ENTRIES
  const fields: (readonly [string, FieldValue | undefined])[] = [
    ...options.slice(0, LEADING_OPTIONS).flat(),
    ['in-flight', group.pendingCount - group.releasedCount],
    ['retrying', scheduler?.retryCount ?? 0],
    ['ready', scheduler?.length(Queue.New) ?? 0],
    ['lookahead-used', scheduler?.blockedCount ?? 0],
    ['reindexing', Number(delivery?.reindexFrom !== undefined || isIndexing)],
    ['dead-letters-waiting', refused],
    [LAST_REFUSAL, refused === 0 ? undefined : record?.value(LAST_REFUSAL)],
    ...counters.slice(0, LEADING_COUNTERS),
    ...options.slice(LEADING_OPTIONS, MIDDLE_OPTIONS).flat(),
    ['weighted-tenants', scheduler?.weights.count(policy) ?? 0],
    ['tenants', shown.fairBy === null ? 0 : scheduler!.tenants.count + Number(isUnnamedMissing)],
    ['indexed', scheduler === undefined ? 0 : scheduler.backlog.count - scheduler.backlog.unroutedCount + unread],
    ['unindexed', unindexed],
    ['tenants-at-maxpendingper', scheduler?.tenants.limitedCount(Limit.InFlight) ?? 0],
    ['tenants-at-rateper', scheduler?.tenants.limitedCount(Limit.Rate) ?? 0],
    ['limited-by', delivery?.limitedBy(ctx.nowMs)],
    ...options.slice(MIDDLE_OPTIONS, LATER_OPTIONS).flat(),
    ['tenants-with-limits', scheduler?.limits.count ?? 0],
    ['tenants-paused', scheduler?.tenants.limitedCount(Limit.Pause) ?? 0],
    ...options.slice(LATER_OPTIONS).flat(),
    ...counters.slice(LEADING_COUNTERS),
  ]
  writeFields(ctx.reply, fields)
}

function unindexedCount({ policy, scheduler: { backlog } }: GroupDelivery): number {
  return backlog.unroutedCount + backlog.gapCount + (needsIndex(policy) ? backlog.tailCount : 0)
}

function shownOptions(delivery: GroupDelivery | undefined, policy: GroupPolicy, nowMs: number): GroupOptions {
  const pausedUntilMs = Math.max(delivery?.record.counter(PAUSED_UNTIL) ?? 0, policy.pausedUntil ?? 0)
  const weights: (readonly [string, number])[] = []
  let bytes = 0
  for (const pair of delivery?.scheduler.weights.all(policy) ?? []) {
    if (weights.push(pair) === WEIGHTS_LISTED_MAX || (bytes += pair[0].length) >= WEIGHT_BYTES_LISTED_MAX) break
  }
  return {
    ...optionsOf(policy),
    lookAhead: policy.orderBy === undefined || needsIndex(policy) ? null : (policy.lookAhead ?? LOOK_AHEAD_DEFAULT),
    weights: weights.length === 0 ? null : Object.fromEntries(weights),
    pauseMs: Math.max(pausedUntilMs - nowMs, 0) || null,
  }
}
