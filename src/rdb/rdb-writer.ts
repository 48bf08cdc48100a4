// Writes the primitives of Redis' RDB format, up to a bound.

import { allocate } from '../base/allocation.js'
import { ReplyError, replyErrors } from '../base/errors.js'
import { readInt64 } from '../base/numbers.js'
import { putId, STREAM_ID_BYTES } from '../base/stream-id.js'
import type { StreamId } from '../base/stream-id.js'
import { buffersFit } from '../base/working-memory.js'
import { LOSSLESS, RDB_VERSION } from './rdb-dialect.js'
import type { Dialect } from './rdb-dialect.js'

/** Longer texts are no integer of 32 bits. */
const INTEGER_CHARS_MAX = 11
/** What opens a string that is stored as an integer, by the integer's bytes. */
const INTEGER_MARKS = { 1: 0xc0, 2: 0xc1, 4: 0xc2 } as const
const START_BYTES = 256
const SINK_BYTES = 256 * 1024
const TOO_LONG = 'ERR the value is too large for one reply (proto-max-bulk-len)'

export class RdbWriter {
  /** Of RDB: what is written needs this one at least. */
  version = RDB_VERSION.BASE
  /** In a file, the name of the key whose value comes next. */
  key: string | undefined
  /** Told what the dialect cannot express. */
  onLoss: ((what: string) => void) | undefined
  #bytes: Buffer
  #used = 0

  /**
   * @param bytesMax what does not fit is refused with a ReplyError
   * @param sink takes the bytes whenever the buffer is full; they are valid only during the call
   */
  constructor(
    readonly bytesMax: number,
    readonly dialect: Dialect = LOSSLESS,
    readonly sink?: (bytes: Uint8Array) => void,
  ) {
    this.#bytes = Buffer.allocUnsafe(sink === undefined ? START_BYTES : SINK_BYTES)
  }

  /** Opens a value. */
  type(code: number): void {
    this.u8(code)
    if (this.key !== undefined) this.string(this.key)
  }

  flush(): void {
    this.sink?.(this.done())
    this.#used = 0
  }

  needsVersion(version: number): void {
    this.version = Math.max(this.version, version)
  }

  u8(value: number): void {
    const at = this.#room(1)
    this.#bytes[at] = value
  }

  /** Two bytes, low one first. */
  u16(value: number): void {
    const at = this.#room(2)
    this.#bytes.writeUInt16LE(value, at)
  }

  /** Eight bytes, low one first. */
  int64(value: number | bigint): void {
    const at = this.#room(8)
    // As a double, the largest valid value rounds up to 2^63.
    this.#bytes.writeBigInt64LE(value === 2 ** 63 ? 2n ** 63n - 1n : BigInt(value), at)
  }

  raw(bytes: Uint8Array): void {
    if (this.sink !== undefined && bytes.length > SINK_BYTES) {
      this.flush()
      return this.sink(bytes)
    }
    const at = this.#room(bytes.length)
    this.#bytes.set(bytes, at)
  }

  /** An unsigned number of 64 bits, as lengths are stored. */
  length(value: number | bigint): void {
    if (value < 64) this.u8(Number(value))
    else if (value < 16384) {
      const at = this.#room(2)
      this.#bytes.writeUInt16BE(0x4000 | Number(value), at)
    } else if (value <= 0xffffffff) {
      this.u8(0x80)
      const at = this.#room(4)
      this.#bytes.writeUInt32BE(Number(value), at)
    } else {
      this.u8(0x81)
      const at = this.#room(8)
      this.#bytes.writeBigUInt64BE(BigInt(value), at)
    }
  }

  /** A string, as an integer where Redis stores it so. Text is latin1. */
  string(value: Buffer | string): void {
    const bytes = typeof value === 'string' ? Buffer.from(value, 'latin1') : value
    if (bytes.length <= INTEGER_CHARS_MAX && this.#integer(readInt64(bytes, 0, bytes.length))) return
    this.length(bytes.length)
    this.raw(bytes)
  }

  /** The ID as it is in keys: 16 bytes, high one first. */
  rawId(id: StreamId): void {
    const at = this.#room(STREAM_ID_BYTES)
    putId(this.#bytes, at, id)
  }

  /** The two numbers of an ID as lengths. */
  id(id: StreamId): void {
    this.length((BigInt(id.msHi) << 32n) | BigInt(id.msLo))
    this.length((BigInt(id.seqHi) << 32n) | BigInt(id.seqLo))
  }

  /** What was written. The writer is not used afterwards. */
  done(): Buffer {
    return this.#bytes.subarray(0, this.#used)
  }

  #integer(value: number | bigint | undefined): boolean {
    if (typeof value !== 'number' || value !== (value | 0)) return false
    const width = value >= -0x80 && value <= 0x7f ? 1 : value >= -0x8000 && value <= 0x7fff ? 2 : 4
    this.u8(INTEGER_MARKS[width])
    const at = this.#room(width)
    this.#bytes.writeIntLE(value, at, width)
    return true
  }

  /** Where the next `bytes` go. The buffer may be another one afterwards: look at it after the call. */
  #room(bytes: number): number {
    if (this.sink !== undefined && this.#used + bytes > SINK_BYTES) this.flush()
    const at = this.#used
    const end = at + bytes
    if (end > this.#bytes.length) {
      if (end > this.bytesMax) throw new ReplyError(TOO_LONG)
      const size = Math.min(Math.max(this.#bytes.length * 2, end), this.bytesMax)
      // Whoever takes the result copies it.
      if (!buffersFit(size)) throw new ReplyError(replyErrors.noMemory)
      const grown = allocate(size)
      this.#bytes.copy(grown, 0, 0, at)
      this.#bytes = grown
    }
    this.#used = end
    return at
  }
}
