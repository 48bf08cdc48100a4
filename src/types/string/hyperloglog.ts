// HyperLogLog in Redis' string format: "HYLL", an encoding byte, three unused bytes, a little-endian cached count whose
// top bit marks it as stale, and 16,384 registers. Dense registers take six bits each, least significant first. Sparse
// ones are run-length encoded: 00llllll and 01llllll llllllll are l + 1 zeros, 1vvvvvll is l + 1 times the value v + 1.

import { ReplyError } from '../../base/errors.js'
import { murmur64 } from '../../base/murmur64.js'

const INDEX_BITS = 14
export const REGISTERS = 1 << INDEX_BITS
const RANK_MAX = 64 - INDEX_BITS + 1
const SEED = 0xadc83b19
const MAGIC = 'HYLL'
const ENCODING_AT = 4
const DENSE = 0
const SPARSE = 1
export const COUNT_AT = 8
const STALE_AT = 15
const HEADER_BYTES = 16
const DENSE_BYTES = HEADER_BYTES + (REGISTERS * 6) / 8
/** No valid HyperLogLog is longer. */
export const HYPERLOGLOG_BYTES_MAX = HEADER_BYTES + 2 * REGISTERS
const SPARSE_VALUE_MAX = 32
const VALUE_RUN_MAX = 4
/** Runs examined for merging after an update. Redis' number, so that both write the same bytes. */
const MERGE_STEPS = 5
const INT64_MAX = 2n ** 63n - 1n

const NOT_HYPERLOGLOG = 'WRONGTYPE Key is not a valid HyperLogLog string value.'
const CORRUPTED = 'INVALIDOBJ Corrupted HLL object detected'

const runBytes = (opcode: number): number => (opcode >> 6 === 1 ? 2 : 1)
const runValue = (opcode: number): number => (opcode & 0x80 ? ((opcode >> 2) & 31) + 1 : 0)

function runLength(bytes: Buffer, at: number): number {
  const opcode = bytes[at]
  if (opcode & 0x80) return (opcode & 3) + 1
  return (opcode & 0x40 ? ((opcode & 63) << 8) | bytes[at + 1] : opcode) + 1
}

function encodeRun(value: number, length: number): number[] {
  if (length === 0) return []
  if (value > 0) return [0x80 | ((value - 1) << 2) | (length - 1)]
  return length <= 64 ? [length - 1] : [0x40 | ((length - 1) >> 8), (length - 1) & 0xff]
}

/** Joins equal runs from `at` on, in place; returns the shortened bytes. */
function mergeRuns(bytes: Buffer, at: number): Buffer {
  let end = bytes.length
  for (let step = 0; step < MERGE_STEPS && at + 1 < end; step++) {
    const value = runValue(bytes[at])
    const length = runLength(bytes, at) + runLength(bytes, at + 1)
    if (value > 0 && value === runValue(bytes[at + 1]) && length <= VALUE_RUN_MAX) {
      bytes.copyWithin(at, at + 1, end--).set(encodeRun(value, length), at)
    } else at += runBytes(bytes[at])
  }
  return bytes.subarray(0, end)
}

function denseRegister(bytes: Buffer, index: number): number {
  const at = HEADER_BYTES + ((index * 6) >> 3)
  const shift = (index * 6) & 7
  return ((shift > 2 ? bytes[at] | (bytes[at + 1] << 8) : bytes[at]) >> shift) & 63
}

function setDenseRegister(bytes: Buffer, index: number, value: number): void {
  const at = HEADER_BYTES + ((index * 6) >> 3)
  const flipped = (denseRegister(bytes, index) ^ value) << ((index * 6) & 7)
  bytes[at] ^= flipped
  if (flipped > 0xff) bytes[at + 1] ^= flipped >> 8
}

const trailingZeros = (word: number): number => 31 - Math.clz32(word & -word)

/** Copies the given bytes on its first change. Methods throw ReplyError when they meet a corrupt encoding. */
export class HyperLogLog {
  readonly #original: Buffer

  constructor(public bytes: Buffer) {
    this.#original = bytes
    const hasHeader = bytes.length >= HEADER_BYTES && bytes.latin1Slice(0, MAGIC.length) === MAGIC
    if (!hasHeader || (this.isDense ? bytes.length !== DENSE_BYTES : bytes[ENCODING_AT] !== SPARSE)) {
      throw new ReplyError(NOT_HYPERLOGLOG)
    }
    if (bytes.length > HYPERLOGLOG_BYTES_MAX) throw new ReplyError(CORRUPTED)
  }

  static empty(): HyperLogLog {
    const bytes = Buffer.alloc(HEADER_BYTES + 2)
    bytes.write(MAGIC)
    bytes[ENCODING_AT] = SPARSE
    bytes.set(encodeRun(0, REGISTERS), HEADER_BYTES)
    return new HyperLogLog(bytes)
  }

  get isDense(): boolean {
    return this.bytes[ENCODING_AT] === DENSE
  }

  get cachedCount(): bigint | undefined {
    return this.bytes[STALE_AT] & 0x80 ? undefined : this.bytes.readBigInt64LE(COUNT_AT)
  }

  invalidateCount(): void {
    this.#writable()[STALE_AT] |= 0x80
  }

  /** Adds the element source[from, to); true if a register changed. */
  add(source: Uint8Array, from: number, to: number, sparseBytesMax: number): boolean {
    const { high, low } = murmur64(source, from, to, SEED)
    let rank = RANK_MAX
    if (low >>> INDEX_BITS !== 0) rank = trailingZeros(low >>> INDEX_BITS) + 1
    else if (high !== 0) rank = 32 - INDEX_BITS + trailingZeros(high) + 1
    return this.raise(low & (REGISTERS - 1), rank, sparseBytesMax)
  }

  /** Sets a register to `rank` if it is lower; true if it was. */
  raise(index: number, rank: number, sparseBytesMax: number): boolean {
    if (!this.isDense) {
      const raised = rank > SPARSE_VALUE_MAX ? undefined : this.#raiseSparse(index, rank, sparseBytesMax)
      if (raised !== undefined) return raised
      this.makeDense()
    }
    if (denseRegister(this.bytes, index) >= rank) return false
    setDenseRegister(this.#writable(), index, rank)
    return true
  }

  /** Undefined if the result would exceed `bytesMax`. */
  #raiseSparse(index: number, rank: number, bytesMax: number): boolean | undefined {
    const { bytes } = this
    for (let at = HEADER_BYTES, previous = at, first = 0; at < bytes.length; previous = at, at += runBytes(bytes[at])) {
      const end = first + runLength(bytes, at)
      if (end <= index) {
        first = end
        continue
      }
      const old = runValue(bytes[at])
      if (old >= rank) return false
      const runs = [...encodeRun(old, index - first), ...encodeRun(rank, 1), ...encodeRun(old, end - index - 1)]
      const growth = runs.length - runBytes(bytes[at])
      if (growth > 0 && bytes.length + growth > bytesMax) return undefined
      const parts = [bytes.subarray(0, at), Buffer.from(runs), bytes.subarray(at + runBytes(bytes[at]))]
      this.bytes = mergeRuns(Buffer.concat(parts), previous)
      return true
    }
    throw new ReplyError(CORRUPTED)
  }

  makeDense(): void {
    if (this.isDense) return
    const dense = Buffer.alloc(DENSE_BYTES)
    this.bytes.copy(dense, 0, 0, HEADER_BYTES)
    dense[ENCODING_AT] = DENSE
    this.eachRun((value, first, length) => {
      if (value > 0) for (let i = first; i < first + length; i++) setDenseRegister(dense, i, value)
    })
    this.bytes = dense
  }

  /** Visits the runs of a sparse encoding. */
  eachRun(visit: (value: number, first: number, length: number) => void): void {
    const { bytes } = this
    let first = 0
    for (let at = HEADER_BYTES; at < bytes.length; at += runBytes(bytes[at])) {
      const length = runLength(bytes, at)
      if (first + length > REGISTERS) throw new ReplyError(CORRUPTED)
      visit(runValue(bytes[at]), first, length)
      first += length
    }
    if (first !== REGISTERS) throw new ReplyError(CORRUPTED)
  }

  /** Raises each of `registers` to this one's value, and returns them. */
  mergeInto(registers: Uint8Array): Uint8Array {
    if (this.isDense) {
      for (let i = 0; i < REGISTERS; i++) registers[i] = Math.max(registers[i], denseRegister(this.bytes, i))
    } else {
      this.eachRun((value, first, length) => {
        if (value > 0) for (let i = first; i < first + length; i++) registers[i] = Math.max(registers[i], value)
      })
    }
    return registers
  }

  count(): bigint {
    const histogram = new Uint16Array(64)
    if (this.isDense) for (let i = 0; i < REGISTERS; i++) histogram[denseRegister(this.bytes, i)]++
    else this.eachRun((value, _first, length) => void (histogram[value] += length))
    return estimate(histogram)
  }

  #writable(): Buffer {
    if (this.bytes === this.#original) this.bytes = Buffer.from(this.bytes)
    return this.bytes
  }
}

export function countOfRegisters(registers: Uint8Array): bigint {
  const histogram = new Uint16Array(64)
  for (let i = 0; i < REGISTERS; i++) histogram[registers[i]]++
  return estimate(histogram)
}

/** Ertl's improved raw estimator, from the number of registers with each value. */
function estimate(histogram: Uint16Array): bigint {
  let sum = REGISTERS * tau(1 - histogram[RANK_MAX] / REGISTERS)
  for (let rank = RANK_MAX - 1; rank >= 1; rank--) sum = (sum + histogram[rank]) / 2
  sum += REGISTERS * sigma(histogram[0] / REGISTERS)
  const count = Math.round(((0.5 / Math.LN2) * REGISTERS * REGISTERS) / sum)
  return count < 2 ** 63 ? BigInt(count) : INT64_MAX
}

/** The correction for registers that are still zero. */
function sigma(share: number): number {
  if (share === 1) return Infinity
  let sum = share
  for (let power = share * share, weight = 1; sum + power * weight !== sum; power *= power, weight *= 2) {
    sum += power * weight
  }
  return sum
}

/** The correction for saturated registers. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0
  let sum = 1 - share
  for (let root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) ** 2 * weight
    if (next === sum) return sum / 3
    sum = next
  }
}
