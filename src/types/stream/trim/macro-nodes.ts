// Macro nodes: the nodes Redis would have packed a stream's entries into, as counts without the entries. They are the
// unit of an approximate trim, so their boundaries are exactly those of Redis 7.0, deletes and CONFIG SET included.
// Used by: stream. Uses: closed-nodes; the open node lives in the stream's head.
// Invariants: (1) every live entry belongs to the last node whose first ID is <= its own; (2) the live counts add up to
// the stream's length; (3) the open node comes after all closed ones. A node may have no live entry: an exact trim by
// ID leaves it when the last entry it ever had was deleted but is not below the cut.
//
// When the open node loses its last entry, the one before takes the next entry, as in Redis, if there is room. Its
// master field names are then those of its first live entry: other than Redis' only if its first entry ever was deleted
// and had other names.

import { assert } from '../../../base/assert.js'
import { compareIdAt, compareIds, formatId, getId, ID_MAX, previousId, putId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { CLOSED_NODE, ClosedNodes } from './closed-nodes.js'
import {
  EntryMeasure,
  fieldNames,
  integerElementBytes,
  LISTPACK_BYTES_MAX,
  LISTPACK_EMPTY_BYTES,
  measureEntry,
} from './listpack-size.js'
import type { Entries } from '../entries/entries.js'
import type { HeadRow } from '../head-row.js'
import { LastId } from '../last-id.js'
import type { OpenNode, StreamHead } from '../stream-head.js'
import type { Trim, TrimPlan } from './trim.js'

export interface NodeLimits {
  /** stream-node-max-entries; 0 = no limit. */
  entriesMax: number
  /** stream-node-max-bytes; 0 = no limit. */
  bytesMax: number
}

/** A node as it is told to others. */
export interface MacroNode {
  /** Of the first entry ever in it. */
  readonly firstId: StreamId
  readonly live: number
  /** Field names of that entry as RESP bulk strings, in a latin1 string; undefined when they were not kept. */
  readonly masterFields: string | undefined
}

const measure = new EntryMeasure()
/** An entry's flags are one small integer. */
const FLAGS_BYTES = integerElementBytes(0)
/** Streams that were made alike share the text of their field names. */
let lastFields = ''

/** The open node as it is kept. */
class GrowingNode extends LastId implements OpenNode {
  readonly first = new LastId()
  readonly masterFields: string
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

  override prefetch(): number {
    return this.first.prefetch()
  }

  get lastId(): StreamId {
    return this.get()
  }
}

export class MacroNodes {
  open: GrowingNode | undefined
  /** Created when the first node closes: most streams have one node. */
  closed: ClosedNodes | undefined
  readonly #head: HeadRow

  /** @throws CorruptionError */
  constructor(head: HeadRow, stored?: Pick<StreamHead, 'closedRoot' | 'latestNodes' | 'openNode'>) {
    this.#head = head
    this.open = stored?.openNode && new GrowingNode(stored.openNode)
    if (stored?.closedRoot !== undefined || stored?.latestNodes !== undefined) {
      this.closed = new ClosedNodes(head, stored.closedRoot, stored.latestNodes)
    }
  }

  get count(): number {
    return (this.closed?.count ?? 0) + (this.open === undefined ? 0 : 1)
  }

  /** All nodes, ascending. They must not change meanwhile. */
  *all(): Generator<MacroNode> {
    for (const page of this.closed?.pages() ?? []) {
      for (let i = 0; i < page.count; i++) {
        const live = page.bytes.readUInt32BE(page.payloadAt(i) + CLOSED_NODE.LIVE)
        yield { firstId: page.keyAt(i), live, masterFields: undefined }
      }
    }
    if (this.open !== undefined) yield this.open
  }

  /** Goes on with a copy of `node`, whose entries are counted in it already. Its first ID is above all others. */
  adopt(node: OpenNode): void {
    if (this.open !== undefined) this.#close(this.open)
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

  copyFrom(source: MacroNodes): void {
    this.open = source.open && new GrowingNode(source.open)
    if (source.closed !== undefined) (this.closed = new ClosedNodes(this.#head)).copyFrom(source.closed)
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
    const master = open === undefined ? lastFields : open.masterFields
    measureEntry(measure, pairs, fields, from, master)
    if (open === undefined || isFull(open, measure.rawBytes, limits)) {
      lastFields = measure.sameFields ? master : fieldNames(pairs, fields, from)
      this.adopt(openNodeOf(id, pairs, lastFields))
      return
    }
    let elements = pairs + 3
    let bytes = FLAGS_BYTES + open.first.packedBytesOf(id) + measure.valueBytes
    if (!measure.sameFields) {
      elements += pairs + 1
      bytes += integerElementBytes(pairs) + measure.fieldBytes
    }
    bytes += integerElementBytes(elements)
    bytes += integerElementBytes(open.live + 1) - integerElementBytes(open.live)
    open.bytes += bytes
    open.live++
    open.set(id)
  }

  /** Counts the removal of the live entry `id` (XDEL): the node of the last one goes. */
  remove(id: StreamId): void {
    const open = this.open
    if (open !== undefined && compareIds(id, open.firstId) >= 0) {
      if (open.live === 1) this.open = undefined
      else markDeleted(open, 1)
      return
    }
    assert(this.closed !== undefined, 'an entry without a macro node')
    this.closed.changeAt(id, (page, index) => {
      const at = page.payloadAt(index)
      if (page.bytes.readUInt32BE(at + CLOSED_NODE.LIVE) === 1) page.removeRange(index, index + 1)
      else markDeletedAt(page.bytes, at, 1)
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

  /** Removes the nodes of `plan`, then counts `partial` entries as removed from the first of the others. */
  apply(plan: TrimPlan, partial: number): void {
    const { closed } = this
    if (plan.closedNodes > 0) closed?.dropFirst(plan.closedNodes)
    if (plan.openNode) this.open = undefined
    if (partial === 0) return
    if (closed !== undefined && closed.count > 0) {
      closed.changeFirst((page, index) => markDeletedAt(page.bytes, page.payloadAt(index), partial))
    } else {
      assert(this.open !== undefined, 'entries to remove without a macro node')
      markDeleted(this.open, partial)
    }
  }

  /** The last ID becomes `id`. Nodes that begin above it are empty, and would come behind the entries to come. */
  dropAbove(id: StreamId): void {
    if (this.open !== undefined && compareIds(this.open.firstId, id) <= 0) return
    this.open = undefined
    const isAbove = (page?: RecordPage): boolean => page !== undefined && page.compareAt(page.count - 1, id) > 0
    while (isAbove(this.closed?.lastPage())) this.closed?.removeLast()
  }

  #close(open: OpenNode): void {
    this.closed ??= new ClosedNodes(this.#head)
    this.closed.add(open.firstId, (page, index) => {
      const at = page.payloadAt(index)
      putId(page.bytes, at + CLOSED_NODE.LAST_ID, open.lastId)
      page.bytes.writeUInt32BE(open.live, at + CLOSED_NODE.LIVE)
      page.bytes.writeUInt32BE(open.deleted, at + CLOSED_NODE.DELETED)
      page.bytes.writeUInt32BE(open.bytes, at + CLOSED_NODE.BYTES)
    })
  }

  /** Takes the last closed node out of the others. */
  #reopen(entries: Entries): GrowingNode | undefined {
    const page = this.closed?.lastPage()
    if (page === undefined) return undefined
    const at = page.payloadAt(page.count - 1)
    const firstId = page.keyAt(page.count - 1)
    const open: OpenNode = {
      firstId,
      lastId: getId(page.bytes, at + CLOSED_NODE.LAST_ID),
      live: page.bytes.readUInt32BE(at + CLOSED_NODE.LIVE),
      deleted: page.bytes.readUInt32BE(at + CLOSED_NODE.DELETED),
      bytes: page.bytes.readUInt32BE(at + CLOSED_NODE.BYTES),
      masterFields: entries.fieldNamesFrom(firstId),
    }
    this.closed?.removeLast()
    return new GrowingNode(open)
  }
}

function isFull(open: OpenNode, rawBytes: number, limits: NodeLimits): boolean {
  const configured = limits.bytesMax
  const bytesMax = configured === 0 || configured > LISTPACK_BYTES_MAX ? LISTPACK_BYTES_MAX : configured
  if (open.bytes + rawBytes >= bytesMax) return true
  return limits.entriesMax > 0 && open.live + open.deleted >= limits.entriesMax
}

/** The node that begins with the entry in `measure`. */
function openNodeOf(id: StreamId, pairs: number, masterFields: string): OpenNode {
  const master = 2 * integerElementBytes(1) + integerElementBytes(pairs) + measure.fieldBytes + integerElementBytes(0)
  const entry = FLAGS_BYTES + 2 * integerElementBytes(0) + measure.valueBytes + integerElementBytes(pairs + 3)
  return {
    firstId: id,
    lastId: id,
    live: 1,
    deleted: 0,
    bytes: LISTPACK_EMPTY_BYTES + master + entry,
    masterFields,
  }
}

function markDeleted(open: OpenNode, entries: number): void {
  assert(open.live >= entries, 'no more entries are deleted than live in a node')
  open.bytes += deletionBytes(open.live, open.deleted, entries)
  open.live -= entries
  open.deleted += entries
}

function markDeletedAt(bytes: Buffer, at: number, entries: number): void {
  const live = bytes.readUInt32BE(at + CLOSED_NODE.LIVE)
  const deleted = bytes.readUInt32BE(at + CLOSED_NODE.DELETED)
  assert(live >= entries, 'no more entries are deleted than live in a node')
  const size = bytes.readUInt32BE(at + CLOSED_NODE.BYTES) + deletionBytes(live, deleted, entries)
  bytes.writeUInt32BE(live - entries, at + CLOSED_NODE.LIVE)
  bytes.writeUInt32BE(deleted + entries, at + CLOSED_NODE.DELETED)
  bytes.writeUInt32BE(size, at + CLOSED_NODE.BYTES)
}

/** Deleted entries stay in Redis' listpack; only the two counts at its head may change in size. */
function deletionBytes(live: number, deleted: number, entries: number): number {
  return (
    integerElementBytes(live - entries) -
    integerElementBytes(live) +
    integerElementBytes(deleted + entries) -
    integerElementBytes(deleted)
  )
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

/** Whether a trim that removed `removed` entries so far takes the next node, which has `live` entries, as a whole. */
function goesWhole(trim: Trim, length: number, removed: number, live: number, below: boolean): boolean {
  if (trim.by === 'maxlen' && length - removed <= trim.length) return false
  if (trim.limit > 0 && removed + live > trim.limit) return false
  return trim.by === 'maxlen' ? length - removed - live >= trim.length : below
}
