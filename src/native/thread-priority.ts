// The thread that serves clients goes first. V8 wakes four threads to compile and to collect whatever the number of
// cores, and where those are few they took the main thread's for tens of milliseconds (docs/decisions/0017).
// Used by: main, store/checkpoint-writer. Only on Linux has each thread a priority of its own.

import { readdirSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'
import { addon } from './addon.js'

/** Node starts them before all others: one that keeps time and four that work. Those that sync files come later. */
const V8_THREADS = 5
/** A third of the main thread's share. No less: it waits for their locks, and writers wait for a late checkpoint. */
const NICE_STEPS = 5
const CALLING_THREAD = 0

/** Once. They get the main thread's core back whenever a collection waits for them (docs/decisions/0032). */
export function lowerV8Threads(): void {
  wherePossible(() => {
    const ids = laterThreads().slice(0, V8_THREADS)
    ids.forEach(lower)
    addon?.lendCore(new Uint8Array(Int32Array.from(ids).buffer))
  })
}

export function lowerThisThread(): void {
  wherePossible(() => lower(CALLING_THREAD))
}

/**
 * It also keeps off one core, since several together outweigh the main thread however nice each is, and does not take
 * the core of the thread that wakes it.
 */
function lower(id: number): void {
  setPriority(id, Math.min(getPriority(id) + NICE_STEPS, constants.priority.PRIORITY_LOW))
  addon?.standBack(id)
}

/** Those that were started after the main thread, the first one first. */
function laterThreads(): number[] {
  const ids = readdirSync('/proc/self/task').map(Number)
  return ids.filter(id => id > process.pid).sort((a, b) => a - b)
}

function wherePossible(change: () => void): void {
  if (process.platform !== 'linux') return
  try {
    change()
  } catch {
    // Without /proc, or where a sandbox forbids it, pauses are longer and nothing else.
  }
}
