// Clients that wait for keys: one queue per key and database, first come first served. A command that touches a key
// makes it ready; when the command (transaction, script) is over, the queues of ready keys are served, again and again
// until nothing becomes ready any more, since serving one client may wake another. A wait may also ask to be served at
// a certain time, by itself: what it waits for comes with time, not with a command. A wait with a threshold is skipped
// until its key's gauge reaches the threshold.
//
// Invariants: a waiter stands in the queue of each of its keys or in none; a client has at most one waiter.

import { assert } from '../../base/assert.js'
import type { Wait } from '../../commands/table/context.js'
import type { Gauges } from '../../commands/table/session.js'
import type { Deadline, Deadlines } from '../scheduler/deadlines.js'
import { Thresholds } from './thresholds.js'
import type { WaitingCommand } from './waiting-command.js'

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

/** The waiters of one key. */
class Queue<S> {
  /** In the order of their arrival. */
  readonly waiters = new Set<Waiter<S>>()
  /** How many of them each pool has. */
  readonly #pools = new Map<string, number>()
  /** The list of ready keys that has this key, if any. */
  readyIn: ReadyKey[] | undefined = undefined
  /** The thresholds that waiters have set for this key. */
  thresholds: Thresholds<Waiter<S>> | undefined = undefined

  add(waiter: Waiter<S>): void {
    if (this.waiters.has(waiter)) return
    this.waiters.add(waiter)
    this.#pools.set(waiter.pool, (this.#pools.get(waiter.pool) ?? 0) + 1)
  }

  delete(waiter: Waiter<S>): boolean {
    if (!this.waiters.delete(waiter)) return false
    this.thresholds?.delete(waiter)
    const left = this.#pools.get(waiter.pool)! - 1
    if (left === 0) this.#pools.delete(waiter.pool)
    else this.#pools.set(waiter.pool, left)
    return true
  }

  /** The waiters that a change of the key may serve. If any waiter has no threshold, all waiters are returned. */
  candidates(gaugesOf: GaugesOf<S> | undefined): Iterable<Waiter<S>> {
    if (gaugesOf === undefined || this.thresholds?.size !== this.waiters.size) return this.waiters
    const [first] = this.waiters
    return this.thresholds.reached(gaugesOf(first))
  }

  firstOf(pool: string): Waiter<S> | undefined {
    if (this.#pools.has(pool)) for (const waiter of this.waiters) if (waiter.pool === pool) return waiter
    return undefined
  }

  hasOnly(pools: ReadonlySet<string>): boolean {
    if (pools.size < this.#pools.size) return false
    for (const pool of this.#pools.keys()) if (!pools.has(pool)) return false
    return true
  }
}

/** 'later' stops serving the key's queue; whoever returns it makes the key ready again. */
export type Served = boolean | 'later'

/** Returns the gauges of the key that a waiter's threshold refers to. */
type GaugesOf<S> = (waiter: Waiter<S>) => Gauges

const POSTPONED_MS = 50
/** The retryMs of a wait that has more work to do at once. */
const NEXT_STEP_MS = 1

interface ReadyKey {
  readonly database: number
  readonly key: string
}

export class BlockedClients<S> {
  readonly #queues = new Map<number, Map<string, Queue<S>>>()
  readonly #deadlines: Deadlines
  #ready: ReadyKey[] = []
  readonly #due: Waiter<S>[] = []
  readonly #onDue: (waiter: Waiter<S>) => void
  /** Counts the queues served. */
  #turn = 0
  /**
   * The waiters that this call of serveReady() leaves to their timers. A step of a long search changes the key, so the
   * waiter would otherwise wake itself until the search ends, and no other client would run.
   */
  readonly #yielded = new Set<Waiter<S>>()
  /** Clients that wait. */
  count = 0
  /** Keys somebody waits for. */
  keyCount = 0

  /** @param onDue a waiter is to be served for the time it is: calls makeDue(), then serveReady() */
  constructor(deadlines: Deadlines, onDue: (waiter: Waiter<S>) => void) {
    this.#deadlines = deadlines
    this.#onDue = onDue
  }

  get hasReady(): boolean {
    return this.#ready.length > 0 || this.#due.length > 0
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
    this.#arm(waiter)
  }

  #enqueue(waiter: Waiter<S>): void {
    let queues = this.#queues.get(waiter.database)
    if (queues === undefined) {
      queues = new Map()
      this.#queues.set(waiter.database, queues)
    }
    for (const key of waiter.wait.keys) {
      let queue = queues.get(key)
      if (queue === undefined) {
        queue = new Queue()
        queues.set(key, queue)
        this.keyCount++
      }
      queue.add(waiter)
    }
    this.#noteThreshold(waiter)
  }

  #noteThreshold(waiter: Waiter<S>): void {
    const { threshold } = waiter.wait
    if (threshold === undefined || !waiter.waiting) return
    const queue = this.#queues.get(waiter.database)?.get(threshold.key)
    assert(queue !== undefined, 'a threshold is on a key of its wait')
    queue.thresholds ??= new Thresholds()
    queue.thresholds.set(waiter, threshold.gauge, threshold.level)
  }

  /** The time has come for `waiter`, which serveReady() will serve. */
  makeDue(waiter: Waiter<S>): void {
    if (waiter.waiting) this.#due.push(waiter)
  }

  remove(waiter: Waiter<S>): void {
    if (!waiter.waiting) return
    waiter.waiting = false
    this.count--
    if (waiter.deadline !== undefined) this.#deadlines.cancel(waiter.deadline)
    if (waiter.retry !== undefined) this.#deadlines.cancel(waiter.retry)
    const queues = this.#queues.get(waiter.database)
    assert(queues !== undefined, 'a waiter stands in a queue')
    const handsOver = waiter.wait.takesTurns === true || (waiter.keepsTime && waiter.wait.pool !== undefined)
    for (const key of waiter.wait.keys) {
      const queue = queues.get(key)
      if (queue === undefined || !queue.delete(waiter)) continue
      const next = handsOver ? queue.firstOf(waiter.pool) : undefined
      if (next !== undefined) this.#arm(next, 1)
      if (queue.waiters.size > 0) continue
      queues.delete(key)
      this.keyCount--
    }
  }

  signalModified(database: number, key: string): void {
    const queue = this.#queues.get(database)?.get(key)
    if (queue !== undefined) this.#makeReady(database, key, queue)
  }

  waitsOn(database: number, key: string): Wait[] {
    return Array.from(this.#queues.get(database)?.get(key)?.waiters ?? [], waiter => waiter.wait)
  }

  firstWaitOn(database: number, key: string): Wait | undefined {
    return this.#queues.get(database)?.get(key)?.waiters.values().next().value?.wait
  }

  countOn(database: number, key: string): number {
    return this.#queues.get(database)?.get(key)?.waiters.size ?? 0
  }

  signalAllModified(database: number): void {
    const queues = this.#queues.get(database)
    if (queues === undefined) return
    for (const [key, queue] of queues) this.#makeReady(database, key, queue)
  }

  /**
   * Serves the queues of all ready keys until none is ready.
   * @param serve tries one waiter and says whether it was served; may touch keys
   * @param gaugesOf if omitted, thresholds are ignored
   */
  serveReady(serve: (waiter: Waiter<S>, key: string) => Served, gaugesOf?: GaugesOf<S>): void {
    while (this.hasReady) {
      for (const waiter of this.#due.splice(0)) this.#serveDue(waiter, serve)
      const ready = this.#ready
      this.#ready = []
      for (const { database, key } of ready) {
        const queue = this.#queues.get(database)?.get(key)
        if (queue === undefined) continue
        if (queue.readyIn === ready) queue.readyIn = undefined
        this.#serveQueue(queue, queue.candidates(gaugesOf), key, serve)
      }
    }
    if (this.#yielded.size > 0) this.#yielded.clear()
  }

  #serveQueue(
    queue: Queue<S>,
    candidates: Iterable<Waiter<S>>,
    key: string,
    serve: (waiter: Waiter<S>, key: string) => Served,
  ): void {
    const turn = ++this.#turn
    let emptyPools: Set<string> | undefined
    for (const waiter of candidates) {
      // Who was served may have come back to the queue, and waits for the next turn then.
      if (waiter.turn >= turn) return
      if (emptyPools?.has(waiter.pool) === true) continue
      // Serving an earlier one may have sent this one away.
      if (!waiter.waiting) continue
      const served = this.#try(waiter, key, serve)
      if (served === 'later') return
      if (served) {
        this.remove(waiter)
        continue
      }
      this.#noteThreshold(waiter)
      this.#arm(waiter)
      // Where all of a kind are one pool, the others stay behind a postponed one, so that they keep their order.
      if (waiter.wait.exclusive !== true || (waiter.postponed && waiter.wait.pool !== undefined)) continue
      if (queue.hasOnly((emptyPools ??= new Set()).add(waiter.pool))) return
    }
  }

  #try(waiter: Waiter<S>, key: string, serve: (waiter: Waiter<S>, key: string) => Served): Served {
    if (this.#yielded.has(waiter)) return false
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
    if (waiter.retry !== undefined) this.#deadlines.cancel(waiter.retry)
    waiter.retry = undefined
    const retryMs = waiter.postponed ? POSTPONED_MS : afterMs
    waiter.keepsTime = retryMs !== undefined
    if (retryMs === undefined || !waiter.waiting) return
    waiter.retry = this.#deadlines.add(retryMs, () => {
      waiter.retry = undefined
      this.#onDue(waiter)
    })
  }

  #makeReady(database: number, key: string, queue: Queue<S>): void {
    if (queue.readyIn === this.#ready) return
    queue.readyIn = this.#ready
    this.#ready.push({ database, key })
  }
}
