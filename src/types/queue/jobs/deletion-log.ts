// The latest entries that were deleted from a stream by ID, for those who refer to its entries. Trims are not logged,
// since the first ID shows them. The log is in memory only.

import type { StreamId } from '../../../base/stream-id.js'

const KEPT_IDS = 2048

export class DeletionLog {
  /** How many IDs it has ever taken. */
  position = 0
  readonly #ids: StreamId[] = []

  add(id: StreamId): void {
    if (this.#ids.push(id) === 2 * KEPT_IDS) this.#ids.splice(0, KEPT_IDS)
    this.position++
  }

  /** Undefined if the log no longer reaches back to that position. */
  since(position: number): StreamId[] | undefined {
    const start = this.#ids.length - (this.position - position)
    return start < 0 ? undefined : this.#ids.slice(start)
  }
}
