// The macro nodes of a packed stream; see trim/node-rules.ts. Only the last one can be open.

import { latin1Of, putLatin1 } from '../../../base/copy-bytes.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { PackedRecord } from '../../../storage/packed/packed-record.js'
import type { OpenNode } from '../stream-metadata.js'
import { differenceBytes, fieldNamesOfEntry } from '../trim/listpack-size.js'
import { countDeleted, countEntry, goesWhole } from '../trim/node-rules.js'
import type { GrowingCounts, NodeLimits } from '../trim/node-rules.js'
import type { Trim, TrimPlan } from '../trim/trim.js'
import {
  addToField,
  compareWith,
  HEADER,
  headerField,
  masterOffset,
  NODE,
  nodesOffset,
  rankAmong,
  readId,
  writeId,
} from './layout.js'
import { entryOffset, rankOf } from './packed-entries.js'

/** The counts of one node, copied out of its record. */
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
  return bytes[at + HEADER.OPEN] === 1
}

/** Ascending. A closed one has no field names. */
export function* nodesOf(record: PackedRecord): Generator<OpenNode> {
  const count = headerField(record, HEADER.NODES)
  for (let index = 0; index < count; index++) {
    const { view, at, live, deleted, bytes } = cursor.read(record, index)
    const masterFields = index === count - 1 ? masterOf(record) : ''
    yield { firstId: readId(view, at), lastId: readId(view, at + NODE.LAST_ID), live, deleted, bytes, masterFields }
  }
}

/** Counts an entry that is about to be appended. Parameters as for countEntry(). */
export function countAppended(
  record: PackedRecord,
  id: StreamId,
  pairs: number,
  fields: Buffer,
  from: number,
  limits: NodeLimits,
): void {
  record.willChange()
  const count = headerField(record, HEADER.NODES)
  if (count > 0 && !isOpen(record)) reopen(record, count - 1)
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
  record.bytes[record.at + HEADER.OPEN] = 1
}

export function closeNode(record: PackedRecord): void {
  setMaster(record, '')
  record.bytes[record.at + HEADER.OPEN] = 0
}

/** Counts the removal of the live entry `id` (XDEL): the node of the last one goes. */
export function countRemoved(record: PackedRecord, id: StreamId): void {
  record.willChange()
  const index = nodesUpTo(record, id) - 1
  if (cursor.read(record, index).live === 1) return removeNodes(record, index, index + 1)
  countDeleted(cursor, 1)
  cursor.write()
}

/** Which whole nodes `trim` removes; the open one counts as closed. */
export function planTrim(record: PackedRecord, trim: Trim): TrimPlan {
  const plan: TrimPlan = { closedNodes: 0, openNode: false, entries: 0 }
  const length = headerField(record, HEADER.LENGTH)
  for (const count = headerField(record, HEADER.NODES); plan.closedNodes < count; plan.closedNodes++) {
    const { view, at, live } = cursor.read(record, plan.closedNodes)
    const below = trim.by === 'minid' && compareWith(view, at + NODE.LAST_ID, trim.id) < 0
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
  while (cursor.read(record, 0).live < left) {
    left -= cursor.live
    removeNodes(record, 0, 1)
  }
  countDeleted(cursor, left)
  cursor.write()
}

/** The last ID becomes `id`. Nodes that begin above it are empty, and would come behind the entries to come. */
export function dropNodesAbove(record: PackedRecord, id: StreamId): void {
  removeNodes(record, nodesUpTo(record, id), headerField(record, HEADER.NODES))
}

function removeNodes(record: PackedRecord, from: number, to: number): void {
  if (from === to) return
  if (to === headerField(record, HEADER.NODES)) closeNode(record)
  record.splice(nodesOffset(record) + from * NODE.BYTES, (to - from) * NODE.BYTES, 0)
  addToField(record, HEADER.NODES, from - to)
}

function reopen(record: PackedRecord, index: number): void {
  const first = rankOf(record, readId(record.view, nodeAt(record, index)))
  const hasEntry = first < headerField(record, HEADER.LENGTH)
  setMaster(record, hasEntry ? fieldNamesOfEntry(record.bytes, record.at + entryOffset(record, first)) : '')
  record.bytes[record.at + HEADER.OPEN] = 1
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
  return rankAmong(record.view, nodeAt(record, 0), NODE.BYTES, headerField(record, HEADER.NODES), id, true)
}

function nodeAt(record: PackedRecord, index: number): number {
  return record.at + nodesOffset(record) + index * NODE.BYTES
}

function writeCounts(view: DataView, at: number, { live, deleted, bytes }: NodeCursor | OpenNode): void {
  view.setUint16(at + NODE.LIVE, live)
  view.setUint32(at + NODE.DELETED, deleted)
  view.setUint32(at + NODE.LISTPACK_BYTES, bytes)
}
