// The descriptors of an index block as bytes, which are searched in place. In memory a table of offsets precedes the
// stored bytes: four bytes for the start of each descriptor, and four for the end of the last.
//
// A descriptor is four varints (page number, items, body bytes, and the summary or the size of the delta) and the
// separator with its length. Separators sort as their bytes do.
//
// Invariant: only bytes that scanDescriptors() has verified are searched, so the other functions check nothing.

import { CorruptionError } from '../../base/errors.js'
import type { ByteReader } from '../pages/byte-reader.js'
import type { ByteWriter } from '../pages/byte-writer.js'
import type { Page, PageCodec } from '../pages/page.js'
import { slabBytes } from '../pages/slab-allocator.js'

/** Page and block numbers are 32 bits of a row's key. */
export const PAGE_NO_MAX = 0xffffffff
export const DESCRIPTOR_BYTES_EXPECTED = 40
/** A delta's size is stored as one number: its bytes, plus RUN_UNIT for each run. */
const RUN_UNIT = 2 ** 31
const OFFSET_BYTES = 4
const NUMBERS = 4

export interface Descriptor {
  pageNo: number
  count: number
  bodyBytes: number
  summary: number
  /** The length of the page's delta, and the number of epochs in which the delta has grown. */
  deltaBytes: number
  deltaRuns: number
}

/** The offset of the next varint. Each function that decodes a descriptor sets the offset first. */
let position = 0

/**
 * Verifies `length` descriptors, and returns a copy that is preceded by the table of offsets.
 * @param allocate gives memory for the copy
 * @throws CorruptionError
 */
export function scanDescriptors<K, P extends Page<K>>(
  reader: ByteReader,
  codec: PageCodec<K, P>,
  length: number,
  allocate: (bytes: number) => Buffer = slabBytes,
): { encoded: Buffer; count: number; bodyBytes: number; summaryMin: number } {
  const start = reader.position
  const tableBytes = (length + 1) * OFFSET_BYTES
  const encoded = allocate(tableBytes + reader.bytes.length - start)
  reader.bytes.copy(encoded, tableBytes, start)
  let [count, bodyBytes, summaryMin] = [0, 0, Number.MAX_SAFE_INTEGER]
  let [keyBefore, endBefore] = [0, 0]
  encoded.writeUInt32LE(tableBytes, 0)
  for (let i = 0; i < length; i++) {
    const pageNo = reader.varint()
    const items = reader.varint()
    count += items
    bodyBytes += reader.varint()
    summaryMin = Math.min(summaryMin, reader.varint())
    const keyBytes = reader.skipSized()
    if (pageNo === 0 || pageNo > PAGE_NO_MAX) throw new CorruptionError(`${reader.what} names page ${pageNo}`)
    if (items === 0) throw new CorruptionError(`${reader.what} describes page ${pageNo} as empty`)
    if (keyBytes !== (codec.keyBytes ?? keyBytes)) {
      throw new CorruptionError(`${reader.what} has a separator of ${keyBytes} bytes`)
    }
    const end = tableBytes + reader.position - start
    const key = end - keyBytes
    if (i > 0 && codec.keyless !== true && compareBytes(encoded, keyBefore, endBefore, encoded, key, end) >= 0) {
      throw new CorruptionError(`${reader.what} has separators out of order`)
    }
    encoded.writeUInt32LE(end, (i + 1) * OFFSET_BYTES)
    keyBefore = key
    endBefore = end
  }
  return { encoded, count, bodyBytes, summaryMin: codec.applyChanges === undefined ? summaryMin : 0 }
}

export function descriptorCount(encoded: Buffer): number {
  return startOf(encoded, 0) / OFFSET_BYTES - 1
}

/** @param hasDeltas whether the tree's pages may have deltas, whose size then stands in place of the summary */
export function readDescriptor(encoded: Buffer, index: number, hasDeltas: boolean, into: Descriptor): void {
  position = startOf(encoded, index)
  into.pageNo = varint(encoded)
  into.count = varint(encoded)
  into.bodyBytes = varint(encoded)
  const last = varint(encoded)
  into.summary = hasDeltas ? 0 : last
  into.deltaBytes = hasDeltas ? (last % RUN_UNIT) | 0 : 0
  into.deltaRuns = hasDeltas ? (last / RUN_UNIT) | 0 : 0
}

export function countAt(encoded: Buffer, index: number): number {
  skipVarints(encoded, index, 1)
  return varint(encoded)
}

/** Returns a copy, so that a key decoded from the separator does not keep the block's bytes in memory. */
export function separatorAt(encoded: Buffer, index: number): Buffer {
  skipVarints(encoded, index, NUMBERS + 1)
  const separator = Buffer.allocUnsafe(startOf(encoded, index + 1) - position)
  encoded.copy(separator, 0, position, position + separator.length)
  return separator
}

/** The sign of the separator minus `key`, which the codec has encoded. */
export function compareSeparator(encoded: Buffer, index: number, key: Buffer): number {
  skipVarints(encoded, index, NUMBERS + 1)
  return compareBytes(encoded, position, startOf(encoded, index + 1), key, 0, key.length)
}

/** Writes descriptors [from, to) as they are stored. */
export function copyDescriptors(writer: ByteWriter, encoded: Buffer, from: number, to: number): void {
  writer.raw(encoded, startOf(encoded, from), startOf(encoded, to))
}

export function writeDescriptor(writer: ByteWriter, one: Descriptor, hasDeltas: boolean, separator: Buffer): void {
  writer.varint(one.pageNo)
  writer.varint(one.count)
  writer.varint(one.bodyBytes)
  writer.varint(hasDeltas ? one.deltaBytes + one.deltaRuns * RUN_UNIT : one.summary)
  writer.sized(separator)
}

function startOf(encoded: Buffer, index: number): number {
  const at = index * OFFSET_BYTES
  return (encoded[at] | (encoded[at + 1] << 8) | (encoded[at + 2] << 16) | (encoded[at + 3] << 24)) >>> 0
}

function skipVarints(encoded: Buffer, index: number, varints: number): void {
  let at = startOf(encoded, index)
  for (let left = varints; left > 0;) if (encoded[at++] < 128) left--
  position = at
}

function varint(encoded: Buffer): number {
  let byte = encoded[position++]
  let value = byte & 127
  for (let scale = 128; byte >= 128; scale *= 128) {
    byte = encoded[position++]
    value += (byte & 127) * scale
  }
  return value
}

function compareBytes(
  one: Buffer,
  from: number,
  to: number,
  other: Buffer,
  otherFrom: number,
  otherTo: number,
): number {
  const shorter = Math.min(to - from, otherTo - otherFrom)
  for (let i = 0; i < shorter; i++) {
    const difference = one[from + i] - other[otherFrom + i]
    if (difference !== 0) return difference
  }
  return to - from - (otherTo - otherFrom)
}
