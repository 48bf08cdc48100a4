// Gives up a client that takes nothing of its output. A socket becomes writable only when a third of its buffer is
// free, which takes a slow reader minutes, so the kernel is asked how much it still has.

import type { Deadline, Deadlines } from '../scheduler/deadlines.js'
import type { Transport } from './transport.js'

const CHECK_MS = 1000

export class StallWatch {
  readonly #deadlines: Deadlines
  readonly #transport: Transport
  readonly #timeoutMs: () => number
  readonly #onStalled: () => void
  #deadline: Deadline | undefined = undefined
  #progressMs = 0
  /** At the last check; undefined if output has left since. */
  #kernelBytes: number | undefined = undefined

  /** @param timeoutMs gives 0 for never */
  constructor(deadlines: Deadlines, transport: Transport, timeoutMs: () => number, onStalled: () => void) {
    this.#deadlines = deadlines
    this.#transport = transport
    this.#timeoutMs = timeoutMs
    this.#onStalled = onStalled
    this.noteProgress()
    this.#schedule()
  }

  noteProgress(): void {
    this.#progressMs = this.#deadlines.nowMs
    this.#kernelBytes = undefined
  }

  stop(): void {
    if (this.#deadline !== undefined) this.#deadlines.cancel(this.#deadline)
    this.#deadline = undefined
  }

  #schedule(): void {
    this.#deadline = this.#deadlines.add(CHECK_MS, () => this.#check())
  }

  #check(): void {
    const kernelBytes = this.#transport.kernelOutputBytes?.() ?? 0
    if (kernelBytes !== (this.#kernelBytes ?? kernelBytes) || this.#transport.unsentBytes === 0) this.noteProgress()
    this.#kernelBytes = kernelBytes
    if (this.#deadlines.nowMs - this.#progressMs < (this.#timeoutMs() || Infinity)) return this.#schedule()
    this.#deadline = undefined
    this.#onStalled()
  }
}
