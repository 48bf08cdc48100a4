// Runs overdue work between the continuations of promises, which can keep every timer from running. A promise hook
// slows down each await of the application, so the process has at most one, and none while nobody watches.

import * as v8 from 'node:v8'

/** Does what is overdue at `nowMs`, and returns the time before which it needs no further call. */
export type Watcher = (nowMs: number) => number

class BetweenComputations {
  readonly #watchers = new Set<Watcher>()
  /** The earliest time of any watcher, so that a continuation costs the same however many there are. */
  #nextMs = 0
  #unhook: (() => void) | undefined

  /** Call it again if the watcher's time has become earlier. */
  watch(watcher: Watcher): void {
    this.#watchers.add(watcher)
    this.#nextMs = 0
    try {
      this.#unhook ??= v8.promiseHooks.onAfter(this.#check) as () => void
    } catch {
      // Another runtime than Node.js may lack the hook, and then has only timers.
      this.#unhook = () => undefined
    }
  }

  unwatch(watcher: Watcher): void {
    this.#watchers.delete(watcher)
    if (this.#watchers.size > 0) return
    this.#unhook?.()
    this.#unhook = undefined
  }

  readonly #check = (): void => {
    const nowMs = performance.now()
    if (nowMs < this.#nextMs) return
    this.#nextMs = Infinity
    for (const watcher of this.#watchers) this.#nextMs = Math.min(watcher(nowMs), this.#nextMs)
  }
}

export const betweenComputations = new BetweenComputations()
