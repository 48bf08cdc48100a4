// Hands the blocks of the reserve file to the journal and to checkpoints when the disk has no others, and takes them
// back. They are free only for an instant, so a program that keeps filling the disk gets few of them.

import { closeSync, truncateSync, unlinkSync } from 'node:fs'
import { join } from 'node:path'
import { withFile } from '../../base/durable-file.js'
import { DATA_FILE } from '../lmdb/store-files.js'
import type { JournalFiles } from '../wal/journal-segment.js'
import { isOnBtrfs } from './copy-on-write.js'
import { EXTENT_BYTES, ReserveFile } from './reserve-file.js'
import { allocate, fileBytes, isNoSpaceResult, showFreedBlocks, volumeOf } from './volume.js'

/** The unit in which space moves. */
const STEP_BYTES = 4 * 1024
/** A loan moves in parts, so that another program can take one part at most at a time. */
const TRANSFER_STEPS = 8

export class DiskReserve extends ReserveFile {
  /** The journal should preallocate nothing and free deleted segments at once, so that free space is exact. */
  frugal = false
  /** The most that the file has held in this process. */
  peakBytes = 0
  /** Btrfs frees no blocks while another part of their extent is used. */
  readonly freesWholeExtents: boolean
  readonly #dir: string
  readonly #coversJournal: boolean
  #targetBytes = 0
  #lent = false

  /** @param coversJournal whether the journal is on the same file system as `directory` */
  constructor(dir: string, coversJournal: boolean) {
    super(dir)
    this.#dir = dir
    this.freesWholeExtents = isOnBtrfs(dir)
    this.#coversJournal = coversJournal
  }

  /** Brings the file as close to `targetBytes` as the disk allows. */
  hold(targetBytes: number): void {
    this.#targetBytes = targetBytes
    if (this.#lent) return
    const { bytes } = this
    // Allocating waits for the file system's own journal, so small changes of the target are not followed.
    if (Math.abs(targetBytes - bytes) >= (this.frugal ? STEP_BYTES : targetBytes / 4)) {
      const reachable = wholeSteps(Math.min(targetBytes, bytes + volumeOf(this.#dir).freeBytes))
      this.resize(reachable)
      // The file system may need some of its free blocks to describe the others.
      if (this.length < reachable) this.resize(wholeSteps((this.bytes + reachable) / 2))
    }
    this.peakBytes = Math.max(this.peakBytes, this.bytes)
  }

  /**
   * Call before an LMDB transaction. On a nearly full disk, moves reserved blocks to the end of the store's file. LMDB
   * fills holes first, and which holes is unpredictable, so the blocks for holes are released to the file system until
   * the transaction ends.
   * @param isTight the transaction may need more than the free space, however much that is
   */
  lendToStore(neededBytes: number, shareMax: number, holeBytes: number, isTight: boolean): void {
    this.#lent = true
    const { freeBytes } = volumeOf(this.#dir)
    const loanMax = wholeSteps(this.bytes * shareMax, this.freesWholeExtents ? EXTENT_BYTES : STEP_BYTES)
    const wanted = wholeSteps(Math.min(neededBytes - freeBytes / 2, loanMax))
    if ((freeBytes > 2 * this.#targetBytes && !isTight) || wanted <= 0) return
    // Cutting off the unused part of a loan would leave it in the extent of the used part.
    const forHoles = this.freesWholeExtents ? wanted : Math.min(wanted, wholeSteps(holeBytes))
    if (this.resize(this.bytes - forHoles)) showFreedBlocks(this.#dir)
    const { bytes } = this
    const loan = wanted - forHoles
    const path = join(this.#dir, DATA_FILE)
    const end = fileBytes(path)
    const step = wholeSteps(loan / TRANSFER_STEPS) + STEP_BYTES
    withFile(path, 'r+', fd => {
      for (let moved = 0, allocated = 0; moved < loan; moved += step) {
        const next = Math.min(moved + step, loan)
        if (!this.resize(bytes - next)) return
        if (allocate(fd, end + allocated, end + next)) allocated = next
        // XFS refuses to allocate its last free blocks. Unless another program took them, the transaction can use them.
        else if (volumeOf(this.#dir).freeBytes < next - allocated) return
      }
    })
  }

  /** After the transaction: cuts off the unused loan, and whatever a failed transaction wrote. */
  takeBack(committedBytes: number): void {
    this.#lent = false
    const path = join(this.#dir, DATA_FILE)
    let length = fileBytes(path)
    const step = wholeSteps((length - committedBytes) / TRANSFER_STEPS) + STEP_BYTES
    while (length > committedBytes) {
      length = Math.max(length - step, committedBytes)
      truncateSync(path, length)
      this.hold(this.#targetBytes)
    }
    this.#regain()
  }

  #regain(): void {
    if (this.frugal) showFreedBlocks(this.#dir)
    this.hold(this.#targetBytes)
  }

  /** The same operations, drawing on the reserve when the disk is full. */
  backing(files: JournalFiles): JournalFiles {
    return {
      ...files,
      create: path => this.#retrying(() => files.create(path)),
      writeHeader: (fd, header) => this.#retrying(() => files.writeHeader(fd, header)),
      writeRecords: (fd, bytes, length, offset) => {
        for (;;) {
          const result = files.writeRecords(fd, bytes, length, offset)
          if (result >= 0 || !isNoSpaceResult(result) || !this.#release(length)) return result
        }
      },
      writeZeros: (fd, offset) => (this.frugal ? undefined : files.writeZeros(fd, offset)),
      reserve: (fd, offset, bytes) => (this.frugal ? 0 : files.reserve(fd, offset, bytes)),
      close: fd => (this.frugal ? closeSync(fd) : files.close(fd)),
      remove: path => {
        if (!this.frugal) return files.remove(path)
        unlinkSync(path)
        this.#regain()
      },
    }
  }

  #retrying<T>(operation: () => T): T {
    return this.#coversJournal ? this.drawFor(operation) : operation()
  }

  #release(bytes: number): boolean {
    return this.#coversJournal && this.resize(Math.max(this.bytes - wholeSteps(bytes) - STEP_BYTES, 0))
  }
}

function wholeSteps(bytes: number, step = STEP_BYTES): number {
  return Math.floor(bytes / step) * step
}
