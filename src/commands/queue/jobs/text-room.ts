// Decides which of one command's results, progress values and errors the disk has room for.

import { DiskLevel } from '../../../base/disk-headroom.js'
import type { JobDraft } from '../../../types/queue/jobs/job-record.js'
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
  readonly #durability: Durability
  readonly #usableBytes: number
  /** 0 once something else has taken the space that the jobs had claimed. */
  readonly #shortBytes: number
  #takenBytes = 0
  #movedBytes = 0

  constructor({ server: { durability } }: CommandContext) {
    this.#durability = durability
    const { usableBytes, volumeLevel } = durability.disk.headroom
    this.#usableBytes = usableBytes
    this.#shortBytes = volumeLevel >= DiskLevel.Overdrawn ? 0 : SHORT_TEXT_BYTES
  }

  takes({ length }: string): boolean {
    return length === 0 || this.#takes(length, length <= this.#shortBytes)
  }

  /** As takes(), for what no job's claim covers. */
  takesUnclaimed({ length }: Buffer): boolean {
    return this.#durability.disk.headroom.level < DiskLevel.Full && this.#takes(length, false)
  }

  #takes(length: number, isShort: boolean): boolean {
    const bytes = this.#takenBytes + length
    // Long texts leave half of the room to the short ones that follow.
    if (bytes * (isShort ? 1 : 2) > this.#usableBytes * NEW_SHARE) return false
    if (!isShort && this.#durability.disk.refusal('optional', bytes) !== undefined) return false
    this.#takenBytes = bytes
    return true
  }

  /** As much of an error as fits. */
  cut(error: string): string {
    return this.takes(error) ? error : cutTo(this.#shortBytes, error)
  }

  /** A record is written anew when its job ends. It loses its long texts if the disk has no room for that. */
  move(job: JobDraft): void {
    this.#movedBytes += job.error.length + job.progress.length
    if (this.#movedBytes <= this.#usableBytes * MOVED_SHARE) return
    job.error = cutTo(SHORT_TEXT_BYTES, job.error)
    if (job.progress.length > SHORT_TEXT_BYTES) job.progress = ''
  }
}
