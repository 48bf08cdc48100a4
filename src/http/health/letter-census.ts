// Counts the waiting dead letters of the prefix groups of one database. The letters are counted in the dead-letter
// streams, since the stream that a letter comes from may be gone. See docs/internals/execution.md#http.

import { isDefaultTargetUnder } from 'millrace-shared/queue-defaults'
import { isDeadLetterKey } from '../../base/dead-letter-key.js'
import { needsScan, targetsOf } from '../../commands/queue/prefix/prefix-redrive.js'
import type { Targets } from '../../commands/queue/prefix/prefix-redrive.js'
import { queuesOf } from '../../commands/queue/queues-of.js'
import type { Generation } from '../../keyspace/generation.js'
import type { RecordRef } from '../../keyspace/key-records.js'
import type { Database } from '../../keyspace/keyspace.js'
import type { Catalog } from '../../types/queue/prefix/catalog.js'
import type { StreamValue } from '../../types/stream/stream-api.js'
import { LetterTally } from './letter-tally.js'
import type { LetterTotal } from './letter-tally.js'
import type { StreamReader, Task } from './stream-reader.js'

const KEYS_PER_STEP = 64
/** A stream that needs more steps than this resumes after the other changed streams. */
const STEPS_PER_TURN = 64

type Named = Pick<LetterTotal, 'prefix' | 'group'>

function nameOf({ prefix, group }: Named): string {
  return `${prefix.length} ${prefix}${group}`
}

/** The counts for one set of DEADLETTER settings. They are replaced when those settings change. */
class Counts {
  readonly totals = new Map<string, LetterTotal>()
  /** The prefix groups that write to each dead-letter key, and to each family of such keys. */
  readonly byKey = new Map<string, LetterTotal[]>()
  readonly byFamily = new Map<string, LetterTotal[]>()
  /** The prefix groups whose streams write to their default dead-letter streams. */
  readonly byDefault: LetterTotal[] = []
  readonly tallies = new Map<string, LetterTally>()
  /** Dead-letter streams that may have changed since they were counted. */
  readonly changed = new Set<string>()
  /** The cursor of the scan for the keys of the families; undefined once the scan has ended. */
  cursor: number | undefined

  constructor(
    readonly generation: Generation,
    readonly description: string,
    queues: readonly (Named & Targets)[],
  ) {
    for (const { prefix, group, keys, families, defaultsUnder } of queues) {
      const total = { prefix, group, letters: 0 }
      this.totals.set(nameOf(total), total)
      for (const key of keys) this.byKey.set(key, [...(this.byKey.get(key) ?? []), total])
      for (const target of families) this.byFamily.set(target, [...(this.byFamily.get(target) ?? []), total])
      if (defaultsUnder !== undefined) this.byDefault.push(total)
    }
    this.cursor = queues.some(needsScan) ? 0 : undefined
  }

  /** The prefix groups that write to a key; undefined if there are none. */
  writersOf(key: string): LetterTotal[] | undefined {
    const named = this.byKey.get(key)
    const defaulting = this.byDefault.filter(({ prefix }) => isDefaultTargetUnder(prefix, key))
    if (defaulting.length > 0) return [...new Set([...(named ?? []), ...defaulting])]
    if (this.byFamily.size === 0 || !key.endsWith('}')) return named
    // A target that stands for a family has no brace of its own.
    const target = key.slice(0, Math.max(key.indexOf('{') - 1, 0))
    const family = isDeadLetterKey(target, key) ? this.byFamily.get(target) : undefined
    return named && family ? [...new Set([...named, ...family])] : (named ?? family)
  }

  forget(key: string): void {
    this.tallies.get(key)?.clear()
    this.tallies.delete(key)
  }
}

export class LetterCensus {
  readonly #reader: StreamReader
  readonly #db: Database
  #catalog: Catalog | undefined
  #counts: Counts | undefined

  constructor(reader: StreamReader, db: Database) {
    this.#reader = reader
    this.#db = db
  }

  lettersOf(queue: Named): number {
    return this.#current?.totals.get(nameOf(queue))?.letters ?? 0
  }

  /** The first `count` keys from `from` on, in order, that have letters of the prefix group. */
  *sourcesOf(queue: Named, from: string, count: number): Task<string[]> {
    const counts = this.#current
    const total = counts?.totals.get(nameOf(queue))
    if (counts === undefined || total === undefined) return []
    let keys: string[] = []
    let visits = 0
    for (const [key, tally] of counts.tallies) {
      if (key >= from && tally.hasLettersOf(total) && keys.push(key) > 2 * count) keys = keys.sort().slice(0, count)
      if (++visits % KEYS_PER_STEP === 0) yield
    }
    return keys.sort().slice(0, count)
  }

  /** To be called for every stream that may have changed. */
  noteUse(key: string): void {
    if (this.#counts?.writersOf(key) !== undefined) this.#counts.changed.add(key)
  }

  /** Brings the counts up to date. Several updates may run at once, and any of them may be cancelled. */
  *update(): Task<void> {
    yield* this.#followDefinitions()
    const counts = this.#current
    if (counts === undefined) return
    yield* this.#findFamilies(counts)
    let visits = 0
    for (const key of counts.byKey.keys()) if (!counts.tallies.has(key)) counts.changed.add(key)
    // noteUse() is not called for a deleted key, so every counted key is checked.
    for (const [key, { streamId }] of counts.tallies) {
      if (this.#reader.find(this.#db.index, key)?.objectId !== streamId) counts.changed.add(key)
      if (++visits % KEYS_PER_STEP === 0) yield
    }
    // The loop revisits a key that is added again. The bound ends the task even if streams keep changing.
    let turns = counts.changed.size + STEPS_PER_TURN
    for (const key of counts.changed) {
      if (turns-- === 0 || this.#current !== counts) return
      yield* this.#count(counts, key)
    }
  }

  get #current(): Counts | undefined {
    return this.#counts?.generation === this.#db.generation ? this.#counts : undefined
  }

  *#followDefinitions(): Task<void> {
    const { generation } = this.#db
    const { prefixes } = queuesOf(this.#db)
    const catalog = prefixes?.catalog
    if (catalog === undefined) return void (this.#counts = this.#catalog = undefined)
    if (catalog === this.#catalog && this.#current !== undefined) return
    const queues: (Named & Targets)[] = []
    for (const queue of Array.from(prefixes!.queues)) {
      queues.push({ prefix: queue.prefix, group: queue.group, ...targetsOf(catalog, queue) })
      yield
    }
    if (this.#db.generation !== generation || queuesOf(this.#db).prefixes?.catalog !== catalog) return
    const writers = queues.filter(queue => queue.keys.length > 0 || needsScan(queue))
    const description = JSON.stringify(writers)
    if (this.#current?.description !== description) this.#counts = new Counts(generation, description, writers)
    this.#catalog = catalog
  }

  /** Scans the keys once for members of the families. noteUse() finds the members that are created later. */
  *#findFamilies(counts: Counts): Task<void> {
    const { directory } = counts.generation
    while (counts.cursor !== undefined && this.#current === counts) {
      const refs: RecordRef[] = []
      counts.cursor = directory.scan(counts.cursor, KEYS_PER_STEP, refs) || undefined
      for (const ref of refs) if (counts.generation.isStream(ref)) this.noteUse(directory.records.name(ref))
      yield
    }
  }

  *#count(counts: Counts, key: string): Task<void> {
    const { tallies, changed } = counts
    const info = this.#reader.find(this.#db.index, key)
    // Only an object id proves that this stream was counted before. A packed stream has no id, but is cheap to recount.
    if (info === undefined || info.isPacked || info.objectId !== tallies.get(key)?.streamId) counts.forget(key)
    if (info === undefined) return void changed.delete(key)
    const tally = tallies.getOrInsertComputed(key, () => new LetterTally(info.objectId, counts.writersOf(key)!))
    function* steps(stream: StreamValue): Task<true> {
      for (let step = 0; step < STEPS_PER_TURN && tallies.get(key) === tally; step++) {
        const hasMore = tally.step(stream)
        changed.delete(key)
        if (!hasMore) break
        changed.add(key)
        yield
      }
      return true
    }
    // The letters that precede a corrupt page stay counted.
    if ((yield* this.#reader.inspect(this.#db.index, key, steps)) === undefined) changed.delete(key)
    yield
  }
}
