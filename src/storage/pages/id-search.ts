// The search among the ascending stream IDs of one page. Each probe is a cache miss in a large tree, so it begins where
// the ID would be if all were evenly spread, as they mostly are, and knows the page's span of time without a look at
// its ends. Where IDs are uneven, an exponential search from that guess costs twice the probes of a binary search.

import type { StreamId } from '../../base/stream-id.js'
import { msOf, seqOf } from './stream-id-key.js'

/** Fewer are searched by halves. */
const GUESSED_MIN = 8
const SPAN_MS_MAX = 2 ** 30
/** A search that came to so long a step began far off: the span is looked up anew. */
const STEP_FAR = 8

export abstract class IdSearch {
  // The low half of the first ID's milliseconds, and how many later the last ID was, when they were last looked at.
  // Where a search begins depends on them, its outcome does not. Small integers, which V8 keeps in the object.
  #firstMs = 0
  #spanMs = 0

  abstract readonly count: number
  abstract keyAt(index: number): StreamId
  /** Sign of (the ID at `index`) minus `id`. */
  abstract compareAt(index: number, id: StreamId): number

  /** The first index whose ID is >= `id`; the count when there is none. */
  lowerBound(id: StreamId): number {
    const { count } = this
    if (count === 0) return 0
    const aheadMs = (id.msLo - this.#firstMs) >>> 0
    if (aheadMs < this.#spanMs) return this.#around(placeGuess(0, this.#spanMs, aheadMs, count), id)
    // Deliveries, and readers that follow a stream, come behind the last one.
    if (this.compareAt(count - 1, id) < 0) return count
    return count > GUESSED_MIN ? this.#around(this.#guessByEnds(id), id) : this.#between(0, count, id)
  }

  /** By the milliseconds, or by the sequence numbers when all are of one. */
  #guessByEnds(id: StreamId): number {
    const { count } = this
    const first = this.keyAt(0)
    const last = this.keyAt(count - 1)
    const spanMs = msOf(last) - msOf(first)
    this.#firstMs = first.msLo | 0
    this.#spanMs = spanMs < SPAN_MS_MAX ? spanMs | 0 : 0
    if (spanMs > 0) return placeGuess(msOf(first), msOf(last), msOf(id), count)
    return placeGuess(seqOf(first), seqOf(last), seqOf(id), count)
  }

  /** Goes away from `guess` in growing steps until the ID is passed. */
  #around(guess: number, id: StreamId): number {
    let low = 0
    let high = this.count
    let step = 1
    for (let at = guess; at >= low && at < high; step *= 2) {
      const sign = this.compareAt(at, id)
      if (sign === 0) return at
      if (step === STEP_FAR) this.#spanMs = 0
      if (sign < 0) low = at + 1
      else high = at
      at += sign < 0 ? step : -step
    }
    return this.#between(low, high, id)
  }

  #between(from: number, to: number, id: StreamId): number {
    let low = from
    let high = to
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.compareAt(middle, id) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** A place in [0, count), of ascending numbers from `first` (at 0) to `last` (at count - 1). */
export function placeGuess(first: number, last: number, wanted: number, count: number): number {
  const span = last - first
  const ahead = wanted - first
  if (!(span > 0)) return count >>> 1
  if (ahead <= 0) return 0
  return ahead >= span ? count - 1 : Math.floor((ahead / span) * (count - 1) + 0.5)
}
