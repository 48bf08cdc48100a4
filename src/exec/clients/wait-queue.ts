// A blocked client, and the queue of those that wait for one key.

import type { Wait } from '../../commands/table/context.js'
import type { Gauges } from '../../commands/table/session.js'
import type { Deadline } from '../scheduler/deadlines.js'
import type { Thresholds } from './thresholds.js'
import type { WaitingCommand } from './waiting-command.js'

/** Returns the gauges of the key that a waiter's threshold refers to. */
export type GaugesOf<S> = (waiter: Waiter<S>) => Gauges

export class Waiter<S> {
  deadline: Deadline | undefined = undefined
  /** When it is to be served although nothing touched its keys. */
  retry: Deadline | undefined = undefined
  /** It has a retry, or is being served for one, which others of its pool may rely on. */
  keepsTime = false
  /** It may not be served at present, and is tried again shortly. */
  postponed = false
  /** False once it was served, timed out or left. */
  waiting = true
  /** How many queues had been served when it began to wait. */
  turn = 0
  /** The first of its places, one in the queue of each key. */
  places: Place<S> | undefined = undefined
  constructor(
    readonly session: S,
    readonly wait: Wait,
    readonly database: number,
    readonly command: WaitingCommand,
  ) {}

  get pool(): string {
    return this.wait.pool ?? this.wait.kind
  }
}

interface Candidate<S> {
  readonly waiter: Waiter<S>
  readonly next: Candidate<S> | undefined
}

/** A waiter in one queue. It keeps `next` when it leaves, so that a walk through the queue can go on from it. */
interface Place<S> {
  readonly waiter: Waiter<S>
  readonly queue: WaitQueue<S>
  previous: Place<S> | undefined
  next: Place<S> | undefined
  /** The waiter's place in another queue. */
  readonly sibling: Place<S> | undefined
}

/** The waiters of one key, in the order of their arrival. */
export class WaitQueue<S> {
  first: Place<S> | undefined = undefined
  #last: Place<S> | undefined = undefined
  size = 0
  /** How many of them each pool has. Counted only once somebody asks. */
  #pools: Map<string, number> | undefined = undefined
  isReady = false
  wasEmptied = false
  /** The thresholds that waiters have set for this key. */
  thresholds: Thresholds<Waiter<S>> | undefined = undefined

  constructor(
    readonly database: number,
    readonly key: string,
  ) {}

  add(waiter: Waiter<S>): void {
    const previous = this.#last
    if (previous?.waiter === waiter) return
    const place = (waiter.places = { waiter, queue: this, previous, next: undefined, sibling: waiter.places })
    if (previous === undefined) this.first = place
    else previous.next = place
    this.#last = place
    this.size++
    if (this.#pools !== undefined) count(this.#pools, waiter.pool, 1)
  }

  delete({ waiter, previous, next }: Place<S>): void {
    if (previous === undefined) this.first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    if (--this.size === 0) this.#pools = this.thresholds = undefined
    this.thresholds?.delete(waiter)
    if (this.#pools !== undefined) count(this.#pools, waiter.pool, -1)
  }

  /** The waiters that a change of the key may serve. If any waiter has no threshold, that is all of them. */
  candidates(gaugesOf: GaugesOf<S> | undefined): Candidate<S> | undefined {
    if (gaugesOf === undefined || this.thresholds?.size !== this.size) return this.first
    const reached = this.thresholds.reached(gaugesOf(this.first!.waiter))
    return reached.reduceRight<Candidate<S> | undefined>((next, waiter) => ({ waiter, next }), undefined)
  }

  waiters(): Waiter<S>[] {
    const waiters = []
    for (let place = this.first; place !== undefined; place = place.next) waiters.push(place.waiter)
    return waiters
  }

  firstOf(pool: string): Waiter<S> | undefined {
    let place = this.size > 0 && this.#poolSizes().has(pool) ? this.first : undefined
    while (place !== undefined && place.waiter.pool !== pool) place = place.next
    return place?.waiter
  }

  hasOnly(pools: ReadonlySet<string>): boolean {
    return pools.isSupersetOf(this.#poolSizes())
  }

  #poolSizes(): Map<string, number> {
    if (this.#pools !== undefined) return this.#pools
    this.#pools = new Map()
    for (const { pool } of this.waiters()) count(this.#pools, pool, 1)
    return this.#pools
  }
}

function count(sizes: Map<string, number>, pool: string, change: number): void {
  const size = (sizes.get(pool) ?? 0) + change
  if (size === 0) sizes.delete(pool)
  else sizes.set(pool, size)
}
