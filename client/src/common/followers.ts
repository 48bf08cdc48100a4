// The listeners of a gateway: how they are called, and how those that are behind catch up.
//
// A follower that is behind waits here for a pull of its own, so it costs no memory for what it has yet to get, and
// delays none that is current. Invariant: a follower is never pulled while its listener is busy.

import { isThenable } from './events.js'

/** For each queue. */
const PULLS_MAX = 64

export interface Follower {
  /** The listener's promise, until it has settled. */
  busy?: Promise<void> | undefined
  isClosed?: boolean
}

interface Host<One> {
  /** Delivers one page, and decides how the follower goes on. A rejection ends the follower. */
  pull(follower: One): Promise<void>
  /** Followers wait only for those of the same queue, so each server should have its own. */
  queueOf(follower: One): string
  onEnded(follower: One): void
  onFailed(follower: One, error: unknown): void
}

export class Followers<One extends Follower> {
  isClosed = false
  readonly #queues = new Map<string, { readonly behind: Set<One>; pulls: number }>()

  constructor(private readonly host: Host<One>) {}

  isOpen(follower: One): boolean {
    return follower.isClosed !== true && !this.isClosed
  }

  close(): void {
    this.isClosed = true
    for (const { behind } of this.#queues.values()) behind.clear()
  }

  end(follower: One): void {
    follower.isClosed = true
    for (const { behind } of this.#queues.values()) behind.delete(follower)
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
    const name = this.host.queueOf(follower)
    const queue = this.#queues.getOrInsertComputed(name, () => ({ behind: new Set(), pulls: 0 }))
    queue.behind.add(follower)
    if (queue.pulls < PULLS_MAX) void this.#pullInTurns(name)
  }

  /** A follower that is still behind after one page queues again, so a deep backlog starves nobody. */
  async #pullInTurns(name: string): Promise<void> {
    const queue = this.#queues.get(name)!
    queue.pulls++
    for (const follower of queue.behind) {
      queue.behind.delete(follower)
      // A cluster's slot map may have arrived or changed since the follower was queued.
      if (this.host.queueOf(follower) !== name) this.pullLater(follower)
      else await this.host.pull(follower).catch(error => this.fail(follower, error))
    }
    if (--queue.pulls === 0) this.#queues.delete(name)
  }
}
