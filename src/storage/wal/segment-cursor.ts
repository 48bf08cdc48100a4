// Steps through the records of one segment file, a window at a time, while the server may be appending to it.
// Replication and the archive read the journal this way.

import { closeSync, openSync, readSync } from 'node:fs'
import { viewOf } from '../../base/copy-bytes.js'
import { RECORD } from '../../native/journal-write.js'
import { decodeSegmentHeader, SEGMENT } from './journal-segment.js'
import type { SegmentHeader } from './journal-segment.js'

export interface ScanOptions {
  /** The scan stops before this record. */
  readonly limit: number
  /** The file offsets to read between. `from` is at most the cursor's offset, which is its default. */
  readonly from?: number
  readonly to?: number
  /** Is called before the cursor passes the record at `at` of the bytes that were read. False stops the scan. */
  readonly accept?: (bytes: Buffer, at: number, length: number) => boolean
}

export class SegmentCursor {
  /** The caller closes it. */
  readonly fd: number
  readonly headerBytes = Buffer.alloc(SEGMENT.BODY)
  /** Undefined if it is incomplete or corrupt. */
  readonly header: SegmentHeader | undefined
  /** The sequence number and the file offset of the next record. */
  sequence: number
  offset: number = SEGMENT.BODY
  readonly #window: Buffer
  readonly #view: DataView

  /** @param window the buffer that scan() reads into @throws the system's error */
  constructor(path: string, window: Buffer) {
    this.fd = openSync(path, 'r')
    try {
      const length = readSync(this.fd, this.headerBytes, 0, SEGMENT.BODY, 0)
      this.header = decodeSegmentHeader(this.headerBytes.subarray(0, length))
    } catch (error) {
      closeSync(this.fd)
      throw error
    }
    this.sequence = this.header?.first ?? 0
    this.#window = window
    this.#view = viewOf(window)
  }

  /**
   * Fills the window, and passes the consecutive records whose headers are in it. The last one may end beyond the
   * window. Checksums are left to `accept`. Returns the number of bytes read.
   */
  scan({ limit, from = this.offset, to = Infinity, accept }: ScanOptions): number {
    const view = this.#view
    const read = readSync(this.fd, this.#window, 0, Math.max(Math.min(this.#window.length, to - from), 0), from)
    const bytes = accept && this.#window.subarray(0, read)
    for (let at = this.offset - from; this.sequence < limit && at + RECORD.BODY <= read; this.sequence++) {
      const length = view.getUint32(at + RECORD.LENGTH, true)
      if (length <= RECORD.BODY || view.getUint32(at + RECORD.SEQUENCE, true) !== this.sequence >>> 0) break
      if (accept?.(bytes!, at, length) === false) break
      at += length
      this.offset += length
    }
    return read
  }
}
