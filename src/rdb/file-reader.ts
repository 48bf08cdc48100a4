// An RdbReader over a file of any size: holds a window of it, and keeps a running checksum.

import { constants } from 'node:buffer'
import { readSync } from 'node:fs'
import { updateCrc64 } from '../native/rdb.js'
import { CRC64_BYTES } from './crc64.js'
import { PayloadError } from './payload-error.js'
import { RdbReader } from './rdb-reader.js'

const WINDOW_BYTES = 256 * 1024
const SCRATCH_BYTES = 64 * 1024
/** Unpacked between two pauses. */
const STEP_BYTES = 1024 * 1024
const STEP_PAGES = 512
/** The limit on one element. String values are read in chunks and may be longer. */
const LIMITS = { stringBytesMax: constants.MAX_STRING_LENGTH, unpackedBytesMax: Infinity }

export class FileReader extends RdbReader {
  readonly #fd: number
  readonly #size: number
  readonly #window = Buffer.allocUnsafeSlow(WINDOW_BYTES)
  /** The file offset of the window, and the checksum of everything before it. */
  #start = 0
  readonly #sum = Buffer.alloc(CRC64_BYTES)
  protected override scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES)

  constructor(fd: number, size: number, nowMs: number) {
    super(Buffer.alloc(0), { ...LIMITS, nowMs })
    this.#fd = fd
    this.#size = size
  }

  override get offset(): number {
    return this.#start + this.at
  }

  override get remaining(): number {
    return this.#size - this.offset
  }

  override get shouldPause(): boolean {
    return this.spent >= STEP_BYTES || this.scattered >= STEP_PAGES
  }

  /** Returns the bytes unpacked since the last call. */
  endStep(): { bytes: number; appendedBytes: number } {
    const step = { bytes: this.spent, appendedBytes: this.appended }
    this.spent = this.appended = this.scattered = 0
    return step
  }

  /** Of everything read so far. */
  checksum(): Buffer {
    const sum = Buffer.from(this.#sum)
    updateCrc64(this.bytes.subarray(0, this.at), sum)
    return sum
  }

  protected override refill(length: number): void {
    if (length > this.remaining) throw new PayloadError('the file is truncated')
    updateCrc64(this.bytes.subarray(0, this.at), this.#sum)
    this.#start += this.at
    this.at = 0
    const window = length > WINDOW_BYTES ? Buffer.allocUnsafeSlow(length) : this.#window
    this.bytes = window.subarray(0, Math.min(window.length, this.remaining))
    readExactly(this.#fd, this.bytes, this.#start)
  }
}

/** @throws PayloadError when the file ends first */
export function readExactly(fd: number, bytes: Buffer, position: number): void {
  for (let done = 0; done < bytes.length;) {
    const read = readSync(fd, bytes, done, bytes.length - done, position + done)
    if (read === 0) throw new PayloadError('the file is truncated')
    done += read
  }
}
