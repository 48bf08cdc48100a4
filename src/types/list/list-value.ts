// A list: elements in an order that clients give.
// Its form changes in one direction only: packed while it is small, then a tree. OBJECT ENCODING does not show it.

import { CorruptionError } from '../../base/errors.js'
import type { Requests } from '../../storage/cache/requests.js'
import { PACKED_NAME_BYTES_MAX } from '../../storage/packed/block-format.js'
import type { PackedRecord } from '../../storage/packed/packed-record.js'
import type { Rows } from '../../storage/rows.js'
import { CollectionValue } from '../collection-value.js'
import type { TreeParent } from '../collection-value.js'
import { sizedBytes } from '../../storage/pages/length-prefix.js'
import { growthBytesMax } from '../key-value.js'
import type { TypeSpec } from '../key-value.js'
import { LIST_FORM } from './list-contents.js'
import type { ListContents, ChunkVisitor } from './list-contents.js'
import type { LongRead } from '../long-read.js'
import type { Poppable, RequestRelated } from '../pop-requests.js'
import { ListTree } from './list-tree.js'
import type { VisitElement } from './list-tree.js'
import { PackedList } from './packed-list.js'

export class ListValue extends CollectionValue<ListContents> implements Poppable {
  readonly type = 'list'

  /** A new, empty list, for a caller who adds to it at once. */
  static create(rows: Rows): ListValue {
    return new ListValue(rows).asNew(PackedList.empty())
  }

  get encoding(): string {
    return 'quicklist'
  }

  /** The element at `index` (0 to count - 1): bytes that never change. */
  at(index: number): Buffer {
    return this.contents.at(index)
  }

  get popsPerRead(): number {
    const { contents } = this
    return contents instanceof ListTree ? Math.ceil(contents.count / contents.pageCount) : contents.count
  }

  requestMembers(from: number, to: number, requests: Requests, related?: RequestRelated): void {
    if (this.mayHaveColdPages && !(this.contents as ListTree).requestRanks(from, to, requests)) return
    for (let i = from; related !== undefined && i < to; i++) {
      const element = this.at(i)
      if (element.length <= PACKED_NAME_BYTES_MAX) related(element.latin1Slice(), requests)
    }
  }

  pushLast(value: Buffer): void {
    this.insert(this.count, value)
  }

  /** Adds an element (copied) before the one at `index`; at the end when that is `count`. */
  insert(index: number, value: Buffer): void {
    const contents = this.contents
    this.willChange(contents, sizedBytes(value.length))
    const target = this.#withRoom(contents, value.length)
    target.insert(index, value)
    this.didChange(target)
  }

  /** Puts `value` (copied) in place of the element at `index`. */
  replace(index: number, value: Buffer): void {
    const contents = this.contents
    this.willChange(contents, sizedBytes(value.length))
    const target = this.#withRoom(contents, value.length)
    target.replace(index, value)
    this.didChange(target)
  }

  /** Removes elements [from, to). The caller removes the key of a list that becomes empty. */
  removeRange(from: number, to: number): void {
    if (from >= to) return
    const contents = this.contents
    this.willChange(contents)
    contents.removeRange(from, to)
    this.didChange(contents)
  }

  /** Shows elements [from, to) page by page, see ChunkVisitor; `backwards` begins with the last page. */
  visit(from: number, to: number, backwards: boolean, visitor: ChunkVisitor): void {
    this.contents.visit(from, to, backwards, visitor)
  }

  /** Elements [from, to), of which there are some, as they are now; undefined while the list is small. */
  longRead(from: number, to: number): LongRead<VisitElement> | undefined {
    const contents = this.contents
    return contents instanceof ListTree ? contents.longRead(from, to) : undefined
  }

  /** Visits elements [from, to), `backwards` the last one first. */
  each(visit: VisitElement, from = 0, to = this.count, backwards = false): void {
    this.visit(from, to, backwards, (page, first, end) => {
      if (backwards) for (let i = end - 1; i >= first; i--) visit(page.at(i))
      else for (let i = first; i < end; i++) visit(page.at(i))
    })
  }

  /** Gives `found` the index of each element of [from, to) that is `value`, until it says true. */
  eachEqual(value: Buffer, from: number, to: number, backwards: boolean, found: (index: number) => boolean): void {
    const step = backwards ? -1 : 1
    let index = backwards ? to - 1 : from
    this.visit(from, to, backwards, (page, first, end) => {
      for (let i = backwards ? end - 1 : first; i >= first && i < end; i += step, index += step) {
        if (page.is(i, value) && found(index)) return true
      }
      return false
    })
  }

  /** Index of the first element that is `value`, or -1. */
  indexOf(value: Buffer): number {
    let first = -1
    this.eachEqual(value, 0, this.count, false, index => (first = index) >= 0)
    return first
  }

  /** Removes the first `max` elements that are `value`, `backwards` the last ones; returns how many there were. */
  removeEqual(value: Buffer, max: number, backwards: boolean): number {
    const runs = this.#runsOf(value, max, backwards)
    let removed = 0
    // From the back to the front, so that the runs before stay where they are.
    for (let i = 0; i < runs.length; i += 2) {
      const at = backwards ? i : runs.length - 2 - i
      this.removeRange(runs[at], runs[at + 1])
      removed += runs[at + 1] - runs[at]
    }
    return removed
  }

  /** Where the first or last `max` elements are that are `value`: begin and end of each run, in the order met. */
  #runsOf(value: Buffer, max: number, backwards: boolean): number[] {
    const runs: number[] = []
    let left = max
    this.eachEqual(value, 0, this.count, backwards, at => {
      const open = runs.length - 2
      if (backwards && open >= 0 && runs[open] === at + 1) runs[open] = at
      else if (!backwards && open >= 0 && runs[open + 1] === at) runs[open + 1] = at + 1
      else runs.push(at, at + 1)
      return --left === 0
    })
    return runs
  }

  salvaged(step: () => void): ListValue | undefined {
    const contents = this.readableContents
    if (!(contents instanceof ListTree)) return undefined
    const twin = ListValue.create(this.rows)
    for (const page of contents.intactPages()) {
      for (let i = 0; i < page.count; i++) twin.pushLast(page.at(i))
      step()
    }
    return twin
  }

  digest(feed: (bytes: Uint8Array) => void): void {
    this.each(value => {
      feed(Buffer.from(`${value.length} `))
      feed(value)
    })
  }

  protected decode(form: number, bytes: Buffer, what: string): ListContents {
    if (form === LIST_FORM.packed) return PackedList.decode(bytes, what)
    if (form !== LIST_FORM.tree || this.object === undefined)
      throw new CorruptionError(`${what} has the unknown form ${form}`)
    return new ListTree(this.parent, bytes)
  }

  protected cursorOver(record: PackedRecord): ListContents {
    return new PackedList(record)
  }

  protected treesLike(_trees: ListContents, parent: TreeParent): ListContents {
    return new ListTree(parent)
  }

  /** `contents`, or the tree they must become to take an element of `length` bytes. */
  #withRoom(contents: ListContents, length: number): ListContents {
    if (!(contents instanceof PackedList) || contents.hasRoom(length, growthBytesMax(this.rows, 'list')))
      return contents
    const tree = new ListTree(this.parent)
    contents.visit(0, contents.count, false, (elements, from, to) => {
      for (let i = from; i < to; i++) tree.insert(i, elements.at(i))
    })
    return tree
  }
}

export const listType: TypeSpec = {
  name: 'list',
  code: 2,
  load: (rows, objectId) => new ListValue(rows).asStored(objectId),
  unpack: (rows, record) => new ListValue(rows).asPacked(record),
}
