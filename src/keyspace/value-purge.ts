// Visits the values whose stored form may still hold removed data, and has each mark such parts for the next
// checkpoint. Clients see no change, and only the deletion of expired producers is journaled.
//
// Invariant: every value that exists from the first step to the last is visited, under whichever key, and so is each
// copy that is made of one meanwhile. An unfinished copy that may hold removed data goes to the lazy-free queue.

import { step } from '../base/steps.js'
import type { Steps } from '../base/steps.js'
import type { StoreObject } from '../storage/row.js'
import type { StreamValue } from '../types/stream/stream-api.js'
import { typeByCode } from '../types/types.js'
import type { Generation } from './generation.js'
import type { KeyEntry } from './key-entry.js'
import { Mark } from './key-records.js'
import type { RecordRef } from './key-records.js'
import type { Database, Keyspace } from './keyspace.js'

const KEYS_PER_STEP = 64

const hasSteps = (type: string): boolean => type !== 'string' && type !== 'list'

export class ValuePurge {
  readonly #keyspace: Keyspace
  /** The last one that was looked up. */
  #db: Database | undefined
  #keys = 1
  #visited = 0

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace
  }

  /** An estimate, from 0 to 1. */
  get fraction(): number {
    return Math.min(this.#visited / this.#keys, 1)
  }

  /** @throws CorruptionError */
  *steps(): Steps {
    const keyspace = this.#keyspace
    const arrived: Pick<KeyEntry, 'generation' | 'name'>[] = []
    // Clients that keep renaming keys must not keep the purge from ending.
    const purged = new WeakSet<StoreObject>()
    const noteArrival = ({ generation, name, type, isPacked }: KeyEntry): void => {
      if (type === 'stream' || (!isPacked && hasSteps(type))) arrived.push({ generation, name })
    }
    // SWAPDB exchanges generations, so those are scanned and not the databases.
    const generations = Array.from(keyspace.allDatabases(), db => db.generation)
    for (const { directory } of generations) this.#keys += directory.size
    keyspace.arrivalListeners.add(noteArrival)
    try {
      for (const generation of generations) yield* this.#scan(generation)
      for (let key; (key = arrived.pop()) !== undefined;) yield* this.#purge(key.generation, key.name, purged)
      for (const copy of keyspace.copies.all) copy.dropRemoved()
    } finally {
      keyspace.arrivalListeners.delete(noteArrival)
    }
  }

  *#scan(generation: Generation): Steps {
    const { misses } = generation.rows
    for (let cursor = 0; generation.directory.size > 0 && this.#isLive(generation);) {
      const refs: RecordRef[] = []
      cursor = generation.directory.scan(cursor, KEYS_PER_STEP, refs)
      this.#visited += refs.length
      const { records } = generation.directory
      const wanted = refs.filter(ref => this.#mayHoldRemoved(generation, ref))
      const cold = wanted.filter(ref => !records.has(ref, Mark.Open) && !records.has(ref, Mark.Resident))
      const closed = cold.map(ref => records.name(ref))
      const names = wanted.map(ref => records.name(ref))
      yield* step(() => misses.gather(closed.length, i => void this.#find(generation, closed[i])?.value))
      for (const name of names) yield* this.#purge(generation, name)
      // They would displace the working set.
      for (const name of closed) {
        const entry = this.#find(generation, name)
        if (entry !== undefined && generation.close(entry) && entry.isPacked) generation.packed.evict(entry.ref)
      }
      if (cursor === 0) return
    }
  }

  #mayHoldRemoved(generation: Generation, ref: RecordRef): boolean {
    const type = typeByCode(generation.directory.records.typeCode(ref))!.name
    if (!hasSteps(type)) return false
    return generation.ownsRows(ref) || type === 'stream'
  }

  *#purge(generation: Generation, name: string, purged?: WeakSet<StoreObject>): Steps {
    while (yield* step(() => this.#expireProducers(generation, name)));
    const { steps, object } = yield* step(() => {
      const value = this.#find(generation, name)?.value
      return { steps: value?.purge?.(), object: value?.object }
    })
    if (steps === undefined || object === undefined || purged?.has(object) === true) return
    object.pin()
    try {
      yield* untilDropped(object, steps)
      purged?.add(object)
    } finally {
      object.unpin()
    }
  }

  #expireProducers(generation: Generation, name: string): boolean {
    const entry = this.#find(generation, name)
    return (
      entry?.type === 'stream' && this.#keyspace.producerExpiry.expireSome(this.#db!, name, entry.value as StreamValue)
    )
  }

  #find(generation: Generation, name: string): KeyEntry | undefined {
    return generation.directory.size > 0 && this.#isLive(generation) ? generation.keys.find(name) : undefined
  }

  #isLive(generation: Generation): boolean {
    if (this.#db?.generation !== generation) this.#db = this.#keyspace.databaseOf(generation.number)
    return this.#db !== undefined
  }
}

/** Gives up the purge of a value that has been dropped during a pause. */
function* untilDropped(object: StoreObject, steps: Steps): Steps {
  for (let result: unknown, next; object.droppedEpoch === 0 && (next = steps.next(result)).done !== true;) {
    const pause = next.value
    result = yield typeof pause === 'function' ? () => (object.droppedEpoch === 0 ? pause() : undefined) : pause
  }
}
