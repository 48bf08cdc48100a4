// Visits the values whose stored form may still hold removed data, and has each mark such parts for the next
// checkpoint. Clients see no change, and only the deletion of expired producers is journaled.
//
// Invariant: every value that exists from the first step to the last is visited, under whichever key, and so is each
// copy that is made of one meanwhile. An unfinished copy that may hold removed data goes to the lazy-free queue.

import { step } from '../base/steps.js'
import type { Steps } from '../base/steps.js'
import type { StoreObject } from '../storage/row.js'
import type { KeyValue } from '../types/key-value.js'
import type { StreamValue } from '../types/stream/stream-api.js'
import { typeByCode } from '../types/types.js'
import type { Generation } from './generation.js'
import type { KeyEntry } from './key-entry.js'
import { Mark } from './key-records.js'
import type { RecordRef } from './key-records.js'
import type { Database, Keyspace } from './keyspace.js'

const KEYS_PER_STEP = 64

type Location = Pick<KeyEntry, 'generation' | 'name'>

const hasSteps = (type: string): boolean => type !== 'string' && type !== 'list'

function hasExpiredProducers(entry: KeyEntry, nowMs: number): boolean {
  const stream = entry.type === 'stream' ? (entry.value as StreamValue) : undefined
  return stream?.usesIdempotence === true && stream.idempotence.hasExpired(nowMs)
}

/**
 * The values that have got another key during a purge and still need a visit. A value is not noted again after its
 * visit, so that clients which keep renaming keys cannot keep the purge from ending.
 */
class Arrivals {
  /** The present key, by object id. */
  readonly paged = new Map<number, Location>()
  readonly visited = new Set<number>()
  /** Streams with expired producers. They have no id, so only the last key is sure not to be outdated. */
  readonly packed: Location[] = []
  readonly #keyspace: Keyspace
  readonly #startMs: number

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace
    this.#startMs = keyspace.nowMs
  }

  readonly note = (entry: KeyEntry): void => {
    const { generation, name, type, objectId } = entry
    if (entry.isPacked) {
      // The clock may have stepped back.
      const expiredMs = Math.min(this.#startMs, this.#keyspace.nowMs)
      if (hasExpiredProducers(entry, expiredMs)) this.packed.push({ generation, name })
    } else if (hasSteps(type) && !this.visited.has(objectId)) this.paged.set(objectId, { generation, name })
  }
}

export class ValuePurge {
  readonly #keyspace: Keyspace
  readonly #stepsOf: (value: KeyValue) => Steps | undefined
  /** The last one that was looked up. */
  #db: Database | undefined
  #keys = 1
  #visited = 0

  /** @param stepsOf what is done to each value */
  constructor(keyspace: Keyspace, stepsOf = (value: KeyValue): Steps | undefined => value.purge?.()) {
    this.#keyspace = keyspace
    this.#stepsOf = stepsOf
  }

  /** An estimate, from 0 to 1. */
  get fraction(): number {
    return Math.min(this.#visited / this.#keys, 1)
  }

  /** @throws CorruptionError */
  *steps(): Steps {
    const keyspace = this.#keyspace
    const arrivals = new Arrivals(keyspace)
    // SWAPDB exchanges generations, so those are scanned and not the databases.
    const generations = Array.from(keyspace.allDatabases(), db => db.generation)
    for (const { directory } of generations) this.#keys += directory.size
    keyspace.arrivalListeners.add(arrivals.note)
    try {
      for (const generation of generations) yield* this.#scan(generation)
      yield* this.#visit(arrivals)
      for (const copy of keyspace.copies.all) copy.dropRemoved()
    } finally {
      keyspace.arrivalListeners.delete(arrivals.note)
    }
  }

  /** Each step looks up where its value is by then. */
  *#visit({ packed, paged, visited }: Arrivals): Steps {
    while (packed.length + paged.size > 0) {
      while (packed.length > 0) yield* step(() => this.#expireProducers(packed.at(-1)!) || packed.pop())
      for (const id of paged.keys()) {
        yield* this.#purge(() => paged.get(id)!)
        paged.delete(id)
        visited.add(id)
      }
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
      yield* step(() => misses.gather(names.length, i => this.#find(generation, names[i])?.value.preloadPurge?.()))
      for (const name of names) yield* this.#purge(() => ({ generation, name }))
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

  *#purge(locate: () => Location): Steps {
    while (yield* step(() => this.#expireProducers(locate())));
    const { steps, object } = yield* step(() => {
      const { generation, name } = locate()
      const value = this.#find(generation, name)?.value
      return { steps: value && this.#stepsOf(value), object: value?.object }
    })
    if (steps === undefined || object === undefined) return
    object.pin()
    try {
      yield* untilDropped(object, steps)
    } finally {
      object.unpin()
    }
  }

  #expireProducers({ generation, name }: Location): boolean {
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
