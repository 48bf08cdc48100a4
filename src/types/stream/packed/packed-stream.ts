// A stream with its groups, consumers and pending entries in one record, and its older entries in chunks. It never
// changes form by itself: a command that may add to it calls makeRoom() first, and promotes it if there is none.

import { assert } from '../../../base/assert.js'
import { latin1Of } from '../../../base/copy-bytes.js'
import { unlessCorrupt } from '../../../base/errors.js'
import { compareIds, equalIds, ID_MIN, idOf, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { chunkReaderOf } from '../../../storage/chunks.js'
import type { ChunkReader } from '../../../storage/chunks.js'
import { NO_CELL } from '../../../storage/packed/cell-arena.js'
import { PackedRecord } from '../../../storage/packed/packed-record.js'
import type { Rows } from '../../../storage/rows.js'
import { PACKED_VALUE_BYTES } from '../../collection-value.js'
import { packedBound } from '../../key-value.js'
import type { KeyValue } from '../../key-value.js'
import { addCounts } from '../count.js'
import type { Count } from '../count.js'
import { eachEntry } from '../entries/entry-run.js'
import type { WireSlice } from '../entries/entry-run.js'
import { extensionType } from '../extension-type.js'
import type { PackedExtension } from '../extension.js'
import { capacityOf, GroupSums } from '../stream-capacity.js'
import type { StreamCapacity } from '../stream-capacity.js'
import { digestStream } from '../stream-digest.js'
import type { StoredEntries, StreamGroup, StreamValue } from '../stream-value.js'
import { partialOf } from '../trim/node-rules.js'
import type { MacroNode, NodeLimits } from '../trim/node-rules.js'
import type { Trim } from '../trim/trim.js'
import { findGroup } from './group-cursor.js'
import type { GroupsParent } from './group-cursor.js'
import {
  addToField,
  compareWith,
  GROUP,
  groupsOffset,
  hasSection,
  hasWindow,
  HEADER,
  headerField,
  PACKED_STREAM_VERSION,
  readCount,
  readId,
  writeCount,
  writeId,
} from './layout.js'
import { checkChunks, checkPackedStream, checkRun } from './packed-check.js'
import {
  ABSENT,
  bytesBefore,
  entryCount,
  findEntry,
  idAtRank,
  prepareRemoval,
  rankOf,
  removeEntries,
  runOf,
  sliceOf,
} from './packed-entries.js'
import { PackedGroup } from './packed-group.js'
import { PackedIdempotence } from './packed-idempotence.js'
import {
  addNode,
  applyTrim,
  closeNode,
  countAppended,
  countRemoved,
  dropNodesAbove,
  forgetRemovedNames,
  isOpen,
  nodeCount,
  nodesOf,
  planTrim,
  reopenBytes,
} from './packed-nodes.js'
import {
  chunkSpans,
  compactFirstChunk,
  deadBytes,
  deleteChunks,
  duplicateChunks,
  preloadSealed,
} from './sealed-entries.js'
import { chunkCount } from './sealed-section.js'
import { appendEntry, entriesFit, sealIfDue, TAIL_ENTRIES_MAX } from './sealing.js'
import { tailBytes } from './tail-entries.js'
import type { LongRead } from '../../long-read.js'
import type { EntryList, EntryRange, RangeOrder, VisitFound } from '../entries/entry-reads.js'
import type { IdSource } from '../id-source.js'
import { openPackedList, PackedList, PackedRange } from './packed-reads.js'

/** Beyond these, searches and moves in one record would cost more than pages do. */
export const PACKED_LIMITS = { groups: 32, consumers: 128, pending: 512, entriesAndPending: 960 } as const
const TWO_32 = 4294967296

/** Makes the paged form, which in turn makes this one. */
export type Promote = (stream: PackedStream) => StreamValue

export class PackedStream implements StreamValue, GroupsParent {
  generation = 0
  readonly #promote: Promote
  /** The groups that were looked up, so that each has one cursor. */
  #firstGroup: PackedGroup | undefined = undefined
  #otherGroups: Map<string, PackedGroup> | undefined = undefined
  #extension: PackedExtension<StreamGroup> | undefined = undefined
  #chunks: ChunkReader | undefined = undefined
  #idempotence: PackedIdempotence | undefined = undefined
  /** The PackedBound.command for which makeRoom() was last true. */
  #hadRoomIn: number

  constructor(
    readonly rows: Rows,
    readonly record: PackedRecord,
    promote: Promote,
  ) {
    this.#promote = promote
    // Whoever makes a new stream has chosen its form for what it adds.
    this.#hadRoomIn = record.cell === NO_CELL ? packedBound(rows).command : 0
  }

  static emptyRecord(): PackedRecord {
    const record = PackedRecord.scratch(HEADER.BYTES)
    for (let offset = 0; offset < HEADER.BYTES; offset += 4) record.view.setInt32(record.at + offset, 0)
    record.bytes[record.at + HEADER.VERSION] = PACKED_STREAM_VERSION
    return record
  }

  get type(): 'stream' {
    return 'stream'
  }

  get encoding(): string {
    return 'stream'
  }

  get object(): undefined {
    return undefined
  }

  get isExtended(): boolean {
    return hasSection(this.record)
  }

  get extension(): PackedExtension<StreamGroup> | undefined {
    if (this.#extension?.isStale === true) this.#extension = undefined
    return hasSection(this.record) ? (this.#extension ??= extensionType().openPacked(this)) : undefined
  }

  get usesIdempotence(): boolean {
    return hasWindow(this.record)
  }

  get idempotence(): PackedIdempotence {
    return (this.#idempotence ??= new PackedIdempotence(this.record))
  }

  get length(): number {
    return entryCount(this.record)
  }

  get hasChunks(): boolean {
    return chunkCount(this.record) > 0
  }

  get chunks(): ChunkReader {
    return (this.#chunks ??= chunkReaderOf(this.rows))
  }

  get entryBytes(): number {
    return bytesBefore(this.record, this.length)
  }

  get nodeCount(): number {
    return nodeCount(this.record)
  }

  get groupCount(): number {
    return headerField(this.record, HEADER.GROUPS)
  }

  get firstId(): StreamId {
    return this.length === 0 ? ID_MIN : idAtRank(this.record, 0)
  }

  get lastId(): StreamId {
    return readId(this.record.view, this.record.at + HEADER.LAST_ID)
  }

  get maxDeletedId(): StreamId {
    return readId(this.record.view, this.record.at + HEADER.MAX_DELETED_ID)
  }

  get entriesAdded(): Count {
    return readCount(this.record.view, this.record.at + HEADER.ENTRIES_ADDED)
  }

  /** Prepares for a command that adds an entry, a group or a consumer of about `bytes`. False if it needs pages. */
  makeRoom(bytes: number): boolean {
    const { record } = this
    const bound = packedBound(this.rows)
    const { length } = this
    // Each command may decode the whole index of a group.
    if (length >= TAIL_ENTRIES_MAX && this.isExtended && this.groups().some(group => group.isIndexed)) return false
    sealIfDue(this, bytes)
    if (!entriesFit(record, bytes + reopenBytes(record), bound.bytes)) return false
    if (this.groupCount >= PACKED_LIMITS.groups) return false
    const { view } = record
    let consumers = 0
    let pending = 0
    const end = record.at + record.length
    for (let at = record.at + groupsOffset(record); at < end; at += view.getUint16(at + GROUP.GROUP_BYTES)) {
      consumers += view.getUint16(at + GROUP.CONSUMERS)
      pending += view.getUint16(at + GROUP.PENDING)
    }
    if (consumers >= PACKED_LIMITS.consumers || pending >= PACKED_LIMITS.pending) return false
    if (length + pending >= PACKED_LIMITS.entriesAndPending) return false
    this.#hadRoomIn = bound.command
    return true
  }

  assertRoom(): void {
    const hasAsked = this.#hadRoomIn === packedBound(this.rows).command
    assert(hasAsked || this.record.cell === NO_CELL, 'a command that adds to a packed stream calls withRoom() first')
  }

  idAt(nowMs: number): StreamId | undefined {
    const { lastId } = this
    // A double rounds what is above 2^53, but never below it.
    return nowMs > lastId.msHi * TWO_32 + lastId.msLo ? idOf(nowMs) : nextId(lastId)
  }

  append(id: StreamId, pairs: number, fields: Buffer, from: number, to: number, limits: NodeLimits): void {
    const { record } = this
    assert(compareWith(record.view, record.at + HEADER.LAST_ID, id) < 0, 'an ID is above the last one')
    this.assertRoom()
    countAppended(this, id, pairs, fields, from, limits)
    appendEntry(this, id, pairs, fields, from, to)
    this.rows.packed?.rewriteCredit.noteAdded(to - from)
    writeId(record.view, record.at + HEADER.LAST_ID, id)
    writeCount(record.view, record.at + HEADER.ENTRIES_ADDED, addCounts(this.entriesAdded, 1))
  }

  deleteAll(ids: readonly StreamId[]): boolean[] {
    const { record } = this
    const deleted = ids.map((id, i) => this.has(id) && (i === 0 || !equalIds(id, ids[i - 1])))
    for (const { from, to } of prepareRemoval(this, ids).reverse()) {
      const id = idAtRank(record, to - 1)
      this.#remove(from, to)
      if (compareIds(id, this.maxDeletedId) > 0) writeId(record.view, record.at + HEADER.MAX_DELETED_ID, id)
    }
    return deleted
  }

  #remove(from: number, to: number): void {
    for (let rank = from; rank < to; rank++) countRemoved(this.record, idAtRank(this.record, rank))
    removeEntries(this, from, to)
  }

  trim(trim: Trim): number {
    if (trim.by === 'maxlen' && this.length <= trim.length) return 0
    const plan = planTrim(this.record, trim)
    const partial = partialOf(trim, plan, this)
    if (plan.closedNodes === 0 && partial === 0) return 0
    removeEntries(this, 0, plan.entries + partial)
    applyTrim(this.record, plan, partial)
    return plan.entries + partial
  }

  setId(lastId: StreamId, entriesAdded: Count | undefined, maxDeletedId: StreamId | undefined): void {
    const { record } = this
    record.willChange()
    dropNodesAbove(record, lastId)
    writeId(record.view, record.at + HEADER.LAST_ID, lastId)
    if (maxDeletedId !== undefined) writeId(record.view, record.at + HEADER.MAX_DELETED_ID, maxDeletedId)
    if (entriesAdded === undefined) return
    writeCount(record.view, record.at + HEADER.ENTRIES_ADDED, entriesAdded)
    for (const group of this.groups()) group.boundPosition(entriesAdded)
  }

  has(id: StreamId): boolean {
    return findEntry(this.record, id) !== ABSENT
  }

  get(id: StreamId): WireSlice | undefined {
    const rank = findEntry(this.record, id)
    return rank === ABSENT ? undefined : sliceOf(this, rank, rank + 1)
  }

  rank(id: StreamId): number {
    return rankOf(this.record, id)
  }

  idAtRank(rank: number): StreamId {
    return idAtRank(this.record, rank)
  }

  countCovering(bytes: number): number {
    let count = 0
    while (count < this.length && bytesBefore(this.record, count) < bytes) count++
    return count
  }

  bytesBefore(count: number): number {
    return bytesBefore(this.record, count)
  }

  bytesFrom(start: StreamId, max: number, backwards = false): number {
    const at = rankOf(this.record, start, backwards)
    const end = backwards ? Math.max(at - max, 0) : Math.min(at + max, this.length)
    return Math.abs(bytesBefore(this.record, end) - bytesBefore(this.record, at))
  }

  /** All its entries together are small, so their mean is good enough. */
  countFitting(_start: StreamId, max: number, bytesMax: number, _backwards = false, extraBytes = 0): number {
    const entryBytes = this.entryBytes + this.length * extraBytes
    return entryBytes <= bytesMax ? max : Math.min(max, Math.floor((bytesMax * this.length) / entryBytes) + 1)
  }

  countRange(start: StreamId, end: StreamId): number {
    return Math.max(rankOf(this.record, end, true) - this.rank(start), 0)
  }

  countAfter(id: StreamId): number {
    return this.length - rankOf(this.record, id, true)
  }

  range(start: StreamId, end: StreamId, count: number, order: RangeOrder = 'forwards'): EntryRange {
    return new PackedRange(this, start, end, count, order)
  }

  list(ids: readonly StreamId[]): EntryList {
    return new PackedList(this, ids)
  }

  openList(source: IdSource): LongRead<VisitFound> {
    return openPackedList(this, source)
  }

  get mayBeCold(): boolean {
    return this.hasChunks
  }

  idsIn(start: StreamId, end: StreamId, max: number): StreamId[] {
    const from = this.rank(start)
    return Array.from({ length: Math.min(this.countRange(start, end), max) }, (_, i) => idAtRank(this.record, from + i))
  }

  macroNodes(): Iterable<MacroNode> {
    return nodesOf(this.record)
  }

  entriesToCopy(): StoredEntries {
    const { record, length } = this
    const runs: StoredEntries['runs'] = () => (length === 0 ? [] : [runOf(this, 0, length)])
    return { runs, nodes: () => nodesOf(record), isOpen: isOpen(record) }
  }

  restoreEntries(entries: StoredEntries): void {
    const { record } = this
    this.assertRoom()
    for (const run of entries.runs()) {
      eachEntry(run, (id, pairs, fields, from, to) => appendEntry(this, id, pairs, fields, from, to))
    }
    for (const node of entries.nodes()) addNode(record, node)
    if (!entries.isOpen) closeNode(record)
  }

  capacity(): StreamCapacity {
    const cached = chunkSpans(this.record).filter(({ id }) => this.rows.packed?.chunks.has(id) === true)
    const groups = new GroupSums()
    for (const group of this.groups()) groups.add(group.consumerCount, group.pendingCount, group.memoryUsage())
    return capacityOf(
      this,
      cached.reduce((all, { liveBytes }) => all + liveBytes, tailBytes(this.record)),
      groups,
    )
  }

  group(name: string): PackedGroup | undefined {
    const known = this.#firstGroup?.name === name ? this.#firstGroup : this.#otherGroups?.get(name)
    if (known !== undefined) return known
    const offset = findGroup(this.record, name)
    return offset < 0 ? undefined : this.#remember(new PackedGroup(this, name, offset))
  }

  groups(): PackedGroup[] {
    const { bytes, view, at: start, length } = this.record
    const groups: PackedGroup[] = []
    for (
      let at = start + groupsOffset(this.record);
      at < start + length;
      at += view.getUint16(at + GROUP.GROUP_BYTES)
    ) {
      groups.push(
        this.group(latin1Of(bytes, at + GROUP.NAME, at + GROUP.NAME + view.getUint16(at + GROUP.NAME_BYTES)))!,
      )
    }
    return groups
  }

  eachGroupLazily(): Iterator<PackedGroup> {
    return this.groups().values()
  }

  eachGroup(): PackedGroup[] {
    return this.groups()
  }

  groupsToCopy(): PackedGroup[] {
    return this.groups()
  }

  createGroup(name: string, lastDeliveredId: StreamId, entriesRead: Count | undefined): PackedGroup {
    const offset = findGroup(this.record, name)
    assert(offset < 0, 'the group is new')
    this.assertRoom()
    const group = this.#remember(PackedGroup.insert(this, name, ~offset))
    group.setId(lastDeliveredId, entriesRead)
    return group
  }

  destroyGroup(name: string): boolean {
    const { record } = this
    const group = this.group(name)
    if (group === undefined) return false
    record.splice(group.at - record.at, group.memoryUsage(), 0)
    addToField(record, HEADER.GROUPS, -1)
    this.generation++
    this.extension?.onGroupDestroyed(name)
    if (group === this.#firstGroup) this.#firstGroup = undefined
    else this.#otherGroups?.delete(name)
    return true
  }

  paged(): KeyValue {
    return this.#promote(this)
  }

  copy(): PackedStream {
    const copy = this.detached()
    duplicateChunks(copy)
    return copy
  }

  /** A cursor over a copy of the record, which refers to the same chunks. @param chunks reads them in its own way */
  detached(chunks?: ChunkReader): PackedStream {
    const copy = new PackedStream(this.rows, this.record.copy(), this.#promote)
    copy.#chunks = chunks
    return copy
  }

  memoryUsage(): number {
    return PACKED_VALUE_BYTES + this.record.length + this.entryBytes - tailBytes(this.record)
  }

  digest(feed: (bytes: Uint8Array) => void, nowMs = 0): void {
    digestStream(this, feed, nowMs)
  }

  check(inspection: Inspection): void {
    inspection.attempt(() => {
      checkPackedStream(this.record)
      void this.extension
      checkChunks(this, inspection)
    })
  }

  preloadPurge(): void {
    if (deadBytes(this.record) > 0) preloadSealed(this, 0, 1)
  }

  purge(): undefined {
    forgetRemovedNames(this)
    if (deadBytes(this.record) > 0) compactFirstChunk(this)
  }

  /** The result is paged, and takes over the chunks that are intact. @throws CorruptionError for a corrupt record */
  salvaged(): KeyValue {
    checkPackedStream(this.record)
    const rest = this.detached()
    for (const { from, to } of chunkSpans(rest.record).reverse()) {
      if (!unlessCorrupt(() => (checkRun(runOf(rest, from, to)), true), false)) rest.#remove(from, to)
    }
    const stream = this.#promote(rest)
    if (stream.length < this.length) for (const group of stream.groups()) group.extension?.rebuild()
    return stream
  }

  unload(): boolean {
    return true
  }

  drop(): void {
    deleteChunks(this.rows, this.record)
  }

  #remember(group: PackedGroup): PackedGroup {
    if (this.#firstGroup === undefined) this.#firstGroup = group
    else (this.#otherGroups ??= new Map()).set(group.name, group)
    return group
  }
}
