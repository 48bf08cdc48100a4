// Gives a stream the settings of a profile. The result depends only on the stream, the profile and the time.

import type { GroupDelivery } from '../delivery/group-delivery.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import { HAS_INDEXED_GROUPS } from '../policy/stream-policy.js'
import type { StreamPolicy } from '../policy/stream-policy.js'
import type { Stream } from '../../stream/stream.js'
import { differ } from './catalog.js'
import type { Profile } from './membership.js'
import { inherit, ownSettings } from './resolve.js'

/** The stream must have a policy record. @param profile undefined outside all prefixes */
export function bindPaged(stream: Stream, profile: Profile | undefined, nowMs: number): void {
  const policy = stream.policy!
  const settings = inherit(ownSettings(policy.settings), profile?.settings)
  if (differ(settings, policy.settings)) policy.configure(settings)
  policy.share(profile)
  for (const group of stream.groups()) {
    const defaults = profile?.groups.get(group.name)
    if (defaults === undefined && group.policy === undefined) continue
    if (group.policy === undefined) group.createPolicy()
    const delivery = group.delivery!
    bindGroup(delivery, inherit(ownSettings(delivery.policy), defaults), stream, nowMs)
    delivery.record.share(defaults && profile)
  }
}

/** @param settings as they are in effect from now on */
export function bindGroup(
  delivery: GroupDelivery,
  settings: GroupPolicy,
  stream: { readonly policy: StreamPolicy | undefined },
  nowMs: number,
): void {
  if (!differ(delivery.policy, settings)) return
  delivery.configure(settings, nowMs)
  delivery.scheduler.tenants.flush()
  if (delivery.isIndexed && !stream.policy!.hasIndexedGroups) stream.policy!.setValue(HAS_INDEXED_GROUPS, '1')
}
