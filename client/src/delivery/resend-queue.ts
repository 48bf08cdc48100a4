// Starts requests in order, and starts them again after a failure without changing that order. The producers of plain
// streams and the calls of a JobQueue both go through it.
//
// Invariants: (1) requests start in the order in which they were pushed; (2) once a request is known to need a resend,
// none starts until all running ones have ended, and the failed ones then start first.

import assert from 'node:assert'
import type { Mutable } from 'millrace-shared/mutable'
import type { Series } from './add-series.js'

export interface Resendable {
  /** Its place in the order, and its index among the running requests. The queue sets both. */
  number: number
  slot: number
  readonly series?: Series | undefined
  /** A settled request is not started. */
  readonly isSettled?: boolean
}

export interface Sender<Request> {
  /** Nothing is running. @param resent the first request that will now start again, if there is one */
  idle(resent: Request | undefined): void
  mayStart(request: Request): boolean
  /** Must lead to a later call of ended(). */
  start(request: Request): void
  reject(request: Request, error: Error): void
}

export class ResendQueue<Request extends Resendable> {
  /** The requests from `#next` on have not started. */
  #waiting: Request[] = []
  #next = 0
  /** In no order. A Set that changes with every request would burden the garbage collector. */
  readonly #running: Request[] = []
  readonly failed: Request[] = []
  /** The number of the first request that must start again. */
  #firstFailed = Infinity
  readonly pushed: number = 0

  constructor(private readonly sender: Sender<Request>) {}

  get waiting(): number {
    return this.#waiting.length - this.#next
  }

  get running(): number {
    return this.#running.length
  }

  push(this: Mutable<ResendQueue<Request>>, request: Request): void {
    request.number = this.pushed++
    this.#waiting.push(request)
  }

  /** Starts as many requests as the order and the sender allow. */
  advance(): void {
    const { sender } = this
    if (this.#running.length === 0) sender.idle(this.#requeueFailed())
    else if (this.#firstFailed < Infinity) return
    while (this.#next < this.#waiting.length) {
      const request = this.#waiting[this.#next]
      const error = request.series?.error
      if (error !== undefined) sender.reject(request, error)
      else if (request.isSettled !== true) {
        if (!sender.mayStart(request)) break
        assert(this.failed.length === 0, 'no request overtakes one that will start again')
        request.slot = this.#running.push(request) - 1
        sender.start(request)
      }
      this.#next++
    }
    if (this.#next > this.#waiting.length / 2) this.#waiting = this.takeWaiting()
  }

  isRunning(request: Request): boolean {
    return this.#running[request.slot] === request
  }

  /** Whether an earlier request must start again. */
  hasOvertaken({ number }: Request): boolean {
    return number > this.#firstFailed
  }

  /** Holds back the later requests, for a running request that is about to need a resend. */
  willResend({ number }: Request): void {
    this.#firstFailed = Math.min(this.#firstFailed, number)
  }

  ended(request: Request, mustResend: boolean): void {
    assert(this.isRunning(request), 'a request ends once for each start')
    const last = this.#running.pop()!
    if (last !== request) this.#running[(last.slot = request.slot)] = last
    if (!mustResend) return
    this.willResend(request)
    this.failed.push(request)
  }

  /** Removes the requests that would start again. */
  takeFailed(): Request[] {
    this.#firstFailed = Infinity
    return this.failed.splice(0)
  }

  /** Removes the requests that have not started. */
  takeWaiting(): Request[] {
    const waiting = this.#waiting.slice(this.#next)
    this.#waiting = []
    this.#next = 0
    return waiting
  }

  dropSettled(): void {
    this.#waiting = this.takeWaiting().filter(request => !request.isSettled)
  }

  unsettled(): Request[] {
    return [...this.failed, ...this.#running, ...this.#waiting.slice(this.#next)].filter(one => !one.isSettled)
  }

  #requeueFailed(): Request | undefined {
    if (this.#firstFailed === Infinity) return undefined
    const failed = this.takeFailed().sort((a, b) => a.number - b.number)
    this.#waiting = [...failed, ...this.takeWaiting()]
    return failed[0]
  }
}
