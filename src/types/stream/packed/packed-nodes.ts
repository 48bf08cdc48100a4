// The macro nodes of a packed stream; see trim/node-rules.ts. Only the last one can be open. A stream with chunks keeps
// its older nodes in the sealed section, where they take a fifth of the room.

import { latin1Of, putLatin1 } from '../../../base/copy-bytes.js'
import { compareIds } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import type { OpenNode } from '../stream-metadata.js'
import { differenceBytes, fieldNamesOfEntry } from '../trim/listpack-size.js'
import { countDeleted, countEntry, goesWhole } from '../trim/node-rules.js'
import type { GrowingCounts, NodeLimits } from '../trim/node-rules.js'
import type { Trim, TrimPlan } from '../trim/trim.js'
import {
  addToField,
  FLAG,
  hasSealed,
  HEADER,
  headerField,
  masterOffset,
  NODE,
  nodesOffset,
  rankAmong,
  readId,
  writeId,
} from './layout.js'
import { ABSENT, bytesBefore, entryCount, findEntry, rankOf, sliceOf } from './packed-entries.js'
import type { EntryHolder } from './sealed-entries.js'
import { nodeTable, removeSectionIfEmpty, SEALED_NODE, sealedNodeCount } from './sealed-section.js'

/** Fewer nodes take less room than the head of their table would. */
const SEALED_NODES_MIN = 3

/** The counts of one node outside the sealed section, copied out of its record. */
class NodeCursor implements GrowingCounts {
  live = 0
  deleted = 0
  bytes = 0
  masterFields = ''
  view: DataView = new DataView(new ArrayBuffer(0))
  at = 0

  read(record: PackedRecord, index: number): this {
    const view = (this.view = record.view)
    const at = (this.at = nodeAt(record, index))
    this.live = view.getUint16(at + NODE.LIVE)
    this.deleted = view.getUint32(at + NODE.DELETED)
    this.bytes = view.getUint32(at + NODE.LISTPACK_BYTES)
    return this
  }

  idBytes(id: StreamId): number {
    const { view, at } = this
    const msBytes = differenceBytes(id.msHi, id.msLo, view.getUint32(at), view.getUint32(at + 4))
    return msBytes + differenceBytes(id.seqHi, id.seqLo, view.getUint32(at + 8), view.getUint32(at + 12))
  }

  write(): void {
    writeCounts(this.view, this.at, this)
  }
}

const cursor = new NodeCursor()

export function isOpen({ bytes, at }: PackedRecord): boolean {
  return (bytes[at + HEADER.FLAGS] & FLAG.OPEN) !== 0
}

export function nodeCount(record: PackedRecord): number {
  return sealedNodeCount(record) + headerField(record, HEADER.NODES)
}

/** Ascending. A closed one has no field names. */
export function* nodesOf(record: PackedRecord): Generator<OpenNode> {
  for (let index = 0, count = nodeCount(record); index < count; index++) {
    yield nodeOf(record, index, index === count - 1 ? masterOf(record) : '')
  }
}

/** Moves all nodes but the last into the sealed section, which must exist. */
export function sealNodes(record: PackedRecord): void {
  const count = headerField(record, HEADER.NODES) - 1
  if (count <= 0 || sealedNodeCount(record) + count < SEALED_NODES_MIN) return
  for (let index = 0; index < count; index++) {
    const { view, at, live, deleted, bytes } = cursor.read(record, index)
    const row: number[] = []
    for (let offset = 0; offset < NODE.LIVE; offset += 4) row.push(view.getUint32(at + offset))
    row.push(live, deleted, bytes)
    nodeTable(record).append(row)
  }
  removeUnsealed(record, 0, count)
}

/** Counts an entry that is about to be appended. Parameters as for countEntry(). */
export function countAppended(
  holder: EntryHolder,
  id: StreamId,
  pairs: number,
  fields: Buffer,
  from: number,
  limits: NodeLimits,
): void {
  const { record } = holder
  if (!isOpen(record) && nodeCount(record) > 0) reopen(holder)
  record.willChange()
  const count = headerField(record, HEADER.NODES)
  if (count > 0) cursor.read(record, count - 1).masterFields = masterOf(record)
  const begun = countEntry(count > 0 ? cursor : undefined, id, pairs, fields, from, limits)
  if (begun !== undefined) return addNode(record, begun)
  cursor.write()
  writeId(cursor.view, cursor.at + NODE.LAST_ID, id)
}

/** Adds an open node after all others. */
export function addNode(record: PackedRecord, node: OpenNode): void {
  const { masterFields } = node
  const before = headerField(record, HEADER.MASTER_BYTES)
  const at = record.splice(masterOffset(record), before, NODE.BYTES + masterFields.length)
  writeId(record.view, at + NODE.FIRST_ID, node.firstId)
  writeId(record.view, at + NODE.LAST_ID, node.lastId)
  writeCounts(record.view, at, node)
  putLatin1(masterFields, record.bytes, at + NODE.BYTES)
  addToField(record, HEADER.NODES, 1)
  addToField(record, HEADER.MASTER_BYTES, masterFields.length - before)
  record.bytes[record.at + HEADER.FLAGS] |= FLAG.OPEN
}

export function closeNode(record: PackedRecord): void {
  setMaster(record, '')
  record.bytes[record.at + HEADER.FLAGS] &= ~FLAG.OPEN
}

/** As MacroNodes.forgetRemovedNames(). @throws PageMiss, CorruptionError */
export function forgetRemovedNames(holder: EntryHolder): void {
  const { record } = holder
  if (headerField(record, HEADER.MASTER_BYTES) === 0) return
  const { firstId } = nodeOf(record, nodeCount(record) - 1)
  if (findEntry(record, firstId) !== ABSENT || masterOf(record) === fieldNamesFrom(holder, firstId)) return
  record.willChange()
  setMaster(record, '')
}

/** Those of the first entry from `id` on. @throws PageMiss, CorruptionError */
function fieldNamesFrom(holder: EntryHolder, id: StreamId): string {
  const first = rankOf(holder.record, id)
  const entry = first < entryCount(holder.record) ? sliceOf(holder, first, first + 1) : undefined
  return entry === undefined ? '' : fieldNamesOfEntry(entry.bytes, entry.from)
}

/** Counts the removal of the live entry `id` (XDEL): the node of the last one goes. */
export function countRemoved(record: PackedRecord, id: StreamId): void {
  record.willChange()
  const index = nodesUpTo(record, id) - 1
  if (liveIn(record, index) === 1) removeNodes(record, index, index + 1)
  else countDeletedIn(record, index, 1)
}

/** Which whole nodes `trim` removes; the open one counts as closed. */
export function planTrim(record: PackedRecord, trim: Trim): TrimPlan {
  const plan: TrimPlan = { closedNodes: 0, openNode: false, entries: 0 }
  const length = entryCount(record)
  for (const count = nodeCount(record); plan.closedNodes < count; plan.closedNodes++) {
    const live = liveIn(record, plan.closedNodes)
    const below = trim.by === 'minid' && compareIds(nodeOf(record, plan.closedNodes).lastId, trim.id) < 0
    if (!goesWhole(trim, length, plan.entries, live, below)) break
    plan.entries += live
  }
  return plan
}

/** As MacroNodes.apply(). */
export function applyTrim(record: PackedRecord, plan: TrimPlan, partial: number): void {
  record.willChange()
  removeNodes(record, 0, plan.closedNodes)
  if (partial === 0) return
  let left = partial
  while (liveIn(record, 0) < left) {
    left -= liveIn(record, 0)
    removeNodes(record, 0, 1)
  }
  countDeletedIn(record, 0, left)
}

/** The last ID becomes `id`. Nodes that begin above it are empty, and would come behind the entries to come. */
export function dropNodesAbove(record: PackedRecord, id: StreamId): void {
  removeNodes(record, nodesUpTo(record, id), nodeCount(record))
}

function nodeOf(record: PackedRecord, index: number, masterFields = ''): OpenNode {
  const sealed = sealedNodeCount(record)
  if (index >= sealed) {
    const { view, at, live, deleted, bytes } = cursor.read(record, index - sealed)
    return { firstId: readId(view, at), lastId: readId(view, at + NODE.LAST_ID), live, deleted, bytes, masterFields }
  }
  const nodes = nodeTable(record)
  return {
    firstId: nodes.getId(index, SEALED_NODE.FIRST_ID),
    lastId: nodes.getId(index, SEALED_NODE.LAST_ID),
    live: nodes.get(index, SEALED_NODE.LIVE),
    deleted: nodes.get(index, SEALED_NODE.DELETED),
    bytes: nodes.get(index, SEALED_NODE.LISTPACK_BYTES),
    masterFields,
  }
}

function liveIn(record: PackedRecord, index: number): number {
  const sealed = sealedNodeCount(record)
  return index < sealed ? nodeTable(record).get(index, SEALED_NODE.LIVE) : cursor.read(record, index - sealed).live
}

function countDeletedIn(record: PackedRecord, index: number, entries: number): void {
  const sealed = sealedNodeCount(record)
  if (index >= sealed) {
    countDeleted(cursor.read(record, index - sealed), entries)
    return cursor.write()
  }
  const node = nodeOf(record, index)
  countDeleted(node, entries)
  const nodes = nodeTable(record)
  nodes.set(index, SEALED_NODE.LIVE, node.live)
  nodes.set(index, SEALED_NODE.DELETED, node.deleted)
  nodes.set(index, SEALED_NODE.LISTPACK_BYTES, node.bytes)
}

function removeNodes(record: PackedRecord, from: number, to: number): void {
  if (from === to) return
  const sealed = sealedNodeCount(record)
  if (to === nodeCount(record)) closeNode(record)
  if (to > sealed) removeUnsealed(record, Math.max(from - sealed, 0), to - sealed)
  if (from >= sealed) return
  nodeTable(record).remove(from, Math.min(to, sealed))
  removeSectionIfEmpty(record)
}

function removeUnsealed(record: PackedRecord, from: number, to: number): void {
  record.splice(nodesOffset(record) + from * NODE.BYTES, (to - from) * NODE.BYTES, 0)
  addToField(record, HEADER.NODES, from - to)
}

/** At least the bytes of the field names that the next append copies from a chunk into the record. */
export function reopenBytes(record: PackedRecord): number {
  if (isOpen(record) || !hasSealed(record) || nodeCount(record) === 0) return 0
  const first = rankOf(record, nodeOf(record, nodeCount(record) - 1).firstId)
  return first < entryCount(record) ? bytesBefore(record, first + 1) - bytesBefore(record, first) : 0
}

/** Opens the last node, which must lie outside the sealed section then. @throws PageMiss, CorruptionError */
function reopen(holder: EntryHolder): void {
  const { record } = holder
  const index = nodeCount(record) - 1
  const node = nodeOf(record, index)
  const masterFields = fieldNamesFrom(holder, node.firstId)
  removeNodes(record, index, index + 1)
  addNode(record, { ...node, masterFields })
}

function setMaster(record: PackedRecord, masterFields: string): void {
  const before = headerField(record, HEADER.MASTER_BYTES)
  const at = record.splice(masterOffset(record), before, masterFields.length)
  putLatin1(masterFields, record.bytes, at)
  addToField(record, HEADER.MASTER_BYTES, masterFields.length - before)
}

/** Streams that were made alike have the same names, so the last string usually serves again. */
let lastMaster = ''

function masterOf(record: PackedRecord): string {
  const { bytes } = record
  const at = record.at + masterOffset(record)
  const length = headerField(record, HEADER.MASTER_BYTES)
  let same = 0
  if (length === lastMaster.length) while (same < length && bytes[at + same] === lastMaster.charCodeAt(same)) same++
  if (length !== lastMaster.length || same < length) lastMaster = latin1Of(bytes, at, at + length)
  return lastMaster
}

/** The number of nodes that begin at `id` or before. */
function nodesUpTo(record: PackedRecord, id: StreamId): number {
  const sealed = hasSealed(record) ? nodeTable(record).rankOfId(id, true) : 0
  return sealed + rankAmong(record.view, nodeAt(record, 0), NODE.BYTES, headerField(record, HEADER.NODES), id, true)
}

function nodeAt(record: PackedRecord, index: number): number {
  return record.at + nodesOffset(record) + index * NODE.BYTES
}

function writeCounts(view: DataView, at: number, { live, deleted, bytes }: NodeCursor | OpenNode): void {
  view.setUint16(at + NODE.LIVE, live)
  view.setUint32(at + NODE.DELETED, deleted)
  view.setUint32(at + NODE.LISTPACK_BYTES, bytes)
}
