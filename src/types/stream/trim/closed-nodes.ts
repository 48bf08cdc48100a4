// The closed macro nodes of a stream, as records in order: a tree, and behind it the latest few, which are part of the
// stream's metadata. So a stream of some hundred entries needs no tree, and that of a longer one is not read, changed
// and written for each node (docs/internals/storage.md#paged-streams).
//
// A page that is handed out is good until the next call.

import { assert } from '../../../base/assert.js'
import { CorruptionError } from '../../../base/errors.js'
import { formatId, ID_MAX, STREAM_ID_BYTES } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import type { Inspection } from '../../../storage/btree/inspection.js'
import { OrderedPages } from '../../../storage/btree/ordered-pages.js'
import type { Position } from '../../../storage/btree/ordered-pages.js'
import { PAGE_KIND } from '../../../storage/pages/page.js'
import { recordCodec } from '../../../storage/pages/record-page.js'
import type { RecordPage } from '../../../storage/pages/record-page.js'
import { checkTree } from '../../../storage/btree/tree-check.js'
import type { MetadataRow } from '../metadata-row.js'
import { dropFirstItems } from '../tree-truncate.js'

/** Payload of a closed node's record; its key is the ID of the node's first entry. */
export const CLOSED_NODE = { LAST_ID: 0, LIVE: 16, DELETED: 20, BYTES: 24, PAYLOAD_BYTES: 28 } as const
/** The metadata record is rewritten with all of these after each change. */
export const LATEST_NODES_MAX = 8
const RECORD_BYTES = STREAM_ID_BYTES + CLOSED_NODE.PAYLOAD_BYTES
/** Small pages: a checkpoint copies and writes a whole one for the few records that changed. */
const PAGE_RECORDS = 42
/** What the latest nodes take in memory, with their objects. */
const LATEST_BYTES = LATEST_NODES_MAX * RECORD_BYTES + 250
const codec = {
  ...recordCodec({ kind: PAGE_KIND.macroNodes, payloadBytes: CLOSED_NODE.PAYLOAD_BYTES, lasts: true }),
  bodyBytesMax: PAGE_RECORDS * RECORD_BYTES,
}

type Tree = OrderedPages<StreamId, RecordPage>
/** Changes or removes record `index`. */
type Change = (page: RecordPage, index: number) => void

export class ClosedNodes {
  readonly #metadata: MetadataRow
  readonly #latest = codec.empty()
  #tree: Tree | undefined

  /**
   * @param root, latest what encodeRoot() and encodeLatest() gave
   * @throws CorruptionError
   */
  constructor(metadata: MetadataRow, root?: Buffer, latest?: Buffer) {
    this.#metadata = metadata
    if (root !== undefined) this.#tree = this.#treeOf(root)
    if (latest !== undefined) this.#latest.absorb(decodeLatest(latest, metadata.object.id))
    metadata.rows.cache.heldBytes += LATEST_BYTES
  }

  get count(): number {
    return (this.#tree?.count ?? 0) + this.#latest.count
  }

  get treeId(): number | undefined {
    return this.#tree?.treeId
  }

  encodeRoot(): Buffer | undefined {
    return this.#tree?.encodeRoot()
  }

  /** Good until the next change. */
  encodeLatest(): Buffer | undefined {
    const { bytes, bodyBytes } = this.#latest
    return bodyBytes === 0 ? undefined : bytes.subarray(0, bodyBytes)
  }

  get bodyBytes(): number {
    return this.count * RECORD_BYTES
  }

  /** All records, ascending. They must not change meanwhile. */
  *pages(): Generator<RecordPage> {
    const tree = this.#tree
    if (tree !== undefined)
      for (let node = tree.first(); node !== undefined; node = tree.next(node)) yield tree.page(node)
    yield this.#latest
  }

  /** Visits pages() until `visit` returns false. A capped stream does so at each XADD, too often for a generator. */
  everyPage(visit: (page: RecordPage) => boolean): boolean {
    const tree = this.#tree
    if (tree !== undefined)
      for (let node = tree.first(); node !== undefined; node = tree.next(node))
        if (!visit(tree.page(node))) return false
    return visit(this.#latest)
  }

  /** Visits the records from the last one whose key is <= `id`, or from the first, until `visit` returns false. */
  everyFrom(id: StreamId, visit: (page: RecordPage, index: number) => boolean): boolean {
    const [tree, latest] = [this.#tree, this.#latest]
    if (tree !== undefined && (latest.count === 0 || latest.compareAt(0, id) > 0)) {
      const start = tree.seekLast(id)
      let index = start?.index ?? 0
      for (let node = start?.node ?? tree.first(); node !== undefined; node = tree.next(node), index = 0) {
        for (const page = tree.page(node); index < page.count; index++) if (!visit(page, index)) return false
      }
    }
    for (let index = 0; index < latest.count; index++) if (!visit(latest, index)) return false
    return true
  }

  /** The page that ends with the last record; undefined when there is none. */
  lastPage(): RecordPage | undefined {
    return this.#latest.count > 0 ? this.#latest : this.#lastOfTree()
  }

  #lastOfTree(): RecordPage | undefined {
    const node = this.#tree?.last()
    return node && this.#tree?.page(node)
  }

  /** Reads what add() will need, while a command can still come back for it or be refused. */
  prepareAdd(): void {
    if (this.#latest.count >= LATEST_NODES_MAX) this.#lastOfTree()
  }

  /** A record behind all others, whose payload `fill` writes. */
  add(firstId: StreamId, fill: Change): void {
    const latest = this.#latest
    this.#metadata.markDirty()
    if (latest.count >= LATEST_NODES_MAX) {
      const tree = (this.#tree ??= this.#treeOf(undefined))
      const node = tree.nodeForInsert(latest.keyAt(0))
      tree.page(node).absorb(latest)
      tree.changed(node)
      // Not removeRange(), which gives up the buffer.
      latest.count = 0
    }
    fill(latest, latest.insert(firstId))
  }

  /** Of the last record whose key is <= `id`; there is one (asserted). */
  changeAt(id: StreamId, change: Change): void {
    const latest = this.#latest
    const above = latest.lowerBound(id)
    const index = above < latest.count && latest.isAt(above, id) ? above : above - 1
    if (index >= 0) this.#changeLatest(index, change)
    else this.#changeTree(this.#tree?.seekLast(id), change)
  }

  /** Reads what changeAt() will need. */
  preloadAt(id: StreamId): void {
    if (this.#latest.lowerBound(id) === 0) this.#tree?.seekLast(id)
  }

  /** Of the first record; there is one. */
  changeFirst(change: Change): void {
    const node = this.#tree?.first()
    if (node === undefined) this.#changeLatest(0, change)
    else this.#changeTree({ node, index: 0 }, change)
  }

  #changeLatest(index: number, change: Change): void {
    this.#metadata.markDirty()
    change(this.#latest, index)
  }

  #changeTree(position: Position<StreamId, RecordPage> | undefined, change: Change): void {
    const tree = this.#tree
    assert(tree !== undefined && position !== undefined, 'an entry without a macro node')
    change(tree.willChange(position.node), position.index)
    tree.changed(position.node)
  }

  /** There is one. */
  removeLast(): void {
    this.changeAt(ID_MAX, (page, index) => page.removeRange(index, index + 1))
  }

  /** Removes the first `count` records; reads one page at most. */
  dropFirst(count: number): void {
    const tree = this.#tree
    const ofTree = Math.min(count, tree?.count ?? 0)
    if (tree !== undefined && ofTree > 0) dropFirstItems(tree, ofTree)
    this.#metadata.markDirty()
    this.#latest.removeRange(0, count - ofTree)
  }

  /** As KeyValue.check(); true when they are whole. */
  check(inspection: Inspection): boolean {
    return this.#tree === undefined || checkTree(this.#tree, inspection, { items: 'macro nodes', show: formatId })
  }

  /** Lets go of all pages in memory: the stream is being dropped. */
  release(): void {
    this.#tree?.release()
    this.#metadata.rows.cache.heldBytes -= LATEST_BYTES
  }

  #treeOf(root: Buffer | undefined): Tree {
    const metadata = this.#metadata
    return new OrderedPages(metadata.rows, metadata.object, codec, () => metadata.markDirty(), root)
  }
}

function decodeLatest(bytes: Buffer, streamId: number): RecordPage {
  try {
    return codec.decode(bytes, Math.floor(bytes.length / RECORD_BYTES))
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    throw new CorruptionError(`latest macro nodes of stream ${streamId}: ${error.message}`, { cause: error })
  }
}
