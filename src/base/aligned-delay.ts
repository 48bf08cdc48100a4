// Lets periodic timers share their wake-ups, which cost an idle server more than the timers' work does.

/** The whole milliseconds until the process's uptime is next a multiple of `periodMs`, for a timer of that period. */
export function alignedDelayMs(periodMs: number, uptimeMs = performance.now()): number {
  // A timer can fire a millisecond early, and must not run twice for one period.
  const delayMs = Math.ceil(periodMs - (uptimeMs % periodMs))
  return delayMs > 2 ? delayMs : delayMs + Math.ceil(periodMs)
}
