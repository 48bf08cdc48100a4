// The words at the start of a cell, before its record. In memory only.

export const enum Header {
  /** The directory record of its key; never 0. */
  Key = 0,
  /** Whose directory that is; see PackedStore.addOwner(). */
  Owner = 1,
  /** Of its last change. It is clean once the checkpoint of that epoch is committed. */
  Epoch = 2,
  /** Its position in the dirty list of that epoch. */
  DirtyAt = 3,
  /** Where its present bytes are stored, or are being stored; block 0 for nowhere. */
  Block = 4,
  Place = 5,
  Length = 6,
  /** See sizesOf(). The lowest bit is REFERENCED. */
  Sizes = 7,
}

export const HEADER_WORDS = 8
export const HEADER_BYTES = 4 * HEADER_WORDS
/** It was used since eviction last passed it. */
export const REFERENCED = 1

/** @param storedBytes what it takes in its block */
export function sizesOf(storedBytes: number, nameBytes: number): number {
  return (storedBytes << 16) | (nameBytes << 1)
}

export function storedBytesIn(sizes: number): number {
  return sizes >>> 16
}

export function nameBytesIn(sizes: number): number {
  return (sizes & 0xffff) >>> 1
}

/** The Owner of a chunk of stream entries. Key and Place hold its id, and Block only tells whether it is captured. */
export const CHUNK_OWNER = -1
export const CHUNK_CAPTURED = -1
const CHUNK_ID_SPLIT = 2 ** 30

export function setChunkId(words: Int32Array, at: number, id: number): void {
  words[at + Header.Key] = 1 + (id % CHUNK_ID_SPLIT)
  words[at + Header.Place] = Math.floor(id / CHUNK_ID_SPLIT)
}

export function chunkIdIn(words: Int32Array, at: number): number {
  return words[at + Header.Place] * CHUNK_ID_SPLIT + words[at + Header.Key] - 1
}
