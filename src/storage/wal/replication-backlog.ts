// The replication backlog: journal segments that a checkpoint contains, kept in journal/backlog/ for replicas. It is
// enabled while that directory exists. Recovery never reads it, so a lost or torn file only costs a replica a full
// sync.

import { existsSync, renameSync, rmSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { makeDirectory } from '../../base/durable-file.js'
import type { Log } from '../../base/log.js'
import { listSegments, systemFiles } from './journal-segment.js'
import type { FoundSegment } from './segment-chain.js'

export const BACKLOG_NAME = 'backlog'

export class ReplicationBacklog {
  enabled: boolean
  /** Lowest first. */
  readonly segments: FoundSegment[] = []
  bytes = 0
  /** Is shown each segment that is offered, whether or not it is taken. */
  onOffered: ((path: string) => void) | undefined
  readonly #dir: string
  readonly #log: Log

  constructor(journalDir: string, log: Log) {
    this.#dir = join(journalDir, BACKLOG_NAME)
    this.#log = log
    this.enabled = existsSync(this.#dir)
    if (this.enabled) for (const { path } of listSegments(this.#dir)) this.#add(path)
  }

  enable(): void {
    this.enabled ||= this.#attempt(() => makeDirectory(this.#dir))
  }

  disable(): void {
    this.trim(0)
    this.enabled = false
    this.#attempt(() => rmSync(this.#dir, { recursive: true, force: true }))
  }

  /** Moves a segment here. False when the caller should delete it instead. */
  take(path: string): boolean {
    this.onOffered?.(path)
    if (!this.enabled) return false
    const target = join(this.#dir, basename(path))
    return this.#attempt(() => {
      renameSync(path, target)
      this.#add(target)
    })
  }

  /** Deletes the oldest segments down to `bytesMax`, but none that may hold record `keepFrom` or a later one. */
  trim(bytesMax: number, keepFrom = Infinity): void {
    const { segments } = this
    while (segments.length > 0 && this.bytes > bytesMax && (segments[1]?.first ?? Infinity) <= keepFrom) {
      this.#deleteOldest()
    }
  }

  /** Deletes every segment that begins below `sequence`. */
  discardBelow(sequence: number): void {
    while (this.segments[0]?.first < sequence) this.#deleteOldest()
  }

  #deleteOldest(): void {
    const { path, bytes } = this.segments.shift()!
    this.bytes -= bytes
    this.#attempt(() => systemFiles.remove(path))
  }

  #add(path: string): void {
    // A segment without records shares its name with its successor.
    if (this.segments.at(-1)?.path === path) this.bytes -= this.segments.pop()!.bytes
    const bytes = statSync(path).size
    this.segments.push({ first: Number.parseInt(basename(path), 10), path, bytes })
    this.bytes += bytes
  }

  #attempt(work: () => void): boolean {
    try {
      work()
      return true
    } catch (error) {
      this.#log.warning(`Replication backlog: ${(error as Error).message}`)
      return false
    }
  }
}
