// Reads a snapshot of a long string, a chunk at a time, while the string changes. It borrows the chunks that are not
// stored. The others are fetched ahead from a view of the store, off the main thread, and bypass the page cache.
//
// Invariants: (1) the view has each chunk that is still to come and is not held; (2) after close() nothing is read.

import type { ReadCost } from '../../base/read-cost.js'
import { numberedKey, Table } from '../../storage/row.js'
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
  /** Undefined if the chunk is not in memory. */
  residentChunk(number: number): StringChunk | undefined
}

interface HeldChunk {
  readonly bytes: Buffer
  /** Until it changes: the chunk whose next checkpoint stores these bytes. */
  source: StringChunk | undefined
}

export class ChunksRead implements LongRead<(bytes: Buffer) => void> {
  readonly #live: LiveChunks
  #view: RowsView
  readonly #shape: StringShape
  readonly #from: number
  readonly #to: number
  readonly #held = new Map<number, HeldChunk>()
  /** Numbers of chunks: the next one, the end of those that were fetched, and the end of the read. */
  #next: number
  #fetched = 0
  #end: number
  #ready: Promise<void> | undefined

  /** Reads bytes [from, to) of a string. */
  constructor(live: LiveChunks, shape: StringShape, from: number, to: number) {
    this.#live = live
    this.#view = live.rows.view(shape.treeId)
    this.#shape = shape
    this.#from = from
    this.#to = to
    this.#next = Math.floor(from / shape.chunkBytes)
    this.#end = Math.ceil(to / shape.chunkBytes)
    for (let number = this.#next; number < this.#end; number++) {
      const source = live.residentChunk(number)
      if (source !== undefined && source.dirtyEpoch !== 0) this.#held.set(number, { bytes: source.lend(), source })
    }
  }

  get cost(): ReadCost {
    let [ownBytes, pinnedBytes] = [0, 0]
    for (const [number, { bytes }] of this.#held) {
      if (bytes.buffer === this.#live.residentChunk(number)?.content.buffer) pinnedBytes += bytes.length
      else ownBytes += bytes.length
    }
    return { ownBytes, pinnedBytes, diskBytes: this.#view.keptBytes }
  }

  get nextBytes(): number {
    return this.#shape.chunkBytes
  }

  fetch(): Promise<void> | undefined {
    if (this.#next < this.#fetched) return this.#ready
    this.#fetched = Math.min(this.#next + WINDOW_CHUNKS, this.#end)
    const keys: Buffer[] = []
    for (let number = this.#next; number < this.#fetched; number++)
      if (this.#inMemory(number) === undefined) keys.push(this.#keyOf(number))
    if (keys.length === 0) return undefined
    this.#ready = this.#view
      .fetch(keys.map(key => ({ table: Table.Pages, key, bytes: this.#shape.chunkBytes })))
      .then(() => void (this.#ready = undefined))
    return this.#ready
  }

  next(visit: (bytes: Buffer) => void): boolean {
    if (this.#next >= this.#end) return false
    const number = this.#next++
    const bytes = this.#inMemory(number) ?? this.#read(number)
    this.#held.delete(number)
    const begin = number * this.#shape.chunkBytes
    visit(bytes.subarray(Math.max(this.#from - begin, 0), Math.min(this.#to - begin, bytes.length)))
    return this.#next < this.#end
  }

  renew(bytesMax: number): void {
    const { isOutdated, changes } = this.#view
    if (this.#next >= this.#end || !isOutdated) return
    const lost: number[] = []
    for (let number = this.#next; number < this.#end; number++) {
      if (!changes.has(number)) continue
      const held = this.#held.get(number)
      if (held !== undefined) held.source = undefined
      else if (lost.push(number) * this.#shape.chunkBytes > bytesMax) return
    }
    for (const number of lost) this.#held.set(number, { bytes: this.#read(number), source: undefined })
    const view = this.#live.rows.view(this.#shape.treeId)
    this.#view.close()
    this.#view = view
    for (const [number, { source }] of this.#held) if (source?.dirtyEpoch === 0) this.#held.delete(number)
    this.#fetched = this.#next
  }

  close(): void {
    this.#end = 0
    this.#held.clear()
    this.#view.close()
  }

  #inMemory(number: number): Buffer | undefined {
    const held = this.#held.get(number)
    if (held !== undefined) return held.bytes
    const chunk = this.#live.residentChunk(number)
    return chunk !== undefined && this.#view.isUnchanged(chunk) && !this.#view.changes.has(number)
      ? chunk.lend()
      : undefined
  }

  #read(number: number): Buffer {
    return checkedChunk(this.#view.read(Table.Pages, this.#keyOf(number)), this.#shape, number)
  }

  #keyOf(number: number): Buffer {
    return numberedKey(this.#shape.treeId, number)
  }
}
