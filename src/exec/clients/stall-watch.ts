// Gives up a client that takes nothing of its output. A socket becomes writable only when a third of its buffer is
// free, which takes a slow reader minutes, so the kernel is asked how much it still has.

import type { Executor } from '../executor.js'
import type { Deadline } from '../scheduler/deadlines.js'
import type { ClientSession } from './session.js'

const CHECK_MS = 1000

/** Runs until the session's wait ends. */
export class StallWatch {
  readonly #host: Executor
  readonly #session: ClientSession
  #deadline: Deadline
  #progressMs: number
  /** At the last check; undefined if output has left since. */
  #kernelBytes: number | undefined = undefined

  constructor(host: Executor, session: ClientSession) {
    this.#host = host
    this.#session = session
    this.#progressMs = host.deadlines.nowMs
    this.#deadline = host.deadlines.add(CHECK_MS, () => this.#check())
  }

  noteProgress(): void {
    this.#progressMs = this.#host.deadlines.nowMs
    this.#kernelBytes = undefined
  }

  stop(): void {
    this.#host.deadlines.cancel(this.#deadline)
  }

  #check(): void {
    const { deadlines, parts } = this.#host
    const { transport } = this.#session
    const kernelBytes = transport.kernelOutputBytes?.() ?? 0
    if (kernelBytes !== (this.#kernelBytes ?? kernelBytes) || transport.unsentBytes === 0) this.noteProgress()
    this.#kernelBytes = kernelBytes
    if (deadlines.nowMs - this.#progressMs < (parts.streamTimeoutMs() || Infinity)) {
      this.#deadline = deadlines.add(CHECK_MS, () => this.#check())
    } else {
      parts.stalled(this.#session)
      this.#session.abandonOutput()
    }
  }
}
