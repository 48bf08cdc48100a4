// Reads a snapshot of a long string, a chunk at a time, while the string changes. Resident chunks are borrowed. The
// others are fetched ahead from a view of the store, off the main thread, and bypass the page cache.
//
// Invariants: (1) chunks that were not in memory were clean, so the view has them; (2) after close() nothing is read.

import type { ReadCost } from '../../base/read-cost.js'
import { numberedKey, Table } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'
import type { Rows, RowsView } from '../../storage/rows.js'
import type { LongRead } from '../long-read.js'
import type { StringChunk } from './string-chunk.js'
import { checkedChunk } from './string-metadata.js'
import type { StringShape } from './string-metadata.js'

/** Chunks that are fetched at a time. */
const WINDOW_CHUNKS = 8

/** The string as it is now. */
export interface LiveChunks {
  readonly rows: Rows
  /** The read keeps the string loaded, because only the loaded string counts its changes. */
  readonly object: StoreObject
  stateOf(from: number, to: number): string
  /** Undefined if the chunk is not in memory. */
  residentChunk(number: number): StringChunk | undefined
}

export class ChunksRead implements LongRead<(bytes: Buffer) => void> {
  readonly #live: LiveChunks
  readonly #state: string
  #view: RowsView
  /** Of #held: whether the view has the same bytes. */
  readonly #isStored: boolean[] = []
  readonly #shape: StringShape
  readonly #from: number
  readonly #to: number
  /** Of each chunk from the first one read on, those lent. */
  readonly #held: (Buffer | undefined)[]
  readonly #first: number
  /** Of #held: what comes next, and up to where it was fetched. */
  #next = 0
  #fetched = 0
  #ready: Promise<void> | undefined
  #closed = false

  /** Reads bytes [from, to) of a string. */
  constructor(live: LiveChunks, shape: StringShape, from: number, to: number) {
    this.#live = live
    this.#state = live.stateOf(from, to)
    this.#view = live.rows.view()
    this.#shape = shape
    this.#from = from
    this.#to = to
    this.#first = Math.floor(from / shape.chunkBytes)
    const length = Math.ceil(to / shape.chunkBytes) - this.#first
    this.#held = Array.from({ length }, (_, i) => this.#borrow(i))
    live.object.pin(false)
  }

  get cost(): ReadCost {
    let ownBytes = 0
    for (let i = this.#next; i < this.#held.length; i++) {
      const bytes = this.#held[i]
      if (bytes === undefined || bytes.buffer === this.#live.residentChunk(this.#first + i)?.content.buffer) continue
      ownBytes += bytes.length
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

  /** Gives up the chunks that the store has too. A later view has more of them, unless the string has changed. */
  renew(): void {
    if (this.#closed) return
    const live = this.#live
    const isSame = live.object.droppedEpoch === 0 && live.stateOf(this.#from, this.#to) === this.#state
    if (isSame) {
      const old = this.#view
      this.#view = live.rows.view()
      old.close()
    }
    for (let i = this.#next; i < this.#held.length; i++) {
      if (isSame) this.#held[i] = this.#borrow(i)
      else if (this.#isStored[i]) this.#held[i] = undefined
    }
    this.#fetched = this.#next
  }

  #borrow(index: number): Buffer | undefined {
    const chunk = this.#live.residentChunk(this.#first + index)
    this.#isStored[index] = chunk === undefined || this.#view.isUnchanged(chunk)
    return chunk?.lend()
  }

  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#held.length = 0
    this.#view.close()
    this.#live.object.unpin(false)
  }

  #keyOf(index: number): Buffer {
    return numberedKey(this.#shape.treeId, this.#first + index)
  }
}
