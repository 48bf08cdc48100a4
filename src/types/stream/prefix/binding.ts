// Gives a stream the settings of a profile. The result depends only on the stream, the profile and the time.

import type { GroupDelivery } from '../delivery/group-delivery.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import type { Scalars } from '../policy/policy-codec.js'
import { HAS_INDEXED_GROUPS } from '../policy/stream-policy.js'
import type { StreamPolicy } from '../policy/stream-policy.js'
import { valueKey } from '../scheduler/route.js'
import type { Stream } from '../stream.js'
import { sorted } from './catalog.js'
import type { Profile } from './membership.js'
import { inherit, ownSettings } from './resolve.js'

/** The stream must have a policy record. @param profile undefined outside all prefixes */
export function bindPaged(stream: Stream, profile: Profile | undefined, nowMs: number): void {
  const policy = stream.policy!
  const settings = inherit(ownSettings(policy.settings), profile?.settings)
  if (differ(settings, policy.settings)) policy.configure(settings)
  for (const group of stream.groups()) {
    const defaults = profile?.groups.get(group.name)
    if (defaults === undefined && group.policy === undefined) continue
    if (group.policy === undefined) group.createPolicy()
    const delivery = group.delivery!
    bindGroup(delivery, inherit(ownSettings(delivery.policy), defaults), stream, nowMs)
  }
}

/** @param settings as they are in effect from now on */
export function bindGroup(
  delivery: GroupDelivery,
  settings: GroupPolicy,
  stream: { readonly policy: StreamPolicy | undefined },
  nowMs: number,
): void {
  const before = delivery.policy
  if (!differ(before, settings)) return
  delivery.configure(settings, nowMs)
  inheritWeights(delivery, before)
  if (delivery.isIndexed && !stream.policy!.hasIndexedGroups) stream.policy!.setValue(HAS_INDEXED_GROUPS, '1')
}

export function weightsOf({ weights = '[]' }: GroupPolicy): Map<string, number> {
  return new Map(JSON.parse(weights) as [string, number][])
}

/** A weight that differs from the one that was inherited is the stream's own, and stays. */
export function weightChanges(delivery: GroupDelivery, before: GroupPolicy): [string, number | undefined][] {
  const [old, now] = [weightsOf(before), weightsOf(delivery.policy)]
  const { tenants } = delivery.scheduler
  return [...new Set([...old.keys(), ...now.keys()])]
    .filter(
      value =>
        old.get(value) !== now.get(value) &&
        tenants.weightOf(valueKey(Buffer.from(value, 'latin1'))) === (old.get(value) ?? 1),
    )
    .map(value => [value, now.get(value)])
}

function inheritWeights(delivery: GroupDelivery, before: GroupPolicy): void {
  const { tenants } = delivery.scheduler
  if (delivery.policy.fairBy === undefined) tenants.clearWeights()
  else for (const [value, weight] of weightChanges(delivery, before)) tenants.setWeight(value, weight)
  tenants.flush()
}

function differ(a: Scalars, b: Scalars): boolean {
  return JSON.stringify(sorted(a)) !== JSON.stringify(sorted(b))
}
