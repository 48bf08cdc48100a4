// The part of the timer index that is only in memory: the timers that were set since the last checkpoint and are due
// soon. Most are cancelled before they fire, so adding and removing a timer must be cheap. The timers are therefore
// kept in coarse buckets, and a bucket is sorted only when it is read.
//
// Invariants: (1) the buckets ascend, and none is empty; (2) a bucket has at most one timer of a target.

import type { Mutable } from 'millrace-shared/mutable'
import { assert } from '../../../base/assert.js'

const BUCKET_MS = 64
/** With these bounds the timers take about 2 MiB at most, and storing them delays a checkpoint by milliseconds. */
export const NEAR_TIMERS_MAX = 4096
export const NEAR_NAME_BYTES_MAX = 256 << 10

export interface TimerTarget {
  readonly streamId: number
  /** The group's object id; 0 for the stream's own timer. */
  readonly groupId: number
  readonly groupName: string
}

export interface Timer extends TimerTarget {
  readonly dueMs: number
}

interface Bucket {
  readonly number: number
  /** Keyed by idOf(). */
  readonly timers: Map<number, Timer>
}

export class NearTimers {
  readonly count: number = 0
  readonly #buckets: Bucket[] = []
  #nameBytes = 0

  get isOverfull(): boolean {
    return this.count > NEAR_TIMERS_MAX || this.#nameBytes > NEAR_NAME_BYTES_MAX
  }

  /** False if the bucket has a timer of this target already. */
  add(this: Mutable<NearTimers>, { streamId, groupId, groupName }: TimerTarget, dueMs: number): boolean {
    const number = bucketOf(dueMs)
    const at = this.#rank(number)
    if (this.#buckets.at(at)?.number !== number) this.#buckets.splice(at, 0, { number, timers: new Map() })
    const { timers } = this.#buckets[at]
    const timer = { dueMs, streamId, groupId, groupName }
    if (timers.has(idOf(timer))) return false
    timers.set(idOf(timer), timer)
    this.count++
    this.#nameBytes += groupName.length
    return true
  }

  has(target: TimerTarget, dueMs: number): boolean {
    return this.#buckets.at(this.#rank(bucketOf(dueMs)))?.timers.get(idOf(target))?.dueMs === dueMs
  }

  delete(this: Mutable<NearTimers>, target: TimerTarget, dueMs: number): boolean {
    const at = this.#rank(bucketOf(dueMs))
    const timers = this.#buckets.at(at)?.timers
    const timer = timers?.get(idOf(target))
    if (timer?.dueMs !== dueMs) return false
    if (timers!.size === 1) this.#buckets.splice(at, 1)
    else timers!.delete(idOf(target))
    this.count--
    this.#nameBytes -= timer.groupName.length
    return true
  }

  /** Up to `max` timers from `fromMs` on, ascending. The list may end at the first timer not due at `nowMs`. */
  first(nowMs: number, max: number, fromMs: number): Timer[] {
    let found: Timer[] = []
    for (let at = this.#rank(bucketOf(fromMs)); at < this.#buckets.length && found.length < max; at++) {
      const timers = [...this.#buckets[at].timers.values()].filter(({ dueMs }) => dueMs >= fromMs)
      found = found.concat(timers.sort(compareTimers))
      if (found.length > 0 && found.at(-1)!.dueMs > nowMs) break
    }
    return found.slice(0, max)
  }

  /** Removes up to `max` timers from the latest buckets, and returns the timers in ascending order. */
  takeLatest(max: number): Timer[] {
    const taken: Timer[] = []
    while (taken.length < max && this.count > 0) {
      for (const timer of this.#buckets.at(-1)!.timers.values()) {
        const wasThere = this.delete(timer, timer.dueMs)
        assert(wasThere, 'a timer is in the bucket of its time')
        if (taken.push(timer) === max) break
      }
    }
    assert(this.count > 0 || this.#buckets.length + this.#nameBytes === 0, 'the counts are those of the buckets')
    return taken.sort(compareTimers)
  }

  /** The number of buckets below `number`. */
  #rank(number: number): number {
    let low = 0
    let high = this.#buckets.length
    // The last bucket is tried first, because most deadlines are the latest so far.
    for (let middle = high - 1; low < high; middle = (low + high) >>> 1) {
      if (this.#buckets[middle].number < number) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** The order of the stored index. */
export function compareTimers(a: Timer, b: Timer): number {
  return a.dueMs - b.dueMs || a.streamId - b.streamId || a.groupId - b.groupId
}

function bucketOf(dueMs: number): number {
  return Math.floor(dueMs / BUCKET_MS)
}

/** A unique key for the target. Packed streams are numbered apart from object ids, so their numbers are negated. */
function idOf({ streamId, groupId }: TimerTarget): number {
  return streamId === 0 ? -groupId : groupId || streamId
}
