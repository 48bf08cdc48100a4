// A stream in pages: its entries, trimming and consumer groups. stream-record.ts holds what is stored.
// Invariants: (1) the macro nodes' live counts add up to the length; (2) every ID is <= lastId; (3) the metadata record
// is marked dirty before anything that it holds changes.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { CorruptionError, unlessCorrupt } from '../../base/errors.js'
import { compareIds, equalIds, ID_MAX, ID_MIN } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import type { ChunkPage } from '../../storage/btree/ordered-pages.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import { idKey, StoreObject, Table } from '../../storage/row.js'
import { PackedRecord } from '../../storage/packed/packed-record.js'
import type { Rows } from '../../storage/rows.js'
import { filledOrDropped, packedBytesMax } from '../key-value.js'
import type { TypeSpec } from '../key-value.js'
import { copyAtOnce } from './copy/stream-copy.js'
import { addCounts } from './count.js'
import type { Count } from './count.js'
import { extensionType } from './extension-type.js'
import type { LongRead } from '../long-read.js'
import type { EntryList, EntryRange, RangeOrder, VisitFound } from './entries/entry-reads.js'
import { fieldsOfEntry } from './entries/entry-run.js'
import type { EncodedEntries, EntryRun, WireSlice } from './entries/entry-run.js'
import { bytesOfFirst } from './entries/entry-sizes.js'
import { PagedRange } from './entries/paged-range.js'
import type { IdSource } from './id-source.js'
import type { RoundOfGroups } from './groups/dropped-references.js'
import type { ConsumerGroup } from './groups/group.js'
import type { GroupStream } from './groups/group-stream.js'
import { Groups } from './groups/groups.js'
import { copyToPages, copyToRecord, isSmall } from './packed/conversion.js'
import { HEADER } from './packed/layout.js'
import { checkPackedStream } from './packed/packed-check.js'
import { PackedStream } from './packed/packed-stream.js'
import { chunkCount } from './packed/sealed-section.js'
import type { StoredEntries, StreamValue } from './stream-value.js'
import { partialOf } from './trim/node-rules.js'
import type { MacroNode, NodeLimits } from './trim/node-rules.js'
import { capacityOf, GroupSums } from './stream-capacity.js'
import type { StreamCapacity } from './stream-capacity.js'
import { digestStream } from './stream-digest.js'
import { decodeMetadata } from './stream-metadata.js'
import type { OpenNode, StreamMetadata } from './stream-metadata.js'
import { StreamRecord } from './stream-record.js'
import { salvageStream } from './stream-repair.js'
import type { Trim } from './trim/trim.js'

/** Objects of a group that are dropped at once. */
const DROP_EFFORT_MAX = 200

export class Stream extends StreamRecord implements StreamValue, GroupStream {
  readonly type = 'stream'
  readonly encoding = 'stream'
  /** Set by whoever wants to learn of deletions. */
  deletions: { add(id: StreamId): void } | undefined
  /** Derived, never stored: the first entry's ID, once somebody asked. */
  readonly cachedFirstId: StreamId | undefined = undefined
  #usedGroups: Groups | undefined

  private constructor(rows: Rows, object: StoreObject, metadata: StreamMetadata | undefined) {
    super(rows, object, metadata)
    if (metadata !== undefined && metadata.groupCount > 0) this.#usedGroups = new Groups(this, metadata.groupCount)
  }

  /** A new, empty stream. */
  static create(rows: Rows): Stream {
    const stream = new Stream(rows, new StoreObject(rows.newId()), undefined)
    stream.object.isResident = true
    rows.markNew(stream)
    return stream
  }

  /** @throws CorruptionError when the metadata record is missing or corrupt */
  static load(rows: Rows, objectId: number): Stream {
    const what = `head of stream ${objectId}`
    const value = rows.read(Table.Metadata, idKey(objectId), 'pooled')
    if (value === undefined) throw new CorruptionError(`${what} is missing`)
    const metadata = decodeMetadata(value, what)
    const stream = new Stream(rows, new StoreObject(objectId), metadata)
    if (stream.length === metadata.length) {
      stream.onClean()
      return stream
    }
    stream.unload()
    throw new CorruptionError(`${what} and its entries disagree about the length`)
  }

  /** See LastId.following(). */
  idAt(nowMs: number): StreamId | undefined {
    return this.topId.following(nowMs)
  }

  /** Whether `id` is above lastId, without the object that lastId makes. */
  isAboveLast(id: StreamId): boolean {
    return this.topId.isBelow(id)
  }

  /** ID of the first live entry, 0-0 when empty. */
  get firstId(): StreamId {
    return ((this as Mutable<StreamValue>).cachedFirstId ??= this.entries.firstId() ?? ID_MIN)
  }

  /** Macro nodes, as XINFO's radix-tree-keys shows them. */
  get nodeCount(): number {
    return this.nodes.count
  }

  /**
   * Appends an entry. `fields[from, to)` is the RESP of its fields and values ('$1\r\nf\r\n$1\r\nv\r\n…'), copied.
   * @param pairs number of field-value pairs
   * The ID must be above lastId (asserted).
   */
  append(
    this: Mutable<Stream>,
    id: StreamId,
    pairs: number,
    fields: Buffer,
    from: number,
    to: number,
    limits: NodeLimits,
  ): void {
    assert(this.topId.isBelow(id), 'an ID is above the last one')
    this.entries.prepareAppend(to - from)
    this.nodes.prepareAppend(to - from, limits)
    this.markDirty()
    this.nodes.append(id, pairs, fields, from, limits, this.entries)
    this.rows.packed?.rewriteCredit.noteAdded(to - from)
    this.#addEntry(id, pairs, fields, from, to)
    this.entriesAdded = addCounts(this.entriesAdded, 1)
    this.extension?.onAppended()
  }

  preload(): void {
    this.entries.prepareAppend()
  }

  preloadDrop(): void {
    if (this.object.isResident || this.groupCount === 0 || this.groupCount > DROP_EFFORT_MAX) return
    const groups = this.groups()
    if (this.dropEffort <= DROP_EFFORT_MAX) this.rows.misses.gather(groups.length, i => void groups[i].consumers())
  }

  /** Reads what trim() will need once `added` more entries are there. */
  prepareTrim(trim: Trim, added: number): void {
    const length = this.length + added
    if (this.object.isResident || (trim.by === 'maxlen' && length <= trim.length)) return
    const plan = this.nodes.plan(trim, length)
    this.entries.prepareDropFirst(plan.entries + partialOf(trim, plan, { length, rank: id => this.rank(id) }))
  }

  /** The entries of the macro nodes that `trim` removes whole. */
  countInNodes(trim: Trim): number {
    return this.nodes.plan(trim, this.length).entries
  }

  /** Reads what deleting the entry will need. */
  preloadDelete(id: StreamId): void {
    if (compareIds(id, this.lastId) <= 0 && this.entries.prepareDelete(id)) this.nodes.closed?.preloadAt(id)
  }

  /** All macro nodes, ascending. The stream must not change meanwhile. */
  macroNodes(): Iterable<MacroNode> {
    return this.nodes.all()
  }

  get openNode(): OpenNode | undefined {
    return this.nodes.open
  }

  entriesToCopy(): StoredEntries {
    const { nodes } = this
    const runs = (): Iterable<EntryRun> => this.range(ID_MIN, ID_MAX, Infinity)
    return { runs, nodes: () => nodes.all(), isOpen: nodes.open !== undefined }
  }

  restoreEntries({ runs, nodes, isOpen }: StoredEntries): void {
    for (const run of runs()) this.addRun(run)
    this.markDirty()
    for (const node of nodes()) this.nodes.adopt(node)
    if (!isOpen) this.nodes.closeOpen()
  }

  /** Appends the entries of a chunk, as addRun() would, without reading them. */
  adoptChunk(this: Mutable<Stream>, chunk: ChunkPage<StreamId>): void {
    this.markDirty()
    if (this.length === 0) this.cachedFirstId = chunk.firstKey
    this.object.noteEviction()
    this.entries.adoptChunk(chunk)
  }

  /** Appends entries without their macro nodes and counters, which the caller restores afterwards. */
  addRun(run: EncodedEntries): void {
    const { bytes, count } = run
    for (let next = 0; next < count;) {
      // One entry opens a page if necessary, and those that fit after it are copied together.
      const first = next++
      const from = run.startOf(next)
      const { pairs, fieldsFrom } = fieldsOfEntry(bytes, run.startOf(first))
      this.#addEntry(run.idAt(first), pairs, bytes, fieldsFrom, from)
      const limit = from + this.entries.encodedRoom
      while (next < count && run.startOf(next + 1) <= limit) next++
      if (next === first + 1) continue
      this.entries.appendEncoded(bytes, from, run.startOf(next), next - first - 1)
      this.topId.set(run.idAt(next - 1))
    }
  }

  #addEntry(this: Mutable<Stream>, id: StreamId, pairs: number, fields: Buffer, from: number, to: number): void {
    assert(this.topId.isBelow(id), 'an ID is above the last one')
    this.markDirty()
    this.entries.append(id, pairs, fields, from, to)
    this.topId.set(id)
    if (this.cachedFirstId === ID_MIN) this.cachedFirstId = id
  }

  has(id: StreamId): boolean {
    return this.entries.has(id)
  }

  get(id: StreamId): WireSlice | undefined {
    // The cache learns of no trim.
    const cached = this.entries.cached(id)
    return cached !== undefined && compareIds(id, this.firstId) >= 0 ? cached : this.entries.get(id)
  }

  list(ids: readonly StreamId[]): EntryList {
    return this.entries.list(ids)
  }

  openList(ids: IdSource): LongRead<VisitFound> {
    return this.entries.openList(ids)
  }

  get mayBeCold(): boolean {
    return !this.object.isResident
  }

  /** Number of entries in [start, end]. O(log n). */
  countRange(start: StreamId, end: StreamId): number {
    return this.entries.countRange(start, end)
  }

  countAfter(id: StreamId): number {
    return compareIds(id, this.lastId) >= 0 ? 0 : this.entries.countAfter(id)
  }

  range(start: StreamId, end: StreamId, count: number, order: RangeOrder = 'forwards'): EntryRange<EntryRun> {
    return new PagedRange(this.entries, start, end, count, order)
  }

  /** Bytes of its entries. */
  get entryBytes(): number {
    return this.entries.bodyBytes
  }

  /** Number of entries below `id`. O(log n). */
  rank(id: StreamId): number {
    return this.entries.rank(id)
  }

  idAtRank(rank: number): StreamId {
    return this.entries.idAtRank(rank)
  }

  countCovering(bytes: number): number {
    return this.entries.countCovering(bytes)
  }

  bytesBefore(count: number): number {
    return bytesOfFirst(this.entries.tree, count)
  }

  idsIn(start: StreamId, end: StreamId, max: number): StreamId[] {
    return this.entries.idsIn(start, end, max)
  }

  bytesFrom(start: StreamId, max: number, backwards = false): number {
    const tail = backwards ? undefined : this.entries.tailFrom(start)
    if (tail === undefined) return this.entries.sizeFrom(start, max, Infinity, backwards).bytes
    const from = tail.lowerBound(start)
    const to = Math.min(from + max, tail.count)
    return to <= from ? 0 : tail.endOf(to - 1) - tail.offsetOf(from)
  }

  countFitting(start: StreamId, max: number, bytesMax: number, backwards = false, extraBytes = 0): number {
    if (max <= 1 || this.entryBytes + this.length * extraBytes <= bytesMax) return max
    if (!backwards && this.isCachedFrom(start)) return max
    const { entries, bytes } = this.entries.sizeFrom(start, max, bytesMax, backwards, extraBytes)
    return bytes > bytesMax ? entries : max
  }

  /** True only if the entries from `id` on need no read. */
  isCachedFrom(id: StreamId): boolean {
    return this.entries.tailFrom(id) !== undefined
  }

  /** False when there is no such entry. */
  delete(id: StreamId): boolean {
    return this.deleteAll([id])[0]
  }

  /** XDEL of `ids`, which ascend; whether each was there. Each page is rewritten once. */
  deleteAll(ids: readonly StreamId[]): boolean[] {
    const deleted: boolean[] = ids.map(() => false)
    for (let at = 0; at < ids.length && compareIds(ids[at], this.lastId) <= 0;) {
      if (this.entries.deleteUnread(ids[at])) {
        deleted[at] = true
        this.#noteDeleted(ids[at++])
        continue
      }
      for (const end = at + this.entries.deleteInPage(ids, at, deleted); at < end; at++)
        if (deleted[at]) this.#noteDeleted(ids[at])
    }
    return deleted
  }

  #noteDeleted(this: Mutable<Stream>, id: StreamId): void {
    this.nodes.remove(id)
    this.deletions?.add(id)
    if (this.watchers !== undefined) for (const watcher of this.watchers) watcher.deleted(id)
    if (this.cachedFirstId !== undefined && equalIds(id, this.cachedFirstId)) this.cachedFirstId = undefined
    if (compareIds(id, this.maxDeletedId) > 0) this.maxDeletedId = id
  }

  /** Returns the number of entries removed. */
  trim(this: Mutable<Stream>, trim: Trim): number {
    const { length } = this
    if (trim.by === 'maxlen' && length <= trim.length) return 0
    const plan = this.nodes.plan(trim, length)
    const partial = partialOf(trim, plan, this)
    const removed = plan.entries + partial
    if (removed === 0 && plan.closedNodes === 0 && !plan.openNode) return 0
    this.entries.prepareDropFirst(removed)
    this.markDirty()
    this.entries.dropFirst(removed)
    this.nodes.apply(plan, partial)
    if (removed > 0) this.cachedFirstId = undefined
    return removed
  }

  /** XSETID (checked by the caller). */
  setId(
    this: Mutable<Stream>,
    lastId: StreamId,
    entriesAdded: Count | undefined,
    maxDeletedId: StreamId | undefined,
  ): void {
    const { groupTable } = this
    const isLower = compareIds(lastId, this.lastId) < 0
    const lowersCount = entriesAdded !== undefined && entriesAdded < this.entriesAdded
    if (isLower || lowersCount) groupTable.open()
    this.markDirty()
    this.nodes.dropAbove(lastId)
    this.extension?.onReferencesAdded()
    if (isLower) {
      for (const watcher of this.watchers ?? []) watcher.rewound()
      this.catchUpGroups(Infinity)
      for (const group of groupTable.loaded()) group.idsMayComeAgain()
    }
    this.topId.set(lastId)
    if (entriesAdded !== undefined) {
      this.entriesAdded = entriesAdded
      const bound = (group: ConsumerGroup): void => group.boundPosition(entriesAdded)
      for (const group of groupTable.loaded()) bound(group)
      if (lowersCount) groupTable.visitWhere(figures => figures.mayBePast(Number(entriesAdded)), bound)
    }
    if (maxDeletedId !== undefined) this.maxDeletedId = maxDeletedId
  }

  /** For work over more groups than may be loaded at once. */
  get groupTable(): Groups {
    assert(!this.object.unloaded, 'an unloaded value is not read')
    return (this.#usedGroups ??= new Groups(this, 0))
  }

  get groupCount(): number {
    return this.#usedGroups?.size ?? 0
  }

  group(name: string): ConsumerGroup | undefined {
    return this.groupTable.get(name)
  }

  /** Names ascending by bytes. */
  groups(): readonly ConsumerGroup[] {
    return this.groupTable.all()
  }

  eachGroup(): Iterable<ConsumerGroup> {
    return this.groupTable.inOrder()
  }

  groupsToCopy(intactOnly = false): Iterable<ConsumerGroup> {
    return intactOnly ? this.groupTable.intact() : this.groupTable.toCopy()
  }

  /** See PartTable.lazily(). */
  eachGroupLazily(): Iterator<ConsumerGroup> {
    return this.groupTable.lazily()
  }

  /** Goes on with the round over its groups, for `max` of them: see DroppedReferences.goRound(). */
  catchUpGroups(max: number): void {
    const { groupTable } = this
    const groups: RoundOfGroups = {
      numbers: () => groupTable.numbersWhere(figures => figures.hasRecords),
      catchUp: number => void groupTable.visit(number, group => group.catchUp()),
    }
    this.dropped.goRound(groups, max, () => this.rows.markDirty(this))
  }

  /** `entriesRead` undefined = unknown (-1). The name must be new (asserted). */
  createGroup(name: string, lastDeliveredId: StreamId, entriesRead: Count | undefined): ConsumerGroup {
    this.markDirty()
    return this.groupTable.create(name, lastDeliveredId, entriesRead)
  }

  /**
   * False when there is no such group.
   * @param freeLazily frees a large group in the background; it gets the group inside a stream that has no key
   */
  destroyGroup(name: string, freeLazily: (rest: Stream) => void = rest => rest.drop()): boolean {
    const group = this.groupTable.get(name)
    if (group === undefined) return false
    this.markDirty()
    if (group.dropEffort <= DROP_EFFORT_MAX) {
      this.groupTable.destroy(group)
      return true
    }
    const rest = Stream.create(this.rows)
    // Removing comes first, so that a running checkpoint captures the group's record before its contents move.
    this.groupTable.remove(group)
    rest.groupTable.takeOver(group)
    freeLazily(rest)
    return true
  }

  get dropEffort(): number {
    return 1 + this.groupTable.dropEffort
  }

  dropSome(max: number): boolean {
    if (this.groupCount > 0) {
      this.markDirty()
      const done = unlessCorrupt(() => (this.groupTable.dropSome(max), true), false)
      if (done && this.groupCount > 0) return true
    }
    this.drop()
    return false
  }

  unload(): boolean {
    if (!this.object.tryUnload()) return false
    this.assertUnchangedIfClean()
    this.#usedGroups?.unload()
    this.releaseRecord()
    return true
  }

  drop(): void {
    if (this.groupCount > 0) unlessCorrupt(() => this.groupTable.drop(), undefined)
    this.dropRecord()
  }

  copy(): Stream {
    const make = (): Stream => Stream.create(this.rows)
    return filledOrDropped(this.rows, make, target => copyAtOnce(this, target))
  }

  packed(): PackedStream | undefined {
    return isSmall(this) ? copyToRecord(this, newPacked(this.rows)) : undefined
  }

  /** What is kept for replay, and what for deliveries: two budgets that grow apart. */
  capacity(): StreamCapacity {
    const groups = new GroupSums()
    this.groupTable.countPending()
    this.groupTable.eachFigures(one => groups.add(one.consumerCount, one.pendingAtMost, one.memoryUsage()))
    return capacityOf(this, this.entries.residentBytes(), groups)
  }

  memoryUsage(): number {
    return this.recordMemoryUsage() + (this.#usedGroups?.memoryUsage() ?? 0)
  }

  salvaged(step: () => void): Stream {
    const target = Stream.create(this.rows)
    target.sourceCompression = this.compression
    salvageStream(this, this.entries.intact(), target, step)
    return target
  }

  check(inspection: Inspection): void {
    const { entries } = this
    inspection.owns(this.object.id)
    // The nodes of an unfinished copy need not match its entries.
    const isComparable = entries.check(inspection, this.lastId) && !inspection.beingDropped
    this.nodes.check(inspection, isComparable ? entries : undefined)
    if (this.isExtended) extensionType().check(inspection, this)
    inspection.attempt(() => {
      for (const group of this.eachGroup()) group.check(inspection)
    })
    inspection.attempt(() => {
      for (const { size, number } of this.idempotence.producers()) {
        if (size === 0) inspection.foundRecoverable(`producer ${number} has lost its idempotent IDs; no entry is lost`)
      }
    })
  }

  digest(feed: (bytes: Uint8Array) => void, nowMs = 0): void {
    digestStream(this, feed, nowMs)
  }
}

function promote(packed: PackedStream): Stream {
  return copyToPages(packed, Stream.create(packed.rows))
}

function newPacked(rows: Rows): PackedStream {
  return new PackedStream(rows, PackedStream.emptyRecord(), promote)
}

/** A new, empty stream in the form that has room for an entry or a group of about `bytes`. */
export function createStream(rows: Rows, bytes = 0): StreamValue {
  return HEADER.BYTES + bytes <= packedBytesMax(rows) ? newPacked(rows) : Stream.create(rows)
}

/** From the bytes of a record that comes from elsewhere. @throws CorruptionError */
export function packedStreamOf(rows: Rows, bytes: Buffer): PackedStream {
  const record = PackedRecord.copyOf(bytes)
  checkPackedStream(record)
  if (chunkCount(record) > 0) throw new CorruptionError('packed stream refers to the chunks of another store')
  return new PackedStream(rows, record, promote)
}

export const streamType: TypeSpec = {
  name: 'stream',
  code: 6,
  load: (rows, objectId) => Stream.load(rows, objectId),
  unpack: (rows, record) => new PackedStream(rows, record, promote),
}
