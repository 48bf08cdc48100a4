// The large form of a hash or set: ordered pages of items by (hash of the field, field). Every operation costs O(log
// n); what is resident are descriptors and the pages the cache keeps.

import { randomBytes } from 'node:crypto'
import { assert } from '../../base/assert.js'
import { CorruptionError } from '../../base/errors.js'
import { itemCodec } from '../../storage/pages/item-page.js'
import type { ItemPage } from '../../storage/pages/item-page.js'
import type { Inspection } from '../../storage/btree/inspection.js'
import { ItemPages } from '../../storage/btree/item-pages.js'
import type { PageNode, Position } from '../../storage/btree/ordered-pages.js'
import type { Requests } from '../../storage/cache/requests.js'
import { PAGE_KIND } from '../../storage/pages/page.js'
import { checkTree } from '../../storage/btree/tree-check.js'
import { intactPages } from '../../storage/btree/intact-pages.js'
import { purgeTree } from '../../storage/btree/tree-purge.js'
import type { Steps } from '../../base/steps.js'
import type { TreeParent, Trees } from '../collection-value.js'
import { TreeRead } from '../long-read.js'
import type { LongRead } from '../long-read.js'
import { copyPages } from '../stream/tree-copy.js'
import { fieldIn, FieldHash, HASH_BYTES, keyAtPlace, PLACE_END, placeOf, SEED_BYTES } from './field-hash.js'
import { FORM } from './fields.js'
import type { Content, Fields, TestField, VisitField } from './fields.js'

const CODEC = itemCodec(PAGE_KIND.fields)
/** Follows the seed of a clustered hash. No root begins with this byte. */
const CLUSTERED = Buffer.from([0x80])
const number = Buffer.alloc(8)

export class FieldTree implements Fields, Trees {
  readonly form = FORM.tree
  readonly #hash: FieldHash
  readonly #pages: ItemPages
  /** What was looked up last, and where it is: a change mostly follows a look-up. Void after every change. */
  #lastField: string | undefined
  /** Where that field is or belongs; no node if it would be the first, and index -1 if the page was not read. */
  #node: PageNode<Buffer, ItemPage> | undefined = undefined
  #index = 0
  #isPresent = false

  private constructor({ rows, object, markMetadataDirty }: TreeParent, hash: FieldHash, root?: Buffer) {
    this.#hash = hash
    this.#pages = new ItemPages(rows, object, CODEC, markMetadataDirty, root)
  }

  /** A new, empty tree. */
  static create(parent: TreeParent): FieldTree {
    return new FieldTree(parent, new FieldHash(randomBytes(SEED_BYTES), true))
  }

  /** @param bytes what encode() gave. @throws CorruptionError */
  static decode(parent: TreeParent, bytes: Buffer): FieldTree {
    if (bytes.length < SEED_BYTES) throw new CorruptionError(`head of object ${parent.object.id} is cut off`)
    const hash = new FieldHash(bytes.subarray(0, SEED_BYTES), bytes[SEED_BYTES] === CLUSTERED[0])
    return new FieldTree(parent, hash, bytes.subarray(hash.clustered ? SEED_BYTES + 1 : SEED_BYTES))
  }

  /** A new, empty tree that orders its fields as `other` does. */
  static like(other: FieldTree, parent: TreeParent): FieldTree {
    return new FieldTree(parent, new FieldHash(other.#hash.seed, other.#hash.clustered))
  }

  fillFrom(other: FieldTree): void {
    copyPages(CODEC, other.#pages, this.#pages)
  }

  get count(): number {
    return this.#pages.count
  }

  get memoryBytes(): number {
    return this.#pages.bodyBytes
  }

  get trees(): Trees {
    return this
  }

  get ids(): readonly number[] {
    return [this.#pages.treeId]
  }

  has(field: string): boolean {
    return this.#find(field) !== undefined
  }

  get(field: string): Buffer | undefined {
    const node = this.#find(field)
    return node === undefined ? undefined : this.#pages.page(node).valueAt(this.#index)
  }

  /** Requests the page that holds the field or would take it. */
  request(field: string, requests: Requests): void {
    // keyOf() reuses its buffer, which overwrites the key of the cached lookup.
    this.#lastField = undefined
    this.#pages.requestKey(this.#hash.keyOf(field), requests)
  }

  /** The value as a number, of a tree whose values putNumber() writes. */
  numberOf(field: string): number | undefined {
    const node = this.#find(field)
    return node === undefined ? undefined : this.#pages.page(node).numberAt(this.#index)
  }

  set(field: string, value: Content): boolean {
    const node = this.#find(field)
    if (node === undefined) {
      this.#insert(field, value)
      return true
    }
    // The same value again makes nothing dirty: a member added twice, say.
    if (!this.#pages.page(node).holds(this.#index, value)) {
      this.#lastField = undefined
      this.#pages.replaceAt(node, this.#index, value)
    }
    return false
  }

  /** As set(), of a number that numberOf() gives: eight bytes, big-endian, changed in place. */
  putNumber(field: string, value: number): void {
    const node = this.#find(field)
    number.writeDoubleBE(value)
    if (node === undefined) this.#insert(field, number)
    else this.#pages.replaceAt(node, this.#index, number, true)
  }

  delete(field: string): boolean {
    const node = this.#find(field)
    if (node === undefined) return false
    this.#lastField = undefined
    this.#pages.removeAt(node, this.#index)
    return true
  }

  /** The node that holds the field, at #index. */
  #find(field: string): PageNode<Buffer, ItemPage> | undefined {
    if (field !== this.#lastField) this.#locate(field)
    return this.#isPresent ? this.#node : undefined
  }

  #locate(field: string): void {
    // Reading a page may throw.
    this.#lastField = undefined
    const pages = this.#pages
    const key = this.#hash.keyOf(field)
    const node = pages.nodeFor(key)
    this.#node = undefined
    this.#isPresent = false
    if (node === undefined || pages.isBefore(key, node)) {
      // Callers rely on a lookup to meet corruption before they change anything.
      if (node !== undefined) pages.page(node)
    } else if (pages.lacks(node, key)) {
      this.#node = node
      this.#index = -1
    } else {
      const page = pages.page(node)
      const index = page.lowerBound(key)
      this.#node = node
      this.#index = index
      this.#isPresent = index < page.count && page.isAt(index, key)
    }
    this.#lastField = field
  }

  /** Inserts the field that #find() has just missed. */
  #insert(field: string, value: Content): void {
    this.#lastField = undefined
    const key = this.#hash.repeatKey(field)
    const node = this.#node
    this.#node = undefined
    if (node === undefined) this.#pages.insert(key, value)
    else this.#pages.insertInto(node, this.#index, key, value)
  }

  at(rank: number): string {
    const found = this.#pages.at(rank)
    assert(found !== undefined, 'a rank lies below the count')
    return fieldIn(this.#pages.page(found.node).keyAt(found.index))
  }

  some(test: TestField): boolean {
    for (let node = this.#pages.first(); node !== undefined; node = this.#pages.next(node)) {
      const page = this.#pages.page(node, Infinity)
      for (let i = 0; i < page.count; i++) if (test(fieldIn(page.keyAt(i)), page.valueAt(i)) === true) return true
    }
    return false
  }

  scan(cursor: number, count: number, visit: VisitField): number {
    if (cursor >= PLACE_END) return 0
    let at: Position<Buffer, ItemPage> | undefined = this.#pages.seek(keyAtPlace(cursor), count)
    let given = 0
    let last = -1
    while (at !== undefined) {
      const page: ItemPage = this.#pages.page(at.node)
      for (let i: number = at.index; i < page.count; i++) {
        const key = page.keyAt(i)
        const place = placeOf(key)
        // Fields that share a place are given together: a cursor cannot point between them.
        if (given >= count && place !== last) return place
        visit(fieldIn(key), page.valueAt(i))
        given++
        last = place
      }
      const next = this.#pages.next(at.node)
      if (next !== undefined && given >= count && !mayBeginAt(next.firstKey, last)) return last + 1
      at = next === undefined ? undefined : { node: next, index: 0 }
    }
    return 0
  }

  /** All fields as they are now, in the order of some(). */
  longRead(): LongRead<VisitField> {
    return new TreeRead(this.#pages.snapshot(0, this.count), showFields)
  }

  encode(): Buffer {
    const { seed, clustered } = this.#hash
    const root = this.#pages.encodeRoot()
    return Buffer.concat(clustered ? [seed, CLUSTERED, root] : [seed, root])
  }

  /** The pages leave the cache; the tree is not used afterwards. */
  release(): void {
    this.#pages.release()
  }

  /** Visits the fields on pages that can be read. */
  eachWhole(visit: (field: string, value: Buffer) => void): void {
    for (const page of intactPages(this.#pages)) showFields(page, 0, page.count, visit)
  }

  purge(): Steps {
    return purgeTree(() => {
      this.#lastField = undefined
      return this.#pages
    })
  }

  check(inspection: Inspection): boolean {
    this.#lastField = undefined
    return checkTree(this.#pages, inspection, {
      items: 'fields',
      each: (page, { what }) => {
        for (let i = 0; i < page.count; i++) {
          const key = page.keyAt(i)
          if (!key.equals(this.#hash.keyOf(fieldIn(key)))) inspection.found(`${what} has item ${i} at a wrong place`)
        }
      },
    })
  }
}

function showFields(page: ItemPage, from: number, to: number, visit: (field: string, value: Buffer) => void): void {
  for (let i = from; i < to; i++) visit(fieldIn(page.keyAt(i)), page.valueAt(i))
}

/**
 * A page behind place `last` may begin at that very place; its separator, a prefix of its first key, may be shorter.
 */
function mayBeginAt(separator: Buffer, last: number): boolean {
  const low = Buffer.alloc(HASH_BYTES)
  separator.copy(low)
  return placeOf(low) <= last
}
