// Logs a warning from another thread while the main thread waits for the disk.

import { resolve } from 'node:path'
import type { Log } from '../base/log.js'
import { addon } from './addon.js'

/** The addon's part. */
export interface StallAlarmAddon {
  prepareStallAlarm(logPath: Uint8Array, message: Uint8Array): number
  setStallAlarm(ms: number): void
}

/** The warning is logged after `ms`, unless this is called again before. 0 turns the alarm off. */
export type StallAlarm = (ms: number) => void

const MESSAGE =
  'The disk is stalled: a sync has not ended for sync-stall-timeout. The server answers nobody until it does.'

/**
 * A process can have one. If the system refuses its timer, only the end of a stall is logged.
 * @param logfile of `log`; empty for standard output
 */
export function stallAlarm(log: Log, logfile: string): StallAlarm {
  const path = Buffer.from(logfile && resolve(logfile))
  let isPrepared = false
  return ms => {
    // The timer needs a thread, which an idle server can do without.
    if (!isPrepared) addon.prepareStallAlarm(path, Buffer.from(MESSAGE))
    isPrepared = true
    addon.setStallAlarm(log.level === 'nothing' ? 0 : ms)
  }
}
