// Watches the space left under the file system's size and the quota, and says when writes that add data are refused.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import { AMPLE_HEADROOM, DiskLevel } from '../../base/disk-headroom.js'
import type { DiskUse } from '../../base/disk-headroom.js'
import type { Log } from '../../base/log.js'
import { clamp } from '../../base/numbers.js'
import type { Environment } from '../lmdb/environment.js'
import { DATA_FILE } from '../lmdb/store-files.js'
import { Table } from '../row.js'
import { isSpaceFailure, MAP_FULL } from '../system-error.js'
import { copyOnWriteWarning, isCopyOnWrite } from './copy-on-write.js'
import { DiskReserve } from './disk-reserve.js'
import { SPARSE_BYTES_MIN, unallocatedBytes } from './holes.js'
import { PendingOutput } from './pending-output.js'
import { SpaceClaims } from './space-claims.js'
import { allowingForHoles, defaultReserve, hardAllowance, judge, levelOf } from './space-policy.js'
import { softAllowance, usableBytesOf, volumeLevelOf, withoutHoles } from './space-policy.js'
import type { Allowance, Limit, StoreUsage, Verdict } from './space-policy.js'
import { volumeOf } from './volume.js'

const MIB = 1 << 20
/** With less free space than this many reserves, the whole reserve is held in the reserve file. */
const LOW_RESERVES = 16
/** Otherwise the file holds this share of the data's size. */
const HELD_SHARE = 1 / 32
/** By so many reserves consumers can have exceeded the quota. */
const OVERRUN_RESERVES = 2
/** Moving an entry takes its journal record, its new pages, and the old ones until a later checkpoint reuses them. */
const MOVE_COPIES = 3
/** Pages can be half empty, which doubles what a write stores. The rest is a margin. */
const GROWTH_COPIES = 3
/** What the deletion markers of one key take in LMDB, about. */
const MARKER_BYTES = 48
/** Branch pages and free lists that any transaction may write. */
const TRANSACTION_BYTES = 128 * 1024
/** A retry gets a larger loan and more free pages; later ones keep the usual interval. */
const QUICK_RETRIES = 2
/** On a nearly full disk, free pages of this fraction of the reserve keep their blocks for consumers' checkpoints. */
const URGENT_KEEP_SHARE = 1 / 8
/** Optional data stops this fraction of the reserve before dead letters do, so that it leaves them room. */
const LETTERS_SHARE = 3 / 8
/** The checkpoints that store claimed data also copy pages. They get the claims once more, and this much reserve. */
const CLAIMS_MARGIN_SHARE = 1 / 4
/** A script or transaction that adds no more than this fraction of the reserve is never stopped halfway. */
const UNCHECKED_SHARE = 1 / 16
/** With less than this in the reserve file and the file system together, no checkpoint can store a deletion. */
const KEPT_BYTES_MIN = 16 * 1024

const DISK_FULL = 'The disk is full: no space left on device (ENOSPC) beyond the reserve'
const DOES_NOT_FIT =
  "MISCONF This write does not fit in the disk space that is left (see INFO storage and 'max-disk-bytes')."
const QUOTA_REACHED = "The disk quota 'max-disk-bytes' is reached"

export interface DiskSpaceParts {
  readonly dir: { readonly store: string; readonly journal: string }
  readonly environment: Environment
  readonly log: Log
  /** Why writes that add data are refused because checkpoints fail, as an error reply. */
  readonly backlogFault: () => string | undefined
  readonly sink: { readonly opened: Readonly<Record<'bytes' | 'bufferedBytes' | 'openBytes', number>> | undefined }
}

interface NamedLimit extends Limit {
  readonly reason: string
}

/** A limit, and the store as it counts under that limit. */
interface View {
  readonly limit: NamedLimit
  readonly store: StoreUsage
}

export class DiskSpace {
  readonly reserve: DiskReserve
  readonly claims = new SpaceClaims()
  readonly output = new PendingOutput()
  /** Why writes that add data are refused, as an error reply. */
  fault: string | undefined = undefined
  headroom = AMPLE_HEADROOM
  /** Changes that should start a checkpoint, as counted by checkpointCost(). */
  checkpointBytes = Infinity
  /** The checkpoint thread has a transaction open. */
  writing = false
  /** Space.treeBytes as of the last commit. */
  treeBytes: readonly number[] = []
  /** Transactions that were committed since the start. */
  commits = 0
  /** Whether free pages are returned to the file system when `urgentKeepBytes` asks for it. */
  returnsSpace = false
  /** The bytes of free pages to keep. Set only while the disk is so full that it needs their blocks. */
  urgentKeepBytes: number | undefined = undefined

  readonly #parts: DiskSpaceParts
  readonly #sameVolume: boolean
  /** Each page that a checkpoint writes needs a new block, as if it were a hole. */
  readonly #isCopyOnWrite: boolean
  #quotaBytes = 0
  #configuredReserve = 0
  /** As of the last commit. */
  #store: StoreUsage = { fileBytes: 0, freeBytes: 0 }
  /** unallocatedBytes() of the store's file. A transaction's writes count only once the transaction has ended. */
  #unallocatedBytes = 0
  /** The checkpoint thread is punching holes, whose blocks the file system may not count as free yet. */
  #isReturning = false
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
  /** The claims that the limits allow for. */
  #claimedBytes = 0
  /** The largest move that room is kept for. */
  #keptMoveBytes = 0
  #reserveFileBytes = 0
  /** The part of that which keeps other programs from taking the claimed space. */
  #heldClaimBytes = 0
  #figures = { diskFreeBytes: 0, diskAvailableBytes: 0, diskReserveBytes: 0 }

  constructor(parts: DiskSpaceParts) {
    const { store, journal } = parts.dir
    this.#parts = parts
    this.#sameVolume = statSync(store).dev === statSync(journal).dev
    this.reserve = new DiskReserve(store, this.#sameVolume)
    this.#isCopyOnWrite = isCopyOnWrite(join(store, DATA_FILE))
    const warning = copyOnWriteWarning(join(store, DATA_FILE))
    if (warning !== undefined) parts.log.warning(warning)
    this.#readStoreUsage()
  }

  /** 0 means no quota, and the default reserve. */
  configure(quotaBytes: number, reserveBytes: number): void {
    this.#quotaBytes = quotaBytes
    this.#configuredReserve = reserveBytes
    this.#usedBytesWhenFull = this.#expectedBytes
    this.#measure()
  }

  /** Why there is no room for `bytes` of this use; undefined when they fit. */
  refusal(use: DiskUse, bytes: number, otherBytes = 0): string | undefined {
    if (use === 'growth') return this.#parts.backlogFault() ?? this.#spaceRefusal(bytes)
    if (use === 'move') return this.#moveRefusal(bytes, otherBytes)
    if (use === 'later-move') return this.#keepRoomForMove(bytes)
    if (use === 'overdraft') return this.#overdraftRefusal(bytes, otherBytes)
    const commandBytes = bytes + (this.#parts.sink.opened?.openBytes ?? 0)
    return use === 'optional' ? this.#optionalRefusal(commandBytes) : this.#unclaimedRefusal(commandBytes)
  }

  #spaceRefusal(bytes: number): string | undefined {
    // The journal's limit is half of the space.
    const newClaims = Math.max(this.claims.bytes - this.#claimedBytes, 0) / 2
    return this.fault ?? this.#sizeRefusal(bytes + newClaims, this.#journalBytesMax)
  }

  /** It leaves the part of the reserve that deletions need. Its output may exceed the quota by a reserve. */
  #overdraftRefusal(bytes: number, outputBytes: number): string | undefined {
    if (this.#fitsOverdraft(bytes, outputBytes)) return undefined
    // With no space left to keep for deletions, a refusal saves nothing. The write waits for the journal instead.
    if (outputBytes === 0 && this.#figures.diskFreeBytes + this.reserve.bytes < KEPT_BYTES_MIN) return undefined
    return this.fault ?? DOES_NOT_FIT
  }

  #fitsOverdraft(bytes: number, outputBytes: number): boolean {
    const { diskReserveBytes } = this.#figures
    const uncheckedBytes = diskReserveBytes * UNCHECKED_SHARE
    const openBytes = this.#parts.sink.opened?.openBytes ?? 0
    if (openBytes === 0 && this.headroom.volumeLevel >= DiskLevel.Spent) return false
    if (openBytes + bytes + outputBytes <= uncheckedBytes) return true
    if (outputBytes > Math.max(this.#journalBytesMax, 0) + diskReserveBytes) return false
    // A loop ends right at the limit, so its writes count twice: their pages can be much larger than their records.
    return this.#sizeRefusal(2 * openBytes + bytes + outputBytes, this.#moveBytesMax - uncheckedBytes) === undefined
  }

  #optionalRefusal(bytes: number): string | undefined {
    if (this.#spaceRefusal(bytes) === undefined) return undefined
    const spareBytes = this.headroom.roomBytes - this.#claimedBytes - this.#figures.diskReserveBytes * LETTERS_SHARE
    return this.#sizeRefusal(bytes, Math.min(spareBytes, this.#moveBytesMax) / 2)
  }

  #unclaimedRefusal(bytes: number): string | undefined {
    const marginBytes = this.#claimedBytes > 0 ? this.#figures.diskReserveBytes * CLAIMS_MARGIN_SHARE : 0
    const keptBytes = 2 * this.#claimedBytes + marginBytes
    return this.#sizeRefusal(bytes, (this.headroom.roomBytes - keptBytes) / 2)
  }

  #moveRefusal(bytes: number, plannedBytes: number): string | undefined {
    const earlierBytes = (this.#parts.sink.opened?.openBytes ?? 0) + plannedBytes
    // A transaction borrows most of the reserve.
    const bytesMax = this.writing ? this.#moveBytesMax / 4 : this.#moveBytesMax
    // The whole limit leaves a checkpoint no margin. It is for one large entry; many small ones stop at half of it.
    return this.#parts.backlogFault() ?? this.#sizeRefusal(earlierBytes + bytes / 2, bytesMax / 2)
  }

  #keepRoomForMove(bytes: number): string | undefined {
    if (bytes <= this.#keptMoveBytes) return undefined
    // The limit of a move is half of the unused space, which must also take the entry itself.
    if (this.#journalBytes + MOVE_COPIES * bytes > this.#moveBytesMax) return DOES_NOT_FIT
    this.#keptMoveBytes = bytes
    this.#measure()
    return undefined
  }

  #sizeRefusal(bytes: number, journalBytesMax: number): string | undefined {
    const journal = this.#parts.sink.opened
    if (journal === undefined) return undefined
    const room = journalBytesMax - journal.bufferedBytes - this.output.bytes - bytes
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
    this.#latestCost = bytes + this.output.bytes + Math.min(rows * this.#parts.environment.pageBytes, this.#usedBytes)
    return this.#latestCost
  }

  transactionStarted(): void {
    this.writing = true
    this.#refusedForSize = false
    ignoringSystemErrors(() => this.#lendReserve())
  }

  #lendReserve(): void {
    const isUnknown = this.#hasDroppedRows || this.#failures > 0
    const estimate = isUnknown ? Infinity : 2 * this.#latestCost + TRANSACTION_BYTES
    // A script or a large write may have been admitted against the reserve, which its checkpoint then needs.
    const unwrittenBytes = (this.#parts.sink.opened?.bytes ?? 0) + this.output.bytes
    // LMDB may use no free page at all: a long row needs adjacent ones, and a reader holds the others.
    const growthBytes = Math.max(GROWTH_COPIES * unwrittenBytes, this.#latestCost < Infinity ? this.#latestCost : 0)
    const isTight = growthBytes > volumeOf(this.#parts.dir.store).freeBytes + this.reserve.bytes / 3
    // The journal keeps a part: a small one for deletions, a larger one while producers are writing.
    const kept = this.fault === undefined && !isTight ? 2 / 3 : 1 / 4
    // The blocks that are held for claims belong to the store.
    const share = 1 - kept * (1 - this.#heldClaimBytes / Math.max(this.#reserveFileBytes, 1))
    const holeBytes = this.#isCopyOnWrite ? Infinity : this.#holeBytes
    const neededBytes = estimate - (holeBytes === 0 ? this.#reusableBytes / 4 : 0)
    this.reserve.lendToStore(neededBytes, share, holeBytes, isTight)
  }

  transactionEnded(failure: string | undefined): void {
    this.writing = false
    this.#failures = failure === undefined ? 0 : this.#failures + 1
    if (failure === undefined) this.commits++
    this.#writeFailure = isSpaceFailure(failure) ? failure : undefined
    // After any other failure it is not known which transaction the device has.
    const isKnown = failure === undefined || this.#writeFailure !== undefined
    if (isKnown) this.#readStoreUsage()
    ignoringSystemErrors(() => this.reserve.takeBack(isKnown ? this.#store.fileBytes : Infinity))
    this.#measure()
  }

  returnStarted(): void {
    this.#isReturning = true
  }

  returnEnded(): void {
    this.#isReturning = false
    this.#measure()
  }

  /** Asks the file system and updates the state, unless a step of returning space is about to measure. */
  measure(): void {
    if (!this.#isReturning || this.writing) this.#measure()
  }

  #measure(): void {
    const journal = this.#parts.sink.opened
    if (journal === undefined) return
    this.#journalBytes = journal.bytes
    ignoringSystemErrors(() => this.#update())
  }

  figures(): Record<string, number> {
    return {
      diskFull: this.fault === undefined ? 0 : 1,
      diskReserveExhausted: this.headroom.level >= DiskLevel.Exhausted ? 1 : 0,
      diskUsedBytes: this.#usedBytes + (this.#parts.sink.opened?.bytes ?? 0),
      ...this.#figures,
      diskReserveFileBytes: this.reserve.bytes,
      diskClaimedBytes: this.claims.bytes,
      maxDiskBytes: this.#quotaBytes,
      reclaimableBytes: this.#store.freeBytes,
      storeLiveBytes: this.#usedBytes,
      storeFreeBytes: this.#store.freeBytes - this.#returnedBytes,
      storeReturnedBytes: this.#returnedBytes,
    }
  }

  /** `freeBytes` counts only the free pages that still have disk blocks. */
  get usage(): { readonly usedBytes: number; readonly freeBytes: number; readonly reserveFileBytes: number } {
    const freeBytes = this.#store.freeBytes - this.#returnedBytes
    return { usedBytes: this.#usedBytes, freeBytes, reserveFileBytes: this.#reserveFileBytes }
  }

  /** The available space for whatever cannot use the store's free pages, such as another file. */
  get growthBytes(): number {
    return Math.min(this.#figures.diskAvailableBytes, this.#figures.diskFreeBytes)
  }

  /** What is available, and on a full disk half of the reserve. */
  get spareBytes(): number {
    return Math.max(this.#figures.diskAvailableBytes, this.#figures.diskReserveBytes / 2)
  }

  get #usedBytes(): number {
    return this.#store.fileBytes - this.#store.freeBytes
  }

  /** What the accepted writes may come to. */
  get #expectedBytes(): number {
    return this.#usedBytes + 2 * this.#journalBytes + this.output.bytes + this.claims.bytes
  }

  get #returnedBytes(): number {
    return Math.min(this.#unallocatedBytes, this.#store.freeBytes)
  }

  /** The bytes in holes. 0 on a compressing file system, which is detected by more unallocated than free bytes. */
  get #holeBytes(): number {
    return this.#unallocatedBytes > this.#store.freeBytes + SPARSE_BYTES_MIN ? 0 : this.#returnedBytes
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
    this.#claimedBytes = this.claims.bytes
    const disk = this.#diskLimit(freeBytes, totalBytes)
    const holeBytes = this.#holeBytes
    // If free pages are never returned, they must count as space, or no deletion would let writes resume.
    const view = this.returnsSpace
      ? allowingForHoles(disk, this.#store, holeBytes, this.fault !== undefined)
      : { limit: disk, store: withoutHoles(this.#store, holeBytes), countsFreePages: true }
    const verdicts = this.#verdicts(view)
    // The journal cannot use free pages, so a file that has grown into the reserve must give some back.
    const starvesJournal = disk.roomBytes < disk.reserveBytes / 4 && this.usage.freeBytes > disk.reserveBytes
    this.urgentKeepBytes = view.countsFreePages && !starvesJournal ? undefined : this.#urgentKeep(verdicts[0])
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
    this.#heldClaimBytes = isLow ? clamp(disk.roomBytes - held, 0, this.#claimedBytes) : 0
    this.#reserveFileBytes = held + this.#heldClaimBytes
    this.reserve.hold(this.#reserveFileBytes)
    if (tightest.availableBytes === 0) this.#setFull(tightest.reason)
    else if (this.#writeFailure === undefined) this.#setFull(undefined)
    else this.#setFull(`The last checkpoint failed (${this.#writeFailure})`)
    if (!this.#isMeasured) this.#forgetOverrun()
    this.#isMeasured = true
    const allowances = this.#allowances(view)
    this.headroom = {
      level: levelOf(this.fault !== undefined, allowances),
      volumeLevel: volumeLevelOf(this.#withOwnedReserve(view.limit), view.store, this.#writeFailure !== undefined),
      roomBytes: Math.max(Math.min(...allowances.map(one => one.roomBytes)), 0),
      usableBytes: usableBytesOf(view.limit, view.store),
    }
    this.#figures = {
      diskFreeBytes: freeBytes,
      diskAvailableBytes: this.fault === undefined ? tightest.availableBytes : 0,
      diskReserveBytes: tightest.reserveBytes,
    }
  }

  #urgentKeep({ availableBytes, reserveBytes }: NamedLimit & Verdict): number | undefined {
    const { freeBytes } = this.usage
    const keepBytes = this.#writeFailure === undefined ? reserveBytes * URGENT_KEEP_SHARE : 0
    return freeBytes > Math.max(2 * keepBytes, availableBytes) ? keepBytes : undefined
  }

  #diskLimit(freeBytes: number, totalBytes: number): NamedLimit {
    const file = statSync(join(this.#parts.dir.store, DATA_FILE), { throwIfNoEntry: false })
    const unallocated = file === undefined ? 0 : unallocatedBytes(file)
    this.#unallocatedBytes = Math.max(unallocated, this.writing ? this.#unallocatedBytes : 0)
    const uncommitted = Math.max((file?.size ?? 0) - this.#store.fileBytes, 0) + this.#unallocatedBytes - unallocated
    // The journal's space comes back with the next checkpoint, provided that checkpoints succeed.
    const journal = this.#sameVolume && this.#writeFailure === undefined ? this.#journalBytes : 0
    return {
      reason: DISK_FULL,
      roomBytes: freeBytes + this.reserve.bytes + uncommitted + journal,
      reserveBytes: this.#configuredReserve || defaultReserve(totalBytes),
      flushBytes: this.#flushBytes,
      moveBytes: MOVE_COPIES * this.#keptMoveBytes,
      claimedBytes: this.#claimedBytes,
    }
  }

  /** The verdict for the store's file system comes first. */
  #verdicts(disk: View): (NamedLimit & Verdict)[] {
    const judged = (limit: NamedLimit, store: StoreUsage): NamedLimit & Verdict => ({
      ...limit,
      ...judge(limit, store, this.fault !== undefined),
    })
    const claimedBytes = this.#claimedBytes
    const cap = (reason: string, bytes: number, reserveBytes: number, store: StoreUsage): NamedLimit & Verdict =>
      judged(
        { reason, roomBytes: bytes - store.fileBytes, reserveBytes, claimedBytes, isSoft: reason === QUOTA_REACHED },
        store,
      )
    const verdicts = [judged(disk.limit, disk.store)]
    const allocated = withoutHoles(this.#store, this.#holeBytes)
    const { fileBytesMax } = this.#parts.environment
    if (this.#quotaBytes > 0) verdicts.push(cap(QUOTA_REACHED, this.#quotaBytes, this.#quotaReserve, allocated))
    if (fileBytesMax < Infinity) verdicts.push(cap(MAP_FULL, fileBytesMax, fileBytesMax / 8, this.#store))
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

  /** A disk that was full from the start never gave the server its whole reserve. */
  #withOwnedReserve({ roomBytes, reserveBytes }: Limit): Limit {
    return { roomBytes, reserveBytes: Math.min(reserveBytes, this.reserve.peakBytes) }
  }

  #allowances({ limit, store }: View): Allowance[] {
    const isFull = this.fault !== undefined
    const allowances = [hardAllowance(this.#withOwnedReserve(limit), store, isFull)]
    const { fileBytesMax } = this.#parts.environment
    if (fileBytesMax < Infinity) {
      const map = { roomBytes: fileBytesMax - this.#store.fileBytes, reserveBytes: fileBytesMax / 8 }
      allowances.push(hardAllowance(map, this.#store, isFull))
    }
    if (this.#quotaBytes === 0) return allowances
    // A quota set below the present use still leaves consumers a reserve.
    const usedMax = Math.max(this.#quotaBytes, this.#usedBytesWhenFull + this.#quotaReserve)
    return [...allowances, softAllowance(usedMax - this.#usedBytes, this.#quotaReserve)]
  }

  #setFull(reason: string | undefined): void {
    const text = `${reason}. Commands that add data are refused; acknowledge, trim or delete to free space.`
    const fault = reason === undefined ? undefined : `MISCONF ${text}`
    if (fault === this.fault) return
    if (this.fault === undefined) this.#usedBytesWhenFull = this.#expectedBytes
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
