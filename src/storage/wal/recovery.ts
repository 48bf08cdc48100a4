// Reads the journal from a checkpoint's position to its end, for a startup or, without changing it, for a tool.
//
// It repairs what a crash can leave: a torn tail is truncated with a warning, and obsolete segments are deleted. A
// missing record, or a corrupt one with intact ones after it, is an error: going on would lose acknowledged writes.

import { ftruncateSync, fsyncSync, readFileSync, statSync, unlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { hasCode, isOutOfSpace, rewriteInPlace, syncPath, withFile } from '../../base/durable-file.js'
import { CorruptionError, UsageError } from '../../base/errors.js'
import type { Log } from '../../base/log.js'
import { beginWriteBack, RECORD } from '../../native/journal-write.js'
import { mappedFile } from '../../native/mapped-file.js'
import type { StorePosition } from '../lmdb/store-position.js'
import { continues, withEpoch } from './history.js'
import type { Epoch, History } from './history.js'
import { recordBytesAt, sequenceAt } from './journal-record.js'
import type { JournalRecord } from './journal-record.js'
import { decodeSegmentHeader, listSegments, SEGMENT_VERSION, segmentEnd, systemFiles } from './journal-segment.js'
import type { SegmentHeader } from './journal-segment.js'
import { RecordReader } from './record-reader.js'
import type { FoundSegment } from './segment-chain.js'
import { encodeSyncMark, readSyncMark, SYNC_MARK_NAME } from './sync-mark.js'
import { lostCheckpoint, readTrimMark } from './trim-mark.js'
import { addon } from '../../native/addon.js'

export interface Recovered {
  /** Sequence number of the next record. */
  readonly nextSequence: number
  readonly segments: readonly FoundSegment[]
  readonly records: number
  readonly history: History
  /** Why the records may not be on the device. Only a checkpoint can then make them durable. */
  readonly syncFailure?: Error | undefined
}

/** The first sequence number to replay. Given the checkpoint's history, segments of another history are refused. */
export type ReplayStart = number | Pick<StorePosition, 'sequence' | 'effect' | 'history'>

/** A position in a segment, at which a checkpoint may be taken. */
export interface ReplayPoint {
  /** Journal bytes read so far. */
  readonly bytes: number
  /** Of the first record that is not replayed completely. */
  readonly sequence: number
  /** As StorePosition.effect. */
  readonly effect?: number | undefined
  readonly history: History
}

/** Takes the journal one effect at a time, so that a record of any size can be interrupted. */
export interface EffectApplier {
  /**
   * Applies the reader's current effect. For a long one, it returns the pauses between the remaining steps.
   * @param mayDefer whether it may keep the reader's bytes, and run the effect later
   */
  apply(reader: RecordReader, mayDefer: boolean): Iterable<void> | undefined
  /** Whether the effects since the last pause have taken so much memory that another is due. */
  readonly needsPause: boolean
}

/** A function gets each record without the effects that precede the start. */
export type Apply = EffectApplier | ((record: JournalRecord) => void)
type Warnings = Pick<Log, 'warning'>
type SegmentFile = Pick<FoundSegment, 'first' | 'path'>

export interface RecoveryOptions {
  /** Reports what a startup would repair, and changes no file. A server may be using the directory. */
  readonly readOnly?: boolean
  /** With `readOnly`: no server is using it, so none truncates a segment, and each can be mapped. */
  readonly isIdle?: boolean
  /** Overrides the file SYNCED. With 0, any corruption counts as a torn tail. */
  readonly syncedTo?: number
  /** Keeps the segments from this record on, although it precedes the start. */
  readonly keepFrom?: number
  /** Is offered each obsolete segment, and returns true if it has moved the file away. */
  readonly retain?: (path: string) => boolean
  /** Makes sure that the device has the checkpoint, before its segments go. @throws the system's error */
  readonly secureCheckpoint?: () => void
}

interface Recovery extends RecoveryOptions {
  readonly dir: string
  readonly position: number
  /** As StorePosition.effect. */
  readonly effect: number | undefined
  readonly log: Warnings
  readonly apply: Apply
  /** The first record that is not known to be synced; Infinity without a sync mark. */
  readonly syncedTo: number
}

const RECORDS_PER_STEP = 64
const BYTES_PER_STEP = 32 << 10
/** Verified at a time, so that they are still in the processor's cache when they are replayed. */
const VERIFIED_BYTES = 2 << 20
/** Fewer effects are not deferred: they take no time, and an error in them then fails the startup. */
const DEFERRED_EFFECTS_MIN = 1000

/** For a tool that looks at each effect. Unlike a function for records, it needs no list of a record's effects. */
export function eachEffect(visit: (reader: RecordReader) => void): EffectApplier {
  return { apply: reader => void visit(reader), needsPause: false }
}

/** As recoveryOf(), without steps. */
export function recoverJournal(
  dir: string,
  start: ReplayStart,
  log: Warnings,
  apply: Apply,
  options?: RecoveryOptions,
): Recovered {
  for (const steps = recoveryOf(dir, start, log, apply, options); ;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/** Bytes of the segments that a recovery from `position` reads. */
export function recoveryBytes(dir: string, position: number): number {
  const found = listSegments(dir)
  takeBefore(found, position)
  return found.reduce((sum, { path }) => sum + statSync(path).size, 0)
}

/**
 * Passes every record from `start` on to `apply`, a few in each step.
 * @throws CorruptionError naming the corrupt file and the remedy; UsageError for an unknown version
 */
export function* recoveryOf(
  dir: string,
  start: ReplayStart,
  log: Warnings,
  apply: Apply,
  options: RecoveryOptions = {},
): Generator<ReplayPoint, Recovered, undefined> {
  const from: Exclude<ReplayStart, number> = typeof start === 'number' ? { sequence: start } : start
  const { sequence: position, effect } = from
  let history = from.history ?? []
  const found = listSegments(dir)
  const trimMark = readTrimMark(dir)
  if (position < Math.min(trimMark, found.at(0)?.first ?? Infinity)) {
    const loss = lostCheckpoint(position, trimMark)
    if (options.syncedTo === 0) log.warning(loss)
    else throw new CorruptionError(`${loss} Restore a backup, or save the earlier data with "millrace check --repair".`)
  }
  removeObsolete(found, options.keepFrom ?? position, options)
  const kept = takeBefore(found, position)
  const mark = readSyncMark(dir)
  // Replay syncs a record before it takes a checkpoint inside it.
  const syncedTo = options.syncedTo ?? Math.max(mark ?? Infinity, effect === undefined ? 0 : position + 1)
  const recovery = { ...options, dir, position, effect, log, apply, syncedTo }
  if (found.length > 0 && found[0].first > position) {
    if (position < recovery.syncedTo) throw missing(dir, position, found[0].first - 1)
    log.warning(notSynced(`the segments from ${found[0].path} on are dropped`))
    for (const { path } of found.splice(0)) removeSegment(path, options)
  }
  const segments: FoundSegment[] = kept.map(segment => ({ ...segment, bytes: statSync(segment.path).size }))
  let next = position
  let bytesBefore = 0
  let syncFailure: Error | undefined
  for (const [i, file] of found.entries()) {
    if (options.readOnly !== true && (found[i + 1]?.first ?? Infinity) > (mark ?? 0)) {
      syncFailure ??= failureOf(() => rewriteFrom(file, mark ?? 0))
    }
    const segment = new SegmentReplay(recovery, file, found.slice(i + 1), history)
    for (const at of segment.run()) {
      yield { bytes: bytesBefore + at, sequence: segment.next, effect: segment.effect, history: segment.history }
    }
    next = segment.next
    history = segment.history
    bytesBefore += segment.intactBytes
    if (segment.intactBytes > 0) segments.push({ ...file, bytes: segment.intactBytes })
    if (segment.wasTruncated) break
  }
  requireBegunRecord(recovery, next)
  const nextSequence = Math.max(next, position)
  // After a crash these records may be only in the kernel's cache. New records must not become durable without them.
  if (options.readOnly !== true && (mark === undefined || mark < nextSequence)) {
    syncFailure ??= failureOf(() => syncAndMark(dir, segments, nextSequence))
  }
  const records = nextSequence - position
  return { nextSequence, segments, history, records, ...(records > 0 && syncFailure && { syncFailure }) }
}

/** The store may hold part of a record, whose rest must then be in the journal. @throws CorruptionError */
function requireBegunRecord({ dir, position, effect, syncedTo }: Recovery, next: number): void {
  if (effect === undefined || next > position || syncedTo === 0) return
  throw new CorruptionError(
    `The store holds part of record ${position}, which is missing or corrupt in ${dir}. Restore a backup, or keep ` +
      'that part with "millrace check --repair".',
  )
}

/** Deletes the segments that a crash has left behind their checkpoint, and removes them from `found`. */
function removeObsolete(found: SegmentFile[], sequence: number, options: RecoveryOptions): void {
  const { secureCheckpoint, retain } = options
  const hasObsolete = (found[1]?.first ?? Infinity) <= sequence
  if (!hasObsolete || (secureCheckpoint !== undefined && failureOf(secureCheckpoint) !== undefined)) return
  for (const { path } of takeBefore(found, sequence)) if (retain?.(path) !== true) removeSegment(path, options)
}

/**
 * Writes a segment again from the record `sequence` on. After a failed sync, Linux keeps the pages in its cache as if
 * they were on the device, and no later sync writes them. Call before the replay, which then reads what will be stored.
 */
function rewriteFrom({ first, path }: SegmentFile, sequence: number): void {
  const bytes = mappedFile(path)
  const end = segmentEnd(bytes)
  let at = first < sequence ? (decodeSegmentHeader(bytes)?.bytes ?? 0) : 0
  while (at > 0 && at + RECORD.BODY <= end && sequenceAt(bytes, at) < sequence) {
    const length = bytes.readUInt32LE(at + RECORD.LENGTH)
    if (length < RECORD.BODY) break
    at += length
  }
  if (at < end) withFile(path, 'r+', fd => rewriteInPlace(fd, at, end))
}

/** The system's error that `work` throws, if any. A start must work on a disk that is full. */
function failureOf(work: () => void): Error | undefined {
  try {
    work()
    return undefined
  } catch (error) {
    if (isOutOfSpace(error) || hasCode(error, 'EIO')) return error as Error
    throw error
  }
}

/** Removes the segments whose records all precede `sequence` from `found`, and returns them. The last one stays. */
function takeBefore(found: SegmentFile[], sequence: number): SegmentFile[] {
  const holding = found.findLastIndex(({ first }) => first <= sequence)
  return found.splice(0, Math.max(holding, 0))
}

class SegmentReplay {
  /** Up to the end of the last intact record; 0 if the file was deleted. */
  intactBytes = 0
  /** The sequence number after the last record read. */
  next: number
  /** During a pause inside record `next`: as StorePosition.effect. */
  effect: number | undefined = undefined
  /** The later segments were deleted too. */
  wasTruncated = false
  readonly #recovery: Recovery
  readonly #path: string
  readonly #first: number
  /** The first record of the next segment. */
  readonly #limit: number
  readonly #later: readonly SegmentFile[]
  readonly #bytes: Buffer

  constructor(
    recovery: Recovery,
    { first, path }: SegmentFile,
    later: readonly SegmentFile[],
    /** Includes this segment's epoch once one of its records is replayed. */
    public history: History,
  ) {
    this.#recovery = recovery
    this.#path = path
    this.#first = this.next = first
    this.#later = later
    this.#limit = later[0]?.first ?? Infinity
    this.#bytes = readSegment(path, recovery)
  }

  /** @throws UsageError, CorruptionError */
  #checkHeader(header: SegmentHeader): void {
    if (header.version < 1 || header.version > SEGMENT_VERSION) {
      throw new UsageError(
        `The journal segment ${this.#path} has format version ${header.version}; ` +
          `this program reads versions 1 to ${SEGMENT_VERSION}.`,
      )
    }
    if (header.first !== this.#first) {
      throw new CorruptionError(`The journal segment ${this.#path} begins with record ${header.first}: it was renamed.`)
    }
  }

  /** Yields the offset of what comes next, after each step. */
  *run(): Generator<number, void, undefined> {
    const { position, apply } = this.#recovery
    const bytes = this.#bytes
    const header = decodeSegmentHeader(bytes)
    if (header === undefined) return this.#endAt(0, this.#first)
    this.#checkHeader(header)
    const firstReplayed = Math.max(this.#first, position)
    const reader = new RecordReader(bytes, header.bytes, header.version)
    const applier = typeof apply === 'function' ? undefined : apply
    let [next, verifiedTo, stepAt, effects] = [this.#first, reader.at, reader.at, 0]
    while (next < this.#limit) {
      const { at } = reader
      if (at === verifiedTo && header.version === SEGMENT_VERSION) {
        verifiedTo += addon.intactRecordBytes(bytes, at, next, VERIFIED_BYTES)
        if (effects < DEFERRED_EFFECTS_MIN) effects += effectCount(bytes, at, verifiedTo)
      }
      if (!reader.nextRecord(at < verifiedTo) || reader.sequence !== next) return this.#endAt(at, next)
      if (next === firstReplayed && header.epoch !== undefined) this.#enter(header.epoch, next)
      if (next >= position) {
        let effect = next === position ? reader.skipEffects(this.#recovery.effect ?? 0) : 0
        if (typeof apply === 'function') apply(reader.record())
        for (; applier !== undefined && reader.nextEffect(); effect++) {
          const pauses = applier.apply(reader, effects >= DEFERRED_EFFECTS_MIN)
          if (pauses !== undefined) for (const _ of pauses) yield this.#pause(next, effect, (stepAt = reader.from))
          if (reader.to === reader.at || (reader.to - stepAt < BYTES_PER_STEP && !applier.needsPause)) continue
          yield this.#pause(next, effect + 1, (stepAt = reader.to))
        }
      }
      next++
      const isDue = next % RECORDS_PER_STEP === 0 || reader.at - stepAt >= BYTES_PER_STEP || applier?.needsPause
      if (isDue === true && next !== this.#limit) yield this.#pause(next, undefined, (stepAt = reader.at))
    }
    this.intactBytes = reader.at
    this.next = next
  }

  #pause(next: number, effect: number | undefined, at: number): number {
    this.next = next
    this.effect = effect
    return at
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

  /** Record `next` is not intact at `at`. That is the end of the journal, a torn tail, or corruption. */
  #endAt(at: number, next: number): void {
    this.next = next
    requireBegunRecord(this.#recovery, next)
    const isEndOfFile = at === this.#bytes.length && at > 0
    const isFollowed = this.#hasRecordAfter(at, next)
    // A segment that the checkpoint contains may survive its deletion, while the unsynced segment after it is lost.
    const firstNeeded = Math.max(next, this.#recovery.position)
    if (isFollowed && firstNeeded < this.#recovery.syncedTo) {
      if (isEndOfFile) throw missing(this.#recovery.dir, firstNeeded, this.#limit - 1)
      throw new CorruptionError(
        `The journal segment ${this.#path} is damaged at byte ${at} (record ${next}), and good records follow. ` +
          'Restore the data folder from a copy, or give up every record from there on: ' +
          `truncate -s ${at} ${this.#path}${this.#later.map(({ path }) => `; rm ${path}`).join('')}`,
      )
    }
    if (!isEndOfFile || this.#later.length > 0) this.#truncate(at, isFollowed)
    this.intactBytes = at
  }

  /** Records before the checkpoint do not count: an obsolete segment is never synced, and may survive its deletion. */
  #hasRecordAfter(at: number, next: number): boolean {
    if (hasRecordAbove(this.#bytes, at + 1, Math.max(next, this.#recovery.position - 1))) return true
    return this.#later.some(({ path }) => hasRecordAbove(readSegment(path, this.#recovery), 0, next - 1))
  }

  #truncate(at: number, isFollowed: boolean): void {
    const recovery = this.#recovery
    const what = `${this.#path} is cut at byte ${at}, ${this.#bytes.length - at} bytes are dropped`
    if (isFollowed) recovery.log.warning(notSynced(`${what}, and ${this.#later.length} later segments`))
    else recovery.log.warning(`The last write to the journal was not completed: ${what}.`)
    for (const { path } of this.#later) removeSegment(path, recovery)
    this.wasTruncated = true
    if (at === 0) return removeSegment(this.#path, recovery)
    if (recovery.readOnly === true) return
    withFile(this.#path, 'r+', fd => {
      ftruncateSync(fd, at)
      fsyncSync(fd)
    })
  }
}

/** Without its trailing zeros. A startup maps the file, and begins the write-back that syncAndMark() will wait for. */
function readSegment(path: string, { readOnly, isIdle }: RecoveryOptions): Buffer {
  if (readOnly !== true) beginWriteBack(path)
  const bytes = readOnly === true && isIdle !== true ? readFileSync(path) : mappedFile(path)
  return bytes.subarray(0, segmentEnd(bytes))
}

function removeSegment(path: string, { readOnly }: RecoveryOptions): void {
  if (readOnly === true) return
  unlinkSync(path)
  // If the segment came back after a power loss, it would hide newer records.
  syncPath(dirname(path))
}

function syncAndMark(dir: string, segments: readonly SegmentFile[], nextSequence: number): void {
  // The mark must not become durable before the records that it covers.
  for (const { path } of [...segments, { path: dir }]) syncPath(path)
  const mark = join(dir, SYNC_MARK_NAME)
  try {
    systemFiles.writeMark(mark, encodeSyncMark(nextSequence))
    for (const path of [mark, dir]) syncPath(path)
  } catch (error) {
    // The mark is optional, and startup must work on a full disk.
    if (!isOutOfSpace(error)) throw error
  }
}

/** Of the verified records in bytes[from, to). */
function effectCount(bytes: Buffer, from: number, to: number): number {
  let count = 0
  for (let at = from; at < to; at += bytes.readUInt32LE(at + RECORD.LENGTH))
    count += bytes.readUInt32LE(at + RECORD.EFFECTS)
  return count
}

/** Whether an intact record with a sequence number above `above` begins at any offset from `from` on. */
function hasRecordAbove(bytes: Buffer, from: number, above: number): boolean {
  for (let at = from; at + RECORD.BODY <= bytes.length; at++) {
    // The length rules out nearly every offset without a checksum.
    const length = bytes.readUInt32LE(at + RECORD.LENGTH)
    if (length <= RECORD.BODY || length > bytes.length - at || sequenceAt(bytes, at) <= above) continue
    if (recordBytesAt(bytes, at) > 0) return true
  }
  return false
}

/** A power loss can keep later unsynced writes and lose earlier ones. */
function notSynced(what: string): string {
  return `The last writes to the journal did not all reach the device: ${what}. No sync is known to have covered them.`
}

function missing(dir: string, first: number, last: number): CorruptionError {
  return new CorruptionError(
    `The journal in ${dir} lacks the records ${first} to ${last}: a segment is missing or was cut short. ` +
      'Restore the data folder from a copy.',
  )
}
