// The sums of INFO capacity over all streams. A walk through the key directory computes them when they are asked for,
// and INFO reports its last result: running sums would slow every append.
//
// Invariant: a stream that is not loaded is read through rows of the walk's own, so the walk leaves nothing in memory.

import { unlessCorrupt } from '../base/errors.js'
import { sliceFromNow, Task } from '../base/task.js'
import type { IsOver } from '../base/task.js'
import { ReadRows } from '../storage/read-rows.js'
import type { Database, KeyInfo, Keyspace } from '../keyspace/keyspace.js'
import { Stream } from '../types/stream/stream.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import type { StreamCapacity } from '../types/stream/stream-capacity.js'
import type { DataHost } from './data-host.js'

export interface SurveyHost extends DataHost {
  /** False while data are being loaded or opened again. */
  mayRun(): boolean
}

const SLICE_US = 2000
/** A walk takes a tenth of the main thread. */
const PAUSE_MS = 20
const KEYS_PER_STEP = 32
/** A result is reused for this long, and for this many times as long as its walk took. */
const FRESH_US = 1_000_000
const FRESH_FACTOR = 20

const NONE: StreamCapacity = {
  payloadEntries: 0,
  payloadBytes: 0,
  payloadBytesCached: 0,
  groups: 0,
  consumers: 0,
  pending: 0,
  deliveryBytes: 0,
}
const FIELDS = Object.keys(NONE) as (keyof StreamCapacity)[]

interface Walk {
  readonly keyspace: Keyspace
  readonly startedUs: number
  database: number
  cursor: bigint
  fetch: 'none' | 'running' | 'done'
  streams: number
  unreadable: number
  readonly sums: Record<keyof StreamCapacity, number>
}

export class CapacitySurvey {
  readonly #host: SurveyHost
  #walk: Walk | undefined
  #last: (Walk & { readonly endedUs: number }) | undefined
  readonly #task: Task

  constructor(host: SurveyHost) {
    this.#host = host
    this.#task = new Task(host.clock, { minUs: SLICE_US }, isOver => {
      if (host.mayRun()) host.background(() => this.#runSlice(isOver))
      return this.#walk === undefined ? undefined : PAUSE_MS
    })
  }

  /** The sums of the last walk, and their age. Begins another walk if they are too old. */
  infoFields(): Record<string, number> {
    this.#ask()
    const nowUs = this.#host.clock.monotonicUs()
    const last = this.#last
    const fields: Record<string, number> = {
      capacity_survey_running: this.#walk === undefined ? 0 : 1,
      capacity_survey_age_ms: last === undefined ? -1 : Math.round((nowUs - last.endedUs) / 1000),
      capacity_streams: last?.streams ?? 0,
      capacity_streams_unreadable: last?.unreadable ?? 0,
    }
    for (const field of FIELDS) {
      fields[`capacity_${field.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)}`] = last?.sums[field] ?? 0
    }
    return fields
  }

  stop(): void {
    this.#task.cancel()
    this.#walk = undefined
  }

  #ask(): void {
    if (this.#walk !== undefined) return
    const nowUs = this.#host.clock.monotonicUs()
    const last = this.#last
    if (last !== undefined && nowUs - last.endedUs < FRESH_US) return
    if (last !== undefined && nowUs - last.endedUs < FRESH_FACTOR * (last.endedUs - last.startedUs)) return
    const keyspace = this.#host.keyspace()
    const sums = { ...NONE }
    this.#walk = { keyspace, startedUs: nowUs, database: 0, cursor: 0n, fetch: 'none', streams: 0, unreadable: 0, sums }
    // The first slice runs inside the command, so that a small keyspace gets its sums at once.
    if (this.#host.mayRun()) this.#runSlice(sliceFromNow(this.#host.clock, SLICE_US))
    if (this.#walk !== undefined) this.#task.wake(PAUSE_MS)
  }

  #runSlice(isOver: IsOver): void {
    const walk = this.#walk!
    if (walk.keyspace !== this.#host.keyspace()) return this.stop()
    // A miss must not make the command that asks run again.
    walk.keyspace.rows.misses.blocking(() => this.#scan(walk, isOver))
  }

  #scan(walk: Walk, isOver: IsOver): void {
    const { clock } = this.#host
    const cold = new ReadRows(this.#host.store())
    do {
      const db = walk.keyspace.database(walk.database)
      const { cursor, entries } = db.scanner.scanAll(walk.cursor, KEYS_PER_STEP)
      if (!isFetched(walk, db, entries)) return
      for (const entry of entries) if (entry.type === 'stream') add(walk, entry, cold)
      walk.cursor = cursor
      if (cursor === 0n && ++walk.database === walk.keyspace.databases.length) {
        this.#last = { ...walk, endedUs: clock.monotonicUs() }
        this.#walk = undefined
        return
      }
    } while (!isOver())
  }
}

/** Has other threads read the packed records of the next step, unless they have. */
function isFetched(walk: Walk, db: Database, entries: readonly KeyInfo[]): boolean {
  if (walk.fetch === 'none') {
    const names = entries.filter(({ type }) => type === 'stream').map(({ name }) => Buffer.from(name, 'latin1'))
    const rows = names.flatMap(name => db.generation.storedRecord(name, 0, name.length) ?? [])
    if (rows.length === 0) return true
    walk.fetch = 'running'
    void walk.keyspace.rows.fetch(rows).then(() => (walk.fetch = 'done'))
  }
  if (walk.fetch === 'running') return false
  walk.fetch = 'none'
  return true
}

function add(walk: Walk, entry: KeyInfo, cold: ReadRows): void {
  walk.streams++
  const isCold = !entry.loaded && !entry.isPacked
  const stream = (): StreamValue => (isCold ? Stream.load(cold, entry.objectId) : (entry.value as StreamValue))
  const capacity = unlessCorrupt(() => stream().capacity(), undefined)
  if (capacity !== undefined && entry.wasCold) walk.sums.payloadBytesCached -= capacity.payloadBytesCached
  entry.release()
  if (capacity === undefined) walk.unreadable++
  else for (const field of FIELDS) walk.sums[field] += capacity[field]
}
