// Measures all streams of a database for the users who ask. Nothing runs in the background: each request takes its scan
// further. The key directory has the size of a small stream. Of a larger one, the scan reads the record and samples.

import type { Generation } from '../../keyspace/generation.js'
import { Mark } from '../../keyspace/key-records.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import { diskBytesOf, SizeTally } from '../../keyspace/stream-sizes.js'
import { weightOf } from '../../storage/packed/block-format.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { sharedClockMs } from '../messages.js'
import { refOf, stepwise } from './stream-reader.js'
import type { StreamReader, Task } from './stream-reader.js'

const LARGEST_MAX = 100
const KEYS_PER_STEP = 128
/** One request scans at least so many steps, and more for this long. */
const FREE_STEPS = 8
const REQUEST_MS = 700
/** The next scan waits so many times as long as the last one has worked, if that took several requests. */
const REST_FACTOR = 10
const SCANS_MAX = 8

export interface SizeQuery {
  readonly db: number
  readonly under: string
  /** Queries with the same text see the same streams. */
  readonly access: string
  isVisible(key: string): boolean
}

export class SizeScan {
  readonly tally: SizeTally<{ key: string; diskBytes: number }>
  /** Undefined once it has ended. */
  cursor: number | undefined = 0
  keysSeen = 0
  workedMs = 0
  restsUntilMs = 0

  constructor(
    readonly generation: Generation,
    readonly startedAtMs: number,
    under: string,
  ) {
    this.tally = new SizeTally(LARGEST_MAX, under)
  }
}

/** Undefined unless the stream is all in its packed record. A record that is not stored yet counts uncompressed. */
function listedBytes(generation: Generation, ref: RecordRef): number | undefined {
  const { records } = generation.directory
  if (generation.ownsRows(ref) || generation.isDeferred(ref)) return undefined
  const { block, length } = generation.packed.storedPlaceOf(ref)
  const isDirty = block === 0 && records.has(ref, Mark.Resident)
  return weightOf(isDirty ? generation.packed.peek(ref).length : length, records.nameBytes(ref))
}

/** Of an open stream, as a scan counts it. */
export function* diskBytesAt(reader: StreamReader, db: number, key: string, stream: StreamValue): Task<number> {
  const { generation } = reader.keyspace.database(db)
  return listedBytes(generation, refOf(generation, key)) ?? (yield* stepwise(stream, () => diskBytesOf(stream)))
}

export class SizeScans {
  readonly #reader: StreamReader
  /** By query, least recently used first: the latest scan, and the last one that has ended. */
  readonly #scans = new Map<string, { latest: SizeScan; ended?: SizeScan }>()
  #running: Promise<unknown> = Promise.resolve()

  constructor(reader: StreamReader) {
    this.#reader = reader
  }

  /** The last scan that has ended, or else the first one as far as it has come. */
  advance(query: SizeQuery): Promise<SizeScan> {
    const untilMs = sharedClockMs() + REQUEST_MS
    const done = this.#running.then(() => this.#reader.run(this.#advance(query, untilMs)))
    this.#running = done.catch(() => undefined)
    return done
  }

  *#advance(query: SizeQuery, untilMs: number): Task<SizeScan> {
    const { generation } = this.#reader.keyspace.database(query.db)
    const name = JSON.stringify([query.db, query.under, query.access])
    const begin = (): SizeScan => new SizeScan(generation, this.#reader.nowMs(), query.under)
    const known = this.#scans.get(name)
    const scans = known?.latest.generation === generation ? known : { latest: begin() }
    this.#scans.delete(name)
    if (this.#scans.set(name, scans).size > SCANS_MAX) this.#scans.delete([...this.#scans.keys()][0])
    const startMs = sharedClockMs()
    if (scans.latest === scans.ended && startMs >= scans.ended.restsUntilMs) scans.latest = begin()
    const scan = scans.latest
    if (scan === scans.ended) return scan
    for (let steps = 0; scan.cursor !== undefined && (steps < FREE_STEPS || sharedClockMs() < untilMs); steps++) {
      if (this.#reader.keyspace.database(query.db).generation !== generation) return begin()
      yield* this.#step(scan, query)
    }
    const isQuick = scan.workedMs === 0
    scan.workedMs += sharedClockMs() - startMs
    if (scan.cursor !== undefined) return scans.ended ?? scan
    if (!isQuick) scan.restsUntilMs = sharedClockMs() + REST_FACTOR * scan.workedMs
    return (scans.ended = scan)
  }

  *#step(scan: SizeScan, { db, under, isVisible }: SizeQuery): Task<void> {
    const { generation, tally } = scan
    const { directory } = generation
    const refs: RecordRef[] = []
    const large: string[] = []
    scan.cursor = directory.scan(scan.cursor!, KEYS_PER_STEP, refs) || undefined
    scan.keysSeen += refs.length
    for (const ref of refs) {
      if (!generation.isStream(ref)) continue
      const key = directory.records.name(ref)
      if (!key.startsWith(under) || !this.#reader.shows(key, directory.expiries.get(ref)) || !isVisible(key)) continue
      const diskBytes = listedBytes(generation, ref)
      if (diskBytes === undefined) large.push(key)
      else tally.add({ key, diskBytes })
    }
    for (const key of large) {
      yield
      const diskBytes = yield* this.#reader.inspect(db, key, stream => stepwise(stream, () => diskBytesOf(stream)))
      if (diskBytes !== undefined) tally.add({ key, diskBytes })
    }
    yield
  }
}
