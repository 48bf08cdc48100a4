// The journal's segment files: the one being written, and older ones that wait for a sync or a checkpoint.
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
import { TRIM_MARK_NAME, writeTrimMark } from './trim-mark.js'
import type { SyncWatch } from '../sync-watch.js'
import { systemErrorText } from '../system-error.js'

/** Preallocation doubles the segment's size, within these bounds. */
const RESERVE_BYTES_MIN = 256 << 10
const RESERVE_BYTES_MAX = 8 << 20
/** Recovery reads a segment into one Buffer. Only a single write may make a segment larger than this. */
const SEGMENT_BYTES_MAX = 1 << 30

export interface FoundSegment {
  readonly first: number
  readonly path: string
  readonly bytes: number
}

interface Segment extends FoundSegment {
  /** -1 once closed. */
  fd: number
  bytes: number
  /** The end of the preallocated space; Infinity after preallocation has failed. */
  allocatedTo: number
  /** Written since the last sync that succeeded. */
  dirty: boolean
  syncing: boolean
  /** It is to be closed when the running sync ends. */
  closesAfterSync: boolean
}

export class SegmentChain {
  /** The epochs of the records to be written. A segment holds records of one epoch. */
  history: History
  /** Is offered each segment that a checkpoint contains; true when it took the file. */
  retain: ((path: string) => boolean) | undefined
  readonly #dir: string
  readonly #files: JournalFiles
  readonly #log: Log
  /** After a write that failed part of the way: the first record that its retry has to write. */
  #resumeAt = 0
  #current: Segment | undefined
  #old: Segment[]
  /** After a failed sync. They must be deleted first, or recovery would read them in place of the new segment. */
  #abandoned: Segment[] = []
  /** A segment was created since the directory was last synced. */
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
   * Preallocates by writing zeros. A sync that does not have to update the file's length takes half the time.
   */
  writeAhead(): void {
    const segment = this.#current
    if (segment === undefined || segment.bytes <= segment.allocatedTo) return
    try {
      this.#files.writeZeros(segment.fd, segment.bytes)
      segment.allocatedTo = segment.bytes + ZEROS_BYTES
    } catch (error) {
      // This only costs speed, and a full disk needs its last bytes for records.
      segment.allocatedTo = Infinity
      this.#log.verbose(`Writing zeros ahead in ${segment.path} failed: ${String(error)}`)
    }
  }

  /**
   * Preallocates without writing. A write that extends the file waits for the file system's own journal, which a sync
   * may be committing. Preallocating waits for it too, so it is skipped during a sync.
   */
  reserveAhead(): void {
    const segment = this.#current
    if (segment === undefined || segment.syncing || this.#old.some(({ syncing }) => syncing)) return
    const bytes = Math.min(Math.max(segment.bytes, RESERVE_BYTES_MIN), RESERVE_BYTES_MAX)
    const from = Math.max(segment.allocatedTo, segment.bytes)
    if (from - segment.bytes > bytes / 2) return
    const failed = this.#files.reserve(segment.fd, from, bytes)
    if (failed >= 0) segment.allocatedTo = from + bytes
    else {
      segment.allocatedTo = Infinity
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
   * Syncs everything written so far. Only one call may be in progress.
   * @param mayBlock if only one file needs it, syncs on this thread and calls `done` before returning
   */
  sync(mayBlock: boolean, watch: SyncWatch, done: (error: Error | null) => void): void {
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
        const isDone = target.closesAfterSync || (error === null && target !== this.#current && !target.dirty)
        if (isDone) this.#close(target)
      }
      done(error)
    }
    if (mayBlock && targets.length === 1 && !dir) return ended(watch.blocking(() => this.#files.syncNow(targets[0].fd)))
    const unwatch = watch.begin()
    this.#syncFrom(targets, 0, dir, error => {
      unwatch()
      ended(error)
    })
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

  /** Notes that all records below `sequence` are durable. The mark is optional, so a failure is only logged. */
  mark(sequence: number): void {
    try {
      this.#files.writeMark(join(this.#dir, SYNC_MARK_NAME), encodeSyncMark(sequence))
    } catch (error) {
      this.#log.verbose(`Writing ${SYNC_MARK_NAME} failed: ${String(error)}`)
    }
  }

  /**
   * Stops using every segment written so far. Those with no record below `first` are deleted before the next write.
   * No sync may be running.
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
      if (this.retain?.(segment.path) === true) continue
      // The next start deletes what lies before the checkpoint's position.
      this.#attempt('warning', `Deleting ${segment.path}`, () => this.#files.remove(segment.path))
    }
    if (passed.length === 0) return
    this.#attempt('verbose', `Writing ${TRIM_MARK_NAME}`, () => writeTrimMark(this.#dir, position))
  }

  /** No sync may be running. */
  close(): void {
    this.rotate()
    for (const segment of this.#old) this.#close(segment)
  }

  #close(segment: Segment): void {
    if (segment.syncing) {
      segment.closesAfterSync = true
      return
    }
    if (segment.fd < 0) return
    this.#attempt('warning', `Closing ${segment.path}`, () => this.#files.close(segment.fd))
    segment.fd = -1
  }

  /** For work whose failure is only logged. */
  #attempt(level: 'verbose' | 'warning', what: string, work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#log[level](`${what} failed: ${String(error)}`)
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
  return { first, path, fd, bytes, allocatedTo: bytes, dirty, syncing: false, closesAfterSync: false }
}
