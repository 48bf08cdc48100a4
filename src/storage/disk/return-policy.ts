// Decides when free pages go back to the file system, and when a deletion brings the next checkpoint forward. Time is
// counted in polls, of which there is one a second. docs/internals/storage.md#returning-space explains the thresholds.

const MIB = 1 << 20
/** The allowance for free pages and the reserve file together. A smaller data directory is left alone. */
const SLACK_BYTES = 128 * MIB
/** The smallest gain that justifies a pass or a checkpoint. */
const WORTH_BYTES = 32 * MIB
/** The thresholds for a pass and for a checkpoint grow by this fraction of the bytes in use. */
const USED_SHARE = 1 / 16
const KEEP_BYTES_MIN = 8 * MIB
/** A freed page is reused two checkpoints later. A third checkpoint's worth allows for differing sizes. */
const KEPT_CHECKPOINTS = 3
/** Pages count as idle when no checkpoint has needed them for this many polls. */
const IDLE_POLLS = 10
/** Scales the changes seen in IDLE_POLLS polls to an upper estimate for a whole `checkpoint-interval`. */
const PENDING_FACTOR = 8
const CHECKPOINT_AGE_MS = 15_000
/** Small entries take several times their size in the journal. */
const JOURNAL_FACTOR = 8
const PAUSE_POLLS_MIN = 2
const PAUSE_POLLS_MAX = 20

export interface SpaceFigures {
  readonly usedBytes: number
  /** Free pages that have blocks. */
  readonly freeBytes: number
  readonly reserveFileBytes: number
  readonly journalBytes: number
  /** Changes that wait for the next checkpoint. */
  readonly pendingBytes: number
}

export class ReturnPolicy {
  /** The latest polls. `writtenBytes` is the size of the largest checkpoint since the previous poll. */
  readonly #samples: { readonly freeBytes: number; readonly pendingBytes: number; readonly writtenBytes: number }[] = []
  #writtenSincePoll = 0
  #lastWrittenBytes = 0
  #waitPolls = 0
  #pausePolls = PAUSE_POLLS_MIN

  checkpointed(writtenBytes: number): void {
    this.#lastWrittenBytes = writtenBytes
    this.#writtenSincePoll = Math.max(this.#writtenSincePoll, writtenBytes)
  }

  /** If a pass is due, returns how many free bytes the pass should keep. */
  poll({ usedBytes, freeBytes, reserveFileBytes, pendingBytes }: SpaceFigures): number | undefined {
    const samples = this.#samples
    if (samples.push({ freeBytes, pendingBytes, writtenBytes: this.#writtenSincePoll }) > IDLE_POLLS) samples.shift()
    this.#writtenSincePoll = 0
    const idleBytes = samples.length < IDLE_POLLS ? 0 : Math.min(...samples.map(sample => sample.freeBytes))
    // The last checkpoint predicts the size of the next checkpoint only while changes keep coming.
    const nextBytes = Math.min(this.#lastWrittenBytes, PENDING_FACTOR * (pendingBytes - samples[0].pendingBytes))
    const demandBytes = Math.max(nextBytes, ...samples.map(sample => sample.writtenBytes))
    const keepBytes = Math.max(KEPT_CHECKPOINTS * demandBytes, KEEP_BYTES_MIN)
    const allowedBytes = Math.max(SLACK_BYTES - reserveFileBytes, WORTH_BYTES) + usedBytes * USED_SHARE
    if (idleBytes > Math.max(allowedBytes, keepBytes + WORTH_BYTES))
      return this.#waitPolls-- > 0 ? undefined : keepBytes
    this.#waitPolls = 0
    this.#pausePolls = PAUSE_POLLS_MIN
    return undefined
  }

  /** Backs off exponentially while passes fail to return enough, as when a backup holds the pages. */
  passEnded(): void {
    this.#waitPolls = this.#pausePolls
    this.#pausePolls = Math.min(2 * this.#pausePolls, PAUSE_POLLS_MAX)
  }
}

/**
 * Deleted data leaves the store and the journal only with a checkpoint.
 * @param deletedBytes since the last checkpoint; Infinity if their size is unknown
 * @param ageMs of the last checkpoint
 */
export function isCheckpointWorthwhile(space: SpaceFigures, deletedBytes: number, ageMs: number): boolean {
  const { usedBytes, freeBytes, reserveFileBytes, journalBytes } = space
  if (ageMs < CHECKPOINT_AGE_MS || usedBytes + freeBytes + reserveFileBytes + journalBytes <= SLACK_BYTES) return false
  const gainBytes = Math.max(Math.min(deletedBytes, usedBytes), Math.min(JOURNAL_FACTOR * deletedBytes, journalBytes))
  return gainBytes >= WORTH_BYTES + usedBytes * USED_SHARE
}
