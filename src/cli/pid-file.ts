// The file that `pidfile` names. Without that directive, the path is empty and nothing happens.

import { unlinkSync, writeFileSync } from 'node:fs'
import type { Log } from '../base/log.js'

export function writePidFile(path: string, log: Log): void {
  try {
    if (path !== '') writeFileSync(path, `${process.pid}\n`)
  } catch (error) {
    log.warning(`Failed to write the PID file ${path}: ${String(error)}`)
  }
}

export function removePidFile(path: string): void {
  try {
    if (path !== '') unlinkSync(path)
  } catch {
    // Somebody else has removed the file, or it was never written.
  }
}
