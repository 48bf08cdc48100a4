// Bounds the changes that no checkpoint holds, in memory and in the journal. At twice the amount that starts a
// checkpoint, writes wait for the running one. If the last one failed, writes that add data are refused instead.
//
// Invariant: writes wait only while a checkpoint is being written, so its end releases them.

import type { CheckpointTriggers } from './checkpoint-triggers.js'
import type { Checkpoints } from './checkpoint.js'

/** Leaves room for what arrives while a checkpoint is written to a slow disk. The running one's rows count too. */
const FACTOR = 2
const MIB = 1 << 20

export class Backlog {
  /** Writes should wait. */
  congested = false
  /** Why writes that add data are refused, as an error reply. */
  fault: string | undefined = undefined
  readonly #triggers: CheckpointTriggers
  readonly #checkpoints: Checkpoints
  readonly #onRelieved: () => void

  /** @param onRelieved writes that waited may go on */
  constructor(triggers: CheckpointTriggers, checkpoints: Checkpoints, onRelieved: () => void) {
    this.#triggers = triggers
    this.#checkpoints = checkpoints
    this.#onRelieved = onRelieved
  }

  /**
   * At the end of each tick.
   * @param dirtyBytes that no committed checkpoint contains, those of the running one included
   * @param journalBytes of all segments
   */
  check(dirtyBytes: number, journalBytes: number): void {
    const { dirtyBytes: dirtyBytesDue, journalBytes: journalBytesDue } = this.#triggers
    const { writing, failure } = this.#checkpoints
    const tooMuch =
      (dirtyBytesDue > 0 && dirtyBytes >= FACTOR * dirtyBytesDue) ||
      (journalBytesDue > 0 && journalBytes >= FACTOR * journalBytesDue)
    if (!tooMuch) return
    if (failure !== undefined) this.fault = faultText(failure, Math.max(dirtyBytes, journalBytes))
    else if (writing) this.congested = true
  }

  /** As check(), for the disk space that the changes need. Call only while the checkpoint thread is writing. */
  checkDisk(costBytes: number, dueBytes: number): void {
    if (costBytes >= FACTOR * dueBytes && this.#checkpoints.failure === undefined) this.congested = true
  }

  /** While checkpoints fail, waiting frees no memory. @param ratio of the changes to their memory limit */
  checkMemory(ratio: number, journalBytes: number): void {
    const { failure } = this.#checkpoints
    if (failure !== undefined && ratio >= FACTOR) this.fault ??= faultText(failure, journalBytes)
  }

  /** A checkpoint is over, one way or the other. */
  over(): void {
    if (this.#checkpoints.failure === undefined) this.fault = undefined
    if (!this.congested) return
    this.congested = false
    this.#onRelieved()
  }
}

function faultText(failure: string, bytes: number): string {
  const size = `${Math.ceil(bytes / MIB)} MiB`
  const waiting = `${size} of changes wait for one`
  return `MISCONF The last checkpoint failed (${failure}), and ${waiting}: no more until one succeeds.`
}
