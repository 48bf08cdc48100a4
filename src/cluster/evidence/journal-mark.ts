// The file `journal.mark`: how far this node has vouched for its journal. It is kept apart from the journal, so that
// it shows when that has lost its tail. See docs/format/cluster.md.

import { closeSync, constants, fdatasync, fdatasyncSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { FILE_MODE, hasCode, syncPath, writeAll } from '../../base/durable-file.js'
import { crc32c } from '../../native/crc32c.js'
import { reserveOf } from '../../storage/disk/reserve-file.js'
import type { ReserveFile } from '../../storage/disk/reserve-file.js'

export const MARK_FILE = 'journal.mark'
const MAGIC = 'MJM1'
const AT = { CRC: 4, PROMISED: 8, CONFIRMED: 16, EPOCH: 24, END: 32 } as const

/** Sequence numbers of journal records; 0 for none. */
export interface Mark {
  /** The last that the node has told a client or its primary that it has. */
  readonly promised: number
  /** The last that it knows the whole in-sync set to have had, so that a client may have seen it. */
  readonly confirmed: number
  /** The shard's epoch at that time. */
  readonly epoch: number
}

export const NO_MARK: Mark = { promised: 0, confirmed: 0, epoch: 0 }

/** Methods throw the system's error. The file is overwritten in place, which needs disk space only on Btrfs. */
export class JournalMark {
  value: Mark
  readonly #dir: string
  readonly #reserve: ReserveFile
  readonly #bytes = Buffer.alloc(AT.END)
  readonly #blocking: (sync: () => void) => void
  #fd: number | undefined
  #isSynced = true
  #isSyncing = false

  /** @param blocking runs each sync that this thread waits for */
  constructor(dir: string, blocking = (sync: () => void): void => sync()) {
    this.#blocking = blocking
    this.#dir = dir
    this.#reserve = reserveOf(dir)
    this.value = read(join(dir, MARK_FILE))
  }

  /** Survives the process at once, and the machine after the next sync(). */
  set(mark: Mark): void {
    const bytes = this.#bytes
    const isLower = mark.promised < this.value.promised || mark.confirmed < this.value.confirmed
    this.value = mark
    bytes.latin1Write(MAGIC)
    bytes.writeDoubleLE(mark.promised, AT.PROMISED)
    bytes.writeDoubleLE(mark.confirmed, AT.CONFIRMED)
    bytes.writeDoubleLE(mark.epoch, AT.EPOCH)
    bytes.writeUInt32LE(crc32c(bytes, AT.PROMISED, AT.END), AT.CRC)
    if (this.#fd === undefined) {
      this.#fd = openSync(join(this.#dir, MARK_FILE), constants.O_WRONLY | constants.O_CREAT, FILE_MODE)
      syncPath(this.#dir)
    }
    this.#reserve.drawFor(() => writeAll(this.#fd!, bytes, 0))
    this.#isSynced = false
    // After a power loss, the higher mark would claim too much.
    if (isLower) this.#blocking(() => fdatasyncSync(this.#fd!))
  }

  /** In the background. A failed sync is tried again at the next call. */
  sync(): void {
    const fd = this.#fd
    if (this.#isSynced || this.#isSyncing || fd === undefined) return
    try {
      // A failed sync leaves the page clean, so that another would not write it.
      writeAll(fd, this.#bytes, 0)
    } catch {
      return
    }
    this.#isSynced = this.#isSyncing = true
    fdatasync(fd, error => {
      this.#isSyncing = false
      if (error !== null) this.#isSynced = false
      if (fd !== this.#fd) closeSync(fd)
    })
  }

  close(): void {
    if (this.#fd !== undefined && !this.#isSyncing) closeSync(this.#fd)
    this.#fd = undefined
  }
}

/** A power loss may leave the file torn. The node's peers then have the evidence. */
function read(path: string): Mark {
  let bytes: Buffer
  try {
    bytes = readFileSync(path)
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return NO_MARK
    throw error
  }
  if (bytes.length !== AT.END || bytes.latin1Slice(0, AT.CRC) !== MAGIC) return NO_MARK
  if (bytes.readUInt32LE(AT.CRC) !== crc32c(bytes, AT.PROMISED, AT.END)) return NO_MARK
  const [promised, confirmed, epoch] = [AT.PROMISED, AT.CONFIRMED, AT.EPOCH].map(at => bytes.readDoubleLE(at))
  return { promised, confirmed, epoch }
}
