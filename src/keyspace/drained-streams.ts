// The paged streams that have lately become short, and are packed again if they still are after a while. It is only a
// hint: a stream that is forgotten here is noted again at its next trim.

/** A stream that fills and drains all the time changes its form at most so often. */
const DELAY_MS = 5000
const BYTES_MAX = 4 << 20
const ITEM_BYTES = 100

export interface DrainedStream {
  readonly database: number
  readonly key: string
  readonly dueMs: number
}

export class DrainedStreams {
  /** Oldest first. */
  readonly #streams = new Map<string, DrainedStream>()
  #bytes = 0

  note(database: number, key: string, nowMs: number): void {
    const name = `${database} ${key}`
    if (this.#bytes > BYTES_MAX || this.#streams.has(name)) return
    this.#streams.set(name, { database, key, dueMs: nowMs + DELAY_MS })
    this.#bytes += ITEM_BYTES + 2 * key.length
  }

  hasDue(nowMs: number): boolean {
    const [first] = this.#streams.values()
    // One that is too far ahead was noted before the clock went back.
    return first !== undefined && (first.dueMs <= nowMs || first.dueMs > nowMs + DELAY_MS)
  }

  /** Takes them out, as they are asked for. */
  *due(nowMs: number): Generator<DrainedStream, void, undefined> {
    for (const [name, stream] of this.#streams) {
      if (stream.dueMs > nowMs && stream.dueMs <= nowMs + DELAY_MS) return
      this.#streams.delete(name)
      this.#bytes -= ITEM_BYTES + 2 * stream.key.length
      yield stream
    }
  }
}
