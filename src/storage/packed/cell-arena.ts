// Off-heap memory for packed records: cells of a few dozen sizes, in chunks that each hold one size.
//
// Invariants: (1) the cells of a size that were handed out are the first ones of its chunks, and those freed since are
// on its free list; (2) a cell keeps its address until it is freed or compact() moves it; (3) the first word of a cell
// is 0 exactly while it is free.

import { assert } from '../../base/assert.js'
import { viewOf } from '../../base/copy-bytes.js'
import { LongList } from '../../base/long-list.js'

/** A chunk's number, and below it the offset in granules. Positive. */
export type Cell = number
export const NO_CELL: Cell = 0

export const CELL_BYTES_MAX = 64 * 1024
const CELL_BYTES_MIN = 48
const GRANULE_BITS = 4
const GRANULE_BYTES = 1 << GRANULE_BITS
const CHUNK_BITS = 14
const GRANULE_MASK = (1 << CHUNK_BITS) - 1
const CHUNK_BYTES = GRANULE_BYTES << CHUNK_BITS
const CHUNKS_MAX = 2 ** (31 - CHUNK_BITS)
/** What the addresses reach, less room for free cells. */
export const ARENA_BYTES_MAX = (CHUNKS_MAX * CHUNK_BYTES * 3) / 4
const SIZES_PER_DOUBLING = 6
/** Fresh memory costs a page fault for every 4 KiB. */
const SPARE_CHUNKS_MAX = 8
/** Free cells may take this much, and this share of the used ones, before they are compacted. */
const SLACK_BYTES = 1024 * 1024
const SLACK_SHARE = 1 / 16

/** The words of a free cell. */
const NEXT_FREE = 1
const PREVIOUS_FREE = 2

export class Chunk {
  readonly view: DataView
  readonly words: Int32Array
  size!: SizeClass

  constructor(readonly bytes: Buffer) {
    this.view = viewOf(bytes)
    this.words = new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / 4)
  }
}

class SizeClass {
  readonly cellsPerChunk: number
  readonly chunkIds: number[] = []
  /** Cells that were handed out, including those freed since. */
  end = 0
  firstFree = NO_CELL
  freeCount = 0

  constructor(readonly cellBytes: number) {
    this.cellsPerChunk = Math.floor(CHUNK_BYTES / cellBytes)
  }

  cellAt(index: number): Cell {
    const chunk = Math.floor(index / this.cellsPerChunk)
    const offset = (index - chunk * this.cellsPerChunk) * this.cellBytes
    return (this.chunkIds[chunk] << CHUNK_BITS) | (offset >>> GRANULE_BITS)
  }
}

const CELL_SIZES = cellSizes()
/** By granules: the index of the least size that holds them. */
const SIZE_OF = Uint8Array.from({ length: CELL_BYTES_MAX / GRANULE_BYTES + 1 }, (_, granules) =>
  CELL_SIZES.findIndex(bytes => bytes >= granules * GRANULE_BYTES),
)

function cellSizes(): number[] {
  const sizes = [CELL_BYTES_MIN]
  for (let bytes = CELL_BYTES_MIN; bytes < CELL_BYTES_MAX; sizes.push(bytes)) {
    const cellsPerChunk = Math.floor(
      CHUNK_BYTES / Math.max(bytes * 2 ** (1 / SIZES_PER_DOUBLING), bytes + GRANULE_BYTES),
    )
    // As large as leaves the least of a chunk unused.
    bytes = Math.min(Math.floor(CHUNK_BYTES / cellsPerChunk / GRANULE_BYTES) * GRANULE_BYTES, CELL_BYTES_MAX)
  }
  return sizes
}

/** Where a cell begins in the bytes of its chunk. */
export function byteOf(cell: Cell): number {
  return (cell & GRANULE_MASK) << GRANULE_BITS
}

/** Where a cell begins in the words of its chunk. */
export function wordOf(cell: Cell): number {
  return (cell & GRANULE_MASK) << (GRANULE_BITS - 2)
}

export class CellArena {
  /** Of the cells in use. */
  usedBytes = 0
  #freeBytes = 0
  /** By number. Number 0 is unused, so that no cell equals NO_CELL. */
  readonly #chunks: (Chunk | undefined)[] = [undefined]
  readonly #freeIds: number[] = []
  readonly #spares: Chunk[] = []
  /** Further chunks serve again until they are collected. New ones would bring the next full collection forward. */
  readonly #weakSpares = new LongList<WeakRef<Chunk>>()
  readonly #sizes = CELL_SIZES.map(bytes => new SizeClass(bytes))
  /** Where next() goes on. */
  #handSize = 0
  #handIndex = 0

  get allocatedBytes(): number {
    return (this.#chunks.length - 1 - this.#freeIds.length + this.#spares.length) * CHUNK_BYTES
  }

  get isFragmented(): boolean {
    return this.#freeBytes > SLACK_BYTES + this.usedBytes * SLACK_SHARE
  }

  chunkOf(cell: Cell): Chunk {
    return this.#chunks[cell >>> CHUNK_BITS]!
  }

  /** A cell of `bytes` or more, with arbitrary contents. The caller sets its first word. */
  allocate(bytes: number): Cell {
    assert(bytes <= CELL_BYTES_MAX, 'a record fits a cell')
    const size = this.#sizes[SIZE_OF[(bytes + GRANULE_BYTES - 1) >>> GRANULE_BITS]]
    let cell = size.firstFree
    if (cell !== NO_CELL) this.#unlink(size, cell)
    else {
      if (size.end === size.chunkIds.length * size.cellsPerChunk) this.#addChunk(size)
      cell = size.cellAt(size.end++)
    }
    this.usedBytes += size.cellBytes
    return cell
  }

  free(cell: Cell): void {
    const { words, size } = this.chunkOf(cell)
    const at = wordOf(cell)
    assert(words[at] !== 0, 'a cell is freed once')
    const next = size.firstFree
    words[at] = 0
    words[at + NEXT_FREE] = next
    words[at + PREVIOUS_FREE] = NO_CELL
    if (next !== NO_CELL) this.chunkOf(next).words[wordOf(next) + PREVIOUS_FREE] = cell
    size.firstFree = cell
    size.freeCount++
    this.usedBytes -= size.cellBytes
    this.#freeBytes += size.cellBytes
  }

  /** The cells in use, one after another and round and round. There must be one. */
  next(): Cell {
    assert(this.usedBytes > 0, 'a cell is in use')
    for (;;) {
      const size = this.#sizes[this.#handSize]
      if (this.#handIndex >= size.end) {
        this.#handSize = (this.#handSize + 1) % this.#sizes.length
        this.#handIndex = 0
        continue
      }
      const cell = size.cellAt(this.#handIndex++)
      if (this.chunkOf(cell).words[wordOf(cell)] !== 0) return cell
    }
  }

  /**
   * Fills about `bytes` of free cells with the last ones of their size, and releases the chunks that this empties.
   * @param onMoved called with the new address of each cell that has moved
   */
  compact(bytes: number, onMoved: (cell: Cell) => void): void {
    const wasted = (size: SizeClass): number => size.freeCount * size.cellBytes
    const size = this.#sizes.reduce((worst, other) => (wasted(other) > wasted(worst) ? other : worst))
    for (let left = bytes; left > 0 && size.freeCount > 0; left -= size.cellBytes) {
      const last = size.cellAt(--size.end)
      const source = this.chunkOf(last)
      const isFree = source.words[wordOf(last)] === 0
      const hole = isFree ? last : size.firstFree
      this.#unlink(size, hole)
      if (!isFree) {
        source.bytes.copy(this.chunkOf(hole).bytes, byteOf(hole), byteOf(last), byteOf(last) + size.cellBytes)
        onMoved(hole)
      }
      if (size.end % size.cellsPerChunk === 0) this.#releaseChunk(size)
    }
  }

  #unlink(size: SizeClass, cell: Cell): void {
    const { words } = this.chunkOf(cell)
    const next = words[wordOf(cell) + NEXT_FREE]
    const previous = words[wordOf(cell) + PREVIOUS_FREE]
    if (previous === NO_CELL) size.firstFree = next
    else this.chunkOf(previous).words[wordOf(previous) + NEXT_FREE] = next
    if (next !== NO_CELL) this.chunkOf(next).words[wordOf(next) + PREVIOUS_FREE] = previous
    size.freeCount--
    this.#freeBytes -= size.cellBytes
  }

  #addChunk(size: SizeClass): void {
    let chunk = this.#spares.pop()
    while (chunk === undefined && this.#weakSpares.length > 0) chunk = this.#weakSpares.pop()!.deref()
    chunk ??= new Chunk(Buffer.allocUnsafeSlow(CHUNK_BYTES))
    const id = this.#freeIds.pop() ?? this.#chunks.length
    assert(id < CHUNKS_MAX, 'the memory budget keeps the arena addressable')
    chunk.size = size
    this.#chunks[id] = chunk
    size.chunkIds.push(id)
  }

  #releaseChunk(size: SizeClass): void {
    const id = size.chunkIds.pop()!
    assert(size.end === size.chunkIds.length * size.cellsPerChunk, 'only an empty chunk is released')
    if (this.#spares.length < SPARE_CHUNKS_MAX) this.#spares.push(this.#chunks[id]!)
    else this.#weakSpares.push(new WeakRef(this.#chunks[id]!))
    this.#chunks[id] = undefined
    this.#freeIds.push(id)
  }
}
