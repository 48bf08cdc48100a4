// Watches the space left under the file system's size and the quota, and says when writes that add data are refused.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Log } from '../../base/log.js'
import type { Environment } from '../lmdb/environment.js'
import { DATA_FILE } from '../lmdb/store-files.js'
import { Table } from '../row.js'
import { isSpaceFailure, MAP_FULL } from '../system-error.js'
import { DiskReserve } from './disk-reserve.js'
import { clamp, defaultReserve, hardAllowance, headroomOf, judge, softAllowance } from './space-policy.js'
import type { Allowance, Headroom, Limit, StoreUsage, Verdict } from './space-policy.js'
import { fileBytes, volumeOf } from './volume.js'

const MIB = 1 << 20
/** With less free space than this many reserves, the whole reserve is held in the reserve file. */
const LOW_RESERVES = 16
/** Otherwise the file holds this share of the data's size. */
const HELD_SHARE = 1 / 32
/** By so many reserves consumers can have exceeded the quota. */
const OVERRUN_RESERVES = 2
/** Moving an entry takes its journal record, its new pages, and the old ones until a later checkpoint reuses them. */
const MOVE_COPIES = 3
/** What the deletion markers of one key take in LMDB, about. */
const MARKER_BYTES = 48
/** Branch pages and free lists that any transaction may write. */
const TRANSACTION_BYTES = 128 * 1024
/** A retry gets a larger loan and more free pages; later ones keep the usual interval. */
const QUICK_RETRIES = 2

const DISK_FULL = 'The disk is full: no space left on device (ENOSPC) beyond the reserve'
const DOES_NOT_FIT =
  "MISCONF This write does not fit in the disk space that is left (see INFO storage and 'max-disk-bytes')."
const QUOTA_REACHED = "The disk quota 'max-disk-bytes' is reached"

export interface DiskSpaceParts {
  readonly dir: { readonly store: string; readonly journal: string }
  readonly environment: Environment
  readonly log: Log
  readonly sink: { readonly opened: Readonly<Record<'bytes' | 'bufferedBytes' | 'openBytes', number>> | undefined }
}

interface NamedLimit extends Limit {
  readonly reason: string
}

export class DiskSpace {
  readonly reserve: DiskReserve
  /** Why writes that add data are refused, as an error reply. */
  fault: string | undefined = undefined
  headroom: Headroom = headroomOf(false, [])
  /** Changes that should start a checkpoint, as counted by checkpointCost(). */
  checkpointBytes = Infinity
  /** The checkpoint thread has a transaction open. */
  writing = false
  /** Space.treeBytes as of the last commit. */
  treeBytes: readonly number[] = []

  readonly #parts: DiskSpaceParts
  readonly #sameVolume: boolean
  #quotaBytes = 0
  #configuredReserve = 0
  /** As of the last commit. */
  #store: StoreUsage = { fileBytes: 0, freeBytes: 0 }
  /** What a checkpoint needs to delete every key. */
  #flushBytes = 0
  /** Pages freed by the last commit cannot be used by the next. */
  #reusableBytes = 0
  #writeFailure: string | undefined = undefined
  /** Transactions that failed in a row. */
  #failures = 0
  #usedBytesWhenFull = 0
  #isMeasured = false
  #refusedForSize = false
  /** Sizes the loan to the next transaction. */
  #latestCost = Infinity
  #hasDroppedRows = false
  #journalBytes = 0
  #journalBytesMax = Infinity
  #moveBytesMax = Infinity
  /** The largest move that room is kept for. */
  #keptMoveBytes = 0
  #figures = { diskFreeBytes: 0, diskAvailableBytes: 0, diskReserveBytes: 0 }

  constructor(parts: DiskSpaceParts) {
    const { store, journal } = parts.dir
    this.#parts = parts
    this.#sameVolume = statSync(store).dev === statSync(journal).dev
    this.reserve = new DiskReserve(store, this.#sameVolume)
    this.#readStoreUsage()
  }

  /** 0 means no quota, and the default reserve. */
  configure(quotaBytes: number, reserveBytes: number): void {
    this.#quotaBytes = quotaBytes
    this.#configuredReserve = reserveBytes
    this.#usedBytesWhenFull = this.#usedBytes + 2 * this.#journalBytes
    this.measure()
  }

  /** Why a write that adds `bytes` is refused; undefined when it fits. Makes no system call. */
  refusal(bytes: number): string | undefined {
    return this.fault ?? this.#sizeRefusal(bytes, this.#journalBytesMax)
  }

  /**
   * As refusal(), for a write that replaces `bytes` of stored data with a copy.
   * @param plannedBytes of moves that the command will record before this one
   */
  moveRefusal(bytes: number, plannedBytes = 0): string | undefined {
    const earlierBytes = (this.#parts.sink.opened?.openBytes ?? 0) + plannedBytes
    // A transaction borrows most of the reserve.
    const bytesMax = this.writing ? this.#moveBytesMax / 4 : this.#moveBytesMax
    // The whole limit leaves a checkpoint no margin. It is for one large entry; many small ones stop at half of it.
    return this.#sizeRefusal(earlierBytes + bytes / 2, bytesMax / 2)
  }

  /** Makes producers leave room for a later move of `bytes`. Returns why not, if that is more than the disk has. */
  keepRoomForMove(bytes: number): string | undefined {
    if (bytes <= this.#keptMoveBytes) return undefined
    // The limit of a move is half of the unused space, which must also take the entry itself.
    if (this.#journalBytes + MOVE_COPIES * bytes > this.#moveBytesMax) return DOES_NOT_FIT
    this.#keptMoveBytes = bytes
    this.measure()
    return undefined
  }

  #sizeRefusal(bytes: number, journalBytesMax: number): string | undefined {
    const journal = this.#parts.sink.opened
    if (journal === undefined) return undefined
    const room = journalBytesMax - journal.bufferedBytes - bytes
    if (this.#journalBytes <= room || journal.bytes <= room) return undefined
    this.#refusedForSize = true
    return DOES_NOT_FIT
  }

  /** Whether writes are being refused that a checkpoint may make room for. */
  wantsCheckpoint(): boolean {
    return (this.fault !== undefined || this.#refusedForSize) && this.#failures <= QUICK_RETRIES
  }

  journalCommitted(journalBytes: number): void {
    this.#journalBytes = journalBytes
  }

  /** Disk space that a checkpoint of these changes needs, about: LMDB copies each page that it changes. */
  checkpointCost(bytes: number, rows: number): number {
    this.#latestCost = bytes + Math.min(rows * this.#parts.environment.pageBytes, this.#usedBytes)
    return this.#latestCost
  }

  transactionStarted(): void {
    this.writing = true
    this.#refusedForSize = false
    const isUnknown = this.#hasDroppedRows || this.#failures > 0
    const estimate = isUnknown ? Infinity : 2 * this.#latestCost + TRANSACTION_BYTES
    // The journal keeps a part: a small one for deletions, a larger one while producers are writing.
    const share = this.fault === undefined ? 1 / 3 : 3 / 4
    ignoringSystemErrors(() => this.reserve.lendToStore(estimate - this.#reusableBytes / 4, share))
  }

  transactionEnded(failure: string | undefined): void {
    this.writing = false
    this.#failures = failure === undefined ? 0 : this.#failures + 1
    this.#writeFailure = isSpaceFailure(failure) ? failure : undefined
    // After any other failure it is not known which transaction the device has.
    const isKnown = failure === undefined || this.#writeFailure !== undefined
    if (isKnown) this.#readStoreUsage()
    ignoringSystemErrors(() => this.reserve.takeBack(isKnown ? this.#store.fileBytes : Infinity))
    this.measure()
  }

  /** Asks the file system and updates the state. */
  measure(): void {
    const journal = this.#parts.sink.opened
    if (journal === undefined) return
    this.#journalBytes = journal.bytes
    ignoringSystemErrors(() => this.#update())
  }

  figures(): Record<string, number> {
    return {
      diskFull: this.fault === undefined ? 0 : 1,
      diskReserveExhausted: this.headroom.exhausted ? 1 : 0,
      diskUsedBytes: this.#usedBytes + (this.#parts.sink.opened?.bytes ?? 0),
      ...this.#figures,
      diskReserveFileBytes: this.reserve.bytes,
      maxDiskBytes: this.#quotaBytes,
    }
  }

  /** Free pages in the store's file, as of the last commit. */
  get reclaimableBytes(): number {
    return this.#store.freeBytes
  }

  get #usedBytes(): number {
    return this.#store.fileBytes - this.#store.freeBytes
  }

  #readStoreUsage(): void {
    const { environment } = this.#parts
    environment.refresh()
    const space = environment.space()
    const keys = space.tables[Table.Directory]
    const grew = space.fileBytes > this.#store.fileBytes
    this.#reusableBytes = grew ? 0 : Math.min(this.#store.freeBytes, space.freeBytes)
    this.#hasDroppedRows = space.tables[Table.PendingDeletions].rows > 0
    this.#store = space
    this.treeBytes = space.treeBytes
    this.#flushBytes = keys.bytes + keys.rows * MARKER_BYTES + space.treeBytes[Table.Live]
  }

  #update(): void {
    const { freeBytes, totalBytes } = volumeOf(this.#parts.dir.store)
    const disk = this.#diskLimit(freeBytes, totalBytes)
    const verdicts = this.#verdicts(disk)
    const tightest = verdicts.reduce((a, b) => (b.availableBytes < a.availableBytes ? b : a))
    const isLow = disk.roomBytes < LOW_RESERVES * disk.reserveBytes
    const wanted = Math.max(disk.reserveBytes, isLow ? this.#flushBytes : 0)
    const heldMax = Math.min(wanted, this.#quotaBytes > 0 ? this.#quotaReserve / 2 : Infinity)
    const held = isLow ? heldMax : clamp((this.#usedBytes + this.#journalBytes) * HELD_SHARE, MIB, heldMax)
    // Should another program fill the disk, the reserve file must cover the next checkpoint.
    this.checkpointBytes = Math.min(isLow ? held / 4 : Infinity, ...verdicts.map(one => one.checkpointBytes))
    this.#journalBytesMax = Math.min(...verdicts.map(one => one.journalBytesMax))
    this.#moveBytesMax = Math.min(...verdicts.map(one => one.moveBytesMax))
    this.reserve.frugal = tightest.roomBytes < Math.max(2 * tightest.reserveBytes, 128 * MIB)
    this.reserve.hold(held)
    if (tightest.availableBytes === 0) this.#setFull(tightest.reason)
    else if (this.#writeFailure === undefined) this.#setFull(undefined)
    else this.#setFull(`The last checkpoint failed (${this.#writeFailure})`)
    if (!this.#isMeasured) this.#forgetOverrun()
    this.#isMeasured = true
    this.headroom = headroomOf(this.fault !== undefined, this.#allowances(disk))
    this.#figures = {
      diskFreeBytes: freeBytes,
      diskAvailableBytes: this.fault === undefined ? tightest.availableBytes : 0,
      diskReserveBytes: tightest.reserveBytes,
    }
  }

  #diskLimit(freeBytes: number, totalBytes: number): NamedLimit {
    const uncommitted = Math.max(fileBytes(join(this.#parts.dir.store, DATA_FILE)) - this.#store.fileBytes, 0)
    // The journal's space comes back with the next checkpoint, provided that checkpoints succeed.
    const journal = this.#sameVolume && this.#writeFailure === undefined ? this.#journalBytes : 0
    return {
      reason: DISK_FULL,
      roomBytes: freeBytes + this.reserve.bytes + uncommitted + journal,
      reserveBytes: this.#configuredReserve || defaultReserve(totalBytes),
      flushBytes: this.#flushBytes,
      moveBytes: MOVE_COPIES * this.#keptMoveBytes,
    }
  }

  #verdicts(disk: NamedLimit): (NamedLimit & Verdict)[] {
    const judged = (limit: NamedLimit, store = this.#store): NamedLimit & Verdict => ({
      ...limit,
      ...judge(limit, store, this.fault !== undefined),
    })
    const cap = (reason: string, bytes: number, reserveBytes: number): NamedLimit & Verdict =>
      judged({ reason, roomBytes: bytes - this.#store.fileBytes, reserveBytes, isSoft: reason === QUOTA_REACHED })
    const verdicts = [judged(disk)]
    const { fileBytesMax } = this.#parts.environment
    if (this.#quotaBytes > 0) verdicts.push(cap(QUOTA_REACHED, this.#quotaBytes, this.#quotaReserve))
    if (fileBytesMax < Infinity) verdicts.push(cap(MAP_FULL, fileBytesMax, fileBytesMax / 8))
    if (!this.#sameVolume) {
      const { freeBytes, totalBytes } = volumeOf(this.#parts.dir.journal)
      const limit = { roomBytes: freeBytes + this.#journalBytes, reserveBytes: defaultReserve(totalBytes) }
      verdicts.push(judged({ reason: DISK_FULL, ...limit }, { fileBytes: 0, freeBytes: 0 }))
    }
    return verdicts
  }

  get #quotaReserve(): number {
    return this.#configuredReserve || defaultReserve(Math.max(this.#quotaBytes, this.#usedBytes))
  }

  /** A restart must not grant consumers another reserve on top of the one that they have used. */
  #forgetOverrun(): void {
    if (this.#usedBytes <= this.#quotaBytes + OVERRUN_RESERVES * this.#quotaReserve) this.#usedBytesWhenFull = 0
  }

  #allowances(disk: Limit): Allowance[] {
    const owned = Math.min(disk.reserveBytes, this.reserve.peakBytes)
    const limits = [{ roomBytes: disk.roomBytes, reserveBytes: owned }]
    const { fileBytesMax } = this.#parts.environment
    if (fileBytesMax < Infinity)
      limits.push({ roomBytes: fileBytesMax - this.#store.fileBytes, reserveBytes: fileBytesMax / 8 })
    const allowances = limits.map(limit => hardAllowance(limit, this.#store, this.fault !== undefined))
    if (this.#quotaBytes === 0) return allowances
    // A quota set below the present use still leaves consumers a reserve.
    const usedMax = Math.max(this.#quotaBytes, this.#usedBytesWhenFull + this.#quotaReserve)
    return [...allowances, softAllowance(usedMax - this.#usedBytes, this.#quotaReserve)]
  }

  #setFull(reason: string | undefined): void {
    const text = `${reason}. Commands that add data are refused; acknowledge, trim or delete to free space.`
    const fault = reason === undefined ? undefined : `MISCONF ${text}`
    if (fault === this.fault) return
    if (this.fault === undefined) this.#usedBytesWhenFull = this.#usedBytes + 2 * this.#journalBytes
    this.fault = fault
    if (reason === undefined) this.#parts.log.notice('There is disk space again: all writes are accepted.')
    else this.#parts.log.warning(text)
  }
}

/** The journal and the checkpoints report a disk that fails; here the last known state stays. */
function ignoringSystemErrors(work: () => void): void {
  try {
    work()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).errno === undefined) throw error
  }
}
