// The process-wide state of the runtime-tuning directive. It is environment data so that worker threads inherit it.

import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads'

const DISABLED = 'millrace:runtime-tuning-disabled'

/** Call before the server starts: tuning that was applied is not undone. */
export function disableTuning(): void {
  setEnvironmentData(DISABLED, true)
}

export function isTuningEnabled(): boolean {
  return getEnvironmentData(DISABLED) !== true
}
