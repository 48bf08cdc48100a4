// How often a materializer has failed at one place in the log. Each kind of failure has its own count and limit, so
// that waiting for a shard does not use up the retries for the broken connection that ends a failover.

/** A cluster's refusals come at once, whereas ioredis waits for a broken connection before it fails a command. */
const DEFAULT_RETRIES = { shardDown: 600, other: 20 }
const SHARD_DOWN = /NOREPLICAS|CLUSTERDOWN|UNCONFIRMED|Too many Cluster redirections/

export class RetryCounts {
  readonly #retriesMax: number | undefined
  readonly #failures = { shardDown: 0, other: 0 }
  #position = -1

  /** @param retriesMax for each kind */
  constructor(retriesMax: number | undefined) {
    this.#retriesMax = retriesMax
  }

  /** Counts a failure, and says whether to try again. @param position the last offset that is whole */
  allows(error: unknown, position = -1): boolean {
    if (position > this.#position) this.reset()
    this.#position = Math.max(this.#position, position)
    const kind = SHARD_DOWN.test(String(error)) ? 'shardDown' : 'other'
    return ++this.#failures[kind] <= (this.#retriesMax ?? DEFAULT_RETRIES[kind])
  }

  /** A step succeeded. */
  reset(): void {
    this.#failures.shardDown = this.#failures.other = 0
    this.#position = -1
  }
}
