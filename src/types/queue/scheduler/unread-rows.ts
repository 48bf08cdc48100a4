// The rows of a backlog, by entry ID. A delivery neither searches nor changes a page: it appends a tombstone to a list
// in memory. A page is dropped whole once all its rows have one, and other pages lose theirs before the checkpoint.
//
// Invariants: (1) ranges ascend and do not overlap; (2) the rows of a range lie in dirty pages, and stay as they are
// until the range is closed.

import { assert } from '../../../base/assert.js'
import { compareIds, getId, idKey, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { StreamIdList } from '../../../base/stream-id-list.js'
import { TreeBuffer } from '../policy/tree-buffer.js'
import { keyOf } from './keys.js'
import type { Route, RoutedEntry } from './route.js'

/** Deleting so many rows of one page takes about as long as one write elsewhere. */
const TOMBSTONES_PER_WRITE = 32
/** An estimate of the memory for that many tombstones. */
const WRITE_BYTES = 1024

/** Consecutive rows, at most a page of them. */
interface RowRange {
  readonly firstId: StreamId
  readonly lastId: StreamId
  readonly rowCount: number
  /** In the order of their deliveries. */
  readonly tombstones: StreamIdList
}

export class UnreadRows extends TreeBuffer {
  #ranges: RowRange[] = []

  has(id: StreamId): boolean {
    return this.count > 0 && !this.#isRemoved(id) && this.tree.has(keyOf('', id))
  }

  get(id: StreamId): Route | undefined {
    return this.count === 0 || this.#isRemoved(id) ? undefined : this.tree.text(keyOf('', id))
  }

  /** The number of rows below `id`. */
  rank(id: StreamId): number {
    const index = this.#indexFor(id)
    let removed = this.#ranges.at(index)?.tombstones.countBelow(id) ?? 0
    for (let i = 0; i < index; i++) removed += this.#ranges[i].tombstones.count
    return this.tree.rank(keyOf('', id)) - removed
  }

  /** `rank` must be below `count`. */
  idAt(rank: number): StreamId {
    this.writeBack()
    return getId(this.tree.at(rank)!.key, 0)
  }

  /** Nothing may change during the iteration. */
  *from(start: StreamId): Generator<RoutedEntry, undefined> {
    for (const items = this.tree.cursor(keyOf('', start)); items.page !== undefined; items.next()) {
      const id = getId(items.page.bytes, items.page.keyStart(items.index))
      if (!this.#isRemoved(id)) yield { id, route: items.page.textAt(items.index) }
    }
  }

  set(id: StreamId, route: Route): void {
    const range = this.#rangeOf(id)
    if (range !== undefined) this.#close(range)
    this.tree.set(keyOf('', id), route)
  }

  /** As get(), and removes the row. A single removal opens no range, because its page may need only a delta. */
  take(id: StreamId): Route | undefined {
    if (this.#rangeOf(id) === undefined) return this.count === 0 ? undefined : this.tree.take(keyOf('', id))
    const route = this.get(id)
    if (route !== undefined) this.remove(id)
    return route
  }

  /** Removes a row that the caller knows to be there. */
  remove(id: StreamId): void {
    const hasRoom = this.mayDefer && this.hasMemory
    const range = this.#rangeOf(id) ?? (hasRoom ? this.#open(id) : undefined)
    if (range === undefined) return void this.tree.take(keyOf('', id))
    const needsRoom = range.tombstones.count % TOMBSTONES_PER_WRITE === 0
    this.tree.markOwnerDirty()
    if (needsRoom) this.charge(WRITE_BYTES, 1)
    range.tombstones.push(id)
    this.extraCount--
    if (range.tombstones.count === range.rowCount || (needsRoom && !hasRoom)) this.#close(range)
  }

  dropFirst(count: number): void {
    this.writeBack()
    this.tree.dropFirst(count)
  }

  #isRemoved(id: StreamId): boolean {
    return this.#rangeOf(id)?.tombstones.includes(id) === true
  }

  #rangeOf(id: StreamId): RowRange | undefined {
    const range = this.#ranges.at(this.#indexFor(id))
    return range !== undefined && compareIds(range.firstId, id) <= 0 ? range : undefined
  }

  /** The number of ranges that end below `id`. */
  #indexFor(id: StreamId): number {
    let [low, high] = [0, this.#ranges.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareIds(this.#ranges[middle].lastId, id) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Returns undefined if there is no such row. A page that has grown or was merged may have other ranges already. */
  #open(id: StreamId): RowRange | undefined {
    if (!this.tree.has(keyOf('', id))) return undefined
    const [ranges, index, page] = [this.#ranges, this.#indexFor(id), this.tree.markPageDirty(keyOf('', id))]
    const from = index === 0 ? 0 : page.lowerBound(keyOf('', nextId(ranges[index - 1].lastId)))
    const to = index === ranges.length ? page.count : page.lowerBound(keyOf('', ranges[index].firstId))
    assert(from < to, 'a row outside all ranges lies between two of them')
    const [firstId, lastId] = [from, to - 1].map(at => getId(page.bytes, page.keyStart(at)))
    ranges.splice(index, 0, { firstId, lastId, rowCount: to - from, tombstones: new StreamIdList() })
    return ranges[index]
  }

  #close(range: RowRange): void {
    const writes = Math.ceil(range.tombstones.count / TOMBSTONES_PER_WRITE)
    this.tree.catchUp(() => this.#deleteRows(range))
    this.#ranges.splice(this.#indexFor(range.lastId), 1)
    this.extraCount += range.tombstones.count
    this.charge(-writes * WRITE_BYTES, -writes)
  }

  #deleteRows({ firstId, lastId, rowCount, tombstones }: RowRange): void {
    if (tombstones.count === rowCount) this.tree.deleteRange(idKey(firstId), idKey(lastId), true)
    else this.tree.deleteEach(tombstones.count, i => keyOf('', tombstones.at(i)))
  }

  protected write(): void {
    for (const range of this.#ranges) this.#deleteRows(range)
  }

  protected forget(): void {
    this.#ranges = []
  }
}
