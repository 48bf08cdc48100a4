// The entry point for allocator and heap tuning. Results never depend on it; docs/internals/execution.md says what
// each part gains.

import type { ResourceLimits } from 'node:worker_threads'
import { trimHeapEnds } from './heap-trim.js'
import { disableTuning, isTuningEnabled } from './tuning-switch.js'

/** Runs `start` in a tuned process. Call once, and only where the server owns the process. */
export async function withRuntimeTuning<T>(enabled: boolean, start: () => Promise<T>): Promise<T> {
  if (!enabled) {
    disableTuning()
    return start()
  }
  const started = await start()
  // Trimming would slow recovery, which has no clients to yield to.
  trimHeapEnds()
  return started
}

/** For a worker thread whose objects are all short-lived, and which gains nothing from a large young generation. */
export function workerHeapLimits(): ResourceLimits {
  // Needed even without tuning: the default code range of 512 MiB may not fit under `ulimit -v`.
  const limits = { codeRangeSizeMb: 16 }
  return isTuningEnabled() ? { ...limits, maxYoungGenerationSizeMb: 3 } : limits
}
