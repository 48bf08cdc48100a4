// Reads the primitives of Redis' RDB format from bytes that a client made.
// Every number is checked against what is left before anything is sized by it, and what a payload may unpack to is
// bounded: a few bytes can stand for very many, compressed or by reference.

import type { StreamId } from '../base/stream-id.js'
import { PayloadError } from './payload-error.js'
import { decompress, decompressChunks } from './lzf.js'

const BITS_6 = 0
const BITS_14 = 1
const SPECIAL = 3
const LENGTH_32 = 0x80
const LENGTH_64 = 0x81
const INT8 = 0
const INT16 = 1
const INT32 = 2
const LZF = 3
const LZF_MARK = 0xc3
/** The mark and two lengths. */
const STRING_HEADER_BYTES_MAX = 19
const CHUNK_BYTES = 128 * 1024

export interface ReadLimits {
  /** No string is longer. */
  readonly stringBytesMax: number
  /** All that is unpacked, bookkeeping included, is not more. */
  readonly unpackedBytesMax: number
  /** Stands for the time of an entry whose ID is a counter or lies in the future. */
  readonly nowMs?: number
  /** Is called before each piece is made, and may throw. */
  readonly check?: () => void
}

/** The field names of a hash template; see hash-templates.ts. */
export interface Template {
  readonly count: number
  /** As strings of RDB, which keeps them off the heap. */
  readonly names: Buffer
}

/** A view that it returns is valid until the next read. */
export class RdbReader {
  /** Those that a file has defined so far; a dump has none. */
  templates: { get(number: number): Template } | undefined
  protected at = 0
  protected spent = 0
  protected appended = 0
  protected scattered = 0
  /** Reused for decompressed strings. */
  protected scratch: Buffer | undefined

  constructor(
    protected bytes: Buffer,
    readonly limits: ReadLimits,
  ) {}

  get offset(): number {
    return this.at
  }

  get remaining(): number {
    return this.bytes.length - this.at
  }

  /** Enough has changed for the caller to check its memory. */
  get shouldPause(): boolean {
    return false
  }

  /** Accounts for `bytes` that are about to be made out of less. @throws PayloadError beyond the limit */
  spend(bytes: number): void {
    this.limits.check?.()
    this.spent += bytes
    if (this.spent > this.limits.unpackedBytesMax) throw new PayloadError('unpacks to too much')
  }

  /** As spend(), for bytes that fill new pages in order. */
  spendAppended(bytes: number): void {
    this.appended += bytes
    this.spend(bytes)
  }

  /** Accounts for a change at an arbitrary place of a value, which may make a whole page dirty. */
  scatter(): void {
    this.scattered++
  }

  u8(): number {
    const at = this.#take(1)
    return this.bytes[at]
  }

  /** The next `length` bytes; a view. */
  raw(length: number): Buffer {
    const at = this.#take(length)
    return this.bytes.subarray(at, at + length)
  }

  /** Eight bytes of two's complement, low byte first. What a double cannot hold is rounded. */
  int64(): number {
    return Number(this.raw(8).readBigInt64LE())
  }

  /** A length up to 2^53. */
  length(): number {
    const length = this.wide()
    if (length > Number.MAX_SAFE_INTEGER) throw new PayloadError('length beyond reason')
    return Number(length)
  }

  /** A number of items that take at least `itemBytesMin` bytes each: no more than there is room for. */
  count(itemBytesMin: number): number {
    const count = this.length()
    if (count * itemBytesMin > this.remaining) throw new PayloadError('truncated, or a count is corrupt')
    return count
  }

  /** An unsigned number of 64 bits, stored as a length. */
  wide(): number | bigint {
    const first = this.u8()
    const kind = first >>> 6
    if (kind === BITS_6) return first
    if (kind === BITS_14) return ((first & 63) << 8) | this.u8()
    if (first === LENGTH_32) return this.raw(4).readUInt32BE()
    if (first === LENGTH_64) return this.raw(8).readBigUInt64BE()
    throw new PayloadError('no length where one is due')
  }

  /** The two numbers of an ID, as lengths. */
  id(): StreamId {
    const ms = BigInt(this.wide())
    const seq = BigInt(this.wide())
    return {
      msHi: Number(ms >> 32n),
      msLo: Number(ms & 0xffffffffn),
      seqHi: Number(seq >> 32n),
      seqLo: Number(seq & 0xffffffffn),
    }
  }

  /** A string; a view where it lies there as it is. */
  string(): Buffer {
    if (this.#peek() >>> 6 === SPECIAL) return this.#special(this.u8() & 63)
    const length = this.length()
    if (length > this.limits.stringBytesMax) throw new PayloadError('string too long')
    return this.raw(length)
  }

  /** As string(), a latin1 string. */
  text(): string {
    const length = this.#peek()
    if (length >>> 6 !== BITS_6 || length > this.limits.stringBytesMax) return this.string().latin1Slice()
    const at = this.#take(1 + length)
    return this.bytes.latin1Slice(at + 1, this.at)
  }

  /** The length of the next string, without reading it; 0 for one stored as an integer. */
  peekStringLength(): number {
    const first = this.#peek()
    if (first >>> 6 === SPECIAL && first !== LZF_MARK) return 0
    const start = (this.at = this.#take(Math.min(STRING_HEADER_BYTES_MAX, this.remaining)))
    if (first === LZF_MARK) {
      this.u8()
      this.length()
    }
    const length = this.length()
    this.at = start
    return length
  }

  /** As string(), in bounded memory. */
  stringChunks(): Iterable<Buffer> {
    if (this.peekStringLength() <= CHUNK_BYTES) return [this.string()]
    if (this.#peek() !== LZF_MARK) return this.#chunks(this.count(1))
    this.u8()
    return decompressChunks(this.#chunks(this.count(1)), this.length())
  }

  *#chunks(length: number): Iterable<Buffer> {
    for (let left = length; left > 0; left -= CHUNK_BYTES) yield this.raw(Math.min(left, CHUNK_BYTES))
  }

  #special(kind: number): Buffer {
    if (kind === INT8) return digits(this.raw(1).readInt8())
    if (kind === INT16) return digits(this.raw(2).readInt16LE())
    if (kind === INT32) return digits(this.raw(4).readInt32LE())
    if (kind !== LZF) throw new PayloadError('unknown encoding of a string')
    const packed = this.length()
    const length = this.length()
    if (length > this.limits.stringBytesMax) throw new PayloadError('string too long')
    if (packed > 2 * length) throw new PayloadError('malformed compressed string')
    const input = this.raw(packed)
    if (this.scratch === undefined) this.spend(length)
    return decompress(input, length, this.scratch)
  }

  /** Makes `length` bytes available at `at`; may replace `bytes`. @throws PayloadError */
  protected refill(_length: number): void {
    throw new PayloadError('cut off')
  }

  #peek(): number {
    if (this.at === this.bytes.length) this.refill(1)
    return this.bytes[this.at]
  }

  #take(length: number): number {
    if (this.at + length > this.bytes.length) this.refill(length)
    const at = this.at
    this.at = at + length
    return at
  }
}

function digits(value: number): Buffer {
  return Buffer.from(String(value), 'latin1')
}
