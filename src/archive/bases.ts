// When base backups are taken and given up, and when the archive is pruned.

import { stopIfInvariantBroken } from '../base/assert.js'
import { BaseBackup } from './base-backup.js'
import type { Place } from './jobs.js'
import type { ArchiveParts } from './parts.js'
import type { WriterProcess } from './writer-process.js'

const RETRY_MS_MIN = 2000
const RETRY_MS_MAX = 600_000
/** While a copy hangs, the store cannot reuse pages. */
const STALL_MS_MAX = 60_000
const PRUNE_MS = 600_000
const REPORT_MS = 10_000

export class Bases {
  running: BaseBackup | undefined
  /** Of the current timeline: undefined until the archive has been read, and 0 if no base leads to its end. */
  lastMs: number | undefined
  baseError: string | undefined
  pruneError: string | undefined
  /** Goes up whenever the archive gains a base. */
  taken = 0
  readonly #parts: ArchiveParts
  readonly #writer: WriterProcess
  #retryMs = RETRY_MS_MIN
  /** Readings of the monotonic clock. */
  #notBeforeMs = 0
  #prunedMs = -Infinity
  #reportedMs = 0
  #isPruning = false

  constructor(parts: ArchiveParts, writer: WriterProcess) {
    this.#parts = parts
    this.#writer = writer
  }

  /** A timeline has begun, or the store is about to be closed. */
  reset(lastMs: number | undefined): void {
    this.running?.abort('it is no longer needed')
    this.running = this.baseError = undefined
    this.lastMs = lastMs
    this.#notBeforeMs = 0
  }

  /** @param isWorking the archive takes segments; if not, a base would only hold the store's pages in vain */
  tick(place: Place, isWorking: boolean): void {
    if (this.running !== undefined) this.watch()
    else if (isWorking && this.#isDue && this.#monotonicMs >= this.#notBeforeMs) this.#begin(place)
    const retentionMs = this.#parts.config.values.archiveRetention * 1000
    const isDue = this.#monotonicMs - this.#prunedMs >= Math.min(PRUNE_MS, retentionMs / 4 || Infinity)
    if (isDue && !this.#isPruning) void this.#prune(place, retentionMs)
  }

  get #monotonicMs(): number {
    return this.#parts.clock.monotonicUs() / 1000
  }

  get #isDue(): boolean {
    if (this.lastMs === undefined) return false
    const { archiveBaseInterval, archiveRetention } = this.#parts.config.values
    const intervalMs = 1000 * Math.min(archiveBaseInterval, archiveRetention || Infinity)
    return this.lastMs === 0 || Math.abs(this.#parts.clock.nowMs() - this.lastMs) >= intervalMs
  }

  #begin(place: Place): void {
    const { dataset, clock, log } = this.#parts
    // A corrupt base would in time displace the last good one.
    if (dataset.integrity.corruption !== undefined) return this.#failed('the store is corrupt')
    const backup = (this.running = new BaseBackup(dataset, this.#writer, place, clock))
    this.#reportedMs = this.#monotonicMs
    backup.done.then(
      atMs => {
        if (this.running !== backup) return
        this.running = this.baseError = undefined
        this.lastMs = atMs
        this.taken++
        this.#retryMs = RETRY_MS_MIN
        this.#prunedMs = -Infinity
        log.notice(`Archived a base backup of ${backup.bytes} bytes in timeline ${place.timeline}`)
      },
      (error: Error) => {
        stopIfInvariantBroken(error)
        if (this.running === backup) this.#failed(error.message)
      },
    )
  }

  #failed(why: string): void {
    this.running = undefined
    this.baseError = `the base backup failed: ${why}`
    this.#notBeforeMs = this.#monotonicMs + this.#retryMs
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX)
  }

  /** Call after each checkpoint too, which grows the store while a backup holds its pages. */
  watch(): void {
    const backup = this.running
    if (backup === undefined) return
    if (backup.stalledMs > STALL_MS_MAX) return backup.abort('it made no progress')
    const { store } = this.#parts.dataset
    const { fileBytes, storeReturnedBytes } = store.figures()
    const grownBytes = backup.bytes > 0 ? fileBytes - storeReturnedBytes - (backup.bytes - backup.holeBytes) : 0
    if (grownBytes > store.disk.growthBytes)
      return backup.abort('the data disk has no room for the pages that it holds')
    if (this.#monotonicMs - this.#reportedMs < REPORT_MS) return
    this.#reportedMs = this.#monotonicMs
    this.#parts.log.notice(`Archiving a base backup: ${Math.floor(100 * backup.fraction)} % of ${backup.bytes} bytes`)
  }

  async #prune(place: Place, retentionMs: number): Promise<void> {
    this.#isPruning = true
    this.#prunedMs = this.#monotonicMs
    try {
      const { clock, config } = this.#parts
      const intervalMs = config.values.archiveInterval * 1000
      await this.#writer.run('prune', { ...place, nowMs: clock.nowMs(), retentionMs, intervalMs })
      this.pruneError = undefined
    } catch (error) {
      stopIfInvariantBroken(error)
      this.pruneError = `old files cannot be deleted: ${(error as Error).message}`
      this.#prunedMs = -Infinity
    }
    this.#isPruning = false
  }
}
