// Admits the policies that RESTORE brings: checks them as XCFGSET would, and keeps what they had inherited.

import { GROUP_OPTIONS, policyArguments } from 'millrace-shared/policy-options'
import { ReplyError } from '../../../base/errors.js'
import { parseOne } from '../../../resp/request-parser.js'
import { Request, requestOf } from '../../../resp/request.js'
import { deliveryOf, jobsOf, letterOriginsOf, policyOf } from '../../../types/queue/accessors.js'
import { PAUSED_UNTIL } from '../../../types/queue/delivery/group-delivery.js'
import type { GroupDelivery } from '../../../types/queue/delivery/group-delivery.js'
import { optionsOf, usesDefaultTarget, weightsOf } from '../../../types/queue/delivery/group-policy.js'
import { isConsistent } from '../../../types/queue/policy/consistency.js'
import { voidMarks } from '../../../types/queue/policy/group-clock.js'
import type { Scalars } from '../../../types/queue/policy/policy-codec.js'
import type { PolicyRecord } from '../../../types/queue/policy/policy-record.js'
import { INHERITED, letterTargetOf, ownSettings } from '../../../types/queue/prefix/resolve.js'
import type { StreamValue } from '../../../types/stream/stream-api.js'
import { requireKeyAccess } from '../../acl/implied-access.js'
import { checkDeadLetterSlot } from '../../cluster/restrictions.js'
import { Args } from '../../table/args.js'
import type { CommandContext } from '../../table/context.js'
import { originsOf } from '../delivery/dead-letters.js'
import { renamedQueuesOf } from '../jobs/queue-letters.js'
import { queuesOf } from '../queues-of.js'
import { parseGroupOptions } from './group-options.js'
import { parseStreamConfig } from './stream-options.js'

/** Only a prefix has these as settings. A group's own are state. */
const PREFIX_SETTINGS = ['weights', 'pausedUntil']

/** @param stream in pages, and about to get `key` @throws ReplyError */
export function admitPolicies(ctx: CommandContext, key: string, stream: StreamValue): void {
  const policy = policyOf(stream)
  if (policy === undefined) return
  if (!ctx.replaying && !isWellFormed(stream)) throw new ReplyError('ERR Bad data format')
  // The dump does not know who has used its groups since.
  voidMarks(stream)
  const queues = queuesOf(ctx.db)
  const profile = queues.prefixes?.profiles.of(key, letterOriginsOf(stream))
  keepInherited(policy, profile?.settings)
  for (const letterKey of policy.jobs?.letterStreams ?? []) requireKeyAccess(ctx, 'RESTORE', letterKey, 'RW')
  for (const group of stream.groups()) {
    const delivery = deliveryOf(group)
    if (delivery === undefined) continue
    if (keepInherited(delivery.record, profile?.groups.get(group.name))) keepPrefixSettings(delivery)
    const target = letterTargetOf(queues, key, delivery.policy)
    const own = ownSettings(delivery.policy)
    if (target === undefined || !('deadLetter' in own || usesDefaultTarget(own))) continue
    // Whoever chooses the target can read the stream's entries there.
    requireKeyAccess(ctx, 'RESTORE', key, 'R')
    requireKeyAccess(ctx, 'RESTORE', target, 'W')
    checkDeadLetterSlot(ctx, key, target)
  }
}

/** Makes the inherited settings the policy's own, unless the prefixes here give the same. Returns whether it did. */
function keepInherited(policy: PolicyRecord, defaults: Scalars = {}): boolean {
  const { settings } = policy
  const inherited = String(settings[INHERITED] ?? '').split(' ')
  if (inherited.every(name => settings[name] === defaults[name])) return false
  policy.configure({ ...settings, [INHERITED]: inherited.filter(name => PREFIX_SETTINGS.includes(name)).join(' ') })
  return true
}

function keepPrefixSettings({ policy, record, scheduler: { weights } }: GroupDelivery): void {
  for (const [tenant, weight] of weightsOf(policy).size === 0 ? [] : [...weights.all()]) weights.set(tenant, weight)
  if ((policy.pausedUntil ?? 0) > record.counter(PAUSED_UNTIL)) record.setCounter(PAUSED_UNTIL, policy.pausedUntil!)
}

/** It only reads a value that nobody else has, so any error means that the value is malformed. */
function isWellFormed(stream: StreamValue): boolean {
  const argsOf = (words: (string | number)[]): Args => new Args(requestOf(['XCFGSET', ...words]))
  try {
    const limits = Object.entries(policyOf(stream)!.settings).filter(([name]) => name !== INHERITED)
    if (limits.length > 0) parseStreamConfig(argsOf(limits.flat()))
    const keyLists = [renamedQueuesOf(stream), jobsOf(stream)?.letterStreams ?? []]
    for (const group of stream.groups()) {
      const delivery = deliveryOf(group)
      if (delivery === undefined) continue
      keyLists.push(originsOf(delivery))
      const policy = { ...delivery.policy, ...ownSettings(delivery.policy) }
      const options = Object.entries({ ...optionsOf(policy), weights: Object.fromEntries(weightsOf(policy)) })
      const set = Object.fromEntries(options.filter(([, value]) => value !== null))
      parseGroupOptions(argsOf([group.name, ...policyArguments(GROUP_OPTIONS, set)]))
    }
    if (!keyLists.every(keys => keys.every(key => typeof key === 'string'))) return false
    const fields = new Request()
    return isConsistent(
      stream,
      bytes => parseOne(bytes, 0, fields) > 0 && fields.to === bytes.length && fields.argc % 2 === 0,
    )
  } catch {
    return false
  }
}
