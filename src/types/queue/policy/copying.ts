// Copies the policies of a stream and its groups: for a repair, and from one form to the other.

import type { ConsumerGroup } from '../../stream/groups/group.js'
import { PackedStream } from '../../stream/packed/packed-stream.js'
import type { StreamValue } from '../../stream/stream-value.js'
import type { Stream } from '../../stream/stream.js'
import { policiesOf, policyOf, policyRecordOf, setMembership } from '../accessors.js'
import { repairJobs } from '../jobs/job-repair.js'
import { PackedPolicies } from '../packed/packed-policies.js'
import { differ } from '../prefix/catalog.js'
import { LETTERS_EXPECTED_FROM, LETTERS_FROM, RENAMED_QUEUES } from '../prefix/letter-origins.js'
import { NO_PROFILE, uncounted } from '../prefix/membership.js'
import { createGroupPolicy, createPolicy } from './creation.js'
import type { PolicyRecord } from './policy-record.js'
import { repairSchedule } from './schedule-repair.js'

/** Each command on the stream may decode all that is scheduled. */
export const PACKED_SCHEDULE = { entries: 16, bytes: 4096 } as const
const LETTER_STATE = [LETTERS_FROM, LETTERS_EXPECTED_FROM, RENAMED_QUEUES]
/** See ExtensionType.copy(). */
export function copyPolicies(source: StreamValue, target: StreamValue, salvageStep?: () => void): boolean {
  if (target instanceof PackedStream) return copyToRecord(source as Stream, target)
  const packed = source instanceof PackedStream ? policiesOf(source) : undefined
  const fill = (copy: PolicyRecord, policy: PolicyRecord): void => {
    copy.copyFrom(policy, salvageStep)
    if (packed !== undefined) copy.share(packed.base)
  }
  fill(createPolicy(target as Stream), policyOf(source)!)
  for (const group of source.groupsToCopy(salvageStep !== undefined)) {
    const [policy, copy] = [policyRecordOf(group), target.group(group.name) as ConsumerGroup]
    if (policy === undefined) continue
    const delivery = createGroupPolicy(copy)
    fill(delivery.record, policy)
    if (salvageStep !== undefined) delivery.rebuild()
  }
  if (packed !== undefined && (!packed.hasOwn || packed.membership.profile !== NO_PROFILE)) {
    setMembership(target, packed.membership)
  }
  if (salvageStep === undefined) return true
  repairSchedule(policyOf(target)!, salvageStep)
  repairJobs(source as Stream, target as Stream, salvageStep)
  return true
}

/** The result has no timer yet. */
function copyToRecord(source: Stream, target: PackedStream): boolean {
  const policy = policyOf(source)!
  const membership = policy.membership ?? uncounted(NO_PROFILE)
  PackedPolicies.addSection(target.record, membership.profile)
  const policies = policiesOf(target)!
  const { base } = policies
  if (base === undefined && membership.profile !== NO_PROFILE) return false
  policies.setMembership({ ...membership, isCounted: true, timer: 0, timerMs: 0 })
  if (base === undefined || differ(policy.settings, base.settings) || policy.schedule.count > 0) policies.makeOwn()
  policies.policy.copyFrom(policy)
  for (const group of source.groups()) {
    const [{ name }, own] = [group, policyRecordOf(group)]
    if (own === undefined) continue
    const inherited = base?.groups.get(name)
    if (inherited === undefined || differ(own.settings, inherited)) policies.makeOwn(name)
    policies.delivery(target.group(name)!).record.copyFrom(own)
  }
  return policies.save()
}

/** Receipts, job records, the origins of dead letters and redriven entries exist only in pages. */
export function hasSmallPolicies(stream: Stream): boolean {
  const { schedule, scheduleNames, trees, state, membership, jobs } = policyOf(stream)!
  if (membership?.isCounted === false || LETTER_STATE.some(name => name in state)) return false
  if (schedule.count > PACKED_SCHEDULE.entries || jobs !== undefined) return false
  if (trees.some(tree => tree !== schedule && tree !== scheduleNames && tree.count > 0)) return false
  let { bytes } = schedule
  for (const group of stream.groups()) {
    const [policy, { pendingCount, releasedCount }] = [policyRecordOf(group), group]
    const treeBytes = policy?.trees.reduce((sum, tree) => sum + tree.bytes, 0) ?? 0
    if (policy !== undefined && (releasedCount > 0 || (pendingCount > 0 && treeBytes > 0))) return false
    bytes += treeBytes
  }
  return bytes <= PACKED_SCHEDULE.bytes
}
