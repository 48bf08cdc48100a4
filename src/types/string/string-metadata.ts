// The rows of a string in chunks: its metadata record, drawn in docs/format/string.md, and what is known of the row of
// a chunk.
// Frozen: add a version, never change one.

import { CorruptionError } from '../../base/errors.js'
import { getU48, putU48 } from '../../storage/row.js'

/** Version 1. Numbers are big-endian. */
export const STRING_METADATA = { VERSION: 0, CHUNK_BYTES: 1, LENGTH: 5, TREE: 11, BYTES: 17 } as const
export const STRING_METADATA_VERSION = 1
export interface StringShape {
  readonly length: number
  /** Of every chunk but the last, which may be shorter. */
  readonly chunkBytes: number
  /** Under which the chunks stand, numbered from 0. */
  readonly treeId: number
}

export function encodeStringMetadata({ length, chunkBytes, treeId }: StringShape): Buffer {
  const row = Buffer.allocUnsafe(STRING_METADATA.BYTES)
  row[STRING_METADATA.VERSION] = STRING_METADATA_VERSION
  row.writeUInt32BE(chunkBytes, STRING_METADATA.CHUNK_BYTES)
  putU48(row, STRING_METADATA.LENGTH, length)
  putU48(row, STRING_METADATA.TREE, treeId)
  return row
}

/** @throws CorruptionError when the row is none */
export function decodeStringMetadata(row: Buffer | undefined, objectId: number): StringShape {
  const what = `head of string ${objectId}`
  if (row === undefined) throw new CorruptionError(`${what} is missing`)
  if (row.length !== STRING_METADATA.BYTES) throw new CorruptionError(`${what} has ${row.length} bytes`)
  if (row[STRING_METADATA.VERSION] !== STRING_METADATA_VERSION) {
    throw new CorruptionError(`${what} has version ${row[STRING_METADATA.VERSION]}, not ${STRING_METADATA_VERSION}`)
  }
  const chunkBytes = row.readUInt32BE(STRING_METADATA.CHUNK_BYTES)
  const length = getU48(row, STRING_METADATA.LENGTH)
  if (chunkBytes === 0 || length === 0) throw new CorruptionError(`${what} is of nothing`)
  return { length, chunkBytes, treeId: getU48(row, STRING_METADATA.TREE) }
}

/** The row of a chunk. @throws CorruptionError when it is not as long as it should be */
export function checkedChunk(row: Buffer | undefined, shape: StringShape, number: number): Buffer {
  const what = `piece ${number} of string tree ${shape.treeId}`
  if (row === undefined) throw new CorruptionError(`${what} is missing`)
  const expected = Math.min(shape.chunkBytes, shape.length - number * shape.chunkBytes)
  if (row.length !== expected) throw new CorruptionError(`${what} has ${row.length} bytes, not ${expected}`)
  return row
}
