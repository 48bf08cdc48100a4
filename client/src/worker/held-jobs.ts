// The jobs a worker holds: being looked up at the authority, waiting for a handler, running, or waiting to be tried
// again. Invariant: an entry is held once, in one state; what is held is kept alive by heartbeats.

import type { Mutable } from 'millrace-shared/mutable'
import type { Job } from './job.js'

export interface HeldJob {
  readonly job: Job
  readonly abort: AbortController
  state: 'checking' | 'waiting' | 'running' | 'delayed'
  /** Another consumer has it now. */
  lost: boolean
  /** Its entry was trimmed: the server has forgotten it, and only this process still knows of it. */
  trimmed: boolean
  timer: NodeJS.Timeout | undefined
  /** Monotonic time at which it began to wait for a handler. */
  queuedUs?: number
  /** Handed back while waiting: others may claim it, and it must be delivered again before it runs here. */
  offered?: boolean
  /** Another entry of the same job was held when this one came. */
  duplicate?: boolean
  /** The handler has succeeded; only the completion record is missing. */
  outcome?: { readonly result: unknown }
}

export class HeldJobs {
  readonly #byEntry = new Map<string, HeldJob>()
  readonly #waiting: HeldJob[] = []
  readonly #jobIds = new Map<string, number>()
  readonly running: number = 0
  readonly delayed: number = 0

  get waiting(): number {
    return this.#byEntry.size - this.running - this.delayed
  }

  /** Whether the next job has waited so long that it was offered to other workers. */
  get isStalled(): boolean {
    return this.#waiting[0]?.offered === true
  }

  hasJob(jobId: string): boolean {
    return this.#jobIds.has(jobId)
  }

  get(entryId: string): HeldJob | undefined {
    return this.#byEntry.get(entryId)
  }

  all(): HeldJob[] {
    return [...this.#byEntry.values()]
  }

  /** To be looked up first. */
  add(held: HeldJob): void {
    this.#byEntry.set(held.job.entryId, held)
    this.#jobIds.set(held.job.id, (this.#jobIds.get(held.job.id) ?? 0) + 1)
  }

  /** Behind those that wait already. */
  queue(held: HeldJob): void {
    if (this.#byEntry.get(held.job.entryId) !== held) return
    this.#leaveState(held)
    held.state = 'waiting'
    this.#waiting.push(held)
  }

  /** The next one, now running. */
  begin(this: Mutable<HeldJobs>): HeldJob | undefined {
    const held = this.#waiting.shift()
    if (held === undefined) return undefined
    held.state = 'running'
    this.running++
    return held
  }

  delay(this: Mutable<HeldJobs>, held: HeldJob, ms: number, then: () => void): void {
    if (this.#byEntry.get(held.job.entryId) !== held) return
    this.#leaveState(held)
    held.state = 'delayed'
    this.delayed++
    held.timer = setTimeout(then, ms)
  }

  forget(held: HeldJob): void {
    if (this.#byEntry.get(held.job.entryId) !== held) return
    this.#byEntry.delete(held.job.entryId)
    const left = this.#jobIds.get(held.job.id)! - 1
    if (left === 0) this.#jobIds.delete(held.job.id)
    else this.#jobIds.set(held.job.id, left)
    this.#leaveState(held)
  }

  #leaveState(this: Mutable<HeldJobs>, held: HeldJob): void {
    clearTimeout(held.timer)
    if (held.state === 'running') this.running--
    if (held.state === 'delayed') this.delayed--
    const at = held.state === 'waiting' ? this.#waiting.indexOf(held) : -1
    if (at >= 0) this.#waiting.splice(at, 1)
  }
}
