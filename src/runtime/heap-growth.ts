// Sets how far V8 lets its heap grow between two full collections.
//
// V8 counts new buffers against that room, but sizes the room by the rate of new objects alone. A server that fills
// buffers and keeps few objects would be collected in full after every 8 MiB of them.

import { setFlagsFromString } from 'node:v8'
import { isTuningEnabled } from './tuning-switch.js'

/** The setting holds for every thread of the process, so it stays within what V8 itself may choose. */
const PERCENT_MAX = 300
const PERCENT_STEP = 50

const isSetByUser = process.execArgv.some(arg => /^--heap[-_]growing[-_]percent\b/.test(arg))

let current = 0

/** The growth, in per cent of `heapBytes`, that `roomBytes` allow. 0 leaves the choice to V8. */
export function growthPercent(heapBytes: number, roomBytes: number): number {
  return Math.min(Math.floor((100 * roomBytes) / heapBytes / PERCENT_STEP) * PERCENT_STEP, PERCENT_MAX)
}

/** Takes effect at the end of the next full collection. */
export function setHeapGrowth(percent: number): void {
  if (percent === current || isSetByUser || !isTuningEnabled()) return
  current = percent
  setFlagsFromString(`--heap-growing-percent=${percent}`)
}
