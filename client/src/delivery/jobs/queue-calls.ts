// Runs the calls of a JobQueue in their order, and again after a transient failure, until they are answered or have
// reached a limit of the application.
//
// Invariants: (1) a subject has at most one running write; (2) no write starts while a request of a failed call may
// still take effect.

import assert from 'node:assert'
import { UsageError } from 'millrace-shared/usage-error'
import { isDenial } from '../../common/denials.js'
import { asError } from '../../common/events.js'
import { CLOSED } from '../../common/open-client.js'
import { Bell, doubledMs, pause } from '../../common/waiting.js'
import { WAIT_MS } from '../answers.js'
import { delayQuit } from '../delayed-quit.js'
import { isReplyError } from '../../common/reply-errors.js'
import { ResendQueue } from '../resend-queue.js'
import type { Sender } from '../resend-queue.js'
import { untraced } from '../tracing.js'
import { Call } from './call.js'
import type { CallOwner, CallPlan } from './call.js'
import { OnceTokens } from './once-token.js'
import type { OnceToken } from './once-token.js'
import { TIMED_OUT } from './outage-limits.js'
import { isRedirection } from './queue-route.js'
import type { QueueRoute, Send } from './queue-route.js'
import { isMissingQueue } from './queue-setup.js'
import type { QueueLayout } from './queue-setup.js'

const RUNNING_MAX = 1000
const RETRY_FIRST_MS = 10
const RETRY_MAX_MS = 500
/** How long after the deadline of drain() the calls may take, unless the server is known to be unavailable. */
const LAST_REPLY_MS = 2000

export class QueueCalls implements CallOwner, Sender<Call> {
  readonly key: string
  readonly tokens = new OnceTokens()
  readonly #calls = new ResendQueue<Call>(this)
  /** The subjects of the running writes. */
  readonly #writes = new Set<string | undefined>()
  readonly #sequences = new Set<Promise<unknown>>()
  /** The sequences, and the unsettled calls that are not disposable. */
  #awaited = 0
  /** The failed rounds since the last answer. */
  #failures = 0
  #answeredMs = 0
  /** The numbers of the latest add, and of the call that was answered last. */
  #lastAdd = -1
  #lastAnswered = -1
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
  ) {
    this.key = route.key
  }

  run<Answer>(plan: CallPlan<Answer>): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const { limits } = this.route
      this.#closed.signal.throwIfAborted()
      if (limits.failsFast && this.route.isReconnecting)
        throw new Error('the server is unreachable, and enableOfflineQueue is false')
      const call = new Call(this, plan, resolve, reject)
      this.#calls.push(call)
      if (plan.kind === 'add') this.#lastAdd = call.number
      if (!plan.isDisposable) this.#beginWait()
      if (limits.timeoutMs < Infinity) {
        call.madeMs = performance.now()
        this.#timer ??= setTimeout(this.#expire, limits.timeoutMs).unref()
      }
      this.#advance()
    })
  }

  /** Runs a `write` under a token of its own. @param requestOf is called for each run, and may refuse it by throwing */
  write<Reply>(requestOf: (token: OnceToken, layout: QueueLayout) => Send<Reply>, subject?: string): Promise<Reply> {
    const token = this.tokens.next()
    const run = async (call: Call): Promise<Reply> => call.write(requestOf(token, call.layout), token)
    return this.run({ kind: 'write', subject, setsUp: true, run })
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

  /** For a queue that another connection has found missing. */
  setUpAgain(): Promise<void> {
    this.#layout = undefined
    return this.run({ kind: 'check', setsUp: true, isDisposable: true, run: () => Promise.resolve() })
  }

  /**
   * Waits for the calls until about `deadlineMs`, and for the adds so far as long as the server answers. Without a
   * deadline, it gives up after WAIT_MS without an answer.
   */
  async drain(deadlineMs: number): Promise<void> {
    const [startMs, lastAdd] = [performance.now(), this.#lastAdd]
    while (this.#awaited > 0) {
      const aliveMs = this.#lastAnswered < lastAdd ? Math.max(deadlineMs, this.#answeredMs) : deadlineMs
      const limitMs = this.#failures > 1 ? deadlineMs : aliveMs + LAST_REPLY_MS
      const endMs = deadlineMs < Infinity ? limitMs : Math.max(startMs, this.#answeredMs) + WAIT_MS
      if (performance.now() >= endMs) return
      await this.#changed.wait(endMs - performance.now())
    }
  }

  /** The quit() of the application's client waits for the calls that were made before it, while they are answered. */
  readonly #beforeQuit = (): Promise<unknown>[] => {
    const earlier = this.#calls.unsettled().filter(({ plan }) => !plan.isDisposable)
    const settled = earlier.map(call => new Promise<void>(resolve => (call.watchers ??= []).push(resolve)))
    return [Promise.race([Promise.allSettled([...settled, ...this.#sequences]), this.drain(Infinity)])]
  }

  /** Rejects all calls, also later ones. */
  close(error: Error): void {
    this.#closed.abort(error)
    clearTimeout(this.#timer)
    for (const call of this.#calls.unsettled()) this.reject(call, error)
    this.route.close()
  }

  writeFailed(call: Call, error: Error): void {
    if (this.#mayRepeat(call, error)) this.#calls.willResend(call)
  }

  idle(resent: Call | undefined): void {
    if (resent !== undefined) this.#countFailure(resent.failure)
  }

  mayStart({ plan }: Call): boolean {
    const { kind, setsUp = false } = plan
    const revokes = kind !== 'read' && this.tokens.hasStray
    const isPrepared = this.route.node !== undefined && (!setsUp || this.#layout !== undefined) && !revokes
    if (!isPrepared && this.#calls.running === 0) untraced(() => void this.#prepare(setsUp, revokes))
    return isPrepared && this.#hasRoomFor(plan)
  }

  start(call: Call): void {
    const { plan } = call
    if (plan.kind === 'write') {
      assert(!this.#writes.has(plan.subject), 'a subject has one running write')
      this.#writes.add(plan.subject)
    }
    call.layout = this.#layout!
    plan.run(call).then(
      answer => this.#answered(call, answer),
      error => this.#unanswered(call, asError(error)),
    )
  }

  reject(call: Call, error: Error): void {
    if (!this.#settle(call, false)) return
    if (call.series !== undefined) call.series.error ??= error
    call.reject(error)
  }

  #advance(): void {
    if (this.#isPreparing) return
    this.#calls.advance()
    if (this.#calls.running === 0 && !this.#isPreparing) this.#failures = 0
  }

  #hasRoomFor({ kind, subject }: CallPlan<unknown>): boolean {
    // Requests that a Cluster redirects can overtake each other.
    if (this.#calls.running >= (this.route.node!.isCluster ? 1 : RUNNING_MAX)) return false
    if (kind === 'write' && this.#calls.running > this.#writes.size) return false
    if (this.#writes.size === 0) return true
    return kind === 'write' && subject !== undefined && !this.#writes.has(subject) && !this.#writes.has(undefined)
  }

  /** Makes one attempt to reach the primary, to revoke stray tokens and to set the queue up. */
  async #prepare(setsUp: boolean, revokes: boolean): Promise<void> {
    const { route } = this
    const { signal } = this.#closed
    let isReached = false
    this.#isPreparing = true
    try {
      if (this.#failures > 0) await pause(doubledMs(this.#failures, RETRY_FIRST_MS, RETRY_MAX_MS), signal)
      await route.find()
      if (revokes) await this.#revoke()
      isReached = true
      if (setsUp) this.#layout ??= await route.sendByClient(this.setUp)
    } catch (thrown) {
      const error = asError(thrown)
      const isTransient = route.isTransient(error)
      if (!isTransient || route.endsWait(error)) {
        for (const call of this.#calls.unsettled()) if (!isReached || call.plan.setsUp) this.reject(call, error)
      } else if (!signal.aborted) this.#countFailure(error)
      if (isTransient) route.leave(error)
    }
    this.#isPreparing = false
    this.#advance()
  }

  /** A server that cannot revoke the tokens holds up no call. */
  async #revoke(): Promise<void> {
    const { route, tokens } = this
    const { stray } = tokens
    await route
      .send(node => node.textWithKey('XJOBREVOKE', route.key, stray))
      .catch((error: Error) => {
        if (!isReplyError(error) || (route.isTransient(error) && !route.limits.endsCall(error))) throw error
        if (isDenial(error)) this.onError(error)
      })
    tokens.revoked(stray.length)
  }

  #answered(call: Call, answer: unknown): void {
    const hasOvertaken = this.#calls.hasOvertaken(call)
    if (hasOvertaken && call.plan.kind === 'add') this.#rejectOvertakenBy(call)
    // A read has yet to see the effect of the earlier call.
    const mustRepeat = hasOvertaken && call.plan.kind === 'read'
    if (!mustRepeat) {
      if (call.plan.kind !== 'check') this.#countAnswer(call)
      if (this.#settle(call, true)) call.resolve(answer as never)
    }
    this.#ended(call, mustRepeat)
  }

  /** The server has refused these jobs for the moment and has taken a later one, so they cannot be added in order. */
  #rejectOvertakenBy(add: Call): void {
    for (const call of this.#calls.failed) {
      const isRefused = call.plan.kind === 'add' && !call.hasLostWrite && !call.hasMissedQueue
      if (isRefused && call.number < add.number) this.reject(call, call.failure!)
    }
  }

  #unanswered(call: Call, error: Error): void {
    if (this.route.isTransient(error)) this.route.leave(error)
    // An operator may yet change the policy under which an option was refused.
    if (error instanceof UsageError) this.#layout = undefined
    const mustRepeat = this.#mayRepeat(call, error)
    if (mustRepeat) {
      call.failure = error
      call.hasMissedQueue = isMissingQueue(error)
      if (call.hasMissedQueue) this.#layout = undefined
    } else this.reject(call, error)
    this.#ended(call, mustRepeat)
  }

  #mayRepeat(call: Call, error: Error): boolean {
    if (call.isSettled) return false
    if (isMissingQueue(error)) return call.plan.setsUp === true && !call.hasMissedQueue
    return this.route.isTransient(error) && !this.route.limits.endsCall(error)
  }

  #ended(call: Call, mustRepeat: boolean): void {
    this.#calls.ended(call, mustRepeat)
    if (call.plan.kind === 'write') this.#writes.delete(call.plan.subject)
    this.#advance()
  }

  #countAnswer({ number }: Call): void {
    this.#failures = 0
    this.#answeredMs = performance.now()
    this.#lastAnswered = number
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
    for (const call of this.#calls.unsettled()) {
      const leftMs = Math.max(call.madeMs, this.#answeredMs) + this.route.limits.timeoutMs - nowMs
      // ioredis times each request of a running call.
      if (leftMs <= 0 && !this.#calls.isRunning(call)) this.reject(call, new Error(TIMED_OUT))
      else nextMs = Math.min(nextMs, Math.max(leftMs, RETRY_FIRST_MS))
    }
    this.#calls.dropSettled()
    this.#timer = nextMs < Infinity ? setTimeout(this.#expire, nextMs).unref() : undefined
  }

  /** False if the call was settled before. */
  #settle(call: Call, isAnswered: boolean): boolean {
    if (call.isSettled) return false
    call.isSettled = true
    call.releaseToken(isAnswered)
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
