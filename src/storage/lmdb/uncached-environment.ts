// Opens a store for one pass over all of it, in a tool or a child process. What the pass reads from the device does not
// stay in the kernel's cache, where it would displace the working set of a server.

import { realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { unusedMemory } from '../../base/process-limits.js'
import { addon } from '../../native/addon.js'
import type { Sweeper } from '../../native/file-cache.js'
import { Environment } from './environment.js'
import { DATA_FILE } from './store-files.js'

const KEEP_BYTES_MIN = 32 << 20
/** A sweep asks the kernel about every page of the file, so a pass has only about this many. */
const SWEEPS_PER_PASS = 256
/** More than the kernel reads ahead on usual devices. */
const READ_AHEAD_BYTES_MAX = 16 << 20

export class UncachedEnvironment extends Environment {
  /** How much of what is read may be in the cache at a time, about. */
  readonly keepBytes: number
  readonly #sweeper: Sweeper

  private constructor(dir: string, noReadAhead: boolean, keepBytes: number, sweeper: Sweeper) {
    super(dir, 'read', undefined, { noReadAhead })
    this.keepBytes = keepBytes
    this.#sweeper = sweeper
  }

  /**
   * @param pace 'paced' reads only the pages that it needs. 'fast' has the kernel read ahead, and keeps pages until it
   * is closed as far as memory is unused, so that a pass in another order than the file's does not read them again.
   * @throws as Environment
   */
  static open(dir: string, pace: 'paced' | 'fast' = 'fast'): UncachedEnvironment {
    const file = join(dir, DATA_FILE)
    const isFast = pace === 'fast'
    const keepBytes = Math.max(KEEP_BYTES_MIN, statSync(file).size / SWEEPS_PER_PASS, isFast ? unusedMemory() / 2 : 0)
    const sweeper = addon.startSweeper(mappedName(file), keepBytes, isFast ? READ_AHEAD_BYTES_MAX : 0)
    try {
      return new UncachedEnvironment(dir, !isFast, keepBytes, sweeper)
    } catch (error) {
      addon.stopSweeper(sweeper)
      throw error
    }
  }

  override close(): Promise<void> {
    addon.stopSweeper(this.#sweeper)
    return super.close()
  }
}

/** The sweeper finds the mapping by this name. A path into another mount namespace has none, and is not swept. */
function mappedName(file: string): Buffer {
  try {
    return realpathSync(file, 'buffer')
  } catch {
    return Buffer.from(file)
  }
}
