// A dense off-heap array of fixed-size cells that grows and shrinks at its end, one chunk at a time. Only the first
// chunk is ever copied: it starts small and doubles, so that small databases stay small.

import { CHUNK_BYTES } from './directory-memory.js'
import type { DirectoryMemory } from './directory-memory.js'

const FIRST_CHUNK_BYTES = 128
/** An empty array keeps a chunk up to this size, so that a key that comes and goes allocates nothing. */
const RETAINED_BYTES_MAX = 1024

export class CellArray {
  length = 0
  readonly cellsPerChunk: number
  /** Cell i is in chunk floor(i / cellsPerChunk). */
  readonly chunks: DataView[] = []
  #capacity = 0
  readonly #memory: DirectoryMemory

  constructor(
    memory: DirectoryMemory,
    readonly cellBytes: number,
  ) {
    this.#memory = memory
    this.cellsPerChunk = Math.max(1, Math.floor(CHUNK_BYTES / cellBytes))
  }

  /** Whether the next push() allocates. */
  get isFull(): boolean {
    return this.length === this.#capacity
  }

  /** Appends a cell with arbitrary contents and returns its index. May replace the first chunk. */
  push(): number {
    if (this.isFull) this.#grow()
    this.#memory.usedBytes += this.cellBytes
    return this.length++
  }

  pop(): void {
    this.#memory.usedBytes -= this.cellBytes
    if (--this.length === 0) {
      if (this.#capacity * this.cellBytes > RETAINED_BYTES_MAX) this.clear()
    } else if (this.#capacity - this.length >= this.cellsPerChunk + (this.cellsPerChunk >>> 3)) {
      this.#memory.free(this.chunks.pop()!.buffer)
      this.#capacity -= this.cellsPerChunk
    }
  }

  clear(): void {
    this.#memory.usedBytes -= this.length * this.cellBytes
    for (const chunk of this.chunks.splice(0)) this.#memory.free(chunk.buffer)
    this.length = this.#capacity = 0
  }

  #grow(): void {
    const { cellBytes, cellsPerChunk, chunks } = this
    const cells = Math.min(cellsPerChunk, this.#capacity * 2 || Math.ceil(FIRST_CHUNK_BYTES / cellBytes))
    const buffer = this.#memory.allocate(cells * cellBytes)
    if (this.#capacity > 0 && this.#capacity < cellsPerChunk) {
      const smaller = chunks.pop()!.buffer
      new Uint8Array(buffer).set(new Uint8Array(smaller, 0, this.length * cellBytes))
      this.#memory.free(smaller)
      this.#capacity = 0
    }
    chunks.push(new DataView(buffer))
    this.#capacity += cells
  }
}
