// Keys of the rows in Table.Parts: the object they belong to, a letter for their kind, and what tells them apart.
// Frozen, see docs/format/stream.md.

import { putU48 } from '../../storage/row.js'
import type { StoreObject } from '../../storage/row.js'

export const PART = { consumer: 0x63, group: 0x67, producer: 0x70 } as const
export type PartLetter = (typeof PART)[keyof typeof PART]

/** The buckets of a producer are no parts of their own: see bucketKey(). */
const BUCKET_LETTER = 0x77

/** Bytes of the object's id and the letter. */
export const PART_PREFIX_BYTES = 7

/** What the keys of all parts of a kind begin with. */
export function partPrefix(object: StoreObject, letter: PartLetter): Buffer {
  return partKey(object, letter, 0).subarray(0, PART_PREFIX_BYTES)
}

/** A group is an object itself, and its number is its id of 48 bits. Other parts have a number of 32 bits. */
export function partKey(object: StoreObject, letter: PartLetter, number: number): Buffer {
  const key = Buffer.allocUnsafe(PART_PREFIX_BYTES + (letter === PART.group ? 6 : 4))
  putU48(key, 0, object.id)
  key[PART_PREFIX_BYTES - 1] = letter
  key.writeUIntBE(number, PART_PREFIX_BYTES, key.length - PART_PREFIX_BYTES)
  return key
}

export function bucketKey(stream: StoreObject, producer: number, index: number): Buffer {
  const key = Buffer.allocUnsafe(PART_PREFIX_BYTES + 6)
  putU48(key, 0, stream.id)
  key[PART_PREFIX_BYTES - 1] = BUCKET_LETTER
  key.writeUInt16BE(index, key.writeUInt32BE(producer, PART_PREFIX_BYTES))
  return key
}

/** The number in the key of a consumer or a producer. */
export function partNumberOf(key: Buffer): number {
  return key.readUInt32BE(PART_PREFIX_BYTES)
}
