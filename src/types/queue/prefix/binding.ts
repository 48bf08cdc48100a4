// Gives a stream the settings of a profile. The result depends only on the stream, the profile and the time.

import type { PackedStream } from '../../stream/packed/packed-stream.js'
import { deliveryOf, policyOf, policyRecordOf } from '../accessors.js'
import { needsIndex } from '../delivery/group-policy.js'
import { createGroupPolicy, openPolicies } from '../policy/creation.js'
import type { Stream } from '../../stream/stream.js'
import { differ } from './catalog.js'
import { bindGroup } from './group-binding.js'
import { NO_PROFILE, uncounted } from './membership.js'
import type { Profile } from './membership.js'
import { inherit, ownSettings } from './resolve.js'

/** The stream must have a policy record. @param profile undefined outside all prefixes */
export function bindPaged(stream: Stream, profile: Profile | undefined, nowMs: number): void {
  const policy = policyOf(stream)!
  const settings = inherit(ownSettings(policy.settings), profile?.settings)
  if (differ(settings, policy.settings)) policy.configure(settings)
  policy.share(profile)
  for (const group of stream.groups()) {
    const defaults = profile?.groups.get(group.name)
    if (defaults === undefined && policyRecordOf(group) === undefined) continue
    if (policyRecordOf(group) === undefined) createGroupPolicy(group)
    const delivery = deliveryOf(group)!
    bindGroup(delivery, inherit(ownSettings(delivery.policy), defaults), policy, nowMs)
    delivery.record.share(defaults && profile)
  }
}

/** As bindPaged(). Leaves the stream uncounted. Call `save()` on its policies afterwards. */
export function bindPacked(stream: PackedStream, profile: Profile | undefined, nowMs: number): void {
  const policies = openPolicies(stream)
  for (const group of stream.groups()) {
    const settings = profile?.groups.get(group.name)
    if (settings === undefined && !policies.has(group.name)) continue
    const isIndexed = policies.isIndexed(group) || needsIndex(settings ?? {})
    if (isIndexed || group.pendingCount > 0 || policies.hasOwn) policies.delivery(group)
  }
  policies.bind(profile, nowMs)
  policies.setMembership(uncounted(profile?.number ?? NO_PROFILE))
  if (profile === undefined && !policies.hasOwn && policies.save() && policies.isEmpty) policies.removeSection()
}
