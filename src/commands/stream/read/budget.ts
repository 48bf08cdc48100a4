// What MAXCOUNT and MAXSIZE leave of a reply of XREAD or XREADGROUP, over all its streams. The size is a soft bound: it
// is looked at before each entry but the first, which always fits.

import { ID_MAX, nextId } from '../../../base/stream-id.js'
import type { StreamId } from '../../../base/stream-id.js'
import { lastIdOf } from '../../../types/stream/entries/entry-run.js'
import type { StreamValue, WireSlice } from '../../../types/stream/stream-api.js'

export class ReadBudget {
  #entriesLeft: number
  #used = 0
  #any = false
  /** Framing of the stream begun last, not counted before its first entry. */
  #headBytes = 0

  constructor(
    entriesMax: number,
    /** Bytes of RESP. */
    readonly bytesMax: number,
  ) {
    this.#entriesLeft = entriesMax
  }

  copy(): ReadBudget {
    const copy = new ReadBudget(this.#entriesLeft, this.bytesMax)
    copy.#used = this.#used
    copy.#any = this.#any
    copy.#headBytes = this.#headBytes
    return copy
  }

  /** Nothing more may be added. */
  get spent(): boolean {
    return this.#entriesLeft <= 0 || (this.#any && this.#used >= this.bytesMax)
  }

  /** What follows belongs to the stream of `key`. */
  begin(key: string, protocol: number): void {
    const pairHead = protocol === 2 ? PAIR_HEAD_BYTES : 0
    this.#headBytes = pairHead + BULK_FRAME_BYTES + String(key.length).length + key.length
  }

  /**
   * What of `slices` may be added; it is added. No more slices are taken than that needs.
   * @param extraBytes of each entry beside its stored form
   */
  fitting(slices: Iterable<WireSlice>, extraBytes = 0): WireSlice[] {
    const added: WireSlice[] = []
    if (this.spent) return added
    for (const slice of slices) {
      const entries = this.#entriesOf(slice, extraBytes)
      this.#add(entries, slice.bytesOf(entries) + entries * extraBytes)
      added.push(slice.head(entries))
      if (this.spent) break
    }
    return added
  }

  /** As fitting(), for at most `count` entries from `start` on. @throws PageMiss, CorruptionError */
  read(stream: StreamValue, start: StreamId, count: number, extraBytes = 0): WireSlice[] {
    const added: WireSlice[] = []
    // Sizes are estimates, so one batch may leave room.
    for (let from: StreamId | undefined = start, left = count; from !== undefined && left > 0 && !this.spent;) {
      const wanted = Math.max(
        stream.countFitting(from, Math.min(left, this.#entriesLeft), this.bytesMax - this.#used),
        1,
      )
      const found = stream.range(from, ID_MAX, wanted).read()
      let taken = 0
      for (const slice of this.fitting(found, extraBytes)) {
        added.push(slice)
        taken += slice.entries
      }
      left -= taken
      from = taken === wanted && left > 0 ? nextId(lastIdOf(added.at(-1)!)) : undefined
    }
    return added
  }

  /** Adds an entry of so many bytes if it may be. */
  takes(bytes: number): boolean {
    if (this.spent) return false
    this.#add(1, bytes)
    return true
  }

  /** Entries at the start of `slice` before each of which, but the first, the bound is not reached. */
  #entriesOf(slice: WireSlice, extraBytes: number): number {
    const before = this.#used + this.#headBytes
    let low = 1
    let high = Math.min(slice.entries, this.#entriesLeft)
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (before + slice.bytesOf(middle - 1) + (middle - 1) * extraBytes < this.bytesMax) low = middle
      else high = middle - 1
    }
    return low
  }

  #add(entries: number, bytes: number): void {
    this.#any = true
    this.#entriesLeft -= entries
    this.#used += this.#headBytes + bytes
    this.#headBytes = 0
  }
}

/** '*2', CR, LF. */
const PAIR_HEAD_BYTES = 4
/** '$', and CR, LF twice. */
const BULK_FRAME_BYTES = 5
