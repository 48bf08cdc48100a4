// The chunks of stream entries that are in memory. They lie in cells of the arena, so they are counted, checkpointed
// and evicted together with packed records. Why: docs/internals/storage.md#chunks.
//
// Invariants: (1) a chunk grows only until the snapshot point of its checkpoint, and never changes otherwise; (2) the
// bytes of a cell are used only until the next call on this object.

import { assert } from '../../base/assert.js'
import { readChunk } from '../deltas/stored-chunk.js'
import type { BlockSource } from '../deltas/stored-delta.js'
import { byteOf, wordOf } from './cell-arena.js'
import type { Cell } from './cell-arena.js'
import { chunkIdIn, Header, HEADER_BYTES, REFERENCED } from './cell-header.js'
import type { PackedRecord } from './packed-record.js'
import type { PackedStore } from './packed-store.js'

/** One Map would grow in long pauses, and holds at most 2^24 items. */
const MAPS = 64
/** Nothing is evicted during a command, so beyond this much a tick keeps only the chunk that it read last. */
const READ_BYTES_PER_TICK = 16 << 20

export class ChunkCells {
  readonly #store: PackedStore
  readonly #cache: { readonly tick: number }
  readonly #maps = Array.from({ length: MAPS }, () => new Map<number, Cell>())
  #tick = 0
  #readBytes = 0
  #lastReadId = 0

  constructor(store: PackedStore, cache: { readonly tick: number }) {
    this.#store = store
    this.#cache = cache
  }

  get count(): number {
    return this.#maps.reduce((sum, { size }) => sum + size, 0)
  }

  has(id: number): boolean {
    return this.#mapOf(id).has(id)
  }

  /** Whether a committed checkpoint has the chunk. */
  isStored(id: number): boolean {
    const cell = this.#mapOf(id).get(id)
    return cell === undefined || this.#store.isClean(cell)
  }

  /** Whether no checkpoint has taken the chunk yet, so that it may still grow. */
  isOpen(id: number): boolean {
    const cell = this.#mapOf(id).get(id)
    return cell !== undefined && this.#store.isOfThisEpoch(cell)
  }

  /** Makes an open chunk from a copy of bytes[from, to). */
  create(id: number, bytes: Buffer, from: number, to: number): void {
    const cell = this.#store.addChunk(id, bytes, from, to - from)
    this.#mapOf(id).set(id, cell)
    this.#store.markDirty(cell)
  }

  /**
   * Returns a cursor over the open chunk, whose last `bytes` are new and for the caller to fill.
   * @param bytesMax what the chunk may grow to
   */
  extend(id: number, bytes: number, bytesMax: number): PackedRecord {
    const cell = this.#mapOf(id).get(id)
    assert(cell !== undefined && this.#store.isOfThisEpoch(cell), 'only an open chunk grows')
    const chunk = this.#store.open(cell, false)
    // The next size of cell would seldom hold a further entry, so each would move the whole chunk.
    const length = chunk.length + bytes
    if (length > chunk.capacity) this.#store.reserve(chunk, Math.min(length + 2 * bytes, 2 * length, bytesMax))
    chunk.splice(chunk.length, 0, bytes)
    return chunk
  }

  /** @throws PageMiss, CorruptionError */
  read(source: BlockSource, id: number): Buffer {
    const cell = this.#mapOf(id).get(id) ?? this.#load(source, id)
    const { words, bytes } = this.#store.arena.chunkOf(cell)
    const from = byteOf(cell) + HEADER_BYTES
    if (id !== this.#lastReadId) words[wordOf(cell) + Header.Sizes] |= REFERENCED
    return bytes.subarray(from, from + words[wordOf(cell) + Header.Length])
  }

  /** Frees the memory of a chunk that is being deleted. */
  forget(id: number): void {
    const cell = this.#mapOf(id).get(id)
    if (cell === undefined) return
    this.#store.remove(cell)
    this.#mapOf(id).delete(id)
  }

  moved(cell: Cell): void {
    const id = this.#idOf(cell)
    this.#mapOf(id).set(id, cell)
  }

  evicted(cell: Cell): void {
    const id = this.#idOf(cell)
    this.#mapOf(id).delete(id)
  }

  #load(source: BlockSource, id: number): Cell {
    const bytes = readChunk(source, id)
    if (this.#tick !== this.#cache.tick) this.#readBytes = 0
    this.#tick = this.#cache.tick
    this.#readBytes += bytes.length
    if (this.#readBytes > READ_BYTES_PER_TICK) {
      const last = this.#mapOf(this.#lastReadId).get(this.#lastReadId)
      if (last !== undefined) this.#store.evict(last)
    }
    const cell = this.#store.addChunk(id, bytes, 0, bytes.length)
    this.#mapOf(id).set(id, cell)
    this.#lastReadId = id
    return cell
  }

  #idOf(cell: Cell): number {
    return chunkIdIn(this.#store.arena.chunkOf(cell).words, wordOf(cell))
  }

  #mapOf(id: number): Map<number, Cell> {
    return this.#maps[id % MAPS]
  }
}
