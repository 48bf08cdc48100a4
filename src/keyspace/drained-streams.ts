// The paged streams that have lately become short, and are packed again if they still are after a while. It is only a
// hint: a stream that is forgotten here is noted again at its next trim.

/** A stream that fills and drains all the time changes its form at most so often. */
const DELAY_MS = 5000
const BYTES_MAX = 4 << 20
const ITEM_BYTES = 100

export interface DrainedStream {
  readonly database: number
  readonly key: string
  readonly notedMs: number
}

export class DrainedStreams {
  /** Oldest first. */
  readonly #streams = new Map<string, DrainedStream>()
  #bytes = 0

  note(database: number, key: string, nowMs: number): void {
    const name = `${database} ${key}`
    if (this.#bytes > BYTES_MAX || this.#streams.has(name)) return
    this.#streams.set(name, { database, key, notedMs: nowMs })
    this.#bytes += ITEM_BYTES + 2 * key.length
  }

  /** The oldest, if it is due. */
  firstDue(nowMs: number): DrainedStream | undefined {
    const [first] = this.#streams.values()
    // One that is too far ahead was noted before the clock went back.
    return first !== undefined && Math.abs(first.notedMs - nowMs) >= DELAY_MS ? first : undefined
  }

  remove({ database, key }: DrainedStream): void {
    if (this.#streams.delete(`${database} ${key}`)) this.#bytes -= ITEM_BYTES + 2 * key.length
  }
}
