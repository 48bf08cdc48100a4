// A file without contents that holds disk blocks, so that another program cannot take the last of them.

import { constants, ftruncateSync } from 'node:fs'
import { join } from 'node:path'
import { withFile } from '../../base/durable-file.js'
import { canPunchHoles } from './holes.js'
import { allocate, fileBytes } from './volume.js'

export const RESERVE_NAME = 'reserve'

export class ReserveFile {
  readonly #path: string

  constructor(dir: string) {
    this.#path = join(dir, RESERVE_NAME)
  }

  /** Not cached: an operator may delete the file at any time. */
  get bytes(): number {
    return fileBytes(this.#path)
  }

  /** Probes with the reserve file, which has no contents to lose. */
  canPunchHoles(): boolean {
    return canPunchHoles(this.#path)
  }

  /** Best effort: returns whether the size changed. */
  resize(target: number): boolean {
    try {
      const { bytes } = this
      if (target === bytes) return false
      return withFile(this.#path, constants.O_WRONLY | constants.O_CREAT, fd => {
        if (target > bytes) return allocate(fd, bytes, target)
        ftruncateSync(fd, target)
        return true
      })
    } catch {
      // The journal and the checkpoints report a disk that fails.
      return false
    }
  }
}
