// Decides which of one command's results, progress values and errors the disk has room for.

import type { JobRecord } from '../../../types/stream/jobs/job-record.js'
import type { CommandContext } from '../../table/context.js'
import type { Durability } from '../../table/server.js'
import { errorText } from '../delivery/letter-header.js'

/** A job's claim covers a result, a progress and an error of this length. */
const SHORT_TEXT_BYTES = 64
/** Shares of the usable disk space. Until its checkpoint, a new text is on the disk twice, and a moved one thrice. */
const NEW_SHARE = 1 / 3
const MOVED_SHARE = 1 / 16

function cutTo(bytes: number, error: string): string {
  return errorText(Buffer.from(error, 'latin1'), bytes)
}

export class TextRoom {
  readonly #durability: Durability | undefined
  readonly #usableBytes: number
  /** 0 once something else has taken the space that the jobs had claimed. */
  readonly #shortBytes: number
  #takenBytes = 0
  #movedBytes = 0

  constructor({ server: { durability } }: CommandContext) {
    this.#durability = durability
    this.#usableBytes = durability?.volumeRoom?.usableBytes ?? Infinity
    this.#shortBytes = durability?.volumeRoom?.overdrawn === true ? 0 : SHORT_TEXT_BYTES
  }

  takes({ length }: string): boolean {
    if (length === 0) return true
    const bytes = this.#takenBytes + length
    const isShort = length <= this.#shortBytes
    // Long texts leave half of the room to the short ones that follow.
    if (bytes * (isShort ? 1 : 2) > this.#usableBytes * NEW_SHARE) return false
    if (!isShort && this.#durability?.canSpare?.(bytes) === false) return false
    this.#takenBytes = bytes
    return true
  }

  /** As much of an error as fits. */
  cut(error: string): string {
    return this.takes(error) ? error : cutTo(this.#shortBytes, error)
  }

  /** A record is written anew when its job ends. It loses its long texts if the disk has no room for that. */
  moved(job: JobRecord): JobRecord {
    const { error, progress } = job
    this.#movedBytes += error.length + progress.length
    if (this.#movedBytes <= this.#usableBytes * MOVED_SHARE) return job
    return {
      ...job,
      error: cutTo(SHORT_TEXT_BYTES, error),
      progress: progress.length > SHORT_TEXT_BYTES ? '' : progress,
    }
  }
}
