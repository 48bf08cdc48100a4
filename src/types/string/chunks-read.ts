// Reads a snapshot of a long string, a chunk at a time, while the string changes. Resident chunks are borrowed. The
// others are fetched ahead from a view of the store, off the main thread, and bypass the page cache.
//
// Invariants: (1) chunks that were not in memory were clean, so the view has them; (2) after close() nothing is read.

import type { ReadCost } from '../../base/read-cost.js'
import { numberedKey, Table } from '../../storage/row.js'
import type { RowsView } from '../../storage/rows.js'
import type { LongRead } from '../long-read.js'
import { checkedChunk } from './string-metadata.js'
import type { StringShape } from './string-metadata.js'

/** Chunks that are fetched at a time. */
const WINDOW_CHUNKS = 8

/** Whether the string itself still has these bytes of a chunk in memory. */
type IsShared = (number: number, bytes: Buffer) => boolean

export class ChunksRead implements LongRead<(bytes: Buffer) => void> {
  readonly #view: RowsView
  readonly #shape: StringShape
  readonly #from: number
  readonly #to: number
  /** Of each chunk from the first one read on, those lent. */
  readonly #held: (Buffer | undefined)[]
  readonly #first: number
  readonly #isShared: IsShared
  /** Of #held: what comes next, and up to where it was fetched. */
  #next = 0
  #fetched = 0
  #ready: Promise<void> | undefined
  #closed = false

  /**
   * Reads bytes [from, to) of a string.
   * @param view closed with the read
   * @param held the chunks of these bytes, undefined those that are to be read
   */
  constructor(
    view: RowsView,
    shape: StringShape,
    from: number,
    to: number,
    held: (Buffer | undefined)[],
    isShared: IsShared = () => false,
  ) {
    this.#view = view
    this.#shape = shape
    this.#from = from
    this.#to = to
    this.#first = Math.floor(from / shape.chunkBytes)
    this.#held = held
    this.#isShared = isShared
  }

  get cost(): ReadCost {
    let ownBytes = 0
    for (const [i, bytes] of this.#held.entries()) {
      if (bytes !== undefined && !this.#isShared(this.#first + i, bytes)) ownBytes += bytes.length
    }
    return { ownBytes, pinnedBytes: 0, diskBytes: this.#view.keptBytes }
  }

  fetch(): Promise<void> | undefined {
    if (this.#next < this.#fetched) return this.#ready
    const end = Math.min(this.#next + WINDOW_CHUNKS, this.#held.length)
    const keys: Buffer[] = []
    for (let i = this.#next; i < end; i++) if (this.#held[i] === undefined) keys.push(this.#keyOf(i))
    this.#fetched = end
    if (keys.length === 0) return undefined
    this.#ready = this.#view
      .fetch(keys.map(key => ({ table: Table.Pages, key, bytes: this.#shape.chunkBytes })))
      .then(() => void (this.#ready = undefined))
    return this.#ready
  }

  next(visit: (bytes: Buffer) => void): boolean {
    const index = this.#next
    if (index >= this.#held.length) return false
    const lent = this.#held[index]
    this.#held[index] = undefined
    this.#next++
    const number = this.#first + index
    const bytes = lent ?? checkedChunk(this.#view.read(Table.Pages, this.#keyOf(index)), this.#shape, number)
    const begin = number * this.#shape.chunkBytes
    visit(bytes.subarray(Math.max(this.#from - begin, 0), Math.min(this.#to - begin, bytes.length)))
    return this.#next < this.#held.length
  }

  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#held.length = 0
    this.#view.close()
  }

  #keyOf(index: number): Buffer {
    return numberedKey(this.#shape.treeId, this.#first + index)
  }
}
