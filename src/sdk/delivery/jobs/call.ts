// One call of a JobQueue, from the application's request until its answer. Its steps run again after a failure.

import type { Redis } from 'ioredis'
import { CLOSED } from '../../client/open-client.js'
import type { Series } from '../add-series.js'
import { isRefusal } from '../errors.js'
import type { Resendable } from '../resend-queue.js'
import type { OnceToken, OnceTokens } from './once-token.js'
import type { QueueRoute, Send } from './queue-route.js'
import type { QueueLayout } from './queue-setup.js'

export interface CallPlan<Answer> {
  /**
   * A `read` or an `add` takes effect with the request that it sends at once. A `change` reads before it writes, so
   * later calls wait for it. A `write` is a change without a read, so it also waits for the earlier reads and adds.
   * A `check` sends nothing.
   */
  readonly kind: 'read' | 'add' | 'change' | 'write' | 'check'
  /** The job IDs or schedule names that the call is about. Undefined for all. */
  readonly subjects?: readonly string[]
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
  searches(call: Call): void
}

export class Call implements Resendable {
  number = 0
  slot = 0
  /** Set only under a timeout. All times are by the monotonic clock. */
  madeMs = 0
  /** When the first write was sent whose reply was lost. The server may or may not have run that write. */
  lostWriteMs: number | undefined = undefined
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

  get hasLostWrite(): boolean {
    return this.lostWriteMs !== undefined
  }

  read<Reply>(send: Send<Reply>): Promise<Reply> {
    return this.isSettled ? Promise.reject(new Error(CLOSED)) : this.owner.route.send(send)
  }

  /** @param token the one in the request; none on a server that does not take one */
  write<Reply>(send: Send<Reply>, token?: OnceToken): Promise<Reply> {
    return this.writeBy(() => this.read(send), token)
  }

  /** As write(), for a request that several calls share. */
  writeBy<Reply>(request: () => Promise<Reply>, token?: OnceToken): Promise<Reply> {
    const client = this.owner.route.node?.client as Redis | undefined
    const socket = client?.stream
    const sentMs = performance.now()
    return request().then(
      reply => {
        // The application's client resends by itself.
        if (client!.stream !== socket) this.#lose(sentMs, token)
        return reply
      },
      (error: Error) => {
        if (client !== undefined && (!isRefusal(error) || client.stream !== socket)) this.#lose(sentMs, token)
        this.owner.writeFailed(this, error)
        throw error
      },
    )
  }

  /** Lets the calls about other subjects pass a change that may take long. */
  beginSearch(): void {
    this.owner.searches(this)
  }

  /** Call when the call settles. */
  releaseToken(isAnswered: boolean): void {
    if (this.#lostToken !== undefined) this.owner.tokens.release(this.#lostToken, isAnswered)
    this.#lostToken = undefined
  }

  #lose(sentMs: number, token: OnceToken | undefined): void {
    this.lostWriteMs ??= sentMs
    if (token === undefined || token === this.#lostToken) return
    this.releaseToken(false)
    this.#lostToken = token
    token.holders++
  }
}
