// The MessagePack form of the counters and trees of a packed stream's policies. Layout: docs/format/packed.md.
//
// A counter can change in place. Every acknowledgement that trims updates one, and decoding and encoding the section
// would cost as much as the trim.

import { Packr } from 'msgpackr'
import { CorruptionError } from '../../../base/errors.js'
import { compareName } from '../../stream/packed/layout.js'
import type { Scalars } from '../policy/policy-codec.js'
import { arrayAt, arrayHeader, stringEnd, TextList } from '../policy/text-list.js'

/** The name is the group's, or null for the stream. */
export type StoredState = [name: string | null, state: Scalars, trees: readonly TextList[]]

const packr = new Packr({ useRecords: false, variableMapSize: true })
export const NOT_FOUND = -1
// MessagePack's first bytes. The low bits give the length of a fix format, and the width of a sized number.
const [FIXINT_MAX, FIXMAP, FIXARRAY, FIXSTR, NIL, MAP_16, NEGATIVE] = [0x7f, 0x80, 0x90, 0xa0, 0xc0, 0xde, 0xe0]
const [FLOAT_32, FLOAT_64, UINT_8, UINT_32, INT_64] = [0xca, 0xcb, 0xcc, 0xce, 0xd3]

export function encodeStates(states: readonly StoredState[]): Buffer {
  if (states.every(([, , trees]) => trees.length === 0)) return packr.pack(states)
  const parts = [arrayHeader(states.length)]
  for (const [name, state, trees] of states) {
    parts.push(arrayHeader(3), packr.pack(name), packr.pack(state), arrayHeader(trees.length))
    for (const tree of trees) tree.encodeInto(parts)
  }
  return Buffer.concat(parts)
}

/** The result refers to `bytes`, which must not change. @throws CorruptionError */
export function decodeStates(bytes: Buffer): StoredState[] {
  try {
    const states: StoredState[] = []
    const { length, start } = arrayAt(bytes, 0)
    let at = start
    while (states.length < length) at = decodeInto(states, bytes, at)
    if (at === bytes.length) return states
  } catch {
    // Reported below.
  }
  throw new CorruptionError('packed stream has a malformed policy')
}

/** Returns the end of the state. */
function decodeInto(states: StoredState[], bytes: Buffer, from: number): number {
  const nameAt = arrayAt(bytes, from).start
  const stateAt = scalarEnd(bytes, nameAt)
  const treesAt = mapEnd(bytes, stateAt)
  const [name, state] = packr.unpackMultiple(bytes.subarray(nameAt, treesAt)) as [string | null, Scalars]
  const trees: TextList[] = []
  const { length, start } = arrayAt(bytes, treesAt)
  let at = start
  while (trees.length < length) at = TextList.decodeInto(trees, bytes, at)
  states.push([name, state, trees])
  return at
}

function mapEnd(bytes: Buffer, from: number): number {
  const isLong = bytes[from] === MAP_16
  if (!isLong && bytes[from] >> 4 !== FIXMAP >> 4) throw new RangeError('not a map')
  const pairs = isLong ? bytes.readUInt16BE(from + 1) : bytes[from] - FIXMAP
  let at = from + (isLong ? 3 : 1)
  for (let i = 0; i < 2 * pairs; i++) at = scalarEnd(bytes, at)
  return at
}

function scalarEnd(bytes: Buffer, at: number): number {
  const first = bytes[at]
  if (first < FIXMAP || first >= NEGATIVE || first === NIL) return at + 1
  return first >= FLOAT_32 && first <= INT_64 ? at + 1 + (1 << (first & 3)) : stringEnd(bytes, at)
}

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
