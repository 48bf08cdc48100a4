// The MessagePack form of the counters and trees of a packed stream's policies. Layout: docs/format/packed.md.

import { Packr } from 'msgpackr'
import { CorruptionError } from '../../../base/errors.js'
import type { Scalars } from '../policy/policy-codec.js'
import { arrayAt, arrayHeader, stringEnd, TextList } from '../policy/text-list.js'

/** The name is the group's, or null for the stream. */
export type StoredState = [name: string | null, state: Scalars, trees: readonly TextList[]]

const packr = new Packr({ useRecords: false, variableMapSize: true })
/** MessagePack's first bytes. The two lowest bits of a sized number give its width. */
const [FIX_MAP, NIL, FLOAT_32, INT_64, MAP_16, NEGATIVE] = [0x80, 0xc0, 0xca, 0xd3, 0xde, 0xe0]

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
  if (!isLong && bytes[from] >> 4 !== FIX_MAP >> 4) throw new RangeError('not a map')
  const pairs = isLong ? bytes.readUInt16BE(from + 1) : bytes[from] - FIX_MAP
  let at = from + (isLong ? 3 : 1)
  for (let i = 0; i < 2 * pairs; i++) at = scalarEnd(bytes, at)
  return at
}

function scalarEnd(bytes: Buffer, at: number): number {
  const first = bytes[at]
  if (first < FIX_MAP || first >= NEGATIVE || first === NIL) return at + 1
  return first >= FLOAT_32 && first <= INT_64 ? at + 1 + (1 << (first & 3)) : stringEnd(bytes, at)
}
