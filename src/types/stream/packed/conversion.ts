// Copies a stream from one form to the other, exactly: with its macro nodes, counters, consumer numbers and the order
// of released entries.

import { assert } from '../../../base/assert.js'
import { packedBytesMax } from '../../key-value.js'
import type { ConsumerGroup } from '../groups/group.js'
import type { IdempotenceWindow } from '../idempotence-window.js'
import { PEL_RECORD_BYTES } from '../pel/pel-record.js'
import { differ } from '../prefix/catalog.js'
import { LETTERS_EXPECTED_FROM, LETTERS_FROM } from '../prefix/letter-origins.js'
import { NO_PROFILE, uncounted } from '../prefix/membership.js'
import { IDEMPOTENT_ENTRY } from '../producer.js'
import { addPart } from '../stream-builder.js'
import { partsOf } from '../stream-parts.js'
import type { Stream } from '../stream.js'
import { CONSUMER, GROUP, HEADER, INDEX, NODE, PACKED_PRODUCER, WINDOW } from './layout.js'
import { PackedPolicies } from './packed-policies.js'
import { PACKED_LIMITS, PACKED_SCHEDULE } from './packed-stream.js'
import type { PackedStream } from './packed-stream.js'

const REPACKED_PRODUCERS_MAX = 32

/** @param target new and empty */
export function copyToPages(source: PackedStream, target: Stream): Stream {
  assert(target.length === 0 && target.groupCount === 0, 'a stream is promoted into an empty one')
  const { membership } = source
  for (const part of partsOf(source)) {
    if (part.kind !== 'policy') addPart(target, part)
    else target.restorePolicy(part).share(source.policies!.base)
  }
  if (membership !== undefined && (!source.hasOwnPolicy || membership.profile !== NO_PROFILE)) {
    target.setMembership(membership)
  }
  return target
}

/** Whether a stream in pages would be packed, with room to grow. @throws PageMiss, CorruptionError */
export function isSmall(stream: Stream): boolean {
  const bytesMax = packedBytesMax(stream.rows)
  if (stream.dropped.size > 0) return false
  if (stream.length >= PACKED_LIMITS.entries || stream.groupCount >= PACKED_LIMITS.groups) return false
  let bytes = HEADER.BYTES + stream.entryBytes + stream.length * INDEX.BYTES + stream.nodeCount * NODE.BYTES
  if (bytes <= bytesMax && stream.usesIdempotence) bytes += windowBytes(stream.idempotence)
  if (bytes > bytesMax) return false
  const groups = stream.groups()
  const sum = (of: (group: ConsumerGroup) => number): number => groups.reduce((all, group) => all + of(group), 0)
  const pending = sum(group => group.pendingCount)
  if (pending >= PACKED_LIMITS.pending || sum(group => group.consumerCount) >= PACKED_LIMITS.consumers) return false
  bytes += (stream.openNode?.masterFields.length ?? 0) + pending * PEL_RECORD_BYTES
  for (const group of groups) {
    bytes += GROUP.NAME + group.name.length
    for (const { name } of group.consumers()) bytes += CONSUMER.NAME + name.length
  }
  return bytes <= bytesMax && (stream.policy === undefined || hasSmallPolicies(stream, groups))
}

/** Each producer is a record to read, so a stream with many stays in pages. */
function windowBytes(window: IdempotenceWindow): number {
  if (window.producerCount > REPACKED_PRODUCERS_MAX) return Infinity
  let bytes: number = WINDOW.PRODUCERS
  for (const { name, size } of window.producersToCopy()) {
    bytes += PACKED_PRODUCER.NAME + name.length + size * IDEMPOTENT_ENTRY.BYTES
  }
  return bytes
}

/** Receipts, job records, the origins of dead letters and redriven entries exist only in pages. */
function hasSmallPolicies(stream: Stream, groups: readonly ConsumerGroup[]): boolean {
  const { schedule, scheduleNames, trees, state } = stream.policy!
  if (stream.membership?.isCounted === false || LETTERS_FROM in state || LETTERS_EXPECTED_FROM in state) return false
  if (schedule.count > PACKED_SCHEDULE.entries || stream.policy!.jobs !== undefined) return false
  if (trees.some(tree => tree !== schedule && tree !== scheduleNames && tree.count > 0)) return false
  let { bytes } = schedule
  for (const { policy, pendingCount, releasedCount } of groups) {
    const treeBytes = policy?.trees.reduce((sum, tree) => sum + tree.bytes, 0) ?? 0
    if (policy !== undefined && (releasedCount > 0 || (pendingCount > 0 && treeBytes > 0))) return false
    bytes += treeBytes
  }
  return bytes <= PACKED_SCHEDULE.bytes
}

/**
 * Undefined if its policies do not fit after all. The result has no timer yet.
 * @param source isSmall() @param target new and empty @throws PageMiss, CorruptionError
 */
export function copyToRecord(source: Stream, target: PackedStream): PackedStream | undefined {
  assert(target.record.length === HEADER.BYTES, 'a stream is packed into an empty record')
  // The policies of a packed stream share one section, which is written last.
  for (const part of partsOf(source)) if (part.kind !== 'policy') addPart(target, part)
  if (source.policy === undefined) return target
  // A new cursor, since the open policies do not expect to be filled.
  return copyPolicies(source, target) ? target.copy() : undefined
}

function copyPolicies(source: Stream, target: PackedStream): boolean {
  const { membership = uncounted(NO_PROFILE), policy } = source
  PackedPolicies.addSection(target.record, membership.profile)
  const policies = target.policies!
  const { base } = policies
  if (base === undefined && membership.profile !== NO_PROFILE) return false
  policies.setMembership({ ...membership, isCounted: true, timer: 0, timerMs: 0 })
  if (base === undefined || differ(policy!.settings, base.settings) || policy!.schedule.count > 0) policies.makeOwn()
  policies.policy.copyFrom(policy!)
  for (const { name, policy: own } of source.groups()) {
    if (own === undefined) continue
    const inherited = base?.groups.get(name)
    if (inherited === undefined || differ(own.settings, inherited)) policies.makeOwn(name)
    policies.delivery(name, target.group(name)!).record.copyFrom(own)
  }
  return policies.save()
}
