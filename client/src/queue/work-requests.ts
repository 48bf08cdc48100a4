// Sends the confirms and the fetches of one work loop, so that pending confirms travel with the next fetch.
//
// Invariants: (1) one request is under way at a time; (2) a fetch is sent with or after every confirm that was asked
// for before it, so the loop may count those handlers as free; (3) a confirm never waits for a fetch to be asked for.
// A fetch that has been asked for may wait for its pace, and the confirms then wait with it.

import { afterMicrotasks } from '../common/waiting.js'
import type { FetchPace } from './fetch-pace.js'
import type { FetchedBatch } from './prefetcher.js'
import type { Receipt, SettleOutcome } from './queue-backend.js'
import { isTransient } from './queue-errors.js'

export interface WorkServer {
  confirm(receipts: readonly Receipt[]): Promise<SettleOutcome[]>
  /** The result has no `confirmed` if the receipts must be sent again alone. */
  fetch(count: number, confirms: readonly Receipt[]): Promise<FetchedBatch>
}

interface Pending<Request, Result> {
  readonly request: Request
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

type PendingConfirm = Pending<Receipt, SettleOutcome>
type PendingFetch = Pending<() => number, FetchedBatch>

export class WorkRequests {
  readonly #confirms: PendingConfirm[] = []
  #fetch: PendingFetch | undefined
  #isSending = false

  constructor(
    private readonly server: WorkServer,
    private readonly confirmsMax: number,
    private readonly pace: FetchPace | undefined,
  ) {}

  confirm(request: Receipt): Promise<SettleOutcome> {
    return new Promise((resolve, reject) => {
      this.#confirms.push({ request, resolve, reject })
      void this.#sendAll()
    })
  }

  /** Calls must not overlap. @param count called when the request is sent */
  fetch(count: () => number): Promise<FetchedBatch> {
    return new Promise((resolve, reject) => {
      this.#fetch = { request: count, resolve, reject }
      void this.#sendAll()
    })
  }

  async #sendAll(): Promise<void> {
    if (this.#isSending) return
    this.#isSending = true
    while (this.#confirms.length > 0 || this.#fetch !== undefined) {
      // Meanwhile the loop can request its fetch, and quick handlers their confirms.
      await afterMicrotasks()
      if (this.#fetch !== undefined && this.pace?.isBusy) await this.pace.pause()
      const confirms = this.#confirms.splice(0, this.confirmsMax)
      if (this.#fetch === undefined || this.#confirms.length > 0) await this.#sendConfirms(confirms)
      else await this.#sendFetch(this.#fetch, confirms)
    }
    this.#isSending = false
  }

  async #sendConfirms(confirms: readonly PendingConfirm[]): Promise<void> {
    try {
      const outcomes = await this.server.confirm(confirms.map(({ request }) => request))
      confirms.forEach(({ resolve }, i) => resolve(outcomes[i]))
    } catch (error) {
      for (const { reject } of confirms) reject(error)
    }
  }

  async #sendFetch(fetch: PendingFetch, confirms: readonly PendingConfirm[]): Promise<void> {
    this.#fetch = undefined
    try {
      const receipts = confirms.map(({ request }) => request)
      const count = fetch.request()
      const batch = await this.server.fetch(count, receipts)
      this.pace?.fetched(count, batch.deliveries)
      const { confirmed } = batch
      if (confirmed !== undefined) confirms.forEach(({ resolve }, i) => resolve(confirmed[i]))
      else if (confirms.length > 0) await this.#sendConfirms(confirms)
      fetch.resolve(batch)
    } catch (error) {
      for (const { reject } of confirms) reject(error)
      // A permanent failure ends the loop only if the fetch caused it, and not a confirm. So the fetch is retried
      // alone.
      if (confirms.length > 0 && !isTransient(error)) this.#fetch = fetch
      else fetch.reject(error)
    }
  }
}
