// The queue features of a stream or a group, which the stream core knows only as their extensions.

import type { PackedStream } from '../stream/packed/packed-stream.js'
import type { ConsumerGroup } from '../stream/groups/group.js'
import { someExtendedGroup } from '../stream/groups/many-groups.js'
import type { StreamGroup, StreamValue } from '../stream/stream-value.js'
import type { GroupDelivery } from './delivery/group-delivery.js'
import type { JobRecords } from './jobs/job-records.js'
import type { PackedPolicies } from './packed/packed-policies.js'
import type { PolicyRecord } from './policy/policy-record.js'
import type { StreamPolicy, StreamSettings } from './policy/stream-policy.js'
import { LETTERS_EXPECTED_FROM, LETTERS_FROM, NO_ORIGINS } from './prefix/letter-origins.js'
import type { LetterOrigins } from './prefix/letter-origins.js'
import type { Membership } from './prefix/membership.js'

type Extended = Pick<StreamValue, 'extension'> | undefined

function extensionOf(stream: Extended): StreamPolicy | PackedPolicies | undefined {
  return stream?.extension as StreamPolicy | PackedPolicies | undefined
}

/** Undefined until the stream or one of its groups gets a policy, or an entry is scheduled. */
export function policyOf(stream: Extended): StreamPolicy | undefined {
  return extensionOf(stream)?.policy
}

/** The settings of the stream's policy; cheaper than asking for that. */
export function limitsOf(stream: Extended): StreamSettings | undefined {
  return extensionOf(stream)?.limits
}

/** The stream's place under prefixes. A packed stream with a policy of its own has one as well, for its timer. */
export function membershipOf(stream: Extended): Membership | undefined {
  return extensionOf(stream)?.membership
}

/** The stream must have a policy. */
export function setMembership(stream: StreamValue, membership: Membership): void {
  extensionOf(stream)!.setMembership(membership)
}

/** Whether the stream has a membership; cheaper than asking for that. */
export function isMember(stream: StreamValue): boolean {
  return stream.record === undefined ? membershipOf(stream) !== undefined : stream.isExtended
}

/** True only if no group holds an entry, keeps a route or has work for its timer. */
export function isQuiet(stream: StreamValue): boolean {
  return stream.record !== undefined && policiesOf(stream as PackedStream)?.isQuiet !== false
}

/** Only if the stream has or had a policy, of its own or of a prefix. */
export function policiesOf(stream: PackedStream): PackedPolicies | undefined {
  return stream.extension as PackedPolicies | undefined
}

/** Whether the stream is packed, and has a policy apart from its prefixes. */
export function hasOwnPolicy(stream: StreamValue): boolean {
  return stream.record !== undefined && policiesOf(stream as PackedStream)?.hasOwn === true
}

/** False if only counters remain of the stream's policies. policyOf() may still return a record then. */
export function hasPolicyInEffect(stream: StreamValue): boolean {
  const policy = policyOf(stream)
  if (policy === undefined) return false
  if (Object.keys(policy.settings).length > 0 || policy.schedule.count > 0 || jobsOf(stream) !== undefined) return true
  return someExtendedGroup(stream, group => {
    const one = deliveryOf(group)
    if (one === undefined) return false
    return Object.keys(one.policy).length > 0 || one.isIndexed || one.hasPayloads || one.scheduler.heldCount > 0
  })
}

/** Undefined for a group that never had a policy. */
export function deliveryOf(group: StreamGroup | undefined): GroupDelivery | undefined {
  return group?.extension as GroupDelivery | undefined
}

/** As the record of deliveryOf(), without reading the group's PEL. */
export function policyRecordOf(group: StreamGroup | undefined): PolicyRecord | undefined {
  return (
    ((group as ConsumerGroup | undefined)?.extensionRecord as PolicyRecord | undefined) ?? deliveryOf(group)?.record
  )
}

/** Undefined unless the stream keeps job records, which only a stream in pages does. */
export function jobsOf(stream: StreamValue | undefined): JobRecords | undefined {
  return stream?.record === undefined ? policyOf(stream)?.jobs : undefined
}

/** As jobsOf(), if the records follow this group. */
export function jobsOfGroup(stream: StreamValue, group: StreamGroup): JobRecords | undefined {
  const jobs = jobsOf(stream)
  return jobs !== undefined && jobs.group === group.name ? jobs : undefined
}

/** Where a dead-letter stream's letters come from. A packed stream has no origins. */
export function letterOriginsOf(stream: StreamValue): LetterOrigins {
  const policy = stream.record === undefined ? policyOf(stream) : undefined
  if (policy === undefined) return NO_ORIGINS
  return { [LETTERS_FROM]: policy.value(LETTERS_FROM), [LETTERS_EXPECTED_FROM]: policy.value(LETTERS_EXPECTED_FROM) }
}
