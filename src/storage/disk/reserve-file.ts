// A file without contents that holds disk blocks, so that another program cannot take the last of them.

import { constants, fstatSync, ftruncateSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isOutOfSpace, withFile } from '../../base/durable-file.js'
import { isOnBtrfs } from './copy-on-write.js'
import { allocatedBytes, canPunchHoles } from './holes.js'
import { allocate, fileBytes } from './volume.js'

export const RESERVE_NAME = 'reserve'
/** Btrfs frees only whole extents, so there the file grows and shrinks by extents of this size. */
export const EXTENT_BYTES = 64 * 1024
const DRAWN_BYTES_MIN = 4096

export class ReserveFile {
  readonly #path: string
  /** False where allocating yields no blocks, as on ZFS, so that trying again is useless. */
  #canHoldBlocks = true

  constructor(dir: string) {
    this.#path = join(dir, RESERVE_NAME)
  }

  /** The bytes that have blocks. Not cached: an operator may delete the file at any time. */
  get bytes(): number {
    const file = statSync(this.#path, { throwIfNoEntry: false })
    return file === undefined ? 0 : Math.min(file.size, allocatedBytes(file))
  }

  /** More than `bytes` after a sparse copy. */
  get length(): number {
    return fileBytes(this.#path)
  }

  /** Probes with the reserve file, which has no contents to lose. */
  canPunchHoles(): boolean {
    return canPunchHoles(this.#path)
  }

  /** Best effort: returns whether the file has changed to that size, or on Btrfs to the whole extents below it. */
  resize(bytes: number): boolean {
    try {
      const step = isOnBtrfs(dirname(this.#path)) ? EXTENT_BYTES : undefined
      const target = bytes - (bytes % (step ?? 1))
      const { length } = this
      const kept = this.#canHoldBlocks && this.bytes < length ? 0 : Math.min(length, target)
      if (kept === length && target === length) return false
      return withFile(this.#path, constants.O_WRONLY | constants.O_CREAT, fd => {
        if (kept < length) ftruncateSync(fd, kept)
        return kept === target || this.#grow(fd, kept, target, step)
      })
    } catch {
      // The journal and the checkpoints report a disk that fails.
      return false
    }
  }

  /** Runs a small write, and repeats it with blocks of this file while the disk is full. @throws as `write` */
  drawFor<T>(write: () => T): T {
    for (let drawn = DRAWN_BYTES_MIN; ; drawn *= 2) {
      try {
        return write()
      } catch (error) {
        if (!isOutOfSpace(error) || !this.resize(Math.max(this.bytes - drawn, 0))) throw error
      }
    }
  }

  #grow(fd: number, from: number, to: number, step = Infinity): boolean {
    for (let at = from; at < to; at += step) if (!allocate(fd, at, Math.min(at + step, to))) return false
    this.#canHoldBlocks = allocatedBytes(fstatSync(fd)) >= to
    return true
  }
}

/** The reserve of a data directory. */
export function reserveOf(dir: string): ReserveFile {
  return new ReserveFile(join(dir, 'store'))
}
