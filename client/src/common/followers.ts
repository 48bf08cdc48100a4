// The listeners of a gateway: how they are called, and how those that are behind catch up.
//
// A follower that is behind waits here for a pull of its own, so it costs no memory for what it has yet to get, and
// delays none that is current. Invariant: a follower is never pulled while its listener is busy.

import { isThenable } from './events.js'

const PULLS_MAX = 64

export interface Follower {
  /** The listener's promise, until it has settled. */
  busy?: Promise<void> | undefined
  isClosed?: boolean
}

interface Host<One> {
  /** Delivers one page, and decides how the follower goes on. A rejection ends the follower. */
  pull(follower: One): Promise<void>
  onEnded(follower: One): void
  onFailed(follower: One, error: unknown): void
}

export class Followers<One extends Follower> {
  isClosed = false
  readonly #behind = new Set<One>()
  #pulls = 0

  constructor(private readonly host: Host<One>) {}

  isOpen(follower: One): boolean {
    return follower.isClosed !== true && !this.isClosed
  }

  close(): void {
    this.isClosed = true
    this.#behind.clear()
  }

  end(follower: One): void {
    follower.isClosed = true
    this.#behind.delete(follower)
    this.host.onEnded(follower)
  }

  /** A bound function takes a fraction of the memory of a closure whose name the build has set. */
  closerOf(follower: One): () => void {
    return this.end.bind(this, follower)
  }

  fail(follower: One, error: unknown): void {
    if (!this.isOpen(follower)) return
    this.end(follower)
    // What the listener throws here must not stop the others' deliveries.
    queueMicrotask(() => this.host.onFailed(follower, error))
  }

  /** The follower is busy while a promise of `listener` is pending, and ends if `listener` throws or rejects. */
  call(follower: One, listener: () => unknown): void {
    if (!this.isOpen(follower)) return
    try {
      const result = listener()
      if (!isThenable(result)) return
      follower.busy = Promise.resolve(result).then(
        () => (follower.busy = undefined),
        error => this.fail(follower, error),
      )
    } catch (error) {
      this.fail(follower, error)
    }
  }

  pullLater(follower: One): void {
    if (!this.isOpen(follower)) return
    if (follower.busy !== undefined) return void follower.busy.then(() => this.pullLater(follower))
    this.#behind.add(follower)
    if (this.#pulls < PULLS_MAX) void this.#pullInTurns()
  }

  /** A follower that is still behind after one page queues again, so a deep backlog starves nobody. */
  async #pullInTurns(): Promise<void> {
    this.#pulls++
    for (const follower of this.#behind) {
      this.#behind.delete(follower)
      await this.host.pull(follower).catch(error => this.fail(follower, error))
    }
    this.#pulls--
  }
}
