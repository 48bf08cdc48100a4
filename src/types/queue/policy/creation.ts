// Gives streams and groups their policy records, new or as they were stored.

import type { ConsumerGroup } from '../../stream/groups/group.js'
import type { PackedStream } from '../../stream/packed/packed-stream.js'
import type { Stream } from '../../stream/stream.js'
import { policiesOf } from '../accessors.js'
import { GroupDelivery } from '../delivery/group-delivery.js'
import { PackedPolicies } from '../packed/packed-policies.js'
import { NO_PROFILE } from '../prefix/membership.js'
import { streamDueMs } from './due-time.js'
import type { TreeOwner } from './item-tree.js'
import { PolicyRecord } from './policy-record.js'
import { StreamPolicy } from './stream-policy.js'
import type { StreamSettings } from './stream-policy.js'

/** A stream that already has a key gets it from QueueDatabase.ensurePolicy(). */
export function createPolicy(stream: Stream): StreamPolicy {
  return (stream.extension = openPolicy(stream))
}

export function openPolicy(stream: Stream, stored?: Buffer): StreamPolicy {
  return new StreamPolicy(stream, stored, dueAfterWrite)
}

function dueAfterWrite(stream: TreeOwner, limits: StreamSettings, nowMs: number): number {
  return streamDueMs(stream as Stream, limits, nowMs, false)
}

/** The group's stream must have a policy record. */
export function createGroupPolicy(group: ConsumerGroup): GroupDelivery {
  const delivery = openDelivery(group)
  group.extend(delivery)
  return delivery
}

export function openDelivery(group: ConsumerGroup, stored?: Buffer): GroupDelivery {
  const target = { streamId: group.stream.object.id, groupId: group.object.id, groupName: group.name }
  return new GroupDelivery(new PolicyRecord(group, target, stored), group)
}

/** Creates the policies if necessary. Call `save()` afterwards. */
export function openPolicies(stream: PackedStream): PackedPolicies {
  if (!stream.isExtended) PackedPolicies.addSection(stream.record, NO_PROFILE)
  return policiesOf(stream)!
}
