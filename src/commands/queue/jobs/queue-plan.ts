// Works out what `XCFGSET key QUEUE` has to change, and refuses options that cannot take effect. It changes nothing.

import { isDeepStrictEqual } from 'node:util'
import { KEEP_MS_DEFAULT } from 'millrace-shared/job-limits'
import { GROUP_OPTIONS } from 'millrace-shared/policy-options'
import {
  deadLetterSuffix,
  QUEUE_BYTES,
  QUEUE_GROUP,
  QUEUE_ID_FIELD,
  QUEUE_POLICY,
} from 'millrace-shared/queue-defaults'
import { quoting, ReplyError } from '../../../base/errors.js'
import { isZeroId } from '../../../base/stream-id.js'
import { deliveryOf, jobsOf, limitsOf, policyOf } from '../../../types/queue/accessors.js'
import type { GroupPolicy } from '../../../types/queue/delivery/group-policy.js'
import type { JobSettings } from '../../../types/queue/jobs/job-records.js'
import { exceedsLimitsAtMs, hasRetention } from '../../../types/queue/policy/retention.js'
import type { StreamSettings } from '../../../types/queue/policy/stream-policy.js'
import type { Profile } from '../../../types/queue/prefix/membership.js'
import { inherit, ownSettings } from '../../../types/queue/prefix/resolve.js'
import { tenantKey } from '../../../types/queue/scheduler/route.js'
import type { StreamGroup, StreamValue } from '../../../types/stream/stream-api.js'
import type { CommandContext } from '../../table/context.js'
import { OWN_TARGET, requireDefaultTargetAccess } from '../policy/group-config.js'
import { ownAfter } from '../policy/group-options.js'
import type { GroupConfig } from '../policy/group-options.js'
import { profileOf } from '../prefix/adoption.js'
import { withChanges } from '../policy/stream-options.js'
import type { StreamConfig } from '../policy/stream-options.js'
import { queuesOf } from '../queues-of.js'
import { DEFAULTED_OPTIONS, openDefaultsOf, unsetLimits, unsetOptions } from './open-defaults.js'
import type { QueueConfig } from './queue-options.js'

export interface QueuePlan {
  readonly settings: JobSettings
  readonly createsGroup: boolean
  readonly setsRecords: boolean
  /** Undefined if the group's policy stays. */
  readonly ofGroup: GroupConfig | undefined
  /** Only the values that differ. */
  readonly ofStream: StreamConfig['changes']
  /** The keywords of the options that were open. */
  readonly open: readonly string[]
}

/** The queue as the command finds it, with the settings that its records will have. */
interface Found extends Pick<QueuePlan, 'settings' | 'open'> {
  readonly key: string
  readonly stream: StreamValue | undefined
  readonly group: StreamGroup | undefined
  readonly profile: Profile | undefined
}

/** @throws ReplyError, PageMiss */
export function planQueue(
  ctx: CommandContext,
  key: string,
  stream: StreamValue | undefined,
  config: QueueConfig,
): QueuePlan {
  const jobs = jobsOf(stream)
  const settings = {
    group: config.groupName ?? jobs?.group ?? QUEUE_GROUP,
    field: jobs?.field ?? QUEUE_ID_FIELD,
    keepMs: config.keepMs ?? jobs?.keepMs ?? KEEP_MS_DEFAULT,
  }
  if (jobs !== undefined && jobs.group !== settings.group) {
    throw new ReplyError(quoting`ERR the queue belongs to the group '${jobs.group}'`)
  }
  const group = stream?.group(settings.group)
  const profile = stream === undefined ? queuesOf(ctx.db).prefixes?.profileOfNew(key) : profileOf(ctx, stream)
  // A default beside the limits that a new queue is given would delete entries that those limits keep.
  const hasOwnLimits = ['MAXAGE', 'MAXLEN', 'MAXBYTES'].some(keyword => config.ofStream.has(keyword))
  const open =
    jobs === undefined
      ? [...unsetOptions(), ...(hasOwnLimits ? [] : unsetLimits(limitsOf(stream) ?? profile?.settings))]
      : openDefaultsOf(stream!)
  const found = { key, stream, group, profile, settings, open }
  return {
    settings,
    open,
    createsGroup: group === undefined,
    setsRecords: jobs?.keepMs !== settings.keepMs,
    ofGroup: planGroup(ctx, found, config.ofGroup),
    ofStream: planStream(found, config.ofStream, ctx.nowMs),
  }
}

function planGroup(ctx: CommandContext, found: Found, given: QueueConfig['ofGroup']): GroupConfig | undefined {
  const { key, group, settings, open } = found
  if (given.changes.deadLetter === key) throw new ReplyError(OWN_TARGET)
  const own = ownSettings(deliveryOf(group)?.policy)
  const inherited = found.profile?.groups.get(settings.group)
  const policy: GroupPolicy = inherit(own, inherited)
  const excluded = policy.lookAhead === undefined ? [] : ['FAIRBY', 'PRIORITYBY']
  const wanted = unsetOptions(policy).filter(keyword => open.includes(keyword) && !excluded.includes(keyword))
  const values = { ...QUEUE_POLICY, deadLetter: key + deadLetterSuffix(key, ctx.server.cluster !== undefined) }
  const names = DEFAULTED_OPTIONS.filter(name => wanted.includes(GROUP_OPTIONS[name].keyword))
  const changes = { ...Object.fromEntries(names.map(name => [name, values[name]])), ...given.changes }
  const config = { group: settings.group, changes, weights: given.weights }
  const after = ownAfter(own, inherited, config)
  requireDefaultTargetAccess(ctx, key, deliveryOf(group)?.policy ?? inherited, inherit(after, inherited))
  const isSame = isDeepStrictEqual(after, own) && hasWeights(group, given.weights)
  return isSame ? undefined : config
}

function hasWeights(group: StreamGroup | undefined, wanted: GroupConfig['weights']): boolean {
  const weights = deliveryOf(group)?.scheduler.weights
  const inheritsNone = { fairBy: '' }
  return wanted.every(([value, weight]) =>
    value === null
      ? (weights?.count(inheritsNone) ?? 0) === 0
      : (weights?.setFor(tenantKey(value), inheritsNone) ?? null) === weight,
  )
}

function planStream(found: Found, given: QueueConfig['ofStream'], nowMs: number): QueuePlan['ofStream'] {
  const own = ownSettings(policyOf(found.stream)?.settings)
  const { drop }: StreamSettings = inherit(withChanges(own, given), found.profile?.settings)
  const changes = new Map(given)
  for (const [keyword, value] of Object.entries({ MAXAGE: found.settings.keepMs, MAXBYTES: QUEUE_BYTES })) {
    if (given.has(keyword) || !found.open.includes(keyword)) continue
    if (keyword.toLowerCase() in own || !hasHistory(found, nowMs))
      changes.set(keyword, drop === 'any' ? undefined : value)
  }
  return new Map([...changes].filter(([keyword, value]) => own[keyword.toLowerCase()] !== value))
}

/** Whether the stream has entries that somebody seems to keep on purpose, which a new limit could delete. */
function hasHistory({ stream, group, settings }: Found, nowMs: number): boolean {
  if (stream === undefined || stream.length === 0) return false
  const isLimited = hasRetention(limitsOf(stream) ?? {})
  const wasRead = group !== undefined && !isZeroId(group.lastDeliveredId)
  if (jobsOf(stream) === undefined) return isLimited || wasRead
  const defaults = { maxage: Math.max(settings.keepMs, KEEP_MS_DEFAULT), maxbytes: QUEUE_BYTES }
  return wasRead && (isLimited || exceedsLimitsAtMs(stream, defaults) <= nowMs)
}
