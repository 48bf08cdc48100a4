// Finds the ids of unloaded parts by name. The store keys parts by id only, so this stays in memory while their stream
// is open: a linear-probing table of name hashes and ids, outside the JavaScript heap. Each part may have a
// few figures beside its id, which let a summary of all parts leave them unloaded.

import { randomBytes } from 'node:crypto'
import { FieldHash, SEED_BYTES } from '../hashed/field-hash.js'

const SLOTS_MIN = 16
const LOAD_MAX = 3 / 4
const OBJECT_BYTES = 450
/** Ids begin at 1. */
const EMPTY = 0
const hasher = new FieldHash(randomBytes(SEED_BYTES))

function hashOf(name: string): number {
  return hasher.keyOf(name).readInt32BE(0)
}

export type VisitFigures = (id: number, figures: Uint32Array, at: number) => void

export class PartIndex {
  size = 0
  #hashes = new Int32Array(SLOTS_MIN)
  #ids = new Float64Array(SLOTS_MIN)
  #figures: Uint32Array

  /** @param width how many figures a part has, each an unsigned integer of 32 bits */
  constructor(private readonly width = 0) {
    this.#figures = new Uint32Array(SLOTS_MIN * width)
  }

  get memoryBytes(): number {
    return OBJECT_BYTES + this.#hashes.byteLength + this.#ids.byteLength + this.#figures.byteLength
  }

  add(name: string, id: number, figures: ArrayLike<number> = []): void {
    if (++this.size > this.#ids.length * LOAD_MAX) this.#grow()
    this.#insert(hashOf(name), id, figures, 0)
  }

  /** Visits each part, whose figures begin at `figures[at]` and may be changed. The index must not change. */
  each(visit: VisitFigures): void {
    const ids = this.#ids
    for (let slot = 0; slot < ids.length; slot++)
      if (ids[slot] !== EMPTY) visit(ids[slot], this.#figures, slot * this.width)
  }

  /** The ids of the parts that may have this name. */
  candidates(name: string): number[] {
    const hash = hashOf(name)
    const ids = this.#ids
    const mask = ids.length - 1
    const found: number[] = []
    for (let at = hash & mask; ids[at] !== EMPTY; at = (at + 1) & mask) {
      if (this.#hashes[at] === hash) found.push(ids[at])
    }
    return found
  }

  /** False when it was not there. */
  delete(name: string, id: number): boolean {
    const hashes = this.#hashes
    const ids = this.#ids
    const mask = ids.length - 1
    let gap = hashOf(name) & mask
    for (; ids[gap] !== id; gap = (gap + 1) & mask) if (ids[gap] === EMPTY) return false
    // Entries whose probe sequence crosses the gap move back into it.
    for (let at = (gap + 1) & mask; ids[at] !== EMPTY; at = (at + 1) & mask) {
      if (((at - hashes[at]) & mask) < ((at - gap) & mask)) continue
      hashes[gap] = hashes[at]
      ids[gap] = ids[at]
      this.#figures.copyWithin(gap * this.width, at * this.width, (at + 1) * this.width)
      gap = at
    }
    ids[gap] = EMPTY
    this.size--
    return true
  }

  /** A copy, in the order of the store. */
  ids(): Float64Array {
    const ids = new Float64Array(this.size)
    let count = 0
    for (const id of this.#ids) if (id !== EMPTY) ids[count++] = id
    return ids.sort()
  }

  #insert(hash: number, id: number, figures: ArrayLike<number>, from: number): void {
    const mask = this.#ids.length - 1
    let at = hash & mask
    while (this.#ids[at] !== EMPTY) at = (at + 1) & mask
    this.#hashes[at] = hash
    this.#ids[at] = id
    for (let i = 0; i < this.width; i++) this.#figures[at * this.width + i] = figures[from + i]
  }

  #grow(): void {
    const hashes = this.#hashes
    const ids = this.#ids
    const figures = this.#figures
    this.#figures = new Uint32Array(2 * figures.length)
    this.#hashes = new Int32Array(2 * ids.length)
    this.#ids = new Float64Array(2 * ids.length)
    for (let at = 0; at < ids.length; at++)
      if (ids[at] !== EMPTY) this.#insert(hashes[at], ids[at], figures, at * this.width)
  }
}
