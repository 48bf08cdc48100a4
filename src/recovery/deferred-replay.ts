// Defers the effects that change only the value of one existing key. They are chained by key at startup, and run when
// the value is first used, or in the background. See docs/internals/storage.md#recovery.
//
// Invariants: (1) a key's effects run in order, under the settings that they were journaled with; (2) no checkpoint
// starts while any is left, since it would delete their journal; (3) a command that they interrupt finds its clock and
// counters unchanged.

import { assert } from '../base/assert.js'
import { Task } from '../base/task.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import type { Executor } from '../exec/executor.js'
import { DeferredKeys } from '../keyspace/deferred-keys.js'
import { hashBytes } from '../keyspace/key-hash.js'
import { Mark, NO_RECORD } from '../keyspace/key-records.js'
import type { RecordRef } from '../keyspace/key-records.js'
import type { Database, KeyEntry, Keyspace } from '../keyspace/keyspace.js'
import type { Generation } from '../keyspace/generation.js'
import { parseOne } from '../resp/request-parser.js'
import { Request } from '../resp/request.js'
import type { DeferredSizes } from '../storage/checkpoint/checkpoint-coordinator.js'
import type { Store } from '../storage/store.js'
import { EFFECT, effectEnd, nowMsAt, sequenceAt } from '../storage/wal/journal-record.js'
import type { RecordReader } from '../storage/wal/record-reader.js'
import { typeByCode } from '../types/types.js'
import { deferralsOf, mayTrimReferences } from './deferrable-commands.js'
import type { Deferral } from './deferrable-commands.js'
import { DeferredEffects, LINK_BYTES } from './deferred-effects.js'
import type { Replay } from './replay.js'

/** The effects in one slice, which take about a millisecond. */
const EFFECTS_AT_ONCE = 256
/** The cost of opening a key, in effects. */
const OPENING_EFFECTS = { packed: 1, paged: 16 }
/** The memory of a dirty paged value, apart from its changes. */
const PAGED_BYTES = 12 * 1024
/** The memory of a cell beyond its stored record, as a fraction of that. */
const CELL_SLACK = 0.5
/** Of a key in DeferredKeys. */
const KEY_BYTES = 40
const KEYS_MAX = 1 << 22

export interface DeferredParts {
  readonly store: Store
  readonly keyspace: Keyspace
  readonly executor: Executor
}

export class DeferredReplay implements DeferredSizes {
  journalBytes = 0
  storedBytes = 0
  overheadBytes = 0
  readonly #parts: DeferredParts
  readonly #replay: Replay
  readonly #lateReplay: Replay
  readonly #request = new Request()
  /** By CommandEntry.index. */
  readonly #deferrals: readonly (Deferral | undefined)[]
  readonly #generations = new Set<Generation>()
  #effects = new DeferredEffects()
  /** Kept for later, because a caller that only drops the value ignores a CorruptionError. */
  #failure: unknown

  /** @param lateReplay runs the deferred effects. It is separate, since they can interrupt a replayed command. */
  constructor(parts: DeferredParts, replay: Replay, lateReplay: Replay) {
    this.#parts = parts
    this.#replay = replay
    this.#lateReplay = lateReplay
    this.#deferrals = deferralsOf(parts.executor.table)
  }

  /** Runs all deferred effects, in short steps. defer() may continue after the last step. @throws CorruptionError */
  *drain(): Generator<void, void, undefined> {
    for (const generation of this.#generations) {
      const { chains } = generation.deferred!
      // The iterator also visits keys that are moved or re-added meanwhile.
      const refs = chains.keys()
      while (this.#failure === undefined && chains.size > 0) yield this.#runSlice(generation, refs)
      if (this.#failure !== undefined) throw this.#failure
      generation.deferred = undefined
    }
    this.#generations.clear()
    this.#effects = new DeferredEffects()
    this.journalBytes = this.storedBytes = this.overheadBytes = 0
  }

  /** Call once the journal is read. @param beforeSnapshot called when all effects have run @throws CorruptionError */
  finishInBackground(beforeSnapshot: () => void): void {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#generations.size === 0) return beforeSnapshot()
    const { store, executor } = this.#parts
    const steps = this.drain()
    // EFFECTS_AT_ONCE bounds a slice.
    const task: Task = new Task(executor.server.clock, { minUs: 0 }, () => {
      if (store.closed || executor.runner.dead) return
      executor.runner.background(() => {
        if (steps.next().done !== true) return void task.wake()
        beforeSnapshot()
        store.sink.staging.holders--
      })
    })
    store.sink.staging.holders++
    task.wake()
  }

  /** Defers the reader's current effect, if that can be done. */
  defer({ database, bytes: segment, recordAt, from: bodyAt, to: end }: RecordReader): boolean {
    const request = this.#request
    const at = bodyAt - EFFECT.BODY
    if (parseOne(segment, bodyAt, request, end) !== end) return false
    const command = this.#parts.executor.table.lookup(request)
    const deferral = command?.takes(request.argc) === true ? this.#deferrals[command.index] : undefined
    const generation = this.#parts.keyspace.databases[database]?.generation
    if (deferral === undefined || generation === undefined) return false
    const [from, length] = [request.starts[command!.argsAt], request.lengths[command!.argsAt]]
    const ref = generation.directory.findBytes(hashBytes(segment, from, length), segment, from, length)
    if (ref === NO_RECORD || !allows(deferral, request, generation, ref)) return false
    // The ready set and the timers of packed streams must be exact from the start.
    const db = deferral.type === 'stream' ? this.#parts.keyspace.databases[database] : undefined
    const queues = db && queuesOf(db)
    if (queues?.prefixes?.covers(segment.latin1Slice(from, from + length)) === true) return false
    if (queues?.hasOwnPolicies === true && generation.directory.records.has(ref, Mark.Packed)) return false
    const { chains } = generation.deferred ?? this.#begin(generation)
    const chain = chains.get(ref)
    if (chain === undefined && !this.#addKey(generation, ref)) return false
    this.#effects.enter(segment, this.#replay.settings)
    chains.set(ref, this.#effects.append(chain, recordAt, at))
    this.journalBytes += end - at
    this.overheadBytes += LINK_BYTES
    if (deferral.grows) this.storedBytes += end - (from + length)
    return true
  }

  #begin(generation: Generation): DeferredKeys {
    this.#generations.add(generation)
    return (generation.deferred = new DeferredKeys(this.#catchUp))
  }

  /** False if the key's effects cannot be deferred. */
  #addKey(generation: Generation, ref: RecordRef): boolean {
    const entry = generation.openEntry(ref)
    if (entry?.quarantined === true || generation.deferred!.chains.size >= KEYS_MAX) return false
    entry?.defer(this.#catchUp)
    const { records } = generation.directory
    const isPacked = records.has(ref, Mark.Packed)
    const bytes = isPacked ? cleanBytesOf(generation, ref) : PAGED_BYTES
    this.storedBytes += bytes
    this.overheadBytes += KEY_BYTES + (isPacked ? bytes * CELL_SLACK : 0)
    return true
  }

  #runSlice(generation: Generation, refs: Iterator<RecordRef>): void {
    for (let left = EFFECTS_AT_ONCE; left > 0 && this.#failure === undefined && generation.deferred!.chains.size > 0;) {
      this.#parts.keyspace.releaseCursors()
      const entry = generation.entryAt(refs.next().value as RecordRef)
      left -= OPENING_EFFECTS[entry.isPacked ? 'packed' : 'paged']
      left -= this.#runSome(entry, Math.max(left, 1))
    }
  }

  /** Runs all effects of the key. @throws PageMiss between slices, if the command can be retried */
  readonly #catchUp = (entry: KeyEntry): void => {
    const { store, executor } = this.#parts
    for (;;) {
      this.#runSome(entry, EFFECTS_AT_ONCE)
      assert(!executor.runner.dead, 'the journal can be replayed')
      if (!entry.generation.deferred!.chains.has(entry.ref)) return
      if (store.misses.armed) store.misses.yield()
    }
  }

  /** Returns how many were run. */
  #runSome(entry: KeyEntry, max: number): number {
    const keys = entry.generation.deferred!
    const chain = keys.take(entry)!
    const db = this.#databaseOf(entry)
    // The key's database was flushed.
    if (db === undefined) return 0
    let count = 0
    this.#inReplayMode(() => {
      // A quarantined key gets no further turn, and its effects must be saved before later ones.
      for (; count < max || entry.quarantined; count++) {
        const effects = this.#effects
        const effect = effects.shift(chain)
        const { segment, settings } = effects.spanOf(effect)
        this.#lateReplay.settings = settings
        run(this.#lateReplay, db.index, segment, effects.recordOffsets.at(effect), effects.offsets.at(effect))
        if (effect === chain) return void count++
      }
      keys.give(entry, chain)
    })
    return count
  }

  #databaseOf({ generation }: KeyEntry): Database | undefined {
    const { keyspace } = this.#parts
    if (keyspace.databases[0].generation === generation) return keyspace.databases[0]
    for (const db of keyspace.allDatabases()) if (db.generation === generation) return db
    return undefined
  }

  #inReplayMode(work: () => void): void {
    const { keyspace, store, executor } = this.#parts
    const { nowMs, replaying, notesAccess, hits, misses } = keyspace
    keyspace.replaying = true
    keyspace.notesAccess = false
    try {
      store.misses.blocking(work)
    } catch (error) {
      // At startup this error would have been fatal. Going on would lose acknowledged writes.
      this.#failure = error
      if (executor.loading) throw error
      executor.runner.failures.stop(error, 'the replay of the journal')
    }
    keyspace.nowMs = nowMs
    keyspace.replaying = replaying
    keyspace.notesAccess = notesAccess
    keyspace.hits = hits
    keyspace.misses = misses
  }
}

function run(replay: Replay, database: number, segment: Buffer, recordAt: number, at: number): void {
  replay.enter(sequenceAt(segment, recordAt), nowMsAt(segment, recordAt))
  replay.runEffect(database, segment, at + EFFECT.BODY, effectEnd(segment, at))
}

function allows({ type, inPages }: Deferral, request: Request, { directory }: Generation, ref: RecordRef): boolean {
  const { records } = directory
  if (typeByCode(records.typeCode(ref))!.name !== type) return false
  return records.has(ref, Mark.Packed) || (inPages && (type !== 'stream' || !mayTrimReferences(request)))
}

/** The size of a packed record that is not dirty yet. */
function cleanBytesOf(generation: Generation, ref: RecordRef): number {
  const { block, length } = generation.packed.storedPlaceOf(ref)
  return block === 0 ? 0 : length
}
