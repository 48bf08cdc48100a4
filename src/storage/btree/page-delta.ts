// The changes of one page since its own record was written, as a small record beside it. While a page has few of them,
// a checkpoint writes only this, and the page may leave memory at any time. Why: docs/internals/deltas.md.
//
// Invariants: (1) changes are only appended, so a view of them never changes; (2) applying them to a page that has
// them already changes nothing, since a failed checkpoint may write both; (3) it is in memory whenever its page is.

import { CorruptionError } from '../../base/errors.js'
import { PAGE_KIND } from '../pages/page.js'
import { decodePageRow, PageImage } from '../pages/page-row.js'
import { numberedKey, Row, Table } from '../row.js'
import type { StoreObject } from '../row.js'
import type { Evictable, PageCache } from '../rows.js'

/** With key, header and checksum it stays below the 2,016 bytes from which LMDB gives a value pages of its own. */
export const DELTA_BYTES_MAX = 1900
const CAPACITIES = [256, 768, DELTA_BYTES_MAX]
const OBJECT_BYTES = 350
const KEY_SUFFIX = Buffer.from([1])
const NO_BYTES = Buffer.alloc(0)

/** The node of its page. */
export interface DeltaHolder {
  readonly tree: { readonly id: number; readonly owner: StoreObject }
  readonly pageNo: number
  readonly resident: unknown
  readonly what: string
  delta: PageDelta | undefined
}

export class PageDelta extends Row implements Evictable {
  usedTick = 0
  cacheSlot = -1
  /** The changes are bytes[0, length). */
  bytes: Buffer
  length: number
  readonly #node: DeltaHolder

  constructor(node: DeltaHolder, changes: Buffer = NO_BYTES) {
    super()
    this.#node = node
    this.bytes = changes
    this.length = changes.length
  }

  get table(): Table {
    return Table.Pages
  }

  get owner(): StoreObject {
    return this.#node.tree.owner
  }

  override get isDelta(): boolean {
    return true
  }

  get cachedBytes(): number {
    return this.bytes.length + OBJECT_BYTES
  }

  get changes(): Buffer {
    return this.bytes.subarray(0, this.length)
  }

  /** Makes room for `bytes` more; whoever writes them raises `length`. */
  reserve(bytes: number, cache: PageCache): void {
    const needed = this.length + bytes
    const before = this.bytes
    if (needed <= before.length) return
    this.bytes = Buffer.allocUnsafeSlow(CAPACITIES.find(size => size >= needed) ?? 2 * needed)
    before.copy(this.bytes, 0, 0, this.length)
    cache.resized(this, this.bytes.length - before.length)
  }

  /** After touch(): the next checkpoint deletes its record. */
  remove(cache: PageCache): void {
    cache.forget(this)
    this.removed = true
    this.bytes = NO_BYTES
    this.length = 0
  }

  rowKey(): Buffer {
    return deltaKey(this.#node)
  }

  encodeRow(): Buffer {
    return this.imageRow().whole()
  }

  override imageRow(): PageImage {
    return new PageImage(PAGE_KIND.delta, 0, this.bytes, 0, this.length)
  }

  rowBytes(): number {
    return this.bytes.length
  }

  evict(): boolean {
    if (this.dirtyEpoch !== 0 || this.#node.resident !== undefined) return false
    this.#node.delta = undefined
    return true
  }
}

/** Right behind the key of the page, so that one read from the device mostly brings both. */
export function deltaKey({ tree, pageNo }: DeltaHolder): Buffer {
  return Buffer.concat([numberedKey(tree.id, pageNo), KEY_SUFFIX])
}

/** The changes in the record `value`. @param bytes what the descriptor says @throws CorruptionError */
export function decodeDelta(node: DeltaHolder, value: Buffer | undefined, bytes: number): Buffer {
  const what = `the delta of ${node.what}`
  const changes = decodePageRow(value, PAGE_KIND.delta, 0, what)
  if (changes.length === bytes) return changes
  throw new CorruptionError(`${what} has ${changes.length} bytes where ${bytes} are expected`)
}
