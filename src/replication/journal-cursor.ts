// Reads records back from the journal's segments and the backlog, for one replica. It checks their order and leaves
// checksums to the replica.

import { close } from 'node:fs'
import { assert } from '../base/assert.js'
import { hasCode } from '../base/durable-file.js'
import { CorruptionError } from '../base/errors.js'
import type { Store } from '../storage/store.js'
import { SegmentCursor } from '../storage/wal/segment-cursor.js'

export class JournalCursor {
  readonly #store: Store
  readonly #buffer: Buffer
  readonly #start: number
  readonly #onSegment: (header: Buffer) => void
  /** It is before #start while seeking. */
  #segment: SegmentCursor | undefined
  #isOpen = false
  /** The file offset of the next read. It is below the segment cursor's while a record is partly read. */
  #readOffset = 0

  /** @param onSegment is given the header of each segment before its records are read */
  constructor(store: Store, sequence: number, buffer: Buffer, onSegment: (header: Buffer) => void) {
    this.#store = store
    this.#start = sequence
    this.#buffer = buffer
    this.#onSegment = onSegment
  }

  /** The first record that has not been read to its end. */
  get sequence(): number {
    return Math.max(this.#current, this.#start)
  }

  get #current(): number {
    const segment = this.#segment
    return segment === undefined ? this.#start : segment.sequence - Number(this.#readOffset < segment.offset)
  }

  get atEnd(): boolean {
    return this.sequence >= this.#store.sink.journal.writtenSequence
  }

  /**
   * Reads the next bytes into the buffer; call it only if not atEnd. Returns their number, which is 0 while seeking.
   * They may end inside a record, but not inside its header.
   * @throws CorruptionError when the next record is gone; the system's error
   */
  read(): number {
    if (this.#segment !== undefined && !this.#isOpen) throw new Error('the link is closed')
    assert(!this.atEnd, 'only written records are read')
    const { journal } = this.#store.sink
    const current = this.#current
    let { segments } = journal
    if (!(segments[0]?.first <= current)) segments = this.#store.backlog.segments.concat(segments)
    const index = segments.findLastIndex(({ first }) => first <= current)
    if (index < 0) throw this.#missing()
    const { first, path, bytes } = segments[index]
    const segment = this.#segment?.header!.first === first ? this.#segment : this.#open(first, path)
    const seeking = segment.sequence < this.#start
    const limit = seeking ? this.#start : Math.min(segments[index + 1]?.first ?? Infinity, journal.writtenSequence)
    const length = segment.scan({ limit, from: this.#readOffset, to: bytes })
    const passed = segment.offset - this.#readOffset
    if (passed === 0 || length === 0) throw this.#missing()
    const taken = seeking ? passed : Math.min(passed, length)
    this.#readOffset += taken
    return seeking ? 0 : taken
  }

  close(): void {
    if (this.#isOpen) close(this.#segment!.fd, () => undefined)
    this.#isOpen = false
  }

  #open(first: number, path: string): SegmentCursor {
    this.close()
    let segment: SegmentCursor
    try {
      segment = new SegmentCursor(path, this.#buffer)
    } catch (error) {
      throw hasCode(error, 'EMFILE', 'ENFILE') ? error : this.#missing()
    }
    if (segment.header?.epoch === undefined || segment.header.first !== first) {
      close(segment.fd, () => undefined)
      throw this.#missing()
    }
    this.#segment = segment
    this.#isOpen = true
    this.#readOffset = segment.offset
    this.#onSegment(segment.headerBytes)
    return segment
  }

  #missing(): CorruptionError {
    return new CorruptionError(`record ${this.sequence} is not in the backlog`)
  }
}
