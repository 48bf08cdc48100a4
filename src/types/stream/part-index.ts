// Finds the ids of unloaded parts by name. The store keys parts by id only, so this stays in memory while their stream
// is open: dense arrays of name hashes and ids under a linear-probing table, outside the JavaScript heap. Each part may
// have a few figures beside its id, which let a summary of all parts leave them unloaded.

import { randomBytes } from 'node:crypto'
import { FieldHash, SEED_BYTES } from '../hashed/field-hash.js'

const SLOTS_MIN = 16
const LOAD_MAX = 3 / 4
const GROWTH = 1.25
const OBJECT_BYTES = 450
const EMPTY = 0
const hasher = new FieldHash(randomBytes(SEED_BYTES))

function hashOf(name: string): number {
  return hasher.keyOf(name).readInt32BE(0)
}

export type VisitFigures = (id: number, figures: Uint32Array, at: number) => void

export class PartIndex {
  size = 0
  /** The place of a part in the other arrays, plus 1. */
  #slots = new Int32Array(SLOTS_MIN)
  #hashes = new Int32Array(SLOTS_MIN * LOAD_MAX)
  #ids = new Float64Array(SLOTS_MIN * LOAD_MAX)
  #figures: Uint32Array

  /** @param width how many figures a part has room for at first, each an unsigned integer of 32 bits */
  constructor(private width = 0) {
    this.#figures = new Uint32Array(this.#ids.length * width)
  }

  get memoryBytes(): number {
    const partBytes = this.#hashes.byteLength + this.#ids.byteLength + this.#figures.byteLength
    return OBJECT_BYTES + this.#slots.byteLength + partBytes
  }

  add(name: string, id: number, figures: ArrayLike<number> = []): void {
    if (figures.length > this.width) this.#widen(figures.length)
    if (this.size === this.#ids.length) this.#growParts()
    if (this.size >= this.#slots.length * LOAD_MAX) this.#growSlots()
    const place = this.size++
    this.#hashes[place] = hashOf(name)
    this.#ids[place] = id
    this.#figures.set(figures, place * this.width)
    this.#link(place)
  }

  /** Visits each part, whose figures begin at `figures[at]` and may be changed. The index must not change. */
  each(visit: VisitFigures): void {
    const [ids, figures, { size, width }] = [this.#ids, this.#figures, this]
    for (let place = 0; place < size; place++) visit(ids[place], figures, place * width)
  }

  /** O(n). */
  has(id: number): boolean {
    return this.#ids.subarray(0, this.size).includes(id)
  }

  /** The ids of the parts that may have this name. */
  candidates(name: string): number[] {
    const hash = hashOf(name)
    const slots = this.#slots
    const mask = slots.length - 1
    const found: number[] = []
    for (let at = hash & mask; slots[at] !== EMPTY; at = (at + 1) & mask) {
      if (this.#hashes[slots[at] - 1] === hash) found.push(this.#ids[slots[at] - 1])
    }
    return found
  }

  /** False when it was not there. */
  delete(name: string, id: number): boolean {
    const slots = this.#slots
    const mask = slots.length - 1
    let gap = this.#slotOf(hashOf(name), id)
    if (slots[gap] === EMPTY) return false
    const place = slots[gap] - 1
    // Entries whose probe sequence crosses the gap move back into it.
    for (let at = (gap + 1) & mask; slots[at] !== EMPTY; at = (at + 1) & mask) {
      if (((at - this.#hashes[slots[at] - 1]) & mask) < ((at - gap) & mask)) continue
      slots[gap] = slots[at]
      gap = at
    }
    slots[gap] = EMPTY
    if (place !== --this.size) this.#move(this.size, place)
    return true
  }

  /** A copy, in the order of the store. */
  ids(): Float64Array {
    return this.#ids.slice(0, this.size).sort()
  }

  /** An empty one if the part is not there. */
  #slotOf(hash: number, id: number): number {
    const slots = this.#slots
    const mask = slots.length - 1
    let at = hash & mask
    while (slots[at] !== EMPTY && this.#ids[slots[at] - 1] !== id) at = (at + 1) & mask
    return at
  }

  #link(place: number): void {
    this.#slots[this.#slotOf(this.#hashes[place], this.#ids[place])] = place + 1
  }

  #move(from: number, to: number): void {
    this.#hashes[to] = this.#hashes[from]
    this.#ids[to] = this.#ids[from]
    this.#figures.copyWithin(to * this.width, from * this.width, (from + 1) * this.width)
    this.#link(to)
  }

  #widen(width: number): void {
    const wider = new Uint32Array(this.#ids.length * width)
    for (let place = 0; place < this.size; place++) {
      wider.set(this.#figures.subarray(place * this.width, (place + 1) * this.width), place * width)
    }
    this.#figures = wider
    this.width = width
  }

  #growSlots(): void {
    this.#slots = new Int32Array(2 * this.#slots.length)
    for (let place = 0; place < this.size; place++) this.#link(place)
  }

  #growParts(): void {
    const length = Math.ceil(this.size * GROWTH)
    this.#hashes = grown(this.#hashes, new Int32Array(length))
    this.#ids = grown(this.#ids, new Float64Array(length))
    this.#figures = grown(this.#figures, new Uint32Array(length * this.width))
  }
}

function grown<A extends Int32Array | Uint32Array | Float64Array>(array: A, larger: A): A {
  larger.set(array)
  return larger
}
