// Runs overdue work between the continuations of promises, which can keep every timer from running. A promise hook
// slows down each await of the application, so the process has at most one, and none while nobody watches.

import * as v8 from 'node:v8'

/** Does what is overdue at `nowMs`, and returns the time before which it needs no further call. */
export type Watcher = (nowMs: number) => number

const watchers = new Set<Watcher>()
/** The earliest time of any watcher, so that a continuation costs the same however many there are. */
let nextMs = 0
let unhook: (() => void) | undefined

/** Call it again if the watcher's time has become earlier. */
export function watchComputations(watcher: Watcher): void {
  watchers.add(watcher)
  nextMs = 0
  try {
    unhook ??= v8.promiseHooks.onAfter(check) as () => void
  } catch {
    // Another runtime than Node.js may lack the hook, and then has only timers.
    unhook = () => undefined
  }
}

export function unwatchComputations(watcher: Watcher): void {
  watchers.delete(watcher)
  if (watchers.size > 0) return
  unhook?.()
  unhook = undefined
}

function check(): void {
  const nowMs = performance.now()
  if (nowMs < nextMs) return
  nextMs = Infinity
  for (const watcher of watchers) nextMs = Math.min(watcher(nowMs), nextMs)
}
