// The stored state of a stream: its counters and the roots of its trees, as one record of the table Metadata.
// markDirty() must precede every change of what encodeRow() reads. Groups have records of their own.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import { unlessCorrupt } from '../../base/errors.js'
import { ID_MIN } from '../../base/stream-id.js'
import type { StreamId } from '../../base/stream-id.js'
import { crc32c } from '../../native/crc32c.js'
import type { Compression } from '../../native/row-codec.js'
import { purgeTree } from '../../storage/btree/tree-purge.js'
import { step } from '../../base/steps.js'
import type { Steps } from '../../base/steps.js'
import { verifiesCheckpoints } from '../../storage/checkpoint/snapshot-verifier.js'
import { idKey, Row, Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows } from '../../storage/rows.js'
import type { Count } from './count.js'
import { Entries } from './entries/entries.js'
import { extensionType } from './extension-type.js'
import type { PagedExtension } from './extension.js'
import { DroppedReferences, NOTHING_DROPPED } from './groups/dropped-references.js'
import type { MetadataRow } from './metadata-row.js'
import { Idempotence } from './idempotence.js'
import { LastId } from './last-id.js'
import { encodeMetadata } from './stream-metadata.js'
import type { StreamMetadata } from './stream-metadata.js'
import type { StreamValue } from './stream-value.js'
import { MacroNodes } from './trim/macro-nodes.js'

/** What a stream takes in memory beside its entries and their tree, as measured. */
const STREAM_BYTES = 900

const IS_VERIFYING = verifiesCheckpoints()
const cleanChecksums = new WeakMap<StreamRecord, number>()

/** Hears of the changes to a stream's entries that its state does not show afterwards. */
export interface RemovalWatcher {
  deleted(id: StreamId): void
  /** The last ID was lowered, so IDs may come again. */
  rewound(): void
}

export abstract class StreamRecord extends Row implements MetadataRow {
  extension: PagedExtension | undefined = undefined
  /** For a copy, whose extension follows its entries. Never stored. */
  sourceCompression: Compression | undefined = undefined
  readonly maxDeletedId: StreamId = ID_MIN
  readonly entriesAdded: Count = 0
  readonly entries: Entries
  protected readonly topId = new LastId()
  readonly nodes: MacroNodes
  watchers: Set<RemovalWatcher> | undefined = undefined
  #dropped: DroppedReferences | undefined
  /** Undefined while nobody asked for it: most streams go without. */
  #idempotence: Idempotence | undefined

  protected constructor(
    readonly rows: Rows,
    readonly object: StoreObject,
    metadata: StreamMetadata | undefined,
  ) {
    super()
    this.entries = new Entries(this, metadata?.entriesRoot)
    this.nodes = new MacroNodes(this, metadata)
    if (metadata?.idempotence !== undefined) this.#idempotence = this.#idempotenceOf(metadata.idempotence)
    if (metadata?.extension !== undefined) this.extension = extensionType().openPaged(this, metadata.extension)
    rows.cache.heldBytes += STREAM_BYTES
    if (metadata === undefined) return
    this.topId.set(metadata.lastId)
    this.maxDeletedId = metadata.maxDeletedId
    this.entriesAdded = metadata.entriesAdded
    if (metadata.dropped !== undefined)
      this.#dropped = DroppedReferences.decode(metadata.dropped, `stream ${object.id}`)
  }

  abstract get groupCount(): number
  get table(): Table {
    return Table.Metadata
  }

  get owner(): StoreObject {
    return this.object
  }

  override get compression(): Compression {
    return (this.extension === undefined ? this.sourceCompression : this.extension.compression) ?? 'lz4'
  }

  soleIds(start: StreamId, count: number): StreamId[] | undefined {
    return unlessCorrupt(() => this.nodes.soleIds(start, count), undefined)
  }

  rowKey(): Buffer {
    return idKey(this.object.id)
  }

  encodeRow(): Buffer {
    return this.#encode(this.extension?.encode())
  }

  #encode(extension: Buffer | undefined): Buffer {
    return encodeMetadata({
      length: this.length,
      lastId: this.lastId,
      maxDeletedId: this.maxDeletedId,
      entriesAdded: this.entriesAdded,
      groupCount: this.groupCount,
      entriesRoot: this.entries.encodeRoot(),
      closedRoot: this.nodes.closed?.encodeRoot(),
      latestNodes: this.nodes.closed?.encodeLatest(),
      openNode: this.nodes.open,
      idempotence: this.#idempotence?.encode(),
      dropped: this.#dropped?.encode(),
      extension,
    })
  }

  rowBytes(): number {
    return STREAM_BYTES
  }

  /** In verifying mode, remembers what is stored. The extension is left out, since it may change unmarked. */
  override onClean(): void {
    if (IS_VERIFYING) cleanChecksums.set(this, this.#checksum())
  }

  protected assertUnchangedIfClean(): void {
    const expected = IS_VERIFYING && this.dirtyEpoch === 0 ? cleanChecksums.get(this) : undefined
    assert(expected === undefined || expected === this.#checksum(), 'markDirty() precedes every change of a stream')
  }

  #checksum(): number {
    const bytes = this.#encode(undefined)
    return crc32c(bytes, 0, bytes.length)
  }

  markDirty(): void {
    this.assertUnchangedIfClean()
    this.rows.markDirty(this)
    this.extension?.noteWrite()
  }

  get isExtended(): boolean {
    return this.extension !== undefined
  }

  get length(): number {
    return this.entries.count
  }

  get lastId(): StreamId {
    return this.topId.get()
  }

  get idempotence(): Idempotence {
    return (this.#idempotence ??= this.#idempotenceOf(undefined))
  }

  #idempotenceOf(stored: Buffer | undefined): Idempotence {
    return new Idempotence(this.rows, this.object, () => this.markDirty(), stored)
  }

  /** Whether anything was ever set or noted about idempotence. */
  get usesIdempotence(): boolean {
    return this.#idempotence?.limits !== undefined
  }

  /** What groups have to catch up with. */
  get dropped(): DroppedReferences {
    return this.#dropped ?? NOTHING_DROPPED
  }

  /** Adds to `dropped`. */
  noteDropped(add: (dropped: DroppedReferences) => void): void {
    this.markDirty()
    add((this.#dropped ??= new DroppedReferences()))
  }

  /** Completes a copy that has the entries and the closed nodes of `source`. */
  copyCounters(this: Mutable<StreamRecord>, source: StreamRecord): void {
    this.markDirty()
    this.topId.set(source.lastId)
    this.entriesAdded = source.entriesAdded
    this.maxDeletedId = source.maxDeletedId
    if (source.nodes.open !== undefined) this.nodes.adopt(source.nodes.open)
  }

  /** See KeyValue.purge(). */
  *purge(this: StreamRecord & StreamValue): Steps {
    const { entries, nodes } = this
    yield* purgeTree(() => entries.tree)
    yield* step(() => nodes.forgetRemovedNames(entries))
    if (this.isExtended) yield* extensionType().purge(this)
  }

  /** Drops the record and its trees. It stays encodable, for a checkpoint that is running. */
  protected dropRecord(): void {
    const treeIds = [this.entries.treeId]
    if (this.nodes.closed?.treeId !== undefined) treeIds.push(this.nodes.closed.treeId)
    this.extension?.drop()
    this.entries.dropChunks()
    this.releaseRecord()
    this.rows.withdraw(this)
    this.rows.drop(this.object, treeIds)
  }

  protected releaseRecord(): void {
    this.rows.cache.heldBytes -= STREAM_BYTES
    this.entries.release()
    this.nodes.closed?.release()
    this.#idempotence?.release()
    this.extension?.release()
  }

  protected recordMemoryUsage(): number {
    const trees = this.entries.memoryUsage() + (this.nodes.closed?.bodyBytes ?? 0)
    return STREAM_BYTES + trees + (this.#idempotence?.memoryUsage() ?? 0) + (this.extension?.memoryUsage() ?? 0)
  }
}
