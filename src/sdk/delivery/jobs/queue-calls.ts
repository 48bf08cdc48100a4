// Runs the calls of a JobQueue in their order, and again after a transient failure, until they are answered or have
// reached a limit of the application.
//
// Invariants: (1) calls start in the order in which they were made; (2) after a failure, no call starts until all
// running calls have ended, and the failed calls then start first; (3) a subject has at most one running change.

import { randomBytes } from 'node:crypto'
import { assert } from '../../../base/assert.js'
import { UsageError } from '../../../base/errors.js'
import { asError } from '../../client/events.js'
import { CLOSED } from '../../client/open-client.js'
import { Bell, doubledMs, pause } from '../../client/waiting.js'
import { WAIT_MS } from '../answers.js'
import { delayQuit } from '../delayed-quit.js'
import { untraced } from '../tracing.js'
import { Call } from './call.js'
import type { CallOwner, CallPlan } from './call.js'
import { TIMED_OUT } from './outage-limits.js'
import { isRedirection } from './queue-route.js'
import type { QueueRoute, Send } from './queue-route.js'
import { isMissingQueue } from './queue-setup.js'
import type { QueueLayout } from './queue-setup.js'

export const RUNNING_MAX = 1000
const RETRY_FIRST_MS = 10
const RETRY_MAX_MS = 500
/** How long after the deadline of drain() the calls may take, unless the server is known to be unavailable. */
const LAST_REPLY_MS = 2000
/** The subject of a change that is about the whole queue. */
const ALL = Symbol('all')
/** What a server of 1.3.0 replies to a batch of jobs, if it has replaced the server that set the queue up. */
const UNKNOWN_BATCH = /^ERR the delay must be an integer/

function isChange({ kind }: CallPlan<unknown>): boolean {
  return kind === 'change' || kind === 'write'
}

function subjectOf({ subjects }: CallPlan<unknown>): string | symbol {
  return subjects?.[0] ?? ALL
}

function needsSetUp({ plan }: Call, error: Error): boolean {
  return isMissingQueue(error) || (plan.kind === 'add' && UNKNOWN_BATCH.test(error.message))
}

export class QueueCalls implements CallOwner {
  /** The calls from `#next` on have not started. Some may be settled. */
  #waiting: Call[] = []
  #next = 0
  /** In no order. A Set that changes with every call would burden the garbage collector. */
  readonly #running: Call[] = []
  /** The running changes, by subject. */
  readonly #changes = new Map<string | symbol, Call>()
  /** The running changes that are not searching. Only other changes start beside them. */
  readonly #barriers = new Set<Call>()
  #failed: Call[] = []
  /** The number of the first call that must run again. */
  #firstFailed = Infinity
  #made = 0
  readonly #tokenPrefix = randomBytes(12).toString('base64url')
  #tokens = 0
  readonly #sequences = new Set<Promise<unknown>>()
  /** The sequences, and the unsettled calls that are not disposable. */
  #awaited = 0
  /** The failed rounds since the last answer. */
  #failures = 0
  #answeredMs = 0
  #isPreparing = false
  #layout: QueueLayout | undefined
  #timer: NodeJS.Timeout | undefined
  #allowQuit: (() => void) | undefined
  readonly #changed = new Bell()
  readonly #closed = new AbortController()

  constructor(
    readonly route: QueueRoute,
    private readonly setUp: Send<QueueLayout>,
    private readonly onError: (error: Error) => void,
  ) {}

  run<Answer>(plan: CallPlan<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const { limits } = this.route
      this.#closed.signal.throwIfAborted()
      if (limits.failsFast && this.route.isReconnecting)
        throw new Error('the server is unreachable, and enableOfflineQueue is false')
      const call = new Call(this, this.#made++, plan, resolve, reject)
      this.#waiting.push(call)
      if (!plan.isDisposable) this.#beginWait()
      if (limits.timeoutMs < Infinity) {
        call.madeMs = performance.now()
        this.#timer ??= setTimeout(this.#expire, limits.timeoutMs).unref()
      }
      this.#advance()
    })
  }

  /** Makes closing wait for `work`, which makes one call after another. */
  sequence<Answer>(work: Promise<Answer>): Promise<Answer> {
    this.#sequences.add(work)
    this.#beginWait()
    return work.finally(() => {
      this.#sequences.delete(work)
      this.#endWait()
    })
  }

  /** For ONCE, by which the server recognizes a resend. Tokens ascend, so that they share the server's pages. */
  newToken(): string {
    return this.#tokenPrefix + (this.#tokens++).toString(36).padStart(8, '0')
  }

  /** For a queue that another connection has found missing. */
  setUpAgain(): Promise<void> {
    this.#layout = undefined
    return this.run({ kind: 'check', subjects: [], setsUp: true, isDisposable: true, run: () => Promise.resolve() })
  }

  /** Waits for the calls until about `deadlineMs`. Without a deadline, it gives up after WAIT_MS without an answer. */
  async drain(deadlineMs: number): Promise<void> {
    const startMs = performance.now()
    while (this.#awaited > 0) {
      const limitMs = this.#failures > 1 ? deadlineMs : deadlineMs + LAST_REPLY_MS
      const endMs = deadlineMs < Infinity ? limitMs : Math.max(startMs, this.#answeredMs) + WAIT_MS
      if (performance.now() >= endMs) return
      await this.#changed.wait(endMs - performance.now())
    }
  }

  /** The quit() of the application's client waits for the calls that were made before it, while they are answered. */
  readonly #beforeQuit = (): Promise<unknown>[] => {
    const earlier = this.#unsettled().filter(({ plan }) => !plan.isDisposable)
    const settled = earlier.map(call => new Promise<void>(resolve => (call.watchers ??= []).push(resolve)))
    return [Promise.race([Promise.allSettled([...settled, ...this.#sequences]), this.drain(Infinity)])]
  }

  /** Rejects all calls, also later ones. */
  close(error: Error): void {
    this.#closed.abort(error)
    clearTimeout(this.#timer)
    for (const call of this.#unsettled()) this.#reject(call, error)
    this.route.close()
  }

  writeFailed(call: Call, error: Error): void {
    if (this.#mayRepeat(call, error)) this.#firstFailed = Math.min(this.#firstFailed, call.number)
  }

  searches(call: Call): void {
    this.#barriers.delete(call)
    queueMicrotask(() => this.#advance())
  }

  #advance(): void {
    if (this.#isPreparing) return
    if (this.#firstFailed < Infinity) {
      if (this.#running.length > 0) return
      this.#waiting = [...this.#failed.sort((a, b) => a.number - b.number), ...this.#waiting.slice(this.#next)]
      this.#failed = []
      this.#next = 0
      this.#firstFailed = Infinity
      this.#countFailure(this.#waiting[0]?.failure)
    }
    for (; this.#next < this.#waiting.length; this.#next++) {
      const call = this.#waiting[this.#next]
      const { series, setsUp = false } = call.plan
      if (series?.error !== undefined) this.#reject(call, series.error)
      if (call.isSettled) continue
      const isPrepared = this.route.node !== undefined && (!setsUp || this.#layout !== undefined)
      if (!isPrepared && this.#running.length === 0) untraced(() => void this.#prepare(setsUp))
      if (!isPrepared || !this.#hasRoomFor(call.plan)) break
      this.#start(call)
    }
    if (this.#running.length === 0 && !this.#isPreparing) this.#failures = 0
    if (this.#next <= this.#waiting.length / 2) return
    this.#waiting = this.#waiting.slice(this.#next)
    this.#next = 0
  }

  #hasRoomFor(plan: CallPlan<unknown>): boolean {
    const { kind, subjects } = plan
    // Requests that a Cluster redirects can overtake each other.
    if (this.#running.length >= (this.route.node!.isCluster ? 1 : RUNNING_MAX)) return false
    if (kind === 'write' && this.#running.length > this.#changes.size) return false
    if (this.#changes.size === 0) return true
    if (this.#changes.has(ALL) || (!isChange(plan) && this.#barriers.size > 0)) return false
    return subjects !== undefined && !subjects.some(subject => this.#changes.has(subject))
  }

  /** Makes one attempt to reach the primary and to set the queue up. */
  async #prepare(setsUp: boolean): Promise<void> {
    const { route } = this
    const { signal } = this.#closed
    let isReached = false
    this.#isPreparing = true
    try {
      if (this.#failures > 0) await pause(doubledMs(this.#failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
      await route.find()
      isReached = true
      if (setsUp) this.#layout ??= await route.sendByClient(this.setUp)
    } catch (thrown) {
      const error = asError(thrown)
      const isTransient = route.isTransient(error)
      if (!isTransient || route.endsWait(error)) {
        for (const call of this.#unsettled()) if (!isReached || call.plan.setsUp) this.#reject(call, error)
      } else if (!signal.aborted) this.#countFailure(error)
      if (isTransient) route.leave(error)
    }
    this.#isPreparing = false
    this.#advance()
  }

  #start(call: Call): void {
    const { plan } = call
    assert(this.#failed.length === 0, 'no call overtakes a call that will run again')
    call.slot = this.#running.push(call) - 1
    if (isChange(plan)) {
      assert(!this.#changes.has(subjectOf(plan)), 'a subject has one running change')
      this.#changes.set(subjectOf(plan), call)
      this.#barriers.add(call)
    }
    call.layout = this.#layout!
    plan.run(call).then(
      answer => this.#answered(call, answer),
      error => this.#unanswered(call, asError(error)),
    )
  }

  #answered(call: Call, answer: unknown): void {
    const hasOvertaken = call.number > this.#firstFailed
    if (hasOvertaken && call.plan.kind === 'add') this.#rejectOvertakenBy(call)
    // A read, or a change that found nothing to do, has yet to see the effect of the earlier call.
    if (hasOvertaken && (call.plan.kind === 'read' || answer === false)) this.#failed.push(call)
    else {
      if (call.plan.kind !== 'check') this.#countAnswer()
      if (this.#settle(call)) call.resolve(answer as never)
    }
    this.#ended(call)
  }

  /** The server has refused these jobs for the moment and has taken a later one, so they cannot be added in order. */
  #rejectOvertakenBy(add: Call): void {
    for (const call of this.#failed) {
      const isRefused = call.plan.kind === 'add' && !call.hasLostWrite && !call.hasMissedQueue
      if (isRefused && call.number < add.number) this.#reject(call, call.failure!)
    }
  }

  #unanswered(call: Call, error: Error): void {
    if (this.route.isTransient(error)) this.route.leave(error)
    // An operator may yet change the policy under which an option was refused.
    if (error instanceof UsageError) this.#layout = undefined
    if (this.#mayRepeat(call, error)) {
      call.failure = error
      call.hasMissedQueue = needsSetUp(call, error)
      if (call.hasMissedQueue) this.#layout = undefined
      this.#firstFailed = Math.min(this.#firstFailed, call.number)
      this.#failed.push(call)
    } else this.#reject(call, error)
    this.#ended(call)
  }

  #mayRepeat(call: Call, error: Error): boolean {
    if (call.isSettled) return false
    if (needsSetUp(call, error)) return call.plan.setsUp === true && !call.hasMissedQueue
    return this.route.isTransient(error) && !this.route.limits.endsCall(error)
  }

  #ended(call: Call): void {
    const last = this.#running.pop()!
    if (last !== call) this.#running[(last.slot = call.slot)] = last
    if (isChange(call.plan)) {
      this.#changes.delete(subjectOf(call.plan))
      this.#barriers.delete(call)
    }
    this.#advance()
  }

  #countAnswer(): void {
    this.#failures = 0
    this.#answeredMs = performance.now()
    this.route.answered()
  }

  #countFailure(error: Error | undefined): void {
    this.#failures++
    this.#changed.ring()
    if (error === undefined || error.message === CLOSED || isMissingQueue(error) || isRedirection(error)) return
    // A listener may make a call.
    queueMicrotask(() => this.onError(error))
  }

  /** Time spent behind calls that are being answered does not count, so that a long addMany() can finish. */
  readonly #expire = (): void => {
    const nowMs = performance.now()
    let nextMs = Infinity
    for (const call of this.#unsettled()) {
      const leftMs = Math.max(call.madeMs, this.#answeredMs) + this.route.limits.timeoutMs - nowMs
      // ioredis times each request of a running call.
      if (leftMs <= 0 && this.#running[call.slot] !== call) this.#reject(call, new Error(TIMED_OUT))
      else nextMs = Math.min(nextMs, Math.max(leftMs, RETRY_FIRST_MS))
    }
    this.#waiting = this.#waiting.slice(this.#next).filter(call => !call.isSettled)
    this.#next = 0
    this.#timer = nextMs < Infinity ? setTimeout(this.#expire, nextMs).unref() : undefined
  }

  #unsettled(): Call[] {
    return [...this.#failed, ...this.#running, ...this.#waiting.slice(this.#next)].filter(call => !call.isSettled)
  }

  #reject(call: Call, error: Error): void {
    if (!this.#settle(call)) return
    if (call.plan.series !== undefined) call.plan.series.error ??= error
    call.reject(error)
  }

  /** False if the call was settled before. */
  #settle(call: Call): boolean {
    if (call.isSettled) return false
    call.isSettled = true
    call.watchers?.forEach(notify => notify())
    if (!call.plan.isDisposable) this.#endWait()
    return true
  }

  #beginWait(): void {
    if (this.#awaited++ === 0 && this.route.isBorrowed) this.#allowQuit = delayQuit(this.route.source, this.#beforeQuit)
  }

  #endWait(): void {
    if (--this.#awaited > 0) return
    this.#allowQuit?.()
    this.#changed.ring()
  }
}
