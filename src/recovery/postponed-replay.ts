// Appends and trims of a paged stream that a start finds in the journal are not run then: they are noted by their
// streams and run when somebody first asks for the stream, or between the turns that follow. They change nothing but
// their stream, and nobody can see a stream before they have run. Why: docs/design/recovery.md.
//
// Invariants: (1) the records of a key run in their order, under the limits of their time; (2) no cut is made while any
// is left, since the journal would go; (3) whoever is interrupted by them finds clock and counters as they were.

import { assert } from '../base/assert.js'
import type { WriteSettings } from '../commands/table/settings.js'
import { RECORD } from '../native/journal-write.js'
import { Request } from '../resp/request.js'
import { readRecord } from '../storage/wal/journal-record.js'
import type { JournalRecord } from '../storage/wal/journal-record.js'
import type { Store } from '../storage/store.js'
import type { Database, KeyEntry, Keyspace } from '../keyspace/keyspace.js'
import type { Executor } from '../exec/executor.js'
import { viewCommand } from './replay.js'
import type { Replay } from './replay.js'

/** Run before others have their turn: about a millisecond. */
const RECORDS_AT_ONCE = 256
/** Opening a stream takes as long as so many records. */
const OPENING_RECORDS = 16

export interface PostponedParts {
  readonly store: Store
  readonly keyspace: Keyspace
  readonly executor: Executor
}

/** A part of one segment within which the limits and the numbers of databases stay the same. */
interface Stretch {
  readonly bytes: Buffer
  readonly settings: WriteSettings
  /** Null for records that never wait. */
  readonly bySubject: Map<number, Run | null>
}

/** The records of one key in a stretch. It takes no more once one has run. */
interface Run {
  readonly stretch: Stretch
  readonly offsets: number[]
  done: number
}

export class PostponedReplay {
  readonly #parts: PostponedParts
  readonly #replay: Replay
  readonly #request = new Request()
  /** These entries are withheld, which keeps them open. */
  readonly #runs = new Map<KeyEntry, Run[]>()
  #stretch: Stretch | undefined
  /** Kept, since who asked for a value only to drop it passes over damage. */
  #failure: unknown

  /** @param replay for this alone: it runs in the middle of other commands, replayed ones too */
  constructor(parts: PostponedParts, replay: Replay) {
    this.#parts = parts
    this.#replay = replay
  }

  /** Keys with deferred records. */
  get size(): number {
    return this.#runs.size
  }

  /** Runs all deferred records, in short steps. take() may continue after the last step. @throws CorruptionError */
  *drain(): Generator<void, void, undefined> {
    this.endStretch()
    for (const entry of this.#runs.keys()) {
      while (this.#failure === undefined && this.#runs.has(entry)) {
        this.#runSome(entry, RECORDS_AT_ONCE)
        yield
      }
    }
    if (this.#failure !== undefined) throw this.#failure
  }

  /** As Postpone of store/recovery. */
  take(bytes: Buffer, at: number, subject: number, settings: WriteSettings): boolean {
    if (this.#stretch?.bytes !== bytes) {
      this.#stretch = { bytes, settings, bySubject: new Map() }
    }
    let run = this.#stretch.bySubject.get(subject)
    if (run === null) return false
    if (run === undefined || run.done > 0) run = this.#runFor(this.#stretch, at, subject)
    run?.offsets.push(at)
    return run !== undefined
  }

  /** A command without keys was replayed: a name may mean another key now, and the limits may be others. */
  endStretch(): void {
    this.#stretch = undefined
  }

  /** The journal was read to its end. @param beforeCut called when all have run @throws CorruptionError */
  workOff(beforeCut: () => void): void {
    if (this.#failure !== undefined) throw this.#failure
    this.endStretch()
    if (this.#runs.size === 0) return beforeCut()
    const { store, executor } = this.#parts
    const entries = this.#runs.keys()
    let entry = entries.next().value
    const slice = (): void => {
      if (store.closed || executor.runner.dead) return
      executor.runner.background(() => {
        for (let left = RECORDS_AT_ONCE; left > 0 && entry !== undefined && !executor.runner.dead;) {
          if (this.#runs.has(entry)) left -= OPENING_RECORDS + this.#runSome(entry, left)
          else entry = entries.next().value
        }
        if (entry !== undefined || executor.runner.dead) return void setImmediate(slice)
        beforeCut()
        store.sink.staging.holders--
      })
    }
    store.sink.staging.holders++
    setImmediate(slice)
  }

  #runFor(stretch: Stretch, at: number, subject: number): Run | undefined {
    const request = this.#request
    const [{ database, bytes }] = recordAt(stretch.bytes, at).effects
    if (!viewCommand(request, bytes) || !(request.is(0, 'XADD') || request.is(0, 'XTRIM'))) {
      stretch.bySubject.set(subject, null)
      return undefined
    }
    const entry = this.#parts.keyspace.databases[database]?.held(request.text(1))
    if (entry?.type !== 'stream' || entry.isPacked || entry.quarantined) return undefined
    let runs = this.#runs.get(entry)
    if (runs === undefined) {
      this.#runs.set(entry, (runs = []))
      entry.withhold(this.#catchUp)
    }
    if (runs.at(-1)?.stretch !== stretch) runs.push({ stretch, offsets: [], done: 0 })
    stretch.bySubject.set(subject, runs[runs.length - 1])
    return runs.at(-1)
  }

  /** @throws PageMiss for a command that can come back, while there is more */
  readonly #catchUp = (entry: KeyEntry): void => {
    const { store, executor } = this.#parts
    for (;;) {
      this.#runSome(entry, RECORDS_AT_ONCE)
      assert(!executor.runner.dead, 'the journal can be replayed')
      if (!this.#runs.has(entry)) return
      if (store.misses.armed) store.misses.rest()
    }
  }

  /** Returns how many were run. */
  #runSome(entry: KeyEntry, max: number): number {
    const runs = this.#runs.get(entry)!
    entry.release()
    const count = this.#runFirst(entry, runs, max)
    // Nobody will ask for it again, and what is set aside next must stand behind these.
    while (entry.quarantined && runs.length > 0) this.#runFirst(entry, runs, Infinity)
    if (runs.length > 0) entry.withhold(this.#catchUp)
    else this.#runs.delete(entry)
    return count
  }

  #runFirst(entry: KeyEntry, runs: Run[], max: number): number {
    const [run] = runs
    const db = databaseOf(this.#parts.keyspace, entry)
    const offsets = run.offsets.slice(run.done, run.done + max)
    run.done += offsets.length
    if (run.done === run.offsets.length) runs.shift()
    // Those of a key that has gone are of no use, and who has removed it cannot come back for more.
    if (db === undefined) for (const left of runs.splice(0)) left.done = left.offsets.length
    else {
      this.#asAtReplay(run.stretch.settings, () => {
        for (const at of offsets) this.#replay.run(recordAt(run.stretch.bytes, at), db.index)
      })
    }
    return offsets.length
  }

  #asAtReplay(settings: WriteSettings, work: () => void): void {
    const { keyspace, store, executor } = this.#parts
    const { nowMs, replaying, notesAccess } = keyspace
    Object.assign(keyspace, { replaying: true, notesAccess: false })
    this.#replay.settings = settings
    try {
      store.misses.suspended(work)
    } catch (error) {
      // The start would have been refused. To go on would be to lose what was acknowledged.
      this.#failure = error
      if (executor.loading) throw error
      executor.runner.failures.stop(error, 'the replay of the journal')
    }
    Object.assign(keyspace, { nowMs, replaying, notesAccess })
  }
}

function databaseOf(keyspace: Keyspace, entry: KeyEntry): Database | undefined {
  for (const db of keyspace.allDatabases()) if (db.holds(entry)) return db
  return undefined
}

function recordAt(bytes: Buffer, at: number): JournalRecord {
  const record = readRecord(bytes, at, bytes.readUInt32LE(at + RECORD.LENGTH))
  assert(record !== undefined, 'a record with a subject is whole')
  return record
}
