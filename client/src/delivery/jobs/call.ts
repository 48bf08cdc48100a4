// One call of a JobQueue, from the application's request until its answer. Its steps run again after a failure.

import type { Redis } from 'ioredis'
import { CLOSED } from '../../common/open-client.js'
import type { Series } from '../add-series.js'
import { isRefusal } from '../error-kinds.js'
import type { Resendable } from '../resend-queue.js'
import type { OnceToken, OnceTokens } from './once-token.js'
import type { QueueRoute, Send } from './queue-route.js'
import type { QueueLayout } from './queue-setup.js'

export interface CallPlan<Answer> {
  /**
   * A `read` or an `add` takes effect with the request that it sends at once. A `write` may take several requests, so
   * later calls wait for it, and it waits for the earlier reads and adds. A `check` sends nothing.
   */
  readonly kind: 'read' | 'add' | 'write' | 'check'
  /** The job ID or schedule name that a `write` is about. Undefined for the whole queue. */
  readonly subject?: string | undefined
  /** The queue is set up first, and again if the call finds it missing. */
  readonly setsUp?: boolean
  /** Closing does not wait for this call. */
  readonly isDisposable?: boolean
  readonly series?: Series | undefined
  run(call: Call): Promise<Answer>
}

export interface CallOwner {
  readonly route: QueueRoute
  readonly tokens: OnceTokens
  writeFailed(call: Call, error: Error): void
}

export class Call implements Resendable {
  number = 0
  slot = 0
  /** Set only under a timeout, by the monotonic clock. */
  madeMs = 0
  /** The reply to a write was lost. The server may or may not have run that write. */
  hasLostWrite = false
  /** Set if the plan has `setsUp`. */
  layout!: QueueLayout
  /** Why the last run has failed. */
  failure: Error | undefined = undefined
  hasMissedQueue = false
  isSettled = false
  /** They are called when it settles. */
  watchers: (() => void)[] | undefined = undefined

  /** The token of a request that was lost, and may yet arrive. */
  #lostToken: OnceToken | undefined = undefined

  constructor(
    private readonly owner: CallOwner,
    readonly plan: CallPlan<unknown>,
    readonly resolve: (answer: never) => void,
    readonly reject: (error: Error) => void,
  ) {}

  get series(): Series | undefined {
    return this.plan.series
  }

  read<Reply>(send: Send<Reply>): Promise<Reply> {
    return this.isSettled ? Promise.reject(new Error(CLOSED)) : this.owner.route.send(send)
  }

  /** @param token the one in the request */
  write<Reply>(send: Send<Reply>, token: OnceToken): Promise<Reply> {
    return this.writeBy(() => this.read(send), token)
  }

  /** As write(), for a request that several calls share. */
  writeBy<Reply>(request: () => Promise<Reply>, token: OnceToken): Promise<Reply> {
    const client = this.owner.route.node?.client as Redis | undefined
    const socket = client?.stream
    return request().then(
      reply => {
        // The application's client resends by itself.
        if (client!.stream !== socket) this.#lose(token)
        return reply
      },
      (error: Error) => {
        if (client !== undefined && (!isRefusal(error) || client.stream !== socket)) this.#lose(token)
        this.owner.writeFailed(this, error)
        throw error
      },
    )
  }

  /** Call when the call settles. */
  releaseToken(isAnswered: boolean): void {
    if (this.#lostToken !== undefined) this.owner.tokens.release(this.#lostToken, isAnswered)
    this.#lostToken = undefined
  }

  #lose(token: OnceToken): void {
    this.hasLostWrite = true
    if (token === this.#lostToken) return
    this.releaseToken(false)
    this.#lostToken = token
    token.holders++
  }
}
