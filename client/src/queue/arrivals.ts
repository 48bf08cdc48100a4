// Lets the consumers of a queue handle wait for messages.
//
// A subscription begins when a consumer has found the queue empty, and serves all waits of the handle. It ends when the
// consumers are busy, so that the server stops notifying them.
// Invariant: a consumer sleeps only if the subscription was active before its empty fetch was sent, and no
// notification has come since. So a message that arrives just as the consumer turns idle is fetched or notified.

import type { Mutable } from 'millrace-shared/mutable'
import { Bell } from '../common/waiting.js'

type Unsubscribe = () => Promise<void>

/** A subscription ends this long after the last wait. */
const KEPT_MS = 10_000
/** A subscription also ends after this many notifications without a wait, which cost about as much as resubscribing. */
export const UNNEEDED_MAX = 16

export class Arrivals {
  readonly #bell = new Bell()
  /** Changes with every notification and every new subscription. Read it before a fetch, for `wait`. */
  readonly version: number = 0
  #subscribing: Promise<void> | undefined
  /** Defined while the subscription is active. */
  #unsubscribe: Unsubscribe | undefined
  #timer: NodeJS.Timeout | undefined
  #sleepers = 0
  #unneeded = 0

  /** @param subscribe begins to call `wake` for whatever arrives */
  constructor(private readonly subscribe: (wake: () => void) => Promise<Unsubscribe>) {}

  /**
   * After an empty fetch: resolves when another fetch may find something, after `ms`, or at `signal`.
   * @throws as `subscribe` does
   */
  async wait(versionAtFetch: number, ms: number, signal?: AbortSignal): Promise<void> {
    if (signal?.aborted) return
    this.#unneeded = 0
    if (this.#unsubscribe === undefined) {
      return (this.#subscribing ??= this.#begin().finally(() => (this.#subscribing = undefined)))
    }
    if (versionAtFetch !== this.version) return
    this.#sleepers++
    await this.#bell.wait(ms, signal)
    // If the version has changed, a notification has already reset `#sleepers`.
    if (versionAtFetch === this.version) this.#sleepers--
    this.#timer?.refresh()
  }

  async #begin(this: Mutable<Arrivals>): Promise<void> {
    this.#unsubscribe = await this.subscribe(() => this.#hear())
    this.version++
    this.#timer = setTimeout(() => (this.#sleepers > 0 ? this.#timer?.refresh() : this.#end()), KEPT_MS).unref()
  }

  #hear(this: Mutable<Arrivals>): void {
    this.version++
    if (this.#sleepers > 0) {
      this.#sleepers = 0
      this.#bell.ring()
    } else if (++this.#unneeded >= UNNEEDED_MAX) this.#end()
  }

  #end(): void {
    clearTimeout(this.#timer)
    void this.#unsubscribe?.().catch(() => undefined)
    this.#timer = this.#unsubscribe = undefined
  }
}
