// The entry point for V8, allocator and thread tuning. Results never depend on it; docs/design/runtime.md says what
// each part gains.

import type { ResourceLimits } from 'node:worker_threads'
import { HeapGrowth } from './heap-growth.js'
import { trimHeapEnds } from './heap-trim.js'
import { lowerV8Threads } from './thread-priority.js'
import { disableTuning, isTuningEnabled } from './tuning-switch.js'
import { YoungHeap } from './young-heap.js'

/** 1.5 times the heap that a loaded key takes, because V8 starts marking before it reaches its limit. */
const HEAP_BYTES_PER_KEY = 300

/** Starts the server, and calls `expectKeys` with the number of stored keys before it loads them. */
type Start<T> = (expectKeys: (count: number) => void) => Promise<T>

/** Runs `start` in a tuned process. Call once, and only where the server owns the process. */
export async function withRuntimeTuning<T>(enabled: boolean, start: Start<T>): Promise<T> {
  if (!enabled) {
    disableTuning()
    return start(() => undefined)
  }
  const growth = new HeapGrowth()
  growth.start()
  new YoungHeap().start()
  const started = await start(count => growth.expect(count * HEAP_BYTES_PER_KEY))
  growth.expect(0)
  // These would slow recovery, which has no clients to yield to.
  lowerV8Threads()
  trimHeapEnds()
  return started
}

/** For a worker thread whose objects are all short-lived, and which gains nothing from a large young generation. */
export function workerHeapLimits(): ResourceLimits {
  // Needed even without tuning: the default code range of 512 MiB may not fit under `ulimit -v`.
  const limits = { codeRangeSizeMb: 16 }
  return isTuningEnabled() ? { ...limits, maxYoungGenerationSizeMb: 3 } : limits
}
