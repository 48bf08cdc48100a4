// The one place that knows whether this server's data is corrupt. A finding is kept in a marker file, so that it
// survives a restart, until a full sync replaces the data or a later scrub finds nothing.

import { existsSync, fsyncSync, readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { syncPath, withFile, writeAll } from '../base/durable-file.js'
import type { Log } from '../base/log.js'
import { printable } from '../base/printable.js'

/** In store/, of which backups take only the data file. */
const MARKER = 'store/CORRUPT'
const FINDING_CHARS_MAX = 300
const UNRECORDED = 'corrupt data was found before the last restart'

export interface IntegrityParts {
  readonly dir: string
  readonly log: Pick<Log, 'warning' | 'notice'>
  quarantinedKeys(): number
}

export interface ScrubRequests {
  request(): void
  /** The first finding was made. */
  schedule(): void
}

export class Integrity {
  #finding: string | undefined
  readonly #parts: IntegrityParts
  readonly #marker: string
  #reports = 0
  #scrub: ScrubRequests | undefined
  #scrubWanted = false
  #replacing = false

  constructor(parts: IntegrityParts) {
    this.#parts = parts
    this.#marker = join(parts.dir, MARKER)
    if (!existsSync(this.#marker)) return
    this.#finding = recordedFinding(this.#marker)
    this.#scrubWanted = true
  }

  /** The server runs. Before this nothing is written, so offline tools leave no marker. */
  start(scrub: ScrubRequests): void {
    this.#scrub = scrub
    if (this.#finding !== undefined) this.#record(this.#finding)
    if (this.#scrubWanted) scrub.request()
  }

  infoFields(): Record<string, string | number> {
    return { data_corrupt: Number(this.#finding !== undefined), data_corruption: this.#finding ?? '' }
  }

  /** Starts a pass now, at a faster rate. */
  requestScrub(): void {
    this.#scrubWanted = true
    this.#scrub?.request()
  }

  /** A short printable description of the first finding; undefined when no corruption is known. */
  get corruption(): string | undefined {
    return this.#finding
  }

  /** Corrupt data was met in this server's own store. */
  report(what: string): void {
    if (this.#replacing) return
    this.#reports++
    if (this.#finding !== undefined) return
    this.#finding = shortened(what)
    this.#parts.log.warning(`The data is corrupt: ${this.#finding}`)
    if (this.#scrub === undefined) return
    this.#record(this.#finding)
    this.#scrub.schedule()
  }

  /** A recovery has ended. */
  recovered(): void {
    const keys = this.#parts.quarantinedKeys()
    if (keys > 0) this.report(`${keys} ${keys === 1 ? 'key is' : 'keys are'} quarantined`)
  }

  /** A scrub begins. Call the result once it has read everything; it clears only findings older than the pass. */
  beginPass(): () => void {
    const reports = this.#reports
    return () => {
      if (this.#reports === reports && this.#parts.quarantinedKeys() === 0) this.#clear('a scrub found nothing')
    }
  }

  /** Runs the installation of a full sync. What goes wrong in it says nothing about the old data. */
  async replacing(install: () => Promise<void>): Promise<void> {
    this.#replacing = true
    try {
      await install()
    } finally {
      this.#replacing = false
    }
    this.#clear('a full sync replaced it')
    this.recovered()
  }

  #clear(reason: string): void {
    if (this.#finding === undefined) return
    this.#finding = undefined
    this.#parts.log.notice(`The data is no longer corrupt: ${reason}.`)
    this.#changeMarker(() => rmSync(this.#marker, { force: true }))
  }

  #record(finding: string): void {
    if (existsSync(this.#marker)) return
    // Written in place: on a full disk the empty file still says enough.
    this.#changeMarker(() =>
      withFile(this.#marker, 'w', fd => {
        syncPath(dirname(this.#marker))
        writeAll(fd, Buffer.from(`${finding}\n`))
        fsyncSync(fd)
      }),
    )
  }

  #changeMarker(change: () => void): void {
    try {
      change()
    } catch (error) {
      this.#parts.log.warning(`The file ${this.#marker} cannot be updated: ${(error as Error).message}`)
    }
  }
}

function recordedFinding(marker: string): string {
  try {
    return shortened(readFileSync(marker, 'utf8').trim()) || UNRECORDED
  } catch {
    return UNRECORDED
  }
}

function shortened(what: string): string {
  return printable(what).slice(0, FINDING_CHARS_MAX)
}
