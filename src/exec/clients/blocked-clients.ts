// Clients that wait for keys: one queue per key and database, first come first served. A command that touches a key
// makes it ready; when the command (transaction, script) is over, the queues of ready keys are served, again and again
// until nothing becomes ready any more, since serving one client may wake another. A wait may also ask to be served at
// a certain time, by itself: what it waits for comes with time, not with a command. A wait with a threshold is skipped
// until its key's gauge reaches the threshold.
//
// Invariants: a waiter stands in the queue of each of its keys or in none; a client has at most one waiter.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../base/assert.js'
import type { Wait } from '../../commands/table/context.js'
import type { Deadlines } from '../scheduler/deadlines.js'
import { Thresholds } from './thresholds.js'
import { WaitQueue } from './wait-queue.js'
import type { GaugesOf, Waiter } from './wait-queue.js'

/** 'later' stops serving the key's queue; whoever returns it makes the key ready again. */
export type Served = boolean | 'later'

const POSTPONED_MS = 50
/** The retryMs of a wait that has more work to do at once. */
const NEXT_STEP_MS = 1

/** Queues stay for so many short keys that nobody waits for, since a worker comes back to its key at once. */
const EMPTY_QUEUES_MAX = 256
const KEPT_KEY_LENGTH_MAX = 256

export class BlockedClients<S> {
  /** By database. */
  readonly #queues: (Map<string, WaitQueue<S>> | undefined)[] = []
  readonly #deadlines: Deadlines
  /** The queues that have been empty since the last sweep. */
  #emptied: WaitQueue<S>[] = []
  #ready: WaitQueue<S>[] = []
  readonly #due: Waiter<S>[] = []
  readonly #onDue: (waiter: Waiter<S>) => void
  /** Counts the queues served. */
  #turn = 0
  /**
   * The waiters that this call of serveReady() leaves to their timers. A step of a long search changes the key, so the
   * waiter would otherwise wake itself until the search ends, and no other client would run.
   */
  readonly #yielded = new Set<Waiter<S>>()
  /** serveReady() has something to do. */
  readonly hasReady: boolean = false
  /** Clients that wait. */
  count = 0
  /** Keys somebody waits for. */
  keyCount = 0

  /** @param onDue a waiter is to be served for the time it is: calls makeDue(), then serveReady() */
  constructor(deadlines: Deadlines, onDue: (waiter: Waiter<S>) => void) {
    this.#deadlines = deadlines
    this.#onDue = onDue
  }

  /**
   * @param onTimeout called once when its time is up; the waiter has left the queues by then
   * @param beforeTimeout a last chance to serve it; 'later' puts the timeout off briefly
   */
  add(
    waiter: Waiter<S>,
    onTimeout: (waiter: Waiter<S>) => void,
    beforeTimeout?: (waiter: Waiter<S>) => 'later' | void,
  ): void {
    this.#enqueue(waiter)
    this.count++
    waiter.turn = this.#turn
    if (waiter.wait.timeoutMs > 0) {
      const timeOut = (): void => {
        if (beforeTimeout?.(waiter) === 'later') waiter.deadline = this.#deadlines.add(POSTPONED_MS, timeOut)
        else if (waiter.waiting) {
          this.remove(waiter)
          onTimeout(waiter)
        }
      }
      waiter.deadline = this.#deadlines.add(waiter.wait.timeoutMs, timeOut)
    }
    if (waiter.wait.retryMs !== undefined) this.#arm(waiter)
  }

  #enqueue(waiter: Waiter<S>): void {
    const queues: Map<string, WaitQueue<S>> = (this.#queues[waiter.database] ??= new Map())
    for (const key of waiter.wait.keys) {
      let queue = queues.get(key)
      if (queue === undefined) queues.set(key, (queue = new WaitQueue(waiter.database, key)))
      if (queue.size === 0) this.keyCount++
      queue.add(waiter)
    }
    if (waiter.wait.threshold !== undefined) this.#noteThreshold(waiter)
  }

  #noteThreshold(waiter: Waiter<S>): void {
    const { threshold } = waiter.wait
    if (threshold === undefined || !waiter.waiting) return
    const queue = this.#queues[waiter.database]?.get(threshold.key)
    assert(queue !== undefined, 'a threshold is on a key of its wait')
    queue.thresholds ??= new Thresholds()
    queue.thresholds.set(waiter, threshold.gauge, threshold.level)
  }

  /** The time has come for `waiter`, which serveReady() will serve. */
  makeDue(this: Mutable<BlockedClients<S>>, waiter: Waiter<S>): void {
    if (waiter.waiting) this.hasReady = this.#due.push(waiter) > 0
  }

  remove(waiter: Waiter<S>): void {
    if (!waiter.waiting) return
    waiter.waiting = false
    this.count--
    this.#deadlines.cancel(waiter.deadline)
    this.#deadlines.cancel(waiter.retry)
    assert(waiter.places !== undefined || waiter.wait.keys.length === 0, 'a waiter stands in a queue')
    const handsOver = waiter.wait.takesTurns === true || (waiter.keepsTime && waiter.wait.pool !== undefined)
    for (let place = waiter.places; place !== undefined; place = place.sibling) {
      const { queue } = place
      queue.delete(place)
      const next = handsOver ? queue.firstOf(waiter.pool) : undefined
      if (next !== undefined) this.#arm(next, 1)
      if (queue.size > 0) continue
      this.keyCount--
      if (!queue.wasEmptied) this.#noteEmptied(queue)
    }
    waiter.places = undefined
  }

  #noteEmptied(emptied: WaitQueue<S>): void {
    emptied.wasEmptied = true
    if (this.#emptied.push(emptied) <= EMPTY_QUEUES_MAX && emptied.key.length <= KEPT_KEY_LENGTH_MAX) return
    for (const queue of this.#emptied) {
      queue.wasEmptied = false
      if (queue.size === 0) this.#queues[queue.database]!.delete(queue.key)
    }
    this.#emptied = []
  }

  signalModified(database: number, key: string): void {
    const queue = this.#queues[database]?.get(key)
    if (queue !== undefined) this.#makeReady(queue)
  }

  waitsOn(database: number, key: string): Wait[] {
    return (this.#queues[database]?.get(key)?.waiters() ?? []).map(({ wait }) => wait)
  }

  firstWaitOn(database: number, key: string): Wait | undefined {
    return this.#queues[database]?.get(key)?.first?.waiter.wait
  }

  countOn(database: number, key: string): number {
    return this.#queues[database]?.get(key)?.size ?? 0
  }

  signalAllModified(database: number): void {
    for (const queue of this.#queues[database]?.values() ?? []) this.#makeReady(queue)
  }

  /**
   * Serves the queues of all ready keys until none is ready.
   * @param serve tries one waiter and says whether it was served; may touch keys
   * @param gaugesOf if omitted, thresholds are ignored
   */
  serveReady(
    this: Mutable<BlockedClients<S>>,
    serve: (waiter: Waiter<S>, key: string) => Served,
    gaugesOf?: GaugesOf<S>,
  ): void {
    while (this.hasReady) {
      if (this.#due.length > 0) for (const waiter of this.#due.splice(0)) this.#serveDue(waiter, serve)
      const ready = this.#ready
      this.#ready = []
      this.hasReady = this.#due.length > 0
      for (let i = 0; i < ready.length; i++) this.#serveQueue(ready[i], serve, gaugesOf)
    }
    if (this.#yielded.size > 0) this.#yielded.clear()
  }

  #serveQueue(queue: WaitQueue<S>, serve: (waiter: Waiter<S>, key: string) => Served, gaugesOf?: GaugesOf<S>): void {
    queue.isReady = false
    const turn = ++this.#turn
    let emptyPools: Set<string> | undefined
    for (let place = queue.candidates(gaugesOf); place !== undefined; place = place.next) {
      const { waiter } = place
      // Who was served may have come back to the queue, and waits for the next turn then.
      if (waiter.turn >= turn) return
      if (emptyPools?.has(waiter.pool) === true) continue
      // Serving an earlier one may have sent this one away.
      if (!waiter.waiting) continue
      const served = this.#try(waiter, queue.key, serve)
      if (served === 'later') return
      if (served) {
        this.remove(waiter)
        continue
      }
      this.#noteThreshold(waiter)
      this.#arm(waiter)
      // Where all of a kind are one pool, the others stay behind a postponed one, so that they keep their order.
      if (waiter.wait.exclusive !== true || (waiter.postponed && waiter.wait.pool !== undefined)) continue
      if (place.next === undefined || queue.hasOnly((emptyPools ??= new Set()).add(waiter.pool))) return
    }
  }

  #try(waiter: Waiter<S>, key: string, serve: (waiter: Waiter<S>, key: string) => Served): Served {
    if (this.#yielded.size > 0 && this.#yielded.has(waiter)) return false
    const served = serve(waiter, key)
    if (served === false && waiter.wait.retryMs === NEXT_STEP_MS) this.#yielded.add(waiter)
    return served
  }

  #serveDue(waiter: Waiter<S>, serve: (waiter: Waiter<S>, key: string) => Served): void {
    for (const key of waiter.wait.keys) {
      if (!waiter.waiting) return
      if (serve(waiter, key) === true) this.remove(waiter)
    }
    if (waiter.waiting && waiter.wait.retryMs === NEXT_STEP_MS) this.#yielded.add(waiter)
    this.#noteThreshold(waiter)
    this.#arm(waiter)
  }

  /** Sets the time at which a waiter that still waits is served by itself, in place of the one set before. */
  #arm(waiter: Waiter<S>, afterMs = waiter.wait.retryMs): void {
    this.#deadlines.cancel(waiter.retry)
    waiter.retry = undefined
    const retryMs = waiter.postponed ? POSTPONED_MS : afterMs
    waiter.keepsTime = retryMs !== undefined
    if (retryMs === undefined || !waiter.waiting) return
    waiter.retry = this.#deadlines.add(retryMs, () => {
      waiter.retry = undefined
      this.#onDue(waiter)
    })
  }

  #makeReady(this: Mutable<BlockedClients<S>>, queue: WaitQueue<S>): void {
    if (queue.isReady || queue.size === 0) return
    queue.isReady = this.hasReady = true
    this.#ready.push(queue)
  }
}
