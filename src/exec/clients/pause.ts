// CLIENT PAUSE: until when commands wait, and which. While it lasts, whoever sends such a command keeps it (see
// session-wait.ts); at its end all of them go on.

import type { Deadline, Deadlines } from '../scheduler/deadlines.js'

export type PauseMode = 'write' | 'all'

export class Pause {
  readonly #deadlines: Deadlines
  readonly #onEnd: () => void
  #end: Deadline | undefined
  #untilMs = 0
  #failingOver = false
  /** Undefined when nothing is paused. */
  mode: PauseMode | undefined = undefined

  constructor(deadlines: Deadlines, onEnd: () => void) {
    this.#deadlines = deadlines
    this.#onEnd = onEnd
  }

  /** Pauses until `untilMs` at the earliest. A running pause is made longer or stricter, never shorter or milder. */
  begin(untilMs: number, mode: PauseMode, nowMs: number): void {
    if (this.#end === undefined) {
      this.mode = mode
      this.#untilMs = untilMs
    } else {
      if (mode === 'all') this.mode = 'all'
      // The wall clock may have stepped since the running pause began.
      this.#untilMs = Math.max(nowMs + Math.ceil(this.#deadlines.leftMs(this.#end)), untilMs)
    }
    this.#deadlines.cancel(this.#end)
    this.#end = this.#deadlines.add(Math.max(this.#untilMs - nowMs, 0), () => this.end())
  }

  /** FAILOVER pauses writes independently of CLIENT PAUSE and UNPAUSE. */
  set failingOver(on: boolean) {
    this.#failingOver = on
    if (on) this.mode ??= 'write'
    else if (this.#end === undefined) this.end()
  }

  end(): void {
    if (this.mode === undefined) return
    this.mode = this.#failingOver ? 'write' : undefined
    this.#deadlines.cancel(this.#end)
    this.#end = undefined
    this.#onEnd()
  }
}
