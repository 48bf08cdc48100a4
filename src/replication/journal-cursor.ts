// Reads records back from the journal's segments and the backlog, for one replica. It checks their order and leaves
// checksums to the replica.

import { close, openSync, readSync } from 'node:fs'
import { viewOf } from '../base/copy-bytes.js'
import { hasCode } from '../base/durable-file.js'
import { CorruptionError } from '../base/errors.js'
import { RECORD } from '../native/journal-write.js'
import type { Store } from '../storage/store.js'
import { decodeSegmentHeader, SEGMENT } from '../storage/wal/journal-segment.js'
import type { FoundSegment } from '../storage/wal/segment-chain.js'

export class JournalCursor {
  readonly #store: Store
  readonly #buffer: Buffer
  readonly #view: DataView
  readonly #start: number
  readonly #onSegment: (header: Buffer) => void
  #fd = -1
  #segmentFirst = 0
  #fileOffset = 0
  /** The next record header in the file. Below #start while seeking. */
  #next: number
  /** What is left of the record before it. */
  #restBytes = 0

  /** @param onSegment is given the header of each segment before its records are read */
  constructor(store: Store, sequence: number, buffer: Buffer, onSegment: (header: Buffer) => void) {
    this.#store = store
    this.#start = this.#next = sequence
    this.#buffer = buffer
    this.#view = viewOf(buffer)
    this.#onSegment = onSegment
  }

  /** The first record that has not been read to its end. */
  get sequence(): number {
    return Math.max(this.#restBytes > 0 ? this.#next - 1 : this.#next, this.#start)
  }

  get atEnd(): boolean {
    return this.sequence >= this.#store.sink.journal.writtenSequence
  }

  /**
   * Reads on into the buffer, unless atEnd. Returns the number of bytes, which is 0 while seeking. They may end inside
   * a record, but not inside its header.
   * @throws CorruptionError when the next record is gone; the system's error
   */
  read(): number {
    const { journal } = this.#store.sink
    const current = this.#restBytes > 0 ? this.#next - 1 : this.#next
    let { segments } = journal
    if (!(segments[0]?.first <= current)) segments = this.#store.archive.segments.concat(segments)
    const index = segments.findLastIndex(({ first }) => first <= current)
    if (index < 0) throw this.#missing()
    const segment = segments[index]
    if (segment.first !== this.#segmentFirst) this.#open(segment)
    const wanted = Math.max(Math.min(this.#buffer.length, segment.bytes - this.#fileOffset), 0)
    const length = readSync(this.#fd, this.#buffer, 0, wanted, this.#fileOffset)
    const seeking = this.#next < this.#start
    const limit = Math.min(segments[index + 1]?.first ?? Infinity, journal.writtenSequence)
    const end = this.#walk(length, seeking ? this.#start : limit)
    if (end === 0 || length === 0) throw this.#missing()
    const taken = seeking ? end : Math.min(end, length)
    this.#restBytes = end - taken
    this.#fileOffset += taken
    return seeking ? 0 : taken
  }

  close(): void {
    if (this.#fd >= 0) close(this.#fd, () => undefined)
    this.#fd = -1
  }

  /** Passes the records below `limit` whose headers were read. Returns where the last one ends. */
  #walk(length: number, limit: number): number {
    const view = this.#view
    let at = this.#restBytes
    let next = this.#next
    for (; next < limit && at + RECORD.BODY <= length; next++) {
      const bytes = view.getUint32(at + RECORD.LENGTH, true)
      if (bytes <= RECORD.BODY || view.getUint32(at + RECORD.SEQUENCE, true) !== next >>> 0) break
      at += bytes
    }
    this.#next = next
    return at
  }

  #open({ first, path }: FoundSegment): void {
    this.close()
    const header = Buffer.alloc(SEGMENT.BODY)
    try {
      this.#fd = openSync(path, 'r')
      readSync(this.#fd, header, 0, header.length, 0)
    } catch (error) {
      throw hasCode(error, 'EMFILE', 'ENFILE') ? error : this.#missing()
    }
    if (decodeSegmentHeader(header)?.epoch === undefined) throw this.#missing()
    this.#segmentFirst = this.#next = first
    this.#fileOffset = SEGMENT.BODY
    this.#restBytes = 0
    this.#onSegment(header)
  }

  #missing(): CorruptionError {
    return new CorruptionError(`record ${this.sequence} is not in the backlog`)
  }
}
