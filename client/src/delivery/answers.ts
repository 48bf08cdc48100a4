// Sends the request that each delivery's state calls for, and repeats it until the server has answered.

import { setMaxListeners } from 'node:events'
import { isDenial } from '../common/denials.js'
import { asError } from '../common/events.js'
import { CLOSED } from '../common/open-client.js'
import { doubledMs, pause } from '../common/waiting.js'
import type { Failure } from './arguments.js'
import { combine, sendCombined } from './combined-answers.js'
import type { Alike } from './combined-answers.js'
import { streamAndNumberOf } from './consumer-commands.js'
import type { ConsumerCommands, EndReply } from './consumer-commands.js'
import { grouped, isUnconfirmed, SUCCEEDED } from './delivery.js'
import type { Delivery, State } from './delivery.js'
import { isGone, isPassing, isRefusal, lacksSpace } from './error-kinds.js'
import { Ledger } from './ledger.js'
import { untraced } from './tracing.js'

/** How long a caller waits for an answer that keeps failing: long enough to outlast a failover. */
export const WAIT_MS = 10_000
const RETRY_FIRST_MS = 20
const RETRY_MAX_MS = 1000
/** Many requests fail for the same reason, which is reported once in this time. */
const REPORT_GAP_MS = 1000
/** Keeps one XNACK to a few milliseconds of the server. */
const FAILURES_MAX = 64

export interface AnswerListener {
  /** A request that nobody waits for has failed. */
  error(error: Error): void
  /** The server has accepted a failure after which the entry gets no retry. */
  dead(delivery: Delivery, error: Error): void
  /** Some outcomes are confirmed, so a read that waited for them may be due. */
  confirmed(): void
}

/** Follows the requests that end deliveries. */
export interface AnswerObserver {
  /** Whether it needs to know what has become of each success. */
  readonly followsSuccesses: boolean
  sent(deliveries: readonly Delivery[], reply: Promise<EndReply>): void
  /** Their request will not be repeated. A stop waits for the result, which must not reject. */
  ended(deliveries: readonly Delivery[]): Promise<void>
}

interface Waiter {
  /** A waiter of the library itself does not pass the error on to the application. */
  readonly isQuiet: boolean
  readonly end: (error?: Error) => void
}

export class Answers {
  readonly ledger: Ledger
  observer: AnswerObserver | undefined
  readonly #closed = new AbortController()
  readonly #waiters = new Map<Delivery, Waiter[]>()
  readonly #work = new Set<Promise<unknown>>()
  /** The repeated requests in flight, with the identity of their stream. */
  readonly #repeats = new Map<Promise<unknown>, string>()
  #repeatedMs = -Infinity
  #reported = { message: '', atMs: -Infinity }
  #isFlushQueued = false

  constructor(
    readonly commands: ConsumerCommands,
    private readonly listener: AnswerListener,
  ) {
    this.ledger = new Ledger({
      due: () => void setImmediate(this.flush),
      settled: delivery => this.#settled(delivery),
    })
    setMaxListeners(0, this.#closed.signal)
  }

  /** The application's word counts even after a timeout. Calls that are made together share one XACK. */
  succeed(delivery: Delivery): Promise<void> {
    if (delivery.verdict === 'succeeded' && delivery.state !== 'settled') return this.#confirmation(delivery, false)
    if (delivery.verdict === 'succeeded') return Promise.resolve()
    const running = delivery.state === 'running' ? delivery : delivery.reopened()
    running.finish(SUCCEEDED)
    if (running.isLast) this.flush()
    else this.flushSoon()
    return this.#confirmation(running, false)
  }

  fail(delivery: Delivery, failure: Failure): Promise<void> {
    if (delivery.state !== 'running') return Promise.resolve()
    delivery.finish({ kind: 'failed', error: new Error(failure.reason ?? 'the job failed'), failure })
    if (delivery.awaitsRetry) this.flushSoon()
    else this.flush()
    return this.#confirmation(delivery, false)
  }

  isOwned(delivery: Delivery): Promise<boolean> {
    return this.ask(async () => delivery.lease === 'held' && (await this.commands.extend([delivery]))[0] === 1, WAIT_MS)
  }

  /** Repeats a request until the server has answered it, `limitMs` has passed, or the connection is closed for good. */
  async ask<Reply>(request: () => Promise<Reply>, limitMs = Infinity): Promise<Reply> {
    const deadlineMs = performance.now() + limitMs
    for (let attempt = 1; ; attempt++) {
      try {
        return await request()
      } catch (error) {
        if (!isPassing(error as Error) || this.#closed.signal.aborted || performance.now() > deadlineMs) throw error
      }
      await this.#backOff(attempt)
    }
  }

  /** Returns unstarted deliveries to the group, and resolves as confirmed() does. */
  giveBack(deliveries: readonly Delivery[]): Promise<unknown> {
    for (const delivery of deliveries) delivery.giveBack()
    this.flush()
    return this.confirmed(deliveries)
  }

  /** Resolves when the outcomes are confirmed, or have failed for WAIT_MS. Never rejects. */
  confirmed(deliveries: readonly Delivery[]): Promise<unknown> {
    return Promise.allSettled(deliveries.map(delivery => this.#confirmation(delivery, true)))
  }

  /** Whether a repeated or late request may have ended a delivery of a read that was sent at `sentMs`. */
  hasRepeatedSince(sentMs: number): boolean {
    return this.#repeats.size > 0 || this.#repeatedMs >= sentMs || this.commands.guard?.hasStray === true
  }

  /** Resolves when the repeated requests in flight to the streams of `deliveries` have ended. */
  repeatsEnded(deliveries: readonly Delivery[]): Promise<unknown> {
    const streams = new Set(deliveries.map(({ stream }) => stream.identity))
    return Promise.allSettled([...this.#repeats].filter(([, stream]) => streams.has(stream)).map(([sent]) => sent))
  }

  /** Sends the requests that are due. Without this call, they are sent at the end of the event-loop iteration. */
  readonly flush = (): void => {
    this.#isFlushQueued = false
    const due = this.ledger.takeOutbox()
    if (due.length === 0) return
    const sendAll = (): void => {
      for (const set of combine(requestsOf(due), this.commands.connection.current.isCluster)) {
        const { observer } = this
        const delivered = set.length === 1 ? this.#deliver(set[0]) : this.#deliverTogether(set)
        this.track(observer === undefined ? delivered : delivered.then(() => observer.ended(set.flat())))
      }
    }
    untraced(() => this.commands.connection.current.pipelined(sendAll))
  }

  /** Resolves when every outcome is confirmed. */
  async settled(): Promise<void> {
    for (this.flush(); this.#work.size > 0; this.flush()) await Promise.all(this.#work)
  }

  close(): void {
    if (this.#closed.signal.aborted) return
    this.#closed.abort()
    this.commands.connection.close()
    const { unconfirmed } = this.ledger
    if (unconfirmed > 0)
      this.report(new Error(`closed with ${unconfirmed} unconfirmed outcomes; those jobs may run again`))
  }

  readonly report = (thrown: unknown): void => {
    const [error, nowMs] = [asError(thrown), performance.now()]
    if (error.message === this.#reported.message && nowMs - this.#reported.atMs < REPORT_GAP_MS) return
    this.#reported = { message: error.message, atMs: nowMs }
    this.listener.error(error)
  }

  /** As flush(), after the microtasks that are already queued. */
  flushSoon(): void {
    if (!this.#isFlushQueued) queueMicrotask(this.flush)
    this.#isFlushQueued = true
  }

  /** Tries one command for all requests. After a failure each goes on alone, so that one stream holds up no other. */
  async #deliverTogether(requests: readonly Alike[]): Promise<void> {
    const [[{ state }]] = requests
    const sentMs = performance.now()
    const reply = this.#observed(requests.flat(), sendCombined(this.commands, requests))
    const error = await reply.then(() => undefined, asError)
    if (error === undefined) return this.#answered(requests.flat(), state, sentMs)
    // The single commands take other rights, so they would hide this denial.
    if (isDenial(error)) this.report(error)
    const open = requests.map(alike => alike.filter(one => one.state === state)).filter(alike => alike.length > 0)
    const sendAll = (): Promise<void>[] => open.map(alike => this.#deliver(alike, isPassing(error) ? error : undefined))
    await Promise.all(this.commands.connection.current.pipelined(sendAll))
    this.listener.confirmed()
  }

  /**
   * Sends one request for deliveries that are in the same state, until the server has answered it.
   * @param failure stands for the first attempt
   */
  async #deliver(all: Alike, failure?: Error): Promise<void> {
    const [{ state }] = all
    const sinceMs = performance.now()
    const unchanged = (): Delivery[] => all.filter(delivery => delivery.state === state)
    for (let attempt = 1, alike = all; alike.length > 0; attempt++, alike = unchanged()) {
      const error = attempt === 1 && failure ? failure : await this.#send(alike).then(() => undefined, asError)
      if (error !== undefined && this.#closed.signal.aborted) return void this.#reject(all, new Error(CLOSED))
      if (error === undefined || !this.#mayRetry(unchanged(), state, error, performance.now() - sinceMs)) break
      await this.#backOff(attempt)
    }
    this.#answered(all, state, sinceMs)
  }

  #answered(all: readonly Delivery[], state: State, sentMs: number): void {
    const { unconfirmed } = all[0].stream
    unconfirmed.quickestMs = Math.min(unconfirmed.quickestMs, performance.now() - sentMs)
    for (const delivery of all) if (delivery.state === state) delivery.answered()
    this.listener.confirmed()
  }

  #send(alike: readonly Delivery[]): Promise<unknown> {
    const [{ state, stream }] = alike
    const sent = state === 'acking' ? this.#ack(alike) : this.#nack(alike)
    if (!alike.some(({ mayMeetNext }) => mayMeetNext)) return sent
    this.#repeats.set(sent, stream.identity)
    return sent.finally(() => {
      this.#repeats.delete(sent)
      this.#repeatedMs = performance.now()
    })
  }

  #ack(alike: readonly Delivery[]): Promise<unknown> {
    return this.#observed(alike, this.commands.ack(alike, this.observer?.followsSuccesses))
  }

  #observed(deliveries: readonly Delivery[], reply: Promise<EndReply>): Promise<EndReply> {
    this.observer?.sent(deliveries, reply)
    return reply
  }

  async #nack(alike: readonly Delivery[]): Promise<void> {
    const released = await this.#observed(alike, this.commands.nack(alike))
    for (const [i, delivery] of alike.entries()) {
      const isReleased = (Array.isArray(released) ? released[i] : released) > 0
      if (!isReleased || !delivery.hasFailedForGood || delivery.lease === 'cancelled') continue
      if (!isDeadAnyway(delivery)) this.listener.dead(delivery, delivery.failure!.error)
    }
  }

  /** Takes the failure of a request. False if the request will never succeed, or is no longer needed. */
  #mayRetry(alike: readonly Delivery[], state: State, error: Error, failingMs: number): boolean {
    const isTemporary = isPassing(error) || lacksSpace(error)
    const endsWait = !isTemporary || failingMs > WAIT_MS
    const isTold = endsWait && this.#reject(alike, error)
    if (!isTold && (endsWait || !isPassing(error))) this.report(error)
    // An operator may yet grant a missing permission, and a success must outlast that.
    if (!isTemporary && (state !== 'acking' || isGone(error))) return false
    for (const delivery of alike) delivery.unanswered(!isRefusal(error))
    return true
  }

  #settled(delivery: Delivery): void {
    if (isDeadAnyway(delivery)) this.listener.dead(delivery, delivery.failure!.error)
    if (this.#waiters.size > 0) for (const { end } of this.#takeWaiters(delivery)) end()
  }

  #confirmation(delivery: Delivery, isQuiet: boolean): Promise<void> {
    if (!isUnconfirmed(delivery.state)) return Promise.resolve()
    if (this.#closed.signal.aborted) return Promise.reject(new Error(CLOSED))
    return new Promise((resolve, reject) => {
      const end = (error?: Error): void => (error === undefined ? resolve() : reject(error))
      this.#waiters.set(delivery, [...this.#takeWaiters(delivery), { isQuiet, end }])
    })
  }

  /** Ends the waits for these deliveries. True if the application has thereby got the error for each of them. */
  #reject(deliveries: readonly Delivery[], error: Error): boolean {
    const waiters = deliveries.map(delivery => this.#takeWaiters(delivery))
    for (const { end } of waiters.flat()) end(error)
    return waiters.every(ofOne => ofOne.some(({ isQuiet }) => !isQuiet))
  }

  #takeWaiters(delivery: Delivery): Waiter[] {
    const waiters = this.#waiters.get(delivery) ?? []
    this.#waiters.delete(delivery)
    return waiters
  }

  #backOff(attempt: number): Promise<unknown> {
    const maxMs = Math.min(RETRY_MAX_MS, this.commands.connection.patienceMs / 2)
    return pause(doubledMs(attempt, RETRY_FIRST_MS, maxMs), this.#closed.signal)
  }

  /** Makes settled() wait for `work`, which rejects only for a broken invariant. That is left unhandled. */
  track(work: Promise<void>): void {
    const tracked = work.finally(() => this.#work.delete(tracked))
    this.#work.add(tracked)
  }
}

/** A repeated XNACK releases nothing if the first one has arrived, but a failed last attempt is final either way. */
function isDeadAnyway(delivery: Delivery): boolean {
  return delivery.mayHaveArrived && delivery.isLast && delivery.hasFailedForGood && delivery.lease !== 'cancelled'
}

/** Equal failures of a JobQueue share an XNACK, because XMNACK takes no stack. */
function failureSetsOf(failed: readonly Delivery[]): Delivery[][] {
  const sets: Delivery[][] = []
  const latest = new Map<string, Delivery[]>()
  for (const delivery of failed) {
    const { mode, reason } = delivery.failure!.options
    const [kind, stack] = [`${delivery.number} ${mode} ${reason}`, delivery.report?.stack]
    const set = stack === undefined ? undefined : latest.get(kind)
    if (set !== undefined && set[0].report!.stack === stack && set.length < FAILURES_MAX) set.push(delivery)
    else {
      sets.push([delivery])
      if (stack !== undefined) latest.set(kind, sets.at(-1)!)
    }
  }
  return sets
}

/** Divides deliveries into the sets that one request can serve. */
function requestsOf(due: readonly Delivery[]): Delivery[][] {
  const acks = due.filter(({ state }) => state === 'acking')
  const returns = due.filter(({ state }) => state === 'returning')
  return [
    ...grouped(acks, ({ stream }) => stream.identity),
    ...failureSetsOf(due.filter(({ state }) => state === 'nacking')),
    ...grouped(returns, delivery => `${delivery.verdict} ${streamAndNumberOf(delivery)}`),
  ]
}
