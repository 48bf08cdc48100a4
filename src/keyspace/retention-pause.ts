// After a restore, retention waits for the operator, because it would trim an old backup at once. An empty file in the
// data directory keeps that state across restarts.

import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { syncPath, withFile } from '../base/durable-file.js'
import type { Log } from '../base/log.js'

const FILE_NAME = 'RETENTION-PAUSED'

export const RETENTION_PAUSED =
  'Retention is paused, because the data was restored: no limit removes entries, idle streams or job records. ' +
  'Once you have taken what you need, send RETENTION RESUME to each primary.'

/** @throws the system's error */
export function markRetentionPaused(dir: string): void {
  withFile(join(dir, FILE_NAME), 'w', () => undefined)
  syncPath(dir)
}

export class RetentionPause {
  /** The data was restored before this start, even if retention has resumed since. */
  readonly beganPaused: boolean
  #isPaused: boolean
  readonly #dir: string
  readonly #log: Log

  constructor(dir: string, log: Log) {
    this.#dir = dir
    this.#log = log
    this.#isPaused = this.beganPaused = existsSync(join(dir, FILE_NAME))
    if (this.#isPaused) log.warning(RETENTION_PAUSED)
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Takes effect even if the file cannot be changed, as on a disk that only retention can free. */
  set(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return
    this.#isPaused = isPaused
    if (isPaused) this.#log.warning(RETENTION_PAUSED)
    else this.#log.notice('Retention has resumed')
    try {
      if (isPaused) return markRetentionPaused(this.#dir)
      rmSync(join(this.#dir, FILE_NAME), { force: true })
      syncPath(this.#dir)
    } catch (error) {
      this.#log.warning(`A restart may undo that change of retention: ${(error as Error).message}`)
    }
  }
}
