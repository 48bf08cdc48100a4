// Reads the journal back at the start: every record from the checkpoint's position on, in order.
//
// What a crash can leave is mended: a tail that was not written completely is cut with a warning, and segments that a
// checkpoint made superfluous are deleted. Everything else (a corrupt record with good ones behind it, a segment or a
// record that is missing) is refused: going on would silently lose what clients were told is kept.

import { ftruncateSync, fsyncSync, readFileSync, statSync, unlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isOutOfSpace, syncPath, withFile } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import type { Log } from '../../base/log.js'
import { intactRecordBytes } from '../../native/journal-verify.js'
import { beginWriteBack, RECORD } from '../../native/journal-write.js'
import { mappedFile } from '../../native/mapped-file.js'
import { continues, withEpoch } from './history.js'
import type { Epoch, History } from './history.js'
import { readRecord, recordBytesAt, sequenceAt } from './journal-record.js'
import type { JournalRecord } from './journal-record.js'
import { decodeSegmentHeader, listSegments, SEGMENT_VERSION, segmentEnd, systemFiles } from './journal-segment.js'
import type { FoundSegment } from './segment-chain.js'
import { encodeSyncMark, readSyncMark, SYNC_MARK_NAME } from './sync-mark.js'

export interface Recovered {
  /** Sequence number of the next record. */
  readonly nextSequence: number
  readonly segments: readonly FoundSegment[]
  readonly records: number
  readonly history: History
}

/** The first sequence number to replay; with the checkpoint's history, segments of another history are refused. */
export type ReplayStart =
  | number
  | {
      readonly sequence: number
      readonly history?: History
      /** Segments with this earlier record or later ones are not deleted. */
      readonly keepFrom?: number
      /** Is offered each segment that would be deleted; true when it took the file. */
      readonly retain?: (path: string) => boolean
    }

/** A place inside a segment, between two records. */
export interface ReplayPoint {
  /** Of the journal, read so far. */
  readonly bytes: number
  /** Of the next record. */
  readonly sequence: number
  readonly history: History
}

type Apply = (record: JournalRecord) => void
/** Takes the place of Apply for the verified record at `at` of a long segment, whose bytes it may keep. */
export type ApplyInPlace = (segment: Buffer, at: number) => void
type Warnings = Pick<Log, 'warning'>

/** What recovery does to files. A check hands in one that does nothing. */
export interface Mending {
  /** In place of a plain read, for who has the directory to itself and is going to settle() it. */
  readonly read?: (path: string) => Buffer
  remove(path: string): void
  /** Cuts the file at byte `at`, durably. */
  cut(path: string, at: number): void
  /** Brings what was found to the device, and notes that the records below `next` are there. */
  settle(dir: string, paths: readonly string[], next: number): void
}

const MENDING: Mending = {
  read(path) {
    beginWriteBack(path)
    return mappedFile(path)
  },
  remove(path) {
    unlinkSync(path)
    // A dropped segment that came back after a power cut would overrule newer records.
    syncPath(dirname(path))
  },
  cut(path, at) {
    withFile(path, 'r+', fd => {
      ftruncateSync(fd, at)
      fsyncSync(fd)
    })
  },
  settle(dir, paths, next) {
    // The mark must not reach the device before the records that it vouches for.
    for (const path of [...paths, dir]) syncPath(path)
    const mark = join(dir, SYNC_MARK_NAME)
    try {
      systemFiles.writeMark(mark, encodeSyncMark(next))
      for (const path of [mark, dir]) syncPath(path)
    } catch (error) {
      // The mark is optional, and startup must work on a full disk.
      if (!isOutOfSpace(error)) throw error
    }
  },
}

/** Records between two steps of a recovery. */
const RECORDS_PER_STEP = 64
const BYTES_PER_STEP = 32 << 10
/** At once: they are still in the processor's cache when they are replayed. */
const VERIFIED_BYTES = 2 << 20
/** Fewer take no time, and what is wrong with them had better refuse the start. */
const IN_PLACE_EFFECTS_MIN = 1000

/**
 * As recoveryOf(), in one go.
 * @param syncedTo in place of what the file SYNCED says: with 0 all corruption is taken for what a power cut left
 */
export function recoverJournal(
  dir: string,
  start: ReplayStart,
  log: Warnings,
  apply: Apply,
  mending = MENDING,
  syncedTo?: number,
): Recovered {
  const steps = recoveryOf(dir, start, log, apply, undefined, mending, syncedTo)
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/** Bytes of the segments that a recovery from `position` reads. */
export function recoveryBytes(dir: string, position: number): number {
  const found = listSegments(dir)
  const needed = found.filter((_, i) => i + 1 >= found.length || found[i + 1].first > position)
  return needed.reduce((sum, { path }) => sum + statSync(path).size, 0)
}

/**
 * Hands every record from `start` on to `apply`, a few in each step.
 * @throws CorruptionError naming the corrupt file and what to do; UsageError for a version we do not know
 */
export function* recoveryOf(
  dir: string,
  start: ReplayStart,
  log: Warnings,
  apply: Apply,
  applyInPlace?: ApplyInPlace,
  mending = MENDING,
  knownSyncedTo?: number,
): Generator<ReplayPoint, Recovered, undefined> {
  const position = typeof start === 'number' ? start : start.sequence
  let history = typeof start === 'number' ? [] : (start.history ?? [])
  const keepFrom = typeof start === 'number' ? start : (start.keepFrom ?? position)
  const found = deleteSuperfluous(listSegments(dir), keepFrom, path => {
    if (typeof start === 'number' || start.retain?.(path) !== true) mending.remove(path)
  })
  const passed = found.splice(
    0,
    found.findLastIndex(({ first }) => first <= position),
  )
  const mark = readSyncMark(dir)
  const syncedTo = knownSyncedTo ?? mark ?? Infinity
  if (found.length > 0 && found[0].first > position) {
    if (position < syncedTo) throw missing(dir, position, found[0].first - 1)
    log.warning(notSynced(`the segments from ${found[0].path} on are dropped`))
    for (const { path } of found.splice(0)) mending.remove(path)
  }
  const segments: FoundSegment[] = passed.map(segment => ({ ...segment, bytes: statSync(segment.path).size }))
  let next = position
  let bytesBefore = 0
  for (let i = 0; i < found.length; i++) {
    const reader = new SegmentReader(dir, found, i, log, mending, syncedTo, history)
    for (const at of reader.read(position, apply, applyInPlace)) {
      yield { bytes: bytesBefore + at, sequence: reader.next, history: reader.history }
    }
    next = reader.next
    history = reader.history
    bytesBefore += reader.goodBytes
    if (reader.goodBytes > 0) segments.push({ ...found[i], bytes: reader.goodBytes })
    if (reader.wasCut) break // what follows holds no record and was deleted
  }
  const nextSequence = Math.max(next, position)
  // After a crash the kernel may still have to write what was found; what comes behind it must not be there alone.
  const paths = segments.map(({ path }) => path)
  if (mark === undefined || mark < nextSequence) mending.settle(dir, paths, nextSequence)
  return { nextSequence, segments, history, records: Math.max(next - position, 0) }
}

/**
 * Deletes the segments whose successor begins at or before `position`: a crash came between checkpoint and deletion.
 */
function deleteSuperfluous<S extends { first: number; path: string }>(
  found: S[],
  position: number,
  remove: (path: string) => void,
): S[] {
  return found.filter((segment, i) => {
    if (i + 1 >= found.length || found[i + 1].first > position) return true
    remove(segment.path)
    return false
  })
}

class SegmentReader {
  readonly #dir: string
  readonly #log: Warnings
  readonly #mending: Mending
  /** No sync is known to have covered this record and those behind it; Infinity when nothing is known. */
  readonly #syncedTo: number
  readonly #path: string
  readonly #first: number
  /** Sequence number at which the next segment takes over. */
  readonly #limit: number
  readonly #later: readonly { first: number; path: string }[]
  readonly #bytes: Buffer
  /** Bytes up to the end of the last good record; 0 when the file was deleted. */
  goodBytes = 0
  /** The sequence number after the last record. */
  next = 0
  wasCut = false
  /** Includes this segment's epoch once one of its records is replayed. */
  history: History

  constructor(
    dir: string,
    found: readonly { first: number; path: string }[],
    index: number,
    log: Warnings,
    mending: Mending,
    syncedTo: number,
    history: History,
  ) {
    this.history = history
    this.#syncedTo = syncedTo
    this.#dir = dir
    this.#log = log
    this.#mending = mending
    this.#path = found[index].path
    this.#first = found[index].first
    this.#later = found.slice(index + 1)
    this.#limit = this.#later[0]?.first ?? Infinity
    this.#bytes = readSegment(this.#path, mending.read)
  }

  /** Gives the place of the next record now and then. */
  *read(position: number, apply: Apply, applyInPlace: ApplyInPlace | undefined): Generator<number, void, undefined> {
    const header = decodeSegmentHeader(this.#bytes)
    if (header === undefined) return this.#corruptAt(0, this.#first, position)
    if (header.version < 1 || header.version > SEGMENT_VERSION) {
      throw new UsageError(
        `The journal segment ${this.#path} has format version ${header.version}; ` +
          `this program reads versions 1 to ${SEGMENT_VERSION}.`,
      )
    }
    if (header.first !== this.#first) {
      throw new CorruptionError(`The journal segment ${this.#path} begins with record ${header.first}: it was renamed.`)
    }
    const firstReplayed = Math.max(this.#first, position)
    let at = header.bytes
    let next = this.#first
    const isCurrent = header.version === SEGMENT_VERSION
    let verifiedTo = at
    let stepAt = at
    let effects = 0
    while (next < this.#limit) {
      if (isCurrent && at === verifiedTo) {
        verifiedTo += intactRecordBytes(this.#bytes, at, next, VERIFIED_BYTES)
        if (effects < IN_PLACE_EFFECTS_MIN) effects += effectCount(this.#bytes, at, verifiedTo)
      }
      const length = at < verifiedTo ? this.#bytes.readUInt32LE(at + RECORD.LENGTH) : this.#soundBytesAt(at, next)
      if (length === 0) return this.#corruptAt(at, next, position)
      if (next === firstReplayed && header.epoch !== undefined) this.#enter(header.epoch, next)
      if (applyInPlace === undefined || at >= verifiedTo || effects < IN_PLACE_EFFECTS_MIN) {
        const record = readRecord(this.#bytes, at, length, header.version)
        if (record === undefined) return this.#corruptAt(at, next, position)
        if (next >= position) apply(record)
      } else if (next >= position) applyInPlace(this.#bytes, at)
      at += length
      next++
      if (next === this.#limit || (next % RECORDS_PER_STEP !== 0 && at - stepAt < BYTES_PER_STEP)) continue
      this.next = next
      yield (stepAt = at)
    }
    this.goodBytes = at
    this.next = next
  }

  #enter(epoch: Epoch, sequence: number): void {
    if (!continues(this.history, epoch, sequence)) {
      throw new CorruptionError(
        `The journal segment ${this.#path} (history ${epoch.historyId}, epoch ${epoch.number}) does not continue ` +
          'the data before it: it comes from another data folder. Restore store and journal from the same copy.',
      )
    }
    this.history = withEpoch(this.history, epoch, this.#first)
  }

  /** Length of the record `sequence` if that lies at `at`, else 0. */
  #soundBytesAt(at: number, sequence: number): number {
    const length = recordBytesAt(this.#bytes, at)
    return length > 0 && sequenceAt(this.#bytes, at) === sequence ? length : 0
  }

  /** No good record `next` is at `at`: the end, a torn tail, or corruption. */
  #corruptAt(at: number, next: number, position: number): void {
    this.next = next
    const atEnd = at === this.#bytes.length && at > 0
    const goodFollows = this.#goodRecordFollows(at, next, position)
    if (goodFollows && next < this.#syncedTo) {
      if (atEnd) throw missing(this.#dir, next, this.#limit - 1)
      throw new CorruptionError(
        `The journal segment ${this.#path} is damaged at byte ${at} (record ${next}), and good records follow. ` +
          'Restore the data folder from a copy, or give up every record from there on: ' +
          `truncate -s ${at} ${this.#path}${this.#later.map(({ path }) => `; rm ${path}`).join('')}`,
      )
    }
    if (!atEnd || this.#later.length > 0) this.#cut(at, goodFollows)
    this.goodBytes = at
  }

  /** None below `position` counts: a segment that a checkpoint contains is not synced, and may outlive its removal. */
  #goodRecordFollows(at: number, next: number, position: number): boolean {
    if (holdsRecordAbove(this.#bytes, at + 1, Math.max(next, position - 1))) return true
    return this.#later.some(({ path }) => holdsRecordAbove(readSegment(path, this.#mending.read), 0, next - 1))
  }

  #cut(at: number, goodFollows: boolean): void {
    const lost = this.#bytes.length - at
    const what = `${this.#path} is cut at byte ${at}, ${lost} bytes are dropped`
    if (goodFollows) this.#log.warning(notSynced(`${what}, and ${this.#later.length} later segments`))
    else this.#log.warning(`The last write to the journal was not completed: ${what}.`)
    for (const { path } of this.#later) this.#mending.remove(path)
    this.wasCut = true
    if (at === 0) this.#mending.remove(this.#path)
    else this.#mending.cut(this.#path, at)
  }
}

/** Of the verified records in bytes[from, to). */
function effectCount(bytes: Buffer, from: number, to: number): number {
  let count = 0
  for (let at = from; at < to; at += bytes.readUInt32LE(at + RECORD.LENGTH))
    count += bytes.readUInt32LE(at + RECORD.EFFECTS)
  return count
}

/** A segment up to the end of its records. */
function readSegment(path: string, read: (path: string) => Buffer = readFileSync): Buffer {
  const bytes = read(path)
  return bytes.subarray(0, segmentEnd(bytes))
}

/** A good record with a sequence number above `above` begins at `from` or later. */
function holdsRecordAbove(bytes: Buffer, from: number, above: number): boolean {
  for (let at = from; at + RECORD.BODY <= bytes.length; at++) {
    // The length rules out nearly every offset without a checksum.
    const length = bytes.readUInt32LE(at + RECORD.LENGTH)
    if (length <= RECORD.BODY || length > bytes.length - at || sequenceAt(bytes, at) <= above) continue
    if (recordBytesAt(bytes, at) > 0) return true
  }
  return false
}

/** After a power cut later writes may be there and earlier ones not; only of what no sync had covered. */
function notSynced(what: string): string {
  return `The last writes to the journal did not all reach the device: ${what}. No sync is known to have covered them.`
}

function missing(dir: string, first: number, last: number): CorruptionError {
  return new CorruptionError(
    `The journal in ${dir} lacks the records ${first} to ${last}: a segment is missing or was cut short. ` +
      'Restore the data folder from a copy.',
  )
}
