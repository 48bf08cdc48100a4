// Copies a stream from one form to the other, exactly: with its macro nodes, counters, consumer numbers and the order
// of released entries.

import { ID_MAX, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { packedBytesMax } from '../../key-value.js'
import type { ConsumerGroup } from '../groups/group.js'
import { copyWindow } from '../idempotence-window.js'
import type { IdempotenceWindow } from '../idempotence-window.js'
import { PEL_RECORD_BYTES, RELEASED } from '../pel/pel-record.js'
import { differ } from '../prefix/catalog.js'
import { LETTERS_EXPECTED_FROM, LETTERS_FROM } from '../prefix/letter-origins.js'
import { NO_PROFILE, uncounted } from '../prefix/membership.js'
import { IDEMPOTENT_ENTRY } from '../producer.js'
import type { OpenNode } from '../stream-metadata.js'
import type { StreamValue } from '../stream-value.js'
import type { Stream } from '../stream.js'
import { CONSUMER, GROUP, HEADER, INDEX, NODE, PACKED_PRODUCER, WINDOW } from './layout.js'
import { appendEntry, entryOffset, idAtRank } from './packed-entries.js'
import type { PackedGroup } from './packed-group.js'
import { addNode, closeNode, isOpen, nodesOf } from './packed-nodes.js'
import { PackedPolicies } from './packed-policies.js'
import { PACKED_LIMITS, PACKED_SCHEDULE } from './packed-stream.js'
import type { PackedStream } from './packed-stream.js'

const LINE_FEED = 10
const REPACKED_PRODUCERS_MAX = 32

type VisitEntry = (id: StreamId, pairs: number, bytes: Buffer, from: number, to: number) => void

/** Shows each entry as StreamValue.append() takes it. */
function eachEntry(stream: StreamValue, visit: VisitEntry): void {
  const ids = stream.idsIn(ID_MIN, ID_MAX, stream.length).values()
  for (const slice of stream.range(ID_MIN, ID_MAX, stream.length)) {
    for (const { bytes, from, to } of slice.singly()) visitEntry(ids.next().value!, bytes, from, to, visit)
  }
}

function visitEntry(id: StreamId, bytes: Buffer, from: number, to: number, visit: VisitEntry): void {
  // The entry is '*2', '$<bytes>', the ID, '*<strings>', fields and values.
  let at = from
  for (let lines = 0; lines < 3; lines++) at = bytes.indexOf(LINE_FEED, at) + 1
  const fieldsAt = bytes.indexOf(LINE_FEED, at) + 1
  visit(id, Number(bytes.latin1Slice(at + 1, fieldsAt - 2)) / 2, bytes, fieldsAt, to)
}

/** An entry opens a page if necessary, and those that fit after it are copied together. */
function copyEntries({ record, length }: PackedStream, target: Stream): void {
  const { bytes } = record
  const startOf = (rank: number): number => record.at + entryOffset(record, rank)
  for (let rank = 0; rank < length; rank++) {
    const [first, from] = [rank, startOf(rank + 1)]
    visitEntry(idAtRank(record, rank), bytes, startOf(rank), from, (...entry) => target.adoptEntry(...entry))
    const limit = from + target.encodedRoom
    while (rank + 1 < length && startOf(rank + 2) <= limit) rank++
    if (rank > first) target.adoptEncoded(bytes, from, startOf(rank + 1), rank - first, idAtRank(record, rank))
  }
}

/** @param target new and empty */
export function copyToPages(source: PackedStream, target: Stream): Stream {
  copyEntries(source, target)
  for (const node of nodesOf(source.record)) target.adoptNode(node)
  if (!isOpen(source.record)) target.closeNode()
  target.setId(source.lastId, source.entriesAdded, source.maxDeletedId)
  if (source.usesIdempotence) copyWindow(source.idempotence, target.idempotence)
  if (source.policy !== undefined) {
    target.createPolicy().copyFrom(source.policy)
    target.policy!.share(source.policies!.base)
    if (!source.hasOwnPolicy || source.membership!.profile !== NO_PROFILE) target.setMembership(source.membership!)
  }
  for (const group of source.groups()) {
    const copy = target.createGroup(group.name, group.lastDeliveredId, group.entriesRead)
    copy.restoreCounters(group)
    const contents = copy.contentsToRestore()
    for (const { number, name, seenMs, activeMs } of group.consumers()) {
      const consumer = contents.consumers().create(number, name, seenMs)
      if (activeMs !== undefined) consumer.setActive(activeMs)
    }
    if (group.pendingCount > 0) contents.restorePending(group.pendingRecords())
    if (group.policy === undefined) continue
    copy.createPolicy().copyFrom(group.policy)
    copy.policy!.share(source.policies!.base)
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
  window.inspectProducers(
    ({ name, size }) => (bytes += PACKED_PRODUCER.NAME + name.length + size * IDEMPOTENT_ENTRY.BYTES),
  )
  return bytes
}

/** Receipts, the origins of dead letters and redriven entries exist only in pages. */
function hasSmallPolicies(stream: Stream, groups: readonly ConsumerGroup[]): boolean {
  const { schedule, trees, state } = stream.policy!
  if (stream.membership?.isCounted === false || LETTERS_FROM in state || LETTERS_EXPECTED_FROM in state) return false
  if (schedule.count > PACKED_SCHEDULE.entries || trees.some(tree => tree !== schedule && tree.count > 0)) return false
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
export function copyToRecord(
  source: Stream,
  nodes: Iterable<OpenNode>,
  target: PackedStream,
): PackedStream | undefined {
  const { record } = target
  eachEntry(source, (id, pairs, bytes, from, to) => appendEntry(record, id, pairs, bytes, from, to))
  for (const node of nodes) addNode(record, node)
  if (source.openNode === undefined) closeNode(record)
  target.setId(source.lastId, source.entriesAdded, source.maxDeletedId)
  if (source.usesIdempotence) copyWindow(source.idempotence, target.idempotence)
  for (const group of source.groups()) {
    copyGroup(group, target.createGroup(group.name, group.lastDeliveredId, group.entriesRead))
  }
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

function copyGroup(source: ConsumerGroup, target: PackedGroup): void {
  target.restoreCounters(source.counters)
  for (const { number, name, seenMs, activeMs } of source.consumers()) {
    const consumer = target.addConsumer(number, name, seenMs)
    if (activeMs !== undefined) consumer.setActive(activeMs)
  }
  let place = source.counters.nextRelease - source.releasedCount
  // Only the order of the places shows, and that is the order in which the released entries come here.
  for (const { id, owner, deliveredMs, deliveries } of source.oldestPending(Infinity)) {
    target.put(id, owner?.number ?? RELEASED, owner === undefined ? place++ : deliveredMs, deliveries)
  }
}
