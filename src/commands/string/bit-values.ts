// Bits of string values, whole or in chunks: what the bitmap commands ask of a value.
// What goes through a long string throws PageMiss between its parts (string-parts).

import { combineBits, countBits, findBit } from '../../types/string/bits.js'
import type { BitOperation } from '../../types/string/bits.js'
import { ChunkedString } from '../../types/string/chunked-string.js'
import { inParts, CHUNKS_PER_PART } from '../../types/string/string-parts.js'
import type { Part } from '../../types/string/string-parts.js'
import type { AnyString } from './string-store.js'

const EMPTY: Buffer = Buffer.alloc(0)

/** Bits [from, to) of a value, in runs: bits [first, end) of `bytes`, the first of which is bit `at` of the value. */
function eachRun(
  value: AnyString,
  from: number,
  to: number,
  visit: (bytes: Buffer, first: number, end: number, at: number) => boolean | void,
): void {
  if (from >= to) return
  if (!(value instanceof ChunkedString)) return void visit(value.bytes(), from, to, from)
  value.visit(Math.floor(from / 8), Math.ceil(to / 8), (bytes, byteFrom) => {
    const begin = byteFrom * 8
    const first = Math.max(from - begin, 0)
    return visit(bytes, first, Math.min(to - begin, bytes.length * 8), begin + first)
  })
}

/** What `work` gives for the parts of bits [from, to), up to the first that `isLast`. As inParts(). */
function ofParts(
  done: Part<number>[],
  value: AnyString,
  from: number,
  to: number,
  work: (from: number, to: number) => number,
  isLast?: (result: number) => boolean,
): number[] | undefined {
  if (!(value instanceof ChunkedString)) return [work(from, to)]
  const bitsOf = (first: number, end: number) => [Math.max(first * 8, from), Math.min(end * 8, to)] as const
  return inParts(done, {
    from: Math.floor(from / 8),
    to: Math.ceil(to / 8),
    partBytes: CHUNKS_PER_PART * value.chunkBytes,
    stateOf: (first, end) => `${bitsOf(first, end).join()} ${value.stateOf(first, end)}`,
    work: (first, end) => work(...bitsOf(first, end)),
    isLast,
  })
}

/** Number of ones among bits [from, to). Each function with `done` gives undefined until its last step. */
export function countIn(done: Part<number>[], value: AnyString, from: number, to: number): number | undefined {
  const counts = ofParts(done, value, from, to, (partFrom, partTo) => {
    let count = 0
    eachRun(value, partFrom, partTo, (bytes, first, end) => void (count += countBits(bytes, first, end)))
    return count
  })
  return counts?.reduce((sum, count) => sum + count, 0)
}

/** Number of the first bit equal to `bit` among bits [from, to), or -1. */
export function findIn(
  done: Part<number>[],
  value: AnyString,
  bit: number,
  from: number,
  to: number,
): number | undefined {
  const find = (partFrom: number, partTo: number): number => {
    let position = -1
    eachRun(value, partFrom, partTo, (bytes, first, end, at) => {
      const found = findBit(bytes, bit, first, end)
      if (found >= 0) position = at - first + found
      return found >= 0
    })
    return position
  }
  const positions = ofParts(done, value, from, to, find, position => position >= 0)
  return positions && (positions.at(-1) ?? -1)
}

/** All bytes of a value; of one in chunks a copy. */
export function bytesOf(value: AnyString | undefined): Buffer {
  return value === undefined ? EMPTY : value.bytes()
}

/**
 * The values combined byte by byte, as if all were `length` long, which the longest is; in chunks of `chunkBytes`.
 * @throws ReplyError when there is no memory
 */
export function combinedChunks(
  done: Part<Buffer[]>[],
  operation: BitOperation,
  values: readonly (AnyString | undefined)[],
  length: number,
  chunkBytes: number,
): Buffer[] | undefined {
  const wholes = values.map(value => (value instanceof ChunkedString ? value : bytesOf(value)))
  const work = (from: number, to: number): Buffer[] => {
    const chunks: Buffer[] = []
    for (let at = from; at < to; at += chunkBytes) {
      const parts = wholes.map(whole => partOf(whole, at, Math.min(at + chunkBytes, to)))
      chunks.push(combineBits(operation, parts))
    }
    return chunks
  }
  const stateOf = (from: number, to: number): string | undefined => {
    // Short strings do not count their changes.
    if (wholes.some(whole => Buffer.isBuffer(whole) && whole.length > from)) return undefined
    return [chunkBytes, ...wholes.map(whole => (Buffer.isBuffer(whole) ? '' : whole.stateOf(from, to)))].join()
  }
  if (!wholes.some(whole => whole instanceof ChunkedString)) return work(0, length)
  const partBytes = CHUNKS_PER_PART * chunkBytes
  return inParts(done, { from: 0, to: length, partBytes, stateOf, work })?.flat()
}

/** Bytes [from, to) as far as there are any, for reading. */
function partOf(whole: ChunkedString | Buffer, from: number, to: number): Buffer {
  if (!(whole instanceof ChunkedString)) return whole.subarray(from, to)
  const end = Math.min(to, whole.length)
  if (from >= end) return EMPTY
  let part: Buffer = EMPTY
  whole.visit(from, end, bytes => {
    part = bytes
    return true
  })
  return part.length === end - from ? part : whole.bytes(from, end)
}
