// What all streams take together: what they keep for replay and what for deliveries. A walk through the key directory
// in slices, begun when somebody asks, whose last result is told: a sum kept at every append would cost each of them,
// and the figures of streams that nobody uses stand on the disk only.
//
// Invariant: streams that are not loaded are read by rows of the walk's own, so that a look at all of them leaves
// nothing in memory.

import type { Clock } from '../base/clock.js'
import { unlessCorrupt } from '../base/errors.js'
import { ReadRows } from '../storage/read-rows.js'
import type { Rows } from '../storage/rows.js'
import type { Database, KeyInfo, Keyspace } from '../keyspace/keyspace.js'
import { Stream } from '../types/stream/stream.js'
import type { StreamValue } from '../types/stream/stream-value.js'
import type { StreamCapacity } from '../types/stream/stream-capacity.js'

export interface SurveyHost {
  readonly clock: Clock
  keyspace(): Keyspace
  /** The store itself. */
  rows(): Pick<Rows, 'read' | 'scan'>
  /** Runs work between commands. */
  background(work: () => void): void
  /** False while data are being loaded or opened again. */
  mayRun(): boolean
}

const SLICE_US = 2000
/** While it goes on it takes a tenth of the time. */
const PAUSE_MS = 20
const KEYS_PER_STEP = 32
/** A result is good for so long, and for so many times as long as it took. */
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
  #timer: NodeJS.Timeout | undefined

  constructor(host: SurveyHost) {
    this.#host = host
  }

  /** Sums of all streams: of the last walk that ended, and how old they are. Begins another when they are too old. */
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
    clearTimeout(this.#timer)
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
    // Of few keys whoever asks is told at once.
    if (this.#host.mayRun()) this.#slice()
    if (this.#walk !== undefined) this.#resume()
  }

  #resume(): void {
    this.#timer = setTimeout(() => {
      if (this.#walk !== undefined && this.#host.mayRun()) this.#host.background(() => this.#slice())
      if (this.#walk !== undefined) this.#resume()
    }, PAUSE_MS).unref()
  }

  #slice(): void {
    const walk = this.#walk!
    if (walk.keyspace !== this.#host.keyspace()) return this.stop()
    // It reads for itself, also inside the command that asks.
    walk.keyspace.rows.misses.suspended(() => this.#scan(walk))
  }

  #scan(walk: Walk): void {
    const { clock } = this.#host
    const cold = new ReadRows(this.#host.rows())
    const untilUs = clock.monotonicUs() + SLICE_US
    do {
      const db = walk.keyspace.database(walk.database)
      const { cursor, entries } = db.scanAll(walk.cursor, KEYS_PER_STEP)
      if (!isFetched(walk, db, entries)) return
      for (const entry of entries) if (entry.type === 'stream') add(walk, entry, cold)
      walk.cursor = cursor
      if (cursor === 0n && ++walk.database === walk.keyspace.databases.length) {
        this.#last = { ...walk, endedUs: clock.monotonicUs() }
        this.#walk = undefined
        return
      }
    } while (clock.monotonicUs() < untilUs)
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
