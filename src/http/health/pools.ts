// The worker pools of prefix groups. A stream's own consumers say little about them, since any worker may take it next.

import { queuesOf } from '../../commands/queue/queues-of.js'
import { membershipOf } from '../../types/queue/accessors.js'
import type { ReadyQueue } from '../../types/queue/prefix/ready-queue.js'
import { NO_QUEUE, QUEUE_MAX } from './lines.js'
import type { OpenStream } from './observation.js'
import type { StreamReader } from './stream-reader.js'

interface Pool {
  db: number
  readonly number: number
  isAlive: boolean
}

export class Pools {
  readonly #reader: StreamReader
  /** The queues that have lines: the short number in those, and whether they were written for a pool that reads. */
  readonly #known = new Map<ReadyQueue, Pool>()
  readonly #taken = new Set<number>()
  /** By number: when its pool last started or stopped, counted in turns. */
  readonly #turned = new Map<number, number>()
  #turns = 0
  #lastNumber = NO_QUEUE

  constructor(reader: StreamReader) {
    this.#reader = reader
  }

  get size(): number {
    return this.#known.size
  }

  /** The queues through which a group of the stream is read. */
  queuesOf({ db, stream }: OpenStream, group: string): ReadyQueue[] {
    const membership = membershipOf(stream)
    if (membership?.isCounted !== true) return []
    const registry = queuesOf(this.#reader.keyspace.database(db)).prefixRegistry
    const queues = registry.profiles.get(membership.profile)?.queues.map(id => registry.queues.get(id)) ?? []
    return queues.filter(queue => queue?.group === group) as ReadyQueue[]
  }

  blockedReaders(db: number, queue: ReadyQueue): number {
    return this.#reader.executor.runner.blocked.countOn(db, queue.waitKey)
  }

  /** 0 if nobody has read since startup. */
  lastReadMs(db: number, queue: ReadyQueue): number {
    return this.blockedReaders(db, queue) > 0 ? this.#reader.nowMs() : queue.lastReadMs
  }

  numberOf(queue: ReadyQueue): number | undefined {
    return this.#known.get(queue)?.number
  }

  /** Call for each line of the queue. When no number is left, the line counts for no queue. */
  enrol(db: number, queue: ReadyQueue, stuckMs: number): Readonly<Pool> {
    const known = this.#known.get(queue)
    const isAlive = this.#reader.nowMs() - this.lastReadMs(db, queue) < stuckMs
    if (known !== undefined) {
      if (known.isAlive !== isAlive) this.#turned.set(known.number, ++this.#turns)
      known.db = db
      known.isAlive = isAlive
      return known
    }
    if (this.#taken.size === QUEUE_MAX - NO_QUEUE) return { db, number: NO_QUEUE, isAlive: false }
    // In turn, so that the lines of a deleted queue are gone before its number comes back.
    do this.#lastNumber = this.#lastNumber === QUEUE_MAX ? NO_QUEUE + 1 : this.#lastNumber + 1
    while (this.#taken.has(this.#lastNumber))
    this.#taken.add(this.#lastNumber)
    const pool = { db, number: this.#lastNumber, isAlive }
    this.#known.set(queue, pool)
    return pool
  }

  /** Forgets deleted queues. Returns those whose lines are stale, since their pool has started or stopped. */
  turned(stuckMs: number): ReadonlyMap<number, number> {
    for (const [queue, { db, number }] of this.#known) {
      if (queuesOf(this.#reader.keyspace.database(db)).prefixRegistry.queues.get(queue.id) === queue)
        this.enrol(db, queue, stuckMs)
      else if (this.#known.delete(queue)) this.#taken.delete(number)
    }
    return new Map(this.#turned)
  }

  /** A survey that began with this result of turned() has ended, and marked all their lines. */
  marked(turned: ReadonlyMap<number, number>): void {
    for (const [number, turn] of turned) if (this.#turned.get(number) === turn) this.#turned.delete(number)
  }
}
