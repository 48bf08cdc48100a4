// Requests what a pop from a list or a sorted set will read. A pop that has to wait also has the kernel read ahead for
// the next members, so that later pops find their records cached.

import { hashOfRow } from '../storage/cache/page-misses.js'
import type { PageMiss } from '../storage/cache/page-misses.js'
import { Requests } from '../storage/cache/requests.js'
import type { Rows } from '../storage/rows.js'

/** A larger pop reads its pages as a range does. */
const POPPED_MAX = 128
/**
 * The read-ahead window, in reads. The window doubles with each wait, so at most about half of the reads are wasted.
 */
const WINDOW_MIN = 2
const WINDOW_MAX = 32

/** Requests a record that is read after the pop of this member. */
export type RequestRelated = (member: string, requests: Requests) => void

export interface Poppable {
  readonly rows: Rows
  readonly count: number
  /** How many pops in a row one read serves. */
  readonly popsPerRead: number
  /** Requests what removing the members of ranks [from, to) will read, as far as that is known without waiting. */
  requestMembers(from: number, to: number, requests: Requests, related?: RequestRelated): void
}

/**
 * The read-ahead state of each value that has made a pop wait. A packed value's state resets when its key is reopened.
 */
const readers = new WeakMap<Poppable, { window: number; lastMissed: number }>()

/** Suspends the command if its pop needs a cold record, and returns whether the command must return now. */
export function waitsForPop(value: Poppable, count: number, isLast: boolean): boolean {
  const { misses } = value.rows
  return misses.isCold && misses.waitsFor(() => requestPop(value, count, isLast))
}

/** @param isLast whether the pop takes the members of the highest ranks */
export function requestPop(
  value: Poppable,
  count: number,
  isLast: boolean,
  related?: RequestRelated,
): PageMiss | undefined {
  if (count > POPPED_MAX) return undefined
  const request = (skipped: number, members: number, requests: Requests): void => {
    const [from, to] = [skipped, Math.min(skipped + members, value.count)]
    if (from >= to) return
    if (isLast) value.requestMembers(value.count - to, value.count - from, requests, related)
    else value.requestMembers(from, to, requests, related)
  }
  const requests = new Requests(value.rows)
  request(0, count, requests)
  const miss = requests.miss?.at(value)
  if (miss === undefined) return undefined
  const before = readers.get(value)
  const lastMissed = hashOfRow(miss.rows.at(-1)!)
  // The first client that missed this record has read ahead already.
  if (before?.lastMissed === lastMissed) return miss
  const window = before === undefined ? WINDOW_MIN : Math.min(2 * before.window, WINDOW_MAX)
  readers.set(value, { window, lastMissed })
  request(count, window * (related === undefined ? value.popsPerRead : 1), new Requests(value.rows, true))
  return miss
}
