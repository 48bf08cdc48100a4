// The macro nodes of a stream in pages; see node-rules.ts. The open node lives in the stream's metadata, and comes
// after all closed ones. Invariant: the live counts add up to the stream's length.

import { assert } from '../../../base/assert.js'
import { compareIdAt, compareIds, formatId, getId, ID_MAX, previousId, putId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { CLOSED_NODE, ClosedNodes } from './closed-nodes.js'
import type { Entries } from '../entries/entries.js'
import type { MetadataRow } from '../metadata-row.js'
import { LastId } from '../last-id.js'
import type { OpenNode, StreamMetadata } from '../stream-metadata.js'
import { countDeleted, countEntry, goesWhole, isFull } from './node-rules.js'
import type { MacroNode, NodeCounts, NodeLimits } from './node-rules.js'
import type { Trim, TrimPlan } from './trim.js'

/** The open node as it is kept. */
class GrowingNode extends LastId implements OpenNode {
  readonly first = new LastId()
  masterFields: string
  live: number
  deleted: number
  bytes: number

  constructor(node: OpenNode) {
    super()
    this.set(node.lastId)
    this.first.set(node.firstId)
    this.masterFields = node.masterFields
    this.live = node.live
    this.deleted = node.deleted
    this.bytes = node.bytes
  }

  get firstId(): StreamId {
    return this.first.get()
  }

  idBytes(id: StreamId): number {
    return this.first.packedBytesOf(id)
  }

  get lastId(): StreamId {
    return this.get()
  }
}

export class MacroNodes {
  open: GrowingNode | undefined
  /** Created when the first node closes: most streams have one node. */
  closed: ClosedNodes | undefined
  readonly #metadata: MetadataRow

  /** @throws CorruptionError */
  constructor(metadata: MetadataRow, stored?: Pick<StreamMetadata, 'closedRoot' | 'latestNodes' | 'openNode'>) {
    this.#metadata = metadata
    this.open = stored?.openNode && new GrowingNode(stored.openNode)
    if (stored?.closedRoot !== undefined || stored?.latestNodes !== undefined) {
      this.closed = new ClosedNodes(metadata, stored.closedRoot, stored.latestNodes)
    }
  }

  get count(): number {
    return (this.closed?.count ?? 0) + (this.open === undefined ? 0 : 1)
  }

  /** All nodes, ascending. A closed one has no field names. They must not change meanwhile. */
  *all(): Generator<OpenNode> {
    for (const page of this.closed?.pages() ?? []) for (let i = 0; i < page.count; i++) yield closedNodeAt(page, i, '')
    if (this.open !== undefined) yield this.open
  }

  /**
   * The IDs of the first `count` entries from `start` on, if each was always alone in its node. Only the last ID of
   * such a node is certain: a dump leaves deleted entries out, but keeps the first ID.
   */
  soleIds(start: StreamId, count: number): StreamId[] | undefined {
    const ids: StreamId[] = []
    const take = ({ lastId, live, deleted }: OpenNode): boolean => {
      if (live === 0 || compareIds(lastId, start) < 0) return true
      return live === 1 && deleted === 0 && ids.push(lastId) < count
    }
    const goesOn = this.closed?.everyFrom(start, (page, index) => take(closedNodeAt(page, index, ''))) !== false
    if (goesOn && this.open !== undefined) take(this.open)
    return ids.length === count ? ids : undefined
  }

  closeOpen(): void {
    if (this.open !== undefined) this.#close(this.open)
    this.open = undefined
  }

  /** The open node keeps the field names of its first entry. They go if its first live entry has others. */
  forgetRemovedNames(entries: Entries): void {
    const { open } = this
    if (!open?.masterFields || open.masterFields === entries.fieldNamesFrom(open.firstId)) return
    this.#metadata.markDirty()
    open.masterFields = ''
  }

  /** Goes on with a copy of `node`, whose entries are counted in it already. Its first ID is above all others. */
  adopt(node: OpenNode): void {
    this.closeOpen()
    this.open = new GrowingNode(node)
  }

  /** As KeyValue.check(). @param entries whole ones, whose numbers the counts must tell; undefined when they are not */
  check(inspection: Inspection, entries: Entries | undefined): void {
    if (this.closed?.check(inspection) === false || entries === undefined) return
    let before: MacroNode | undefined
    let sum = 0
    const compare = (node: MacroNode, end: StreamId | undefined): void => {
      sum += node.live
      const live = end === undefined ? 0 : entries.countRange(node.firstId, end)
      if (live === node.live) return
      inspection.found(`macro node ${formatId(node.firstId)} counts ${node.live} entries, and ${live} are there`)
    }
    for (const node of this.all()) {
      if (before !== undefined) compare(before, previousId(node.firstId))
      before = node
    }
    if (before !== undefined) compare(before, ID_MAX)
    if (sum !== entries.count) inspection.found(`the macro nodes count ${sum} entries, and ${entries.count} are there`)
  }

  /** As Entries.prepareAppend(), for an entry of `bytes` at most. */
  prepareAppend(bytes: number, limits: NodeLimits): void {
    if (this.open === undefined) this.closed?.lastPage()
    else if (isFull(this.open, bytes, limits)) this.closed?.prepareAdd()
  }

  /**
   * Counts an entry that is being appended: its `pairs` fields and values are RESP bulk strings from `from` on.
   * @param entries those before it
   */
  append(id: StreamId, pairs: number, fields: Buffer, from: number, limits: NodeLimits, entries: Entries): void {
    const open = (this.open ??= this.#reopen(entries))
    const begun = countEntry(open, id, pairs, fields, from, limits)
    if (begun !== undefined) this.adopt(begun)
    else open!.set(id)
  }

  /** Counts the removal of the live entry `id` (XDEL): the node of the last one goes. */
  remove(id: StreamId): void {
    const open = this.open
    if (open !== undefined && compareIds(id, open.firstId) >= 0) {
      if (open.live === 1) this.open = undefined
      else countDeleted(open, 1)
      return
    }
    assert(this.closed !== undefined, 'an entry without a macro node')
    this.closed.changeAt(id, (page, index) => {
      const at = page.payloadAt(index)
      if (page.bytes.readUInt32BE(at + CLOSED_NODE.LIVE) === 1) page.removeRange(index, index + 1)
      else countDeletedAt(page, index, 1)
    })
  }

  /** Which whole nodes `trim` removes from a stream of `length` entries. Reads counts only, changes nothing. */
  plan(trim: Trim, length: number): TrimPlan {
    const plan: TrimPlan = { closedNodes: 0, openNode: false, entries: 0 }
    if (this.closed?.everyPage(page => extendPlan(plan, page, trim, length)) === false) return plan
    const open = this.open
    if (open === undefined) return plan
    const below = trim.by === 'minid' && compareIds(open.lastId, trim.id) < 0
    if (!goesWhole(trim, length, plan.entries, open.live, below)) return plan
    plan.entries += open.live
    plan.openNode = true
    return plan
  }

  /**
   * Removes the nodes of `plan`, then counts `partial` entries as removed from the first of the others. They may span
   * several nodes: once the stream's last ID was lowered, a node can have a deleted last ID above its successors'.
   */
  apply(plan: TrimPlan, partial: number): void {
    const { closed } = this
    if (plan.closedNodes > 0) closed?.dropFirst(plan.closedNodes)
    if (plan.openNode) this.open = undefined
    let left = partial
    while (left > 0 && closed !== undefined && closed.count > 0) {
      closed.changeFirst((page, index) => {
        const entries = Math.min(left, page.bytes.readUInt32BE(page.payloadAt(index) + CLOSED_NODE.LIVE))
        countDeletedAt(page, index, entries)
        left -= entries
      })
      if (left > 0) closed.dropFirst(1)
    }
    if (left === 0) return
    assert(this.open !== undefined, 'entries to remove without a macro node')
    countDeleted(this.open, left)
  }

  /** The last ID becomes `id`. Nodes that begin above it are empty, and would come behind the entries to come. */
  dropAbove(id: StreamId): void {
    if (this.open !== undefined && compareIds(this.open.firstId, id) <= 0) return
    this.open = undefined
    const isAbove = (page?: RecordPage): boolean => page !== undefined && page.compareAt(page.count - 1, id) > 0
    while (isAbove(this.closed?.lastPage())) this.closed?.removeLast()
  }

  #close(open: OpenNode): void {
    this.closed ??= new ClosedNodes(this.#metadata)
    this.closed.add(open.firstId, (page, index) => {
      putId(page.bytes, page.payloadAt(index) + CLOSED_NODE.LAST_ID, open.lastId)
      putCounts(page, index, open)
    })
  }

  /** Takes the last closed node out of the others. */
  #reopen(entries: Entries): GrowingNode | undefined {
    const page = this.closed?.lastPage()
    if (page === undefined) return undefined
    const last = page.count - 1
    const open = closedNodeAt(page, last, entries.fieldNamesFrom(page.keyAt(last)))
    this.closed?.removeLast()
    return new GrowingNode(open)
  }
}

function closedNodeAt(page: RecordPage, index: number, masterFields: string): OpenNode {
  const at = page.payloadAt(index)
  return {
    firstId: page.keyAt(index),
    lastId: getId(page.bytes, at + CLOSED_NODE.LAST_ID),
    live: page.bytes.readUInt32BE(at + CLOSED_NODE.LIVE),
    deleted: page.bytes.readUInt32BE(at + CLOSED_NODE.DELETED),
    bytes: page.bytes.readUInt32BE(at + CLOSED_NODE.BYTES),
    masterFields,
  }
}

function putCounts(page: RecordPage, index: number, { live, deleted, bytes }: NodeCounts): void {
  const at = page.payloadAt(index)
  page.bytes.writeUInt32BE(live, at + CLOSED_NODE.LIVE)
  page.bytes.writeUInt32BE(deleted, at + CLOSED_NODE.DELETED)
  page.bytes.writeUInt32BE(bytes, at + CLOSED_NODE.BYTES)
}

function countDeletedAt(page: RecordPage, index: number, entries: number): void {
  const node = closedNodeAt(page, index, '')
  countDeleted(node, entries)
  putCounts(page, index, node)
}

/** Adds the nodes of `page` that `trim` removes whole; true when that is all of them. */
function extendPlan(plan: TrimPlan, page: RecordPage, trim: Trim, length: number): boolean {
  for (let i = 0; i < page.count; i++) {
    const at = page.payloadAt(i)
    const live = page.bytes.readUInt32BE(at + CLOSED_NODE.LIVE)
    const below = trim.by === 'minid' && compareIdAt(page.bytes, at + CLOSED_NODE.LAST_ID, trim.id) < 0
    if (!goesWhole(trim, length, plan.entries, live, below)) return false
    plan.entries += live
    plan.closedNodes++
  }
  return true
}
