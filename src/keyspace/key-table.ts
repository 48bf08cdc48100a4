// The open keys of one slot by name: a cache in front of its directory. Not a Map, which grows by one long pause and
// cannot look up a name that is still bytes.
//
// A look-up among many keys costs what it touches that no cache of the processor holds, so a key is told from others
// without a look at it: a group has room for GROUP_SLOTS keys, whose hashes lie in one line of memory and whose entries
// in another. Linear hashing: groups split and merge one at a time, so no call costs more than its own group.
// Invariants: (1) a group holds exactly the entries whose hash addresses it, in its first slots, and what finds no room
// there in its overflow; (2) size / FILL <= groups <= 2 * size / FILL or so, beyond the minimum.

import { randomBytes } from 'node:crypto'
import { assert } from '../base/assert.js'
import type { KeyEntry } from './key-entry.js'
import { PREFETCH_DEPTHS } from '../types/key-value.js'

/** A cache line of hashes is 16, of entries 8. */
const GROUP_SLOTS = 8
/** Keys per group, about: more would overflow often, since groups that wait for their split hold twice as many. */
const FILL = 4
/** V8 queues all of an array for marking at once, and each collection of new objects meanwhile goes through that. */
const SEGMENT_BITS = 8
const SEGMENT_GROUPS = 1 << SEGMENT_BITS
const SEGMENT_MASK = SEGMENT_GROUPS - 1
const SEGMENT_SLOT_MASK = SEGMENT_GROUPS * GROUP_SLOTS - 1
const SEGMENT_SLOT_BITS = 32 - Math.clz32(SEGMENT_SLOT_MASK)
/** A longer name would be kept alive for nothing. */
const KEPT_LENGTH_MAX = 1024
const EXPECTED_SLOTS = 128

/** Differs per process, so that nobody can prepare names that share a group. */
const SEED = randomBytes(4).readInt32LE()
const PRIME = 0x01000193

/** 32-bit hash of a name, signed. */
export function hashName(name: string): number {
  let h = SEED
  for (let i = 0; i < name.length; i++) h = Math.imul(h ^ name.charCodeAt(i), PRIME)
  return mixed(h)
}

/** hashName() of the latin1 text bytes[from, from + length). */
export function hashBytes(bytes: Buffer, from: number, length: number): number {
  let h = SEED
  for (let i = from, end = from + length; i < end; i++) h = Math.imul(h ^ bytes[i], PRIME)
  return mixed(h)
}

function mixed(hash: number): number {
  let h = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return h ^ (h >>> 16)
}

/** Opens a key that is not in the table and inserts it; undefined if it does not exist. */
export type OpenKey = (hash: number, name: string) => KeyEntry | undefined

/** A name that comes again and again, with room for its hash; 0 before that was asked for. */
export interface KeptName {
  text: string
  keyHash: number
}

type Slots = (KeyEntry | undefined)[]

const NOTHING = Buffer.alloc(0)
/** Filled one by one, because V8 takes an array that was made by its length for one with holes. */
const EMPTY_SEGMENT: Slots = []
while (EMPTY_SEGMENT.length < SEGMENT_GROUPS * GROUP_SLOTS) EMPTY_SEGMENT.push(undefined)

export class KeyTable {
  size = 0
  #groups = 1
  /** Mask of the level that is being filled: #groups <= #mask + 1. */
  #mask = 0
  /** Segments instead of one array each: growing copies nothing. */
  #hashes: Int32Array[] = [new Int32Array(GROUP_SLOTS)]
  #entries: Slots[] = [emptySlots(GROUP_SLOTS)]
  /** By group. */
  readonly #overflow = new Map<number, KeyEntry[]>()
  /**
   * What was looked for last, its hash and what was found: a command asks for the entry of the name that it was given,
   * and a key that is made is looked for twice, and then inserted. Names are compared by Object.is(), which tells the
   * very same string at a glance, where === calls a function.
   */
  #lastName: string | undefined = undefined
  #lastHash = 0
  #lastEntry: KeyEntry | undefined = undefined
  /** What expect() has found, by the low bits of its hash. */
  readonly #expected = emptySlots(EXPECTED_SLOTS)
  readonly #open: OpenKey

  constructor(open: OpenKey) {
    this.#open = open
  }

  /** As find(), but leaves a closed key closed. */
  findOpen(hash: number, name: string): KeyEntry | undefined {
    return this.#look(hash, name, NOTHING, 0, 0)
  }

  find(name: string): KeyEntry | undefined {
    return Object.is(name, this.#lastName) ? this.#lastEntry : this.#lookUp(name, hashName(name))
  }

  #lookUp(name: string, hash: number): KeyEntry | undefined {
    const entry = this.#look(hash, name, NOTHING, 0, 0) ?? this.#open(hash, name)
    if (name.length <= KEPT_LENGTH_MAX) this.#remember(name, hash, entry)
    return entry
  }

  #remember(name: string, hash: number, entry: KeyEntry | undefined): string {
    this.#lastHash = hash
    this.#lastEntry = entry
    return (this.#lastName = name)
  }

  hashOf(name: string): number {
    return Object.is(name, this.#lastName) ? this.#lastHash : hashName(name)
  }

  /** As nameOf(), of a name that is a string already; gives it whether there is such a key or not. */
  expect(name: KeptName): string {
    const entry = this.#expected[name.keyHash & (EXPECTED_SLOTS - 1)]
    if (entry === undefined || !Object.is(entry.name, name.text)) return this.#expectAnew(name)
    return entry === this.#lastEntry
      ? entry.name
      : this.#remember(entry.name, name.keyHash || hashName(name.text), entry)
  }

  #expectAnew(name: KeptName): string {
    const hash = (name.keyHash ||= hashName(name.text))
    const entry = this.#lookUp(name.text, hash)
    if (entry === undefined) return name.text
    this.#expected[hash & (EXPECTED_SLOTS - 1)] = entry
    return (name.text = this.#remember(entry.name, hash, entry))
  }

  /**
   * The name of the key whose latin1 name is bytes[from, from + length); undefined unless it is open. Who needs the
   * string saves making it, and find() of it costs nothing.
   */
  nameOf(bytes: Buffer, from: number, length: number): string | undefined {
    const hash = hashBytes(bytes, from, length)
    const entry = this.#look(hash, undefined, bytes, from, length)
    return entry === undefined ? undefined : this.#remember(entry.name, hash, entry)
  }

  /**
   * Brings the keys with the first `count` of these hashes, and their values, into the processor's cache. A loop for
   * each step, so that the same steps of all keys are waited for together. Leaves any numbers in `wanted`: else the
   * compiler would leave the reads out.
   */
  prefetch(wanted: Int32Array, count: number): void {
    let sum = 0
    for (let k = 0; k < count; k++) {
      const first = this.#groupOf(wanted[k]) * GROUP_SLOTS
      sum ^= this.#hashAt(first) ^ (this.#entryAt(first + GROUP_SLOTS - 1) === undefined ? 0 : 1)
    }
    // Places, not entries: to keep a reference V8 reads the head of its memory page, which is one more miss.
    for (let k = 0; k < count; k++) {
      let place = this.#groupOf(wanted[k]) * GROUP_SLOTS
      for (const last = place + GROUP_SLOTS - 1; place < last && this.#hashAt(place) !== wanted[k];) place++
      wanted[k] = place
    }
    for (let k = 0; k < count; k++) sum ^= this.#entryAt(wanted[k])?.name.length ?? 0
    for (let depth = 0; depth < PREFETCH_DEPTHS; depth++) {
      for (let k = 0; k < count; k++) sum ^= this.#entryAt(wanted[k])?.prefetch(depth) ?? 0
    }
    wanted[0] = sum
  }

  /** @param place of a slot among those of all groups */
  #hashAt(place: number): number {
    return this.#hashes[place >>> SEGMENT_SLOT_BITS][place & SEGMENT_SLOT_MASK]
  }

  #entryAt(place: number): KeyEntry | undefined {
    return this.#entries[place >>> SEGMENT_SLOT_BITS][place & SEGMENT_SLOT_MASK]
  }

  /** Looks for `name`, or without one for bytes[from, from + length). */
  #look(hash: number, name: string | undefined, bytes: Buffer, from: number, length: number): KeyEntry | undefined {
    const group = this.#groupOf(hash)
    const entries = this.#entries[group >>> SEGMENT_BITS]
    const hashes = this.#hashes[group >>> SEGMENT_BITS]
    const first = (group & SEGMENT_MASK) * GROUP_SLOTS
    // Asked for at once: else it would be waited for only when a hash has been found.
    const last = entries[first + GROUP_SLOTS - 1]
    for (let i = first; i < first + GROUP_SLOTS; i++) {
      if (hashes[i] !== hash) continue
      const entry = entries[i]
      if (entry === undefined) continue
      if (name === undefined ? isName(entry.name, bytes, from, length) : entry.name === name) return entry
    }
    if (last === undefined || this.#overflow.size === 0) return undefined
    return this.#lookBeyond(group, name ?? bytes.latin1Slice(from, from + length))
  }

  #lookBeyond(group: number, name: string): KeyEntry | undefined {
    return this.#overflow.get(group)?.find(entry => entry.name === name)
  }

  /** The name must not be in the table. */
  insert(entry: KeyEntry): void {
    const { hash } = entry
    this.#place(this.#groupOf(hash), hash, entry)
    if (++this.size > this.#groups * FILL) this.#split()
    this.#remember(entry.name, hash, entry)
  }

  remove(entry: KeyEntry): void {
    const { hash } = entry
    if (this.#lastEntry === entry) this.#lastName = this.#lastEntry = undefined
    this.#expected[hash & (EXPECTED_SLOTS - 1)] = undefined
    const group = this.#groupOf(hash)
    const entries = this.#entries[group >>> SEGMENT_BITS]
    const hashes = this.#hashes[group >>> SEGMENT_BITS]
    const first = (group & SEGMENT_MASK) * GROUP_SLOTS
    const end = first + GROUP_SLOTS
    let at = first
    while (at < end && entries[at] !== entry) at++
    const moved = entries[end - 1] === undefined ? undefined : this.#takeOverflow(group, at < end ? undefined : entry)
    if (at === end) {
      assert(moved === entry, 'the entry is in its group')
    } else if (moved !== undefined) {
      entries[at] = moved
      hashes[at] = moved.hash
    } else {
      // The slots stay filled from the first one on.
      let last = at
      while (last + 1 < end && entries[last + 1] !== undefined) last++
      entries[at] = entries[last]
      hashes[at] = hashes[last]
      entries[last] = undefined
    }
    this.size--
    while (this.#groups > 1 && this.#groups * FILL > this.size * 2) this.#merge()
  }

  #groupOf(hash: number): number {
    const group = hash & this.#mask
    return group < this.#groups ? group : hash & (this.#mask >>> 1)
  }

  #place(group: number, hash: number, entry: KeyEntry): void {
    const entries = this.#entries[group >>> SEGMENT_BITS]
    const first = (group & SEGMENT_MASK) * GROUP_SLOTS
    for (let i = first; i < first + GROUP_SLOTS; i++) {
      if (entries[i] !== undefined) continue
      entries[i] = entry
      this.#hashes[group >>> SEGMENT_BITS][i] = hash
      return
    }
    const others = this.#overflow.get(group)
    if (others === undefined) this.#overflow.set(group, [entry])
    else others.push(entry)
  }

  /** Takes `entry` or any other one out of the group's overflow; undefined when there is none. */
  #takeOverflow(group: number, entry: KeyEntry | undefined): KeyEntry | undefined {
    const others = this.#overflow.get(group)
    if (others === undefined) return undefined
    const at = entry === undefined ? 0 : others.indexOf(entry)
    if (at < 0) return undefined
    const [taken] = others.splice(at, 1)
    if (others.length === 0) this.#overflow.delete(group)
    return taken
  }

  #split(): void {
    this.#deal(this.#addGroup() & (this.#mask >>> 1))
  }

  /** Returns its number. */
  #addGroup(): number {
    const added = this.#groups++
    if (added > this.#mask) this.#mask = this.#mask * 2 + 1
    this.#makeRoom(added)
    return added
  }

  #merge(): void {
    const last = --this.#groups
    if (this.#groups === (this.#mask + 1) >>> 1) this.#mask >>>= 1
    this.#deal(last)
    if ((last & SEGMENT_MASK) === 0 && last > 0) {
      this.#hashes.pop()
      this.#entries.pop()
    }
  }

  /** Empties the group and puts its entries where they belong now. */
  #deal(group: number): void {
    const entries = this.#entries[group >>> SEGMENT_BITS]
    const hashes = this.#hashes[group >>> SEGMENT_BITS]
    const first = (group & SEGMENT_MASK) * GROUP_SLOTS
    const others = this.#overflow.get(group)
    this.#overflow.delete(group)
    // An entry that stays is put into a slot that was looked at already.
    for (let i = first; i < first + GROUP_SLOTS; i++) {
      const entry = entries[i]
      if (entry === undefined) break
      entries[i] = undefined
      this.#place(this.#groupOf(hashes[i]), hashes[i], entry)
    }
    if (others === undefined) return
    for (const entry of others) this.#place(this.#groupOf(entry.hash), entry.hash, entry)
  }

  /** The first segment starts small, because most databases are empty, and doubles. */
  #makeRoom(group: number): void {
    const segment = group >>> SEGMENT_BITS
    if (segment === this.#entries.length) {
      this.#hashes.push(new Int32Array(SEGMENT_GROUPS * GROUP_SLOTS))
      this.#entries.push(emptySlots(SEGMENT_GROUPS * GROUP_SLOTS))
    } else if ((group & SEGMENT_MASK) * GROUP_SLOTS === this.#hashes[segment].length) {
      const { length } = this.#hashes[segment]
      const wider = new Int32Array(length * 2)
      wider.set(this.#hashes[segment])
      this.#hashes[segment] = wider
      for (let i = 0; i < length; i++) this.#entries[segment].push(undefined)
    }
  }
}

function emptySlots(count: number): Slots {
  return EMPTY_SEGMENT.slice(0, count)
}

function isName(name: string, bytes: Buffer, from: number, length: number): boolean {
  if (name.length !== length) return false
  for (let i = 0; i < length; i++) if (name.charCodeAt(i) !== bytes[from + i]) return false
  return true
}
