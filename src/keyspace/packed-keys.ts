// Keys that a start has read and nobody has asked for since, as bytes: making an entry and a string for each, which the
// collector then moves twice, was most of a start (docs/design/collections.md). Only keys that need nothing but their
// place in
// the table: no expiry, no quarantine. Used by: keyspace (packs), key-table (unpacks each once).
//
// In memory only:  offset  size  field
//                       0     4  hash of the name
//                       4     2  bytes of the name
//                       6     1  type code
//                       7     6  object id
//                      13     .  name

import { assert } from '../base/assert.js'
import { getU48, putU48 } from '../storage/row.js'
import { entryBytes, KeyEntry } from './key-entry.js'
import { hashBytes } from './key-table.js'
import type { KeysToCome } from './key-table.js'
import type { Slot } from './slot.js'
import { typeByCode } from '../types/types.js'

const PACKED = { HASH: 0, NAME_BYTES: 4, TYPE: 6, OBJECT: 7, NAME: 13 } as const
const CHUNK_BYTES = 64 * 1024

interface Chunk {
  readonly bytes: Buffer
  used: number
  /** Keys that are still packed. */
  keys: number
}

export class PackedKeys implements KeysToCome {
  /** How many were added. */
  count = 0
  /** What their entries begin with; see access.ts. */
  stamp = 0
  readonly #slot: Slot
  /** A key's handle is its offset in all of them together. A chunk goes with its last key. */
  readonly #chunks: (Chunk | undefined)[] = []

  constructor(slot: Slot) {
    this.#slot = slot
  }

  /** The key named name[from, to), which is short. Before any is unpacked. */
  add(name: Buffer, from: number, to: number, typeCode: number, objectId: number): void {
    const nameBytes = to - from
    const chunk = this.#chunkFor(PACKED.NAME + nameBytes)
    const { bytes, used: at } = chunk
    bytes.writeInt32LE(hashBytes(name, from, nameBytes), at + PACKED.HASH)
    bytes.writeUInt16LE(nameBytes, at + PACKED.NAME_BYTES)
    bytes[at + PACKED.TYPE] = typeCode
    putU48(bytes, at + PACKED.OBJECT, objectId)
    for (let i = 0; i < nameBytes; i++) bytes[at + PACKED.NAME + i] = name[from + i]
    chunk.used = at + PACKED.NAME + nameBytes
    chunk.keys++
    this.count++
    // As an entry already: else eviction, which unpacks what it looks at, would make more bytes than it frees.
    this.#slot.rows.cache.heldBytes += entryBytes(nameBytes)
  }

  #chunkFor(bytes: number): Chunk {
    let chunk = this.#chunks.at(-1)
    if (chunk === undefined || chunk.used + bytes > CHUNK_BYTES) {
      chunk = { bytes: Buffer.allocUnsafeSlow(CHUNK_BYTES), used: 0, keys: 0 }
      this.#chunks.push(chunk)
    }
    return chunk
  }

  /** Gives each key to the table of the slot, a chunk in each step. */
  *entering(): Generator<void, void, undefined> {
    for (let number = 0; number < this.#chunks.length; number++) yield this.#enter(number)
  }

  #enter(number: number): void {
    const { bytes, used } = this.#chunks[number]!
    for (let at = 0; at < used; at += PACKED.NAME + bytes.readUInt16LE(at + PACKED.NAME_BYTES)) {
      this.#slot.keys.insertToCome(this, number * CHUNK_BYTES + at, bytes.readInt32LE(at + PACKED.HASH))
    }
  }

  entryOf(handle: number): KeyEntry {
    const number = Math.floor(handle / CHUNK_BYTES)
    const chunk = this.#chunks[number]
    assert(chunk !== undefined, 'a key is unpacked once')
    if (--chunk.keys === 0) this.#chunks[number] = undefined
    const { bytes } = chunk
    const at = handle - number * CHUNK_BYTES
    const from = at + PACKED.NAME
    const name = bytes.latin1Slice(from, from + bytes.readUInt16LE(at + PACKED.NAME_BYTES))
    const spec = typeByCode(bytes[at + PACKED.TYPE])!
    const entry = new KeyEntry(this.#slot, name, spec, getU48(bytes, at + PACKED.OBJECT))
    entry.stamp = this.stamp
    this.#slot.rows.cache.heldBytes -= entryBytes(name.length)
    return entry
  }
}
