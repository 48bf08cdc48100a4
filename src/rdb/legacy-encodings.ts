// Converts the packed encodings of Redis 6.2 and earlier to listpacks. Numbers are little-endian unless noted.
//
// Ziplist: total bytes (4), offset of the last entry (4), entries (2; 65535 = unknown), the entries, FF. An entry is
// the size of the previous one (1 byte, or FE and 4), then
//   00llllll, 01llllll + 1, 80 + 4   a string with that big-endian length
//   FE, C0, F0, D0, E0               an integer of 1, 2, 3, 4 or 8 bytes
//   F1 to FD                         0 to 12
// Zipmap: pairs (1; from 254 = unknown), the pairs, FF. A pair is length, field, length, padding size (1), value,
// padding.

import { ListpackWriter } from './listpack.js'
import { PayloadError } from './payload-error.js'
import { RdbReader } from './rdb-reader.js'

const END = 0xff
const LONG = 0xfe
const COUNT_UNKNOWN = 0xffff
const INTEGER_BYTES: Readonly<Record<number, number>> = { 0xfe: 1, 0xc0: 2, 0xf0: 3, 0xd0: 4 }
const NO_LIMITS = { stringBytesMax: Infinity, unpackedBytesMax: Infinity }

/** @throws PayloadError */
export function ziplistToListpack(bytes: Buffer): Buffer {
  const reader = new RdbReader(bytes, NO_LIMITS)
  const listpack = new ListpackWriter()
  const header = reader.raw(10)
  let entries = 0
  let previous = reader.offset
  for (let first = reader.u8(); first !== END; first = reader.u8(), entries++) {
    const start = reader.offset - 1
    if (readSize(reader, first) !== start - previous) throw new PayloadError('ziplist with a wrong entry size')
    previous = start
    copyEntry(reader, listpack)
  }
  const count = header.readUInt16LE(8)
  const sizesMatch = reader.remaining === 0 && header.readUInt32LE(0) === bytes.length
  if (!sizesMatch || header.readUInt32LE(4) !== previous || (count !== COUNT_UNKNOWN && count !== entries)) {
    throw new PayloadError('ziplist that does not match its header')
  }
  return listpack.done()
}

function copyEntry(reader: RdbReader, listpack: ListpackWriter): void {
  const first = reader.u8()
  if (first < 0x40) return listpack.string(reader.raw(first))
  if (first < 0x80) return listpack.string(reader.raw(((first & 63) << 8) | reader.u8()))
  if (first < 0xc0) return listpack.string(reader.raw(reader.raw(4).readUInt32BE()))
  if (first === 0xe0) return listpack.integer(reader.raw(8).readBigInt64LE())
  if (first >= 0xf1 && first <= 0xfd) return listpack.integer(first - 0xf1)
  const size = INTEGER_BYTES[first]
  if (size === undefined) throw new PayloadError('ziplist with an unknown entry')
  listpack.integer(reader.raw(size).readIntLE(0, size))
}

/** @throws PayloadError */
export function zipmapToListpack(bytes: Buffer): Buffer {
  const reader = new RdbReader(bytes, NO_LIMITS)
  const listpack = new ListpackWriter()
  const count = reader.u8()
  let pairs = 0
  for (let first = reader.u8(); first !== END; first = reader.u8(), pairs++) {
    listpack.string(reader.raw(readSize(reader, first)))
    const length = readSize(reader, reader.u8())
    const padding = reader.u8()
    listpack.string(reader.raw(length))
    reader.raw(padding)
  }
  if (reader.remaining > 0 || (count < LONG && count !== pairs)) {
    throw new PayloadError('zipmap that does not match its header')
  }
  return listpack.done()
}

function readSize(reader: RdbReader, first: number): number {
  return first < LONG ? first : reader.raw(4).readUInt32LE()
}
