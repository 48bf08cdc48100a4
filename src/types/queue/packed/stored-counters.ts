// Finds a counter of a packed stream in the MessagePack of its policy section, and changes it in place. Every
// acknowledgement that trims updates a counter, and decoding and encoding the section would cost as much as the trim.

import { compareName } from '../../stream/packed/layout.js'

export const NOT_FOUND = -1

// The first bytes of MessagePack's items. The fix formats hold the length in the low bits of this byte.
const FIXINT_MAX = 0x7f
const FIXMAP = 0x80
const FIXARRAY = 0x90
const FIXSTR = 0xa0
const NIL = 0xc0
const FLOAT_64 = 0xcb
const UINT_8 = 0xcc
const UINT_32 = 0xce

/**
 * Returns the offset of the counter's value. Returns NOT_FOUND unless the stream's state comes first, the counter is an
 * unsigned integer, and all values before the counter are numbers.
 * @param from the start of the states, which are not empty and end at `to`
 */
export function findCounter(bytes: Buffer, from: number, to: number, name: string): number {
  const isOfStream = (bytes[from] & 0xf0) === FIXARRAY && bytes[from + 1] === FIXARRAY + 3 && bytes[from + 2] === NIL
  if (!isOfStream || (bytes[from + 3] & 0xf0) !== FIXMAP) return NOT_FOUND
  for (let left = bytes[from + 3] - FIXMAP, at = from + 4; left > 0 && (bytes[at] & 0xe0) === FIXSTR; left--) {
    const length = bytes[at] - FIXSTR
    const isWanted = compareName(bytes, at + 1, length, name) === 0
    at += 1 + length
    const width = widthOf(bytes[at])
    if (width === NOT_FOUND || at + width >= to) break
    if (isWanted) return bytes[at] === FLOAT_64 ? NOT_FOUND : at
    at += 1 + width
  }
  return NOT_FOUND
}

/** @param at an offset from findCounter(), as in the two functions below */
export function readCounter(bytes: Buffer, at: number): number {
  return bytes[at] <= FIXINT_MAX ? bytes[at] : bytes.readUIntBE(at + 1, widthOf(bytes[at]))
}

export function fitsCounter(bytes: Buffer, at: number, value: number): boolean {
  return value <= (bytes[at] <= FIXINT_MAX ? FIXINT_MAX : 256 ** widthOf(bytes[at]) - 1)
}

export function writeCounter(bytes: Buffer, at: number, value: number): void {
  if (bytes[at] <= FIXINT_MAX) bytes[at] = value
  else bytes.writeUIntBE(value, at + 1, widthOf(bytes[at]))
}

/** The number of bytes that follow a number's type byte, or NOT_FOUND for an unsupported type. */
function widthOf(first: number): number {
  if (first <= FIXINT_MAX) return 0
  if (first >= UINT_8 && first <= UINT_32) return 1 << (first - UINT_8)
  return first === FLOAT_64 ? 8 : NOT_FOUND
}
