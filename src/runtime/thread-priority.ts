// The thread that serves clients goes first. V8 wakes other threads to compile and to collect whatever the number
// of cores, and where those are few they took the main thread's for tens of milliseconds (docs/internals/execution.md).
// Only on Linux has each thread a priority of its own.

import { readdirSync } from 'node:fs'
import { availableParallelism, constants, getPriority, setPriority } from 'node:os'
import { addon } from '../native/addon.js'
import { isTuningEnabled } from './tuning-switch.js'

const POOL_THREADS_DEFAULT = 4
const POOL_OPTION = /--v8[-_]pool[-_]size[= ](\d+)/g
/** A third of the main thread's share. No less: it waits for their locks, and writers wait for a late checkpoint. */
const NICE_STEPS = 5
const CALLING_THREAD = 0

/** Call once. */
export function lowerV8Threads(): void {
  wherePossible(() => {
    // Node starts them before all others, behind one that keeps time. Those that sync files come later.
    const ids = laterThreads().slice(0, 1 + poolThreads())
    ids.forEach(lower)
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
  addon.lowerThreadPriority(id)
}

/** How many Node gives V8: it tells only by its options. */
function poolThreads(): number {
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ')
  const asked = Number([...options.matchAll(POOL_OPTION)].at(-1)?.[1] ?? POOL_THREADS_DEFAULT)
  return asked > 0 ? asked : Math.max(availableParallelism() - 1, 1)
}

/** Those that were started after the main thread, the first one first. */
function laterThreads(): number[] {
  const ids = readdirSync('/proc/self/task').map(Number)
  return ids.filter(id => id > process.pid).sort((a, b) => a - b)
}

function wherePossible(change: () => void): void {
  if (process.platform !== 'linux' || !isTuningEnabled()) return
  try {
    change()
  } catch {
    // Without /proc, or where a sandbox forbids it, pauses are longer and nothing else.
  }
}
