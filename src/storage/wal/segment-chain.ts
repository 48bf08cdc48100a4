// The segments of a journal that are on the disk: the one being written, and older ones that wait to be synced, or for
// a checkpoint to contain them.
//
// Invariants: (1) a segment ends where the next one begins; (2) a descriptor is never closed while a sync runs on it.

import { join } from 'node:path'
import type { Log } from '../../base/log.js'
import { RECORD } from '../../native/journal-write.js'
import { epochOf } from './history.js'
import type { Epoch, History } from './history.js'
import { sequenceAt } from './journal-record.js'
import type { RecordBuffer } from './journal-record.js'
import { encodeSegmentHeader, SEGMENT, segmentName, ZEROS_BYTES } from './journal-segment.js'
import type { JournalFiles } from './journal-segment.js'
import { encodeSyncMark, SYNC_MARK_NAME } from './sync-mark.js'
import { systemErrorText } from '../system-error.js'

/** Room that is reserved at once: as much as the segment has, within these bounds. */
const RESERVE_BYTES_MIN = 256 << 10
const RESERVE_BYTES_MAX = 8 << 20
/** Recovery reads a segment into one Buffer. Only a single write may make a segment larger than this. */
const SEGMENT_BYTES_MAX = 1 << 30

export interface FoundSegment {
  readonly first: number
  readonly path: string
  readonly bytes: number
}

interface Segment {
  readonly first: number
  readonly path: string
  /** -1 once closed. */
  fd: number
  bytes: number
  /** Up to here the file has bytes on the device or on their way there. */
  writtenTo: number
  /** Written since the last sync that succeeded. */
  dirty: boolean
  syncing: boolean
  /** Deleted while a sync ran on it: to be closed when that is over. */
  orphan: boolean
}

export class SegmentChain {
  /** The epochs of the records to be written. A segment holds records of one epoch. */
  history: History
  /** Is offered each segment that a checkpoint contains; true when it took the file. */
  retain: ((path: string) => boolean) | undefined
  readonly #dir: string
  readonly #files: JournalFiles
  readonly #log: Log
  /** Records below it were written by a call that failed in a later epoch. */
  #resumeAt = 0
  #current: Segment | undefined
  #old: Segment[]
  /** Given up after a failed sync, to be removed: the records of a new segment would not be read in their place. */
  #abandoned: Segment[] = []
  /** A segment's name is not known to be on the device. */
  #isDirDirty = false

  /** @param found segments of an earlier run, lowest first; they are only ever deleted */
  constructor(dir: string, files: JournalFiles, log: Log, found: readonly FoundSegment[], epoch: Epoch) {
    this.history = [{ ...epoch, first: 0 }]
    this.#dir = dir
    this.#files = files
    this.#log = log
    this.#old = found.map(({ first, path, bytes }) => newSegment(first, path, -1, bytes, false))
    files.makeDirectory(dir)
  }

  get bytes(): number {
    let sum = this.#current?.bytes ?? 0
    for (const segment of this.#old) sum += segment.bytes
    return sum
  }

  /** The segments on disk, lowest first. */
  get all(): FoundSegment[] {
    return this.#current === undefined ? [...this.#old] : [...this.#old, this.#current]
  }

  get count(): number {
    return this.#old.length + (this.#current === undefined ? 0 : 1)
  }

  get dirty(): boolean {
    return this.#isDirDirty || this.#current?.dirty === true || this.#old.some(segment => segment.dirty)
  }

  /**
   * Appends the records from `from` on to the current segment, or to a new one.
   * @throws Error with the system's reason; then the next call overwrites whatever part of the bytes reached the file
   */
  write(records: RecordBuffer, from: number): void {
    const { history } = this
    const epochStart = history[history.length - 1].first
    if (this.#resumeAt === 0 && this.#current !== undefined && this.#current.first >= epochStart) {
      this.#append(records, from, records.used)
    } else this.#writeByEpoch(records, from)
  }

  #writeByEpoch(records: RecordBuffer, from: number): void {
    for (let at = offsetOf(records, from, this.#resumeAt); at < records.used;) {
      const sequence = (this.#resumeAt = sequenceAt(records.bytes, at))
      const nextEpoch = this.history.find(({ first }) => first > sequence)
      const end = nextEpoch === undefined ? records.used : offsetOf(records, at, nextEpoch.first)
      if ((this.#current?.first ?? Infinity) < this.#epochOf(sequence).first) this.rotate()
      this.#append(records, at, end)
      at = end
    }
    this.#resumeAt = 0
  }

  #epochOf(sequence: number): History[number] {
    return epochOf(this.history, sequence) ?? this.history[0]
  }

  #append(records: RecordBuffer, from: number, to: number): void {
    const length = to - from
    if (length === 0) return
    const bytesBefore = this.#current?.bytes ?? 0
    if (bytesBefore > SEGMENT.BODY && bytesBefore + length > SEGMENT_BYTES_MAX) this.rotate()
    const segment = this.#current ?? this.#open(sequenceAt(records.bytes, from))
    const bytes = from === 0 ? records.bytes : records.bytes.subarray(from)
    const wrote = this.#files.writeRecords(segment.fd, bytes, length, segment.bytes)
    if (wrote < 0) throw new Error(systemErrorText(wrote))
    segment.bytes += length
    segment.dirty = true
  }

  /**
   * Sees to it that the next records overwrite zeros: a sync that has no new length of the file to bring to the device
   * takes half the time.
   */
  writeAhead(): void {
    const segment = this.#current
    if (segment === undefined || segment.bytes <= segment.writtenTo) return
    try {
      this.#files.writeZeros(segment.fd, segment.bytes)
      segment.writtenTo = segment.bytes + ZEROS_BYTES
    } catch (error) {
      // Nothing is lost but time. A disk this full has more use for its last bytes.
      segment.writtenTo = Infinity
      this.#log.verbose(`Writing zeros ahead in ${segment.path} failed: ${String(error)}`)
    }
  }

  /**
   * Sees to it that the next records need no new blocks and no new length: a write that does waits for whatever the
   * file system's own journal brings to the device at that moment, such as a sync of this file. Not while one runs, for
   * the same reason.
   */
  reserveAhead(): void {
    const segment = this.#current
    if (segment === undefined || segment.syncing || this.#old.some(({ syncing }) => syncing)) return
    const bytes = Math.min(Math.max(segment.bytes, RESERVE_BYTES_MIN), RESERVE_BYTES_MAX)
    const from = Math.max(segment.writtenTo, segment.bytes)
    if (from - segment.bytes > bytes / 2) return
    const failed = this.#files.reserve(segment.fd, from, bytes)
    if (failed >= 0) segment.writtenTo = from + bytes
    else {
      segment.writtenTo = Infinity
      this.#log.verbose(`Reserving room in ${segment.path} failed: ${systemErrorText(failed)}`)
    }
  }

  #open(first: number): Segment {
    this.#removeAbandoned()
    const path = join(this.#dir, segmentName(first))
    const fd = this.#files.create(path)
    // A crash can leave a segment without records under this name. Deleting it later would delete the new one.
    if (this.#old.at(-1)?.first === first) this.#close(this.#old.pop()!)
    try {
      this.#files.writeHeader(fd, encodeSegmentHeader(first, this.#epochOf(first)))
    } catch (error) {
      this.#files.close(fd)
      throw error
    }
    this.#isDirDirty = true
    this.#current = newSegment(first, path, fd, SEGMENT.BODY, true)
    return this.#current
  }

  /** Ends the current segment; the next write opens another. */
  rotate(): void {
    if (this.#current === undefined) return
    this.#old.push(this.#current)
    this.#current = undefined
  }

  /**
   * Brings all that is written by now to the device. One at a time.
   * @param mayBlock where that takes one sync of one file, to make it on this thread and call `done` before returning
   */
  sync(mayBlock: boolean, done: (error: Error | null) => void): void {
    const targets = this.#old.filter(segment => segment.dirty)
    if (this.#current?.dirty) targets.push(this.#current)
    for (const target of targets) {
      target.dirty = false
      target.syncing = true
    }
    const dir = this.#isDirDirty
    this.#isDirDirty = false
    const ended = (error: Error | null): void => {
      this.#isDirDirty ||= dir && error !== null
      for (const target of targets) {
        target.syncing = false
        target.dirty ||= error !== null
        const over = target.orphan || (error === null && target !== this.#current && !target.dirty)
        if (over) this.#close(target)
      }
      done(error)
    }
    if (mayBlock && targets.length === 1 && !dir) ended(this.#files.syncNow(targets[0].fd))
    else this.#syncFrom(targets, 0, dir, ended)
  }

  #syncFrom(targets: readonly Segment[], index: number, dir: boolean, done: (error: Error | null) => void): void {
    if (index === targets.length) {
      if (dir) this.#files.syncDirectory(this.#dir, done)
      else done(null)
      return
    }
    this.#files.sync(targets[index].fd, error => {
      if (error === null) this.#syncFrom(targets, index + 1, dir, done)
      else done(error)
    })
  }

  /** Notes that all records below `sequence` are on the device. Recovery can do without: a failure hurts nobody. */
  mark(sequence: number): void {
    try {
      this.#files.writeMark(join(this.#dir, SYNC_MARK_NAME), encodeSyncMark(sequence))
    } catch (error) {
      this.#log.verbose(`Writing ${SYNC_MARK_NAME} failed: ${String(error)}`)
    }
  }

  /**
   * Gives up every segment written so far; those with no record below `first` are deleted before the next is written.
   * None must be syncing.
   */
  abandon(first: number): void {
    this.#resumeAt = 0
    this.rotate()
    for (const segment of this.#old) {
      segment.dirty = false
      this.#close(segment)
      if (segment.first >= first) this.#abandoned.push(segment)
    }
    this.#old = this.#old.filter(segment => segment.first < first)
  }

  /** @throws the system's error; then nothing may be written yet */
  #removeAbandoned(): void {
    for (let last = this.#abandoned.at(-1); last !== undefined; last = this.#abandoned.at(-1)) {
      this.#files.remove(last.path)
      this.#abandoned.pop()
    }
  }

  /** Deletes the older segments whose records all lie below `position`. */
  deleteBelow(position: number, nextSequence: number): void {
    const ends = [...this.#old.slice(1), this.#current].map(segment => segment?.first ?? nextSequence)
    const passed = this.#old.filter((_, index) => ends[index] <= position)
    this.#old = this.#old.filter((_, index) => ends[index] > position)
    for (const segment of passed) {
      segment.dirty = false
      this.#close(segment)
      if (this.retain?.(segment.path) !== true) this.#remove(segment)
    }
  }

  /** None must be syncing. */
  close(): void {
    this.rotate()
    for (const segment of this.#old) this.#close(segment)
  }

  #close(segment: Segment): void {
    if (segment.syncing) {
      segment.orphan = true
      return
    }
    if (segment.fd < 0) return
    try {
      this.#files.close(segment.fd)
    } catch (error) {
      this.#log.warning(`Closing ${segment.path} failed: ${String(error)}`)
    }
    segment.fd = -1
  }

  #remove(segment: Segment): void {
    try {
      this.#files.remove(segment.path)
    } catch (error) {
      // The next start deletes what lies before the checkpoint's position.
      this.#log.warning(`Deleting ${segment.path} failed: ${String(error)}`)
    }
  }
}

/** Offset of the first record at or after `from` whose number is at least `sequence`. */
function offsetOf({ bytes, used }: RecordBuffer, from: number, sequence: number): number {
  let at = from
  while (at < used && sequenceAt(bytes, at) < sequence) at += bytes.readUInt32LE(at + RECORD.LENGTH)
  return at
}

function newSegment(first: number, path: string, fd: number, bytes: number, dirty: boolean): Segment {
  return { first, path, fd, bytes, writtenTo: bytes, dirty, syncing: false, orphan: false }
}
