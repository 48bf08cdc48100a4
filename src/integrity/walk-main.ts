// The child process that verifies a store, for the scrub and for a full sync. It paces itself.

import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from 'millrace-shared/clock'
import { CorruptionError } from '../base/errors.js'
import { childMain } from '../runtime/child-process.js'
import { UncachedEnvironment } from '../storage/lmdb/uncached-environment.js'
import { findingText } from './finding-text.js'
import { scrubFreeList } from './free-list-scrub.js'
import type { Finding } from './key-check.js'
import { StoreWalk } from './store-walk.js'
import type { WalkHost } from './store-walk.js'
import type { WalkEvent, WalkJob } from './walk-process.js'

/** Small records cost more time than bytes, so processor time counts as reading: 200 MB a second. */
const BYTES_PER_CPU_US = 200
/** So much of the rate is available at once, which covers a small store without a pause. */
const BURST_SECONDS = 4
const REPORT_MS = 1000
/** Mapped pages and their page tables are given back only by closing the store. */
const REOPEN_BYTES = 256 << 20
const FINDINGS_MAX = 100
const FINDING_CHARS_MAX = 1000

class Walker implements WalkHost {
  environment: UncachedEnvironment
  readonly #isLive: boolean
  readonly #job: WalkJob
  readonly #send: (event: WalkEvent) => void
  readonly #walk: StoreWalk
  #bytes = 0
  #findings = 0
  #reportedMs = nowMs()

  constructor(job: WalkJob, send: (event: WalkEvent) => void) {
    this.#job = job
    this.#send = send
    this.#isLive = job.bytesPerSecond !== undefined
    this.#walk = new StoreWalk(this, { isLive: this.#isLive })
    this.environment = this.#open()
  }

  #open(): UncachedEnvironment {
    return UncachedEnvironment.open(this.#job.store, this.#isLive ? 'paced' : 'fast')
  }

  found(finding: Finding): void {
    if (finding.recoverable === true || ++this.#findings > FINDINGS_MAX) return
    this.#send({ finding: findingText(finding).slice(0, FINDING_CHARS_MAX) })
  }

  read(bytes: number): void {
    this.#bytes += bytes
    this.#reportWhenDue()
  }

  async run(): Promise<void> {
    const rate = this.#job.bytesPerSecond ?? Infinity
    let [bytes, cpuUs, costSinceOpen, dueMs] = [0, cpuTimeUs(), 0, -Infinity]
    for (const _ of this.#steps()) {
      if (this.#findings >= (this.#isLive ? FINDINGS_MAX : 1)) break
      const cost = Math.max(this.#bytes - bytes, (cpuTimeUs() - cpuUs) * BYTES_PER_CPU_US)
      dueMs = Math.max(dueMs, nowMs() - BURST_SECONDS * 1000) + (1000 * cost) / rate
      if ((costSinceOpen += cost) >= Math.max(REOPEN_BYTES, this.environment.keepBytes)) {
        costSinceOpen = 0
        await this.environment.close()
        this.environment = this.#open()
      }
      await this.#pauseUntil(dueMs)
      bytes = this.#bytes
      cpuUs = cpuTimeUs()
    }
    this.#send({ fraction: 1, bytes: this.#bytes })
  }

  *#steps(): Generator<void, void, undefined> {
    yield* this.#walk.steps()
    // The free list can only be compared with intact trees.
    if (this.#isLive && this.#findings === 0) yield* scrubFreeList(this)
  }

  async #pauseUntil(dueMs: number): Promise<void> {
    for (this.#reportWhenDue(); nowMs() < dueMs; this.#reportWhenDue()) {
      await sleep(Math.min(dueMs - nowMs(), REPORT_MS))
    }
  }

  /** Also tells the parent that this process is alive, and fails when the parent is not. */
  #reportWhenDue(): void {
    if (nowMs() - this.#reportedMs < REPORT_MS) return
    this.#reportedMs = nowMs()
    this.#send({ fraction: this.#walk.fraction, bytes: this.#bytes })
  }
}

function nowMs(): number {
  return systemClock.monotonicUs() / 1000
}

function cpuTimeUs(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

/** When memory runs out, the kernel should end this process and not the server. */
function volunteerForOomKiller(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000')
  } catch {
    // Not every system has it.
  }
}

await childMain<WalkJob>(async (job, { write }) => {
  const send = (event: WalkEvent): void => write(Buffer.from(`${JSON.stringify(event)}\n`))
  volunteerForOomKiller()
  send({ fraction: 0, bytes: 0 })
  try {
    const walker = new Walker(job, send)
    await walker.run().finally(() => walker.environment.close())
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    send({ finding: error.message })
  }
})
