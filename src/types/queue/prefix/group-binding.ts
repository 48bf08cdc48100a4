// Gives one group the settings that its prefixes and its own policy come to.

import type { GroupDelivery } from '../delivery/group-delivery.js'
import type { GroupPolicy } from '../delivery/group-policy.js'
import { HAS_INDEXED_GROUPS } from '../policy/stream-policy.js'
import type { StreamPolicy } from '../policy/stream-policy.js'
import { differ } from './catalog.js'

/** @param settings as they are in effect from now on */
export function bindGroup(
  delivery: GroupDelivery,
  settings: GroupPolicy,
  stream: { readonly policy: StreamPolicy },
  nowMs: number,
): void {
  if (!differ(delivery.policy, settings)) return
  delivery.configure(settings, nowMs)
  delivery.scheduler.tenants.flush()
  if (delivery.isIndexed && !stream.policy.hasIndexedGroups) stream.policy.setValue(HAS_INDEXED_GROUPS, '1')
}
