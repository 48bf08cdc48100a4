// Finds runs of records in a server's journal and in the segments held for the archive, while the server writes, moves
// and deletes them.

import { closeSync, existsSync, readSync } from 'node:fs'
import { hasCode } from '../base/durable-file.js'
import { epochOf } from '../storage/wal/history.js'
import type { Epoch, History } from '../storage/wal/history.js'
import { nowMsAt, recordBytesAt, sequenceAt } from '../storage/wal/journal-record.js'
import { listSegments } from '../storage/wal/journal-segment.js'
import { SegmentCursor } from '../storage/wal/segment-cursor.js'

const WINDOW_BYTES = 1 << 20
/** A run ends with the record that reaches this. */
const RUN_BYTES = 64 << 20

/** Consecutive records of one epoch: the bytes [from, to) of the open file `fd`, which the receiver closes. */
export interface Run {
  readonly fd: number
  readonly from: number
  readonly to: number
  readonly end: number
  readonly epoch: Epoch
  readonly minMs: number
  readonly maxMs: number
}

export class JournalReader {
  readonly #window = Buffer.allocUnsafe(WINDOW_BYTES)
  /** Where the last run ended, so that the next need not search for its start. */
  #last: { segment: string; sequence: number; offset: number } | undefined

  /**
   * A run that begins with record `first` and ends at `end` or earlier. Undefined if record `first` is lost.
   * @param directories in the order in which segments pass through them
   */
  find(directories: readonly string[], history: History, first: number, end: number): Run | undefined {
    const epoch = epochOf(history, first)
    if (epoch === undefined) return undefined
    const limit = Math.min(end, history.find(next => next.first > first)?.first ?? Infinity)
    for (const dir of directories.filter(path => existsSync(path))) {
      const segment = listSegments(dir).findLast(one => one.first <= first)
      const cursor = segment && this.#openIfThere(segment.path)
      if (cursor === undefined) continue
      let run: Run | undefined
      try {
        run = this.#runIn(cursor, epoch.id, first, limit)
      } finally {
        if (run === undefined) closeSync(cursor.fd)
      }
      if (run !== undefined) return run
    }
    return undefined
  }

  #runIn(cursor: SegmentCursor, epochId: string, first: number, limit: number): Run | undefined {
    const { fd, header } = cursor
    if (header?.epoch?.id !== epochId) return undefined
    const segment = `${epochId} ${header.first}`
    const last = this.#last
    if (last?.segment === segment && last.sequence === first) [cursor.sequence, cursor.offset] = [first, last.offset]
    let [from, minMs, maxMs] = [cursor.offset, Infinity, 0]
    const accept = (bytes: Buffer, at: number, length: number): boolean => {
      const end = cursor.offset + length
      if (cursor.offset - from >= RUN_BYTES || sequenceAt(bytes, at) !== cursor.sequence) return false
      if (length <= WINDOW_BYTES ? recordBytesAt(bytes, at) === 0 : !endsRecord(fd, end)) return false
      if (cursor.sequence < first) from = end
      else {
        minMs = Math.min(minMs, nowMsAt(bytes, at))
        maxMs = Math.max(maxMs, nowMsAt(bytes, at))
      }
      return true
    }
    // A record that the end of one window cuts off begins the next.
    for (let before = -1; cursor.sequence < limit && cursor.offset > before;) {
      before = cursor.offset
      cursor.scan({ limit, accept })
    }
    const { sequence, offset } = cursor
    if (sequence <= first) return undefined
    this.#last = { segment, sequence, offset }
    return { fd, from, to: offset, end: sequence, epoch: header.epoch, minMs, maxMs }
  }

  #openIfThere(path: string): SegmentCursor | undefined {
    try {
      return new SegmentCursor(path, this.#window)
    } catch (error) {
      if (hasCode(error, 'ENOENT')) return undefined
      throw error
    }
  }

  /** Each chunk is valid until the next. */
  *chunks({ fd, from, to }: Run): Generator<Buffer, void, undefined> {
    for (let at = from; at < to;) {
      const chunk = this.#window.subarray(0, readSync(fd, this.#window, 0, Math.min(WINDOW_BYTES, to - at), at))
      if (chunk.length === 0) throw new Error('a journal segment was cut short')
      at += chunk.length
      yield chunk
    }
  }
}

/** Only a restore verifies a record that is longer than the window. Here it is enough that its last byte is there. */
function endsRecord(fd: number, end: number): boolean {
  const last = Buffer.alloc(1)
  return readSync(fd, last, 0, 1, end - 1) === 1 && last.latin1Slice() === '\n'
}
