// Finds runs of records in a server's journal and in the segments held for the archive, while the server writes, moves
// and deletes them.

import { closeSync, existsSync, openSync, readSync } from 'node:fs'
import { hasCode } from '../base/durable-file.js'
import { RECORD } from '../native/journal-write.js'
import { epochOf } from '../storage/wal/history.js'
import type { Epoch, History } from '../storage/wal/history.js'
import { nowMsAt, recordBytesAt, sequenceAt } from '../storage/wal/journal-record.js'
import { decodeSegmentHeader, listSegments, SEGMENT } from '../storage/wal/journal-segment.js'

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
  /** Where the last run ended, which spares the next a search. */
  #last: { segment: string; sequence: number; offset: number } | undefined

  /**
   * The records from `first` on and below `end`, or the first of them. Undefined if record `first` is lost.
   * @param directories in the order in which segments pass through them
   */
  find(folders: readonly string[], history: History, first: number, end: number): Run | undefined {
    const epoch = epochOf(history, first)
    if (epoch === undefined) return undefined
    const limit = Math.min(end, history.find(next => next.first > first)?.first ?? Infinity)
    for (const dir of folders.filter(path => existsSync(path))) {
      const segment = listSegments(dir).findLast(one => one.first <= first)
      const fd = segment && openIfThere(segment.path)
      if (fd === undefined) continue
      let run: Run | undefined
      try {
        run = this.#runIn(fd, epoch.id, first, limit)
      } finally {
        if (run === undefined) closeSync(fd)
      }
      if (run !== undefined) return run
    }
    return undefined
  }

  #runIn(fd: number, epochId: string, first: number, limit: number): Run | undefined {
    let [start, bytes] = [0, this.#read(fd, 0, SEGMENT.BODY)]
    const header = decodeSegmentHeader(bytes)
    if (header?.epoch?.id !== epochId) return undefined
    const segment = `${epochId} ${header.first}`
    const known = this.#last?.segment === segment && this.#last.sequence === first ? this.#last : undefined
    let { sequence, offset } = known ?? { sequence: header.first, offset: header.bytes }
    let [from, minMs, maxMs] = [offset, Infinity, 0]
    for (; sequence < limit && offset - from < RUN_BYTES; sequence++) {
      const left = start + bytes.length - offset
      if (left < RECORD.BODY || left < bytes.readUInt32LE(offset - start + RECORD.LENGTH)) {
        bytes = this.#read(fd, (start = offset), WINDOW_BYTES)
      }
      const at = offset - start
      if (bytes.length - at < RECORD.BODY || sequenceAt(bytes, at) !== sequence) break
      const length = bytes.readUInt32LE(at + RECORD.LENGTH)
      if (length <= WINDOW_BYTES ? recordBytesAt(bytes, at) === 0 : !reaches(fd, offset + length)) break
      offset += length
      if (sequence < first) from = offset
      else {
        minMs = Math.min(minMs, nowMsAt(bytes, at))
        maxMs = Math.max(maxMs, nowMsAt(bytes, at))
      }
    }
    if (sequence <= first) return undefined
    this.#last = { segment, sequence, offset }
    return { fd, from, to: offset, end: sequence, epoch: header.epoch, minMs, maxMs }
  }

  #read(fd: number, offset: number, length: number): Buffer {
    return this.#window.subarray(0, readSync(fd, this.#window, 0, length, offset))
  }

  /** Each chunk is valid until the next. */
  *chunks({ fd, from, to }: Run): Generator<Buffer, void, undefined> {
    for (let at = from; at < to;) {
      const chunk = this.#read(fd, at, Math.min(WINDOW_BYTES, to - at))
      if (chunk.length === 0) throw new Error('a journal segment was cut short')
      at += chunk.length
      yield chunk
    }
  }
}

/** A record too long for the window is verified only by a restore. Here it is enough that it ends as one. */
function reaches(fd: number, end: number): boolean {
  const last = Buffer.alloc(1)
  return readSync(fd, last, 0, 1, end - 1) === 1 && last.latin1Slice() === '\n'
}

function openIfThere(path: string): number | undefined {
  try {
    return openSync(path, 'r')
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined
    throw error
  }
}
