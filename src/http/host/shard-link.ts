// A supervisor's link to one shard of its host, across the restarts of that shard's process.

import type { Health } from '../api.js'
import { HttpError } from '../http-error.js'
import type { Call, Calls, FromWorker, Input, Output, ToWorker } from '../messages.js'
import { MainThread } from '../worker/main-thread.js'

/** What a node reports whenever its place in the cluster may have changed. */
export interface ShardPlace {
  readonly kind: 'place'
  /** Unknown until the shard has started once. */
  readonly nodeId?: string
  readonly isPrimary: boolean
  readonly ranges: readonly { readonly from: number; readonly to: number }[]
}

/** The client of a request, and the request's deadline. */
export type Caller = Pick<Call, 'peer' | 'deadlineMs'>

const DOWN: Health = { state: 'down', message: 'The shard is not running.' }

export class ShardLink {
  /** The result of the last probe. */
  health: Health = DOWN
  /** Kept while the shard is down, so that requests for its keys get the right error. */
  place: Omit<ShardPlace, 'kind'> = { isPrimary: false, ranges: [] }
  restarts = 0
  readonly #send: (message: FromWorker) => void
  /** Undefined until the process takes calls. */
  #shard: MainThread | undefined

  constructor(
    readonly index: number,
    send: (message: FromWorker) => void,
  ) {
    this.#send = send
  }

  get isUp(): boolean {
    return this.#shard !== undefined
  }

  owns(slot: number): boolean {
    return this.place.ranges.some(({ from, to }) => from <= slot && slot <= to)
  }

  receive(message: ToWorker | ShardPlace): void {
    if (message.kind === 'place') return void (this.place = message)
    this.#shard ??= new MainThread(this.#send)
    if (message.kind === 'health') this.health = message.health
    this.#shard.receive(message)
  }

  /** The shard's process has ended. */
  closed(): void {
    this.#shard?.abort({ code: 'unavailable', message: `Shard ${this.index} ended before it answered.` })
    this.#shard = undefined
    this.health = DOWN
    this.restarts++
  }

  /** Updates `health`, even if the shard is too busy to answer. */
  async probe(): Promise<void> {
    const shard = this.#shard
    const health = await shard?.health()
    if (health !== undefined && shard === this.#shard) this.health = health
  }

  /** Rejects with HttpError. */
  async call<Route extends keyof Calls>(route: Route, caller: Caller, input: Input<Route>): Promise<Output<Route>> {
    if (this.#shard === undefined) throw new HttpError('unavailable', `Shard ${this.index} is not running.`)
    return this.#shard.call(route, caller.peer, input, caller.deadlineMs)
  }
}
