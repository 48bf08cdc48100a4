// A consumer of a group: the Row with its times and the tree of the IDs it owns in the group's PEL.
// The group hands out each consumer number once, so the row's key never changes hands.
//
// Row in Table.Parts, key: group's object id, 'c', number in 4 bytes. Version 1; frozen: docs/format/stream.md.
// offset  size  field                          offset  size  field
//      0     1  version                            18     8  pending entries
//      1     1  1 when the active time is set      26     .  section: root of the IDs, empty when there is no tree
//      2     8  seen, Unix ms                       .     .  section: name
//     10     8  active, Unix ms

import { assert } from '../../../base/assert.js'
import { CorruptionError } from '../../../base/errors.js'
import { formatId, ID_MIN } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { checkTree } from '../../../storage/btree/tree-check.js'
import { treeIdOfRoot } from '../../../storage/btree/tree-root.js'
import { isUnloaded, markUnloaded, Row, StoreObject, Table } from '../../../storage/row.js'
import type { Rows } from '../../../storage/rows.js'
import { getCount, putCount } from '../count.js'
import { ownedCodec } from '../pel/pel-record.js'
import { PART, partKey, partNumberOf } from '../part-key.js'
import type { GroupConsumer } from '../pel/pending.js'
import type { RecentOwner } from '../pel/recent-deliveries.js'
import { checkVersion, copySection, joinSections, splitSections } from '../row-sections.js'

export const CONSUMER_VERSION = 1
export const CONSUMER = { VERSION: 0, HAS_ACTIVE: 1, SEEN: 2, ACTIVE: 10, PENDING: 18, SECTIONS: 26 } as const
const ROW_BYTES = 64
const NOTHING = Buffer.alloc(0)

/** Where the rows of a group's consumers live. */
export interface ConsumerParent {
  readonly rows: Rows
  /** The group's own object: it dies with the group. */
  readonly object: StoreObject
  /** Completes the trees of its consumers. A consumer that is only decoded has no recent deliveries. */
  writeBackRecent?(): void
}

/** What a consumer takes in memory beside its tree, as measured. */
export const CONSUMER_BYTES = 340

export class Consumer extends Row implements GroupConsumer, RecentOwner {
  recentCount = 0
  #seenMs: number
  #activeMs: number | undefined
  #owned: OrderedPages<StreamId, RecordPage> | undefined
  /** Of a tree that was not used since the row was read. */
  #root: Buffer | undefined
  #pendingStored = 0

  constructor(
    readonly parent: ConsumerParent,
    /** Within the group, from 1; 0 means no consumer. */
    readonly number: number,
    /** latin1. */
    readonly name: string,
    seenMs: number,
  ) {
    super()
    this.#seenMs = seenMs
    parent.rows.cache.heldBytes += CONSUMER_BYTES + name.length
  }

  override get partOf(): number {
    return this.parent.object.id
  }

  override get partNumber(): number {
    return this.number
  }

  /** It is deleted, or its group dropped. */
  release(): void {
    this.#owned?.release()
    this.parent.rows.cache.heldBytes -= CONSUMER_BYTES + this.name.length
  }

  /** False while it is dirty, which it is whenever its tree is. */
  unload(): boolean {
    if (this.dirtyEpoch !== 0) return false
    markUnloaded(this)
    this.release()
    return true
  }

  /** @throws CorruptionError */
  static decode(parent: ConsumerParent, key: Buffer, value: Buffer): Consumer {
    const what = `consumer row ${key.toString('hex')}`
    checkVersion(value, CONSUMER.SECTIONS, CONSUMER_VERSION, what)
    const [root, name] = splitSections(value, CONSUMER.SECTIONS, 2, what)
    const number = partNumberOf(key)
    const consumer = new Consumer(parent, number, name.toString('latin1'), Number(getCount(value, CONSUMER.SEEN)))
    if (value[CONSUMER.HAS_ACTIVE] === 1) consumer.#activeMs = Number(getCount(value, CONSUMER.ACTIVE))
    consumer.#pendingStored = Number(getCount(value, CONSUMER.PENDING))
    consumer.#root = copySection(root)
    return consumer
  }

  get table(): Table {
    return Table.Parts
  }

  get owner(): StoreObject {
    return this.parent.object
  }

  rowKey(): Buffer {
    return partKey(this.parent.object, PART.consumer, this.number)
  }

  encodeRow(): Buffer {
    assert(this.recentCount === 0, 'a stored consumer has all its entries in its tree')
    const fixed = Buffer.alloc(CONSUMER.SECTIONS)
    fixed[CONSUMER.VERSION] = CONSUMER_VERSION
    fixed[CONSUMER.HAS_ACTIVE] = this.#activeMs === undefined ? 0 : 1
    putCount(fixed, CONSUMER.SEEN, this.#seenMs)
    putCount(fixed, CONSUMER.ACTIVE, this.#activeMs ?? 0)
    putCount(fixed, CONSUMER.PENDING, this.pendingCount)
    const root = this.#owned?.encodeRoot() ?? this.#root ?? NOTHING
    return joinSections(fixed, [root, Buffer.from(this.name, 'latin1')])
  }

  rowBytes(): number {
    return ROW_BYTES + this.name.length
  }

  get pendingCount(): number {
    return (this.#owned?.count ?? this.#pendingStored) + this.recentCount
  }

  /** Last attempt to interact, Unix ms. */
  get seenMs(): number {
    return this.#seenMs
  }

  /** Last successful interaction, Unix ms; undefined = never. */
  get activeMs(): number | undefined {
    return this.#activeMs
  }

  setSeen(nowMs: number): void {
    if (this.#seenMs === nowMs) return
    this.parent.rows.markDirty(this)
    this.#seenMs = nowMs
  }

  setActive(nowMs: number): void {
    if (this.#activeMs === nowMs) return
    this.parent.rows.markDirty(this)
    this.#activeMs = nowMs
  }

  /**
   * The IDs of its pending entries.
   * @throws CorruptionError when the stored count is not theirs
   */
  owned(): OrderedPages<StreamId, RecordPage> {
    if (this.recentCount > 0) this.parent.writeBackRecent!()
    return this.ownedPages()
  }

  /** As owned(), without its recent deliveries. */
  ownedPages(): OrderedPages<StreamId, RecordPage> {
    assert(!isUnloaded(this), 'an unloaded consumer is not read')
    return (this.#owned ??= this.#open())
  }

  /** From `start` on. Reads no page of the group's tree. */
  *ownedIds(start = ID_MIN): Generator<StreamId> {
    const tree = this.owned()
    const position = tree.seek(start)
    for (let node = position?.node, i = position?.index ?? 0; node !== undefined; node = tree.next(node), i = 0) {
      for (const page = tree.page(node); i < page.count; i++) yield page.keyAt(i)
    }
  }

  /** The id of the tree of IDs; undefined while there is none. */
  treeId(): number | undefined {
    return this.#owned === undefined && this.#root === undefined ? undefined : this.owned().treeId
  }

  /** Takes the pages of its tree, which goes, out of the cache; the tree's id, undefined while there is none. */
  releaseTree(): number | undefined {
    if (this.#owned === undefined) return this.#root && treeIdOfRoot(this.#root)
    this.#owned.release()
    return this.#owned.treeId
  }

  /** Gives up the tree without a look at what is in it: the group's records go as well. */
  dropTree(): void {
    const { rows } = this.parent
    if (this.#owned !== undefined) this.#owned.clear()
    else if (this.#root !== undefined) {
      const id = treeIdOfRoot(this.#root)
      rows.markDirty(this)
      this.#root = undefined
      this.#pendingStored = 0
      rows.drop(new StoreObject(id), [id])
    }
  }

  /** Before it is deleted: its group will no longer know the tree, whose emptied pages may still be stored. */
  dropEmptiedTree(): void {
    this.#owned?.clear()
  }

  /** As KeyValue.check(), of what it owns; true when that is whole. */
  check(inspection: Inspection): boolean {
    let whole = true
    const items = `pending entries of consumer '${this.name}'`
    const read = inspection.attempt(() => {
      if (this.treeId() !== undefined) whole = checkTree(this.owned(), inspection, { items, show: formatId })
    })
    return read && whole
  }

  #open(): OrderedPages<StreamId, RecordPage> {
    const { rows, object } = this.parent
    const owned = new OrderedPages(rows, object, ownedCodec, () => rows.markDirty(this), this.#root)
    if (owned.count !== this.#pendingStored) {
      owned.release()
      throw new CorruptionError(
        `consumer ${this.number} of group ${object.id} does not own ${this.#pendingStored} entries`,
      )
    }
    this.#root = undefined
    return owned
  }
}
