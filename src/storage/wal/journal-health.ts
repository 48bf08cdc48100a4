// Whether the journal can be written, and what must happen before it takes writes again.
//
//   state         entered when                       left when
//   healthy       a sync or checkpoint ends a fault  a write or a sync fails
//   write-failed  a write fails                      the records are written to the same segment
//   sync-failed   a sync fails, in any state         the retained records are written to a new segment
//   recovering    those records are written          a sync succeeds, and no lost record awaits a checkpoint
//
// Invariant: `fault` is set in every state but `healthy`.

import { assert } from '../../base/assert.js'
import type { Log } from '../../base/log.js'

type HealthState = 'healthy' | 'write-failed' | 'sync-failed' | 'recovering'

const RETRY_MS_MIN = 100
const RETRY_MS_MAX = 1000

export class JournalHealth {
  state: HealthState = 'healthy'
  /** The error reply for writes. */
  fault: string | undefined = undefined
  readonly #log: Log
  readonly #retry: () => void
  /** If not 0, the fault lasts until a checkpoint at this position or later is committed. */
  #checkpointNeeded = 0
  #retryTimer: NodeJS.Timeout | undefined = undefined
  #retryMs = RETRY_MS_MIN

  constructor(log: Log, retry: () => void) {
    this.#log = log
    this.#retry = retry
  }

  get needsCheckpoint(): boolean {
    return this.#checkpointNeeded > 0
  }

  writeFailed(error: unknown): void {
    if (this.state !== 'sync-failed') this.state = 'write-failed'
    this.#report('Errors writing to the journal', error)
  }

  /** @param lostBelow given if acknowledged records below this position may be neither on disk nor in memory */
  syncFailed(error: Error, lostBelow: number | undefined): void {
    this.state = 'sync-failed'
    if (lostBelow !== undefined) this.#checkpointNeeded = lostBelow
    this.#report('Errors syncing the journal', error)
  }

  #report(what: string, error: unknown): void {
    const reason = error instanceof Error ? error.message : String(error)
    const fault = `MISCONF ${what}: ${reason}`
    if (this.fault !== fault) this.#log.warning(`${what}: ${reason}. Writes are refused until it works again.`)
    this.fault = fault
  }

  /** No record is left to write again. */
  rewritten(): void {
    assert(this.fault !== undefined, 'only a fault has records written again')
    this.state = 'recovering'
  }

  checkpointed(position: number): void {
    if (position >= this.#checkpointNeeded) this.#checkpointNeeded = 0
  }

  /** Call when the device has taken a sync or a checkpoint. Returns whether the fault has ended. */
  recover(): boolean {
    if (this.state === 'sync-failed' || this.needsCheckpoint) return false
    this.state = 'healthy'
    this.fault = undefined
    this.#retryMs = RETRY_MS_MIN
    this.#log.notice('The journal takes writes again.')
    return true
  }

  scheduleRetry(): void {
    this.#retryTimer ??= setTimeout(() => {
      this.#retryTimer = undefined
      if (this.state !== 'healthy') this.#retry()
    }, this.#retryMs)
    this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX)
  }

  close(): void {
    clearTimeout(this.#retryTimer)
  }
}
