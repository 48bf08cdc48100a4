// A map for more than the 2^24 entries that a JavaScript Map holds.

const SHARD_ENTRIES = 2 ** 23

export class LargeMap<K, V extends NonNullable<unknown>> {
  readonly #shards = [new Map<K, V>()]
  readonly #shardEntries: number

  constructor(shardEntries = SHARD_ENTRIES) {
    this.#shardEntries = shardEntries
  }

  get(key: K): V | undefined {
    for (const shard of this.#shards) {
      const value = shard.get(key)
      if (value !== undefined) return value
    }
    return undefined
  }

  *keys(): Generator<K, void, undefined> {
    for (const shard of this.#shards) yield* shard.keys()
  }

  *[Symbol.iterator](): Generator<[K, V], void, undefined> {
    for (const shard of this.#shards) yield* shard
  }

  /** @param key must not be in the map */
  add(key: K, value: V): void {
    const last = this.#shards[this.#shards.length - 1]
    if (last.set(key, value).size === this.#shardEntries) this.#shards.push(new Map())
  }
}
