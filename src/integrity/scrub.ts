// The background scrub: decides when the store is read through, and tells Integrity and INFO what came of it.

import { join } from 'node:path'
import type { Clock } from 'millrace-shared/clock'
import type { Log } from '../base/log.js'
import { printable } from '../base/printable.js'
import type { Config } from '../config/config.js'
import type { Store } from '../storage/store.js'
import type { Integrity } from './integrity.js'
import { WalkCrash, walkInChild } from './walk-process.js'
import type { WalkEvent } from './walk-process.js'

export interface ScrubParts {
  readonly config: Config
  readonly log: Log
  readonly clock: Clock
  readonly integrity: Pick<Integrity, 'corruption' | 'report' | 'beginPass'>
  store(): Pick<Store, 'checkpoint' | 'figures' | 'disk'>
}

interface Pass {
  readonly isRequested: boolean
  readonly stopping: AbortController
  fraction: number
  bytes: number
  findings: number
}

/** Leaves the disk and the processor to clients while the caches are cold and workers catch up. */
const START_DELAY_MS = 60_000
const DISK_POLL_MS = 3000
/** After a pass that failed, and while the data is corrupt, so that deleting the key clears the finding. */
const RETRY_MS = 60_000
/** Room for what checkpoints write during one step of a pass, with a wide margin. */
const ROOMY_BYTES = 128 << 20
const REQUESTED_SPEEDUP = 16
const REQUESTED_RATE_MIN = 128 << 20
const TIMER_MS_MAX = 2 ** 31 - 1

export class Scrub {
  readonly #parts: ScrubParts
  #started = false
  #suspended = false
  #requested = false
  #timer: NodeJS.Timeout | undefined
  #pass: Pass | undefined
  #passEnded = Promise.resolve()
  /** The end of the last pass, or else the start of the server, on the monotonic clock. */
  #restingSinceMs = 0
  #completedMs = 0
  #completedAtSeconds = 0
  #seenCommits = 0
  #postponedUntilMs = 0
  #passes = 0
  #bytes = 0
  #status: 'none' | 'ok' | 'corrupt' | 'failed' = 'none'

  constructor(parts: ScrubParts) {
    this.#parts = parts
    parts.config.onChange('scrub-interval', () => this.#reconfigured(false))
    parts.config.onChange('scrub-rate', () => this.#reconfigured(true))
  }

  start(): void {
    this.#started = true
    this.#restingSinceMs = this.#completedMs = this.#nowMs
    this.schedule()
  }

  stop(): Promise<void> {
    this.#started = false
    return this.suspend()
  }

  /** Resolves when nothing reads the store. A pass that is cut short begins again after resume(). */
  suspend(): Promise<void> {
    this.#suspended = true
    clearTimeout(this.#timer)
    this.#pass?.stopping.abort()
    return this.#passEnded
  }

  resume(): void {
    this.#suspended = false
    this.schedule()
  }

  /** Replaces a periodic pass, and follows a requested one, which repeated requests would never let finish. */
  request(): void {
    this.#requested = true
    if (this.#pass?.isRequested === false) this.#pass.stopping.abort()
    this.schedule()
  }

  /** Works out anew when the next pass is due. */
  schedule(): void {
    clearTimeout(this.#timer)
    if (!this.#started || this.#suspended || this.#pass !== undefined) return
    const dueInMs = this.#restingSinceMs + this.#restMs - this.#nowMs
    const waitMs = this.#requested ? 0 : dueInMs <= 0 && this.#mustWaitForDisk() ? DISK_POLL_MS : dueInMs
    if (waitMs <= 0) this.#passEnded = this.#run()
    else if (waitMs < Infinity) this.#timer = setTimeout(() => this.schedule(), Math.min(waitMs, TIMER_MS_MAX)).unref()
  }

  infoFields(): Record<string, string | number> {
    return {
      scrub_enabled: Number(this.#isEnabled),
      scrub_in_progress: Number(this.#pass !== undefined),
      scrub_progress_percent: Math.floor(100 * (this.#pass?.fraction ?? 0)),
      scrub_read_bytes: this.#bytes + (this.#pass?.bytes ?? 0),
      scrub_passes: this.#passes,
      scrub_last_status: this.#status,
      scrub_last_time: this.#completedAtSeconds,
      scrub_age_seconds: this.#started ? Math.floor((this.#nowMs - this.#completedMs) / 1000) : 0,
    }
  }

  get #nowMs(): number {
    return this.#parts.clock.monotonicUs() / 1000
  }

  get #isEnabled(): boolean {
    const { scrubInterval, scrubRate } = this.#parts.config.values
    return scrubInterval > 0 && scrubRate > 0
  }

  /**
   * A reader keeps checkpoints from reusing pages. That can make them fail on a full disk, and also on a nearly full
   * disk if several fall into one step. Each call counts the checkpoints since the previous call.
   */
  #mustWaitForDisk(): boolean {
    const { disk } = this.#parts.store()
    const isBusy = disk.commits > this.#seenCommits + 1
    this.#seenCommits = disk.commits
    if (isBusy && disk.figures().diskFreeBytes < ROOMY_BYTES) this.#postponedUntilMs = this.#nowMs + DISK_POLL_MS
    return disk.fault !== undefined || this.#nowMs < this.#postponedUntilMs
  }

  get #restMs(): number {
    if (!this.#isEnabled) return Infinity
    const intervalMs = this.#parts.config.values.scrubInterval * 1000
    if (this.#status === 'none') return Math.min(intervalMs, START_DELAY_MS)
    const isWell = this.#status === 'ok' && this.#parts.integrity.corruption === undefined
    return isWell ? intervalMs : Math.min(intervalMs, RETRY_MS)
  }

  #reconfigured(isNewRate: boolean): void {
    if (this.#pass?.isRequested === false && (isNewRate || !this.#isEnabled)) this.#pass.stopping.abort()
    this.schedule()
  }

  async #run(): Promise<void> {
    const { log, clock } = this.#parts
    const pass = { isRequested: this.#requested, stopping: new AbortController(), fraction: 0, bytes: 0, findings: 0 }
    this.#pass = pass
    this.#requested = false
    try {
      await this.#readAll(pass)
      this.#status = pass.findings === 0 ? 'ok' : 'corrupt'
      this.#passes++
      this.#restingSinceMs = this.#completedMs = this.#nowMs
      this.#completedAtSeconds = Math.floor(clock.nowMs() / 1000)
      if (pass.isRequested) log.notice(`The requested scrub has ended with ${pass.findings} findings`)
    } catch (error) {
      if (pass.stopping.signal.aborted) this.#requested ||= pass.isRequested
      else {
        this.#status = 'failed'
        this.#restingSinceMs = this.#nowMs
        log.warning(`The scrub failed: ${printable((error as Error).message)}`)
      }
    }
    this.#bytes += pass.bytes
    this.#pass = undefined
    this.schedule()
  }

  async #readAll(pass: Pass): Promise<void> {
    const { integrity } = this.#parts
    const { signal } = pass.stopping
    // The caller may be a command, whose changes are not in the journal yet.
    await new Promise(resolve => setImmediate(resolve))
    signal.throwIfAborted()
    const store = this.#parts.store()
    const clear = integrity.beginPass()
    if (integrity.corruption !== undefined && store.figures().changesSinceCheckpoint > 0) {
      // A key that was deleted leaves the store with a checkpoint. One that runs already may be older than that.
      const checkpoint = (): Promise<void> => (signal.aborted ? Promise.resolve() : store.checkpoint())
      const aborted = new Promise(resolve => signal.addEventListener('abort', resolve))
      await Promise.race([checkpoint().then(checkpoint), aborted]).catch(() => undefined)
      signal.throwIfAborted()
    }
    if (store.figures().checkpoints > 0) await this.#walk(pass)
    signal.throwIfAborted()
    if (pass.findings === 0) clear()
  }

  async #walk(pass: Pass): Promise<void> {
    const { config, log, integrity } = this.#parts
    const { dir, scrubRate } = config.values
    const onEvent = (event: WalkEvent): void => {
      if (!pass.isRequested && this.#mustWaitForDisk()) pass.stopping.abort()
      if (!('finding' in event)) return void Object.assign(pass, event)
      pass.findings++
      log.warning(`The scrub found corrupt data: ${printable(event.finding)}`)
      integrity.report(event.finding)
    }
    const walk = (bytesPerSecond: number): Promise<void> =>
      walkInChild({ store: join(dir, 'store'), bytesPerSecond }, { log, signal: pass.stopping.signal }, onEvent)
    const fastRate = Math.max(scrubRate * REQUESTED_SPEEDUP, REQUESTED_RATE_MIN)
    await walk(pass.isRequested ? fastRate : scrubRate)
      // A crash can have other causes, so it counts only when it happens again.
      .catch(error => (error instanceof WalkCrash && pass.findings === 0 ? walk(fastRate) : Promise.reject(error)))
      .catch(error => (error instanceof WalkCrash ? onEvent({ finding: error.message }) : Promise.reject(error)))
  }
}
