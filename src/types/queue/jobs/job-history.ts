// The totals of a queue's successes, failed attempts and deaths. The first event of each minute stores the totals so
// far, and a minute's counts are the difference to the next such item.

import { unlessCorrupt } from '../../../base/errors.js'
import { getU48 } from '../../../storage/row.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf, NUMBER_BYTES, numberKey } from '../scheduler/keys.js'
import { JOB_TREE } from './job-indexes.js'
import { boundary } from './job-times.js'

export const TOTAL = { SUCCEEDED: 'job-succeeded', FAILED: 'job-failed', DIED: 'job-died' } as const
const TOTALS = Object.values(TOTAL)
const MINUTE = 'job-minute'
export const HISTORY_COUNTERS = [...TOTALS, MINUTE]
export const HISTORY_ITEM_BYTES = HISTORY_COUNTERS.length * NUMBER_BYTES

const MINUTE_MS = 60_000
const DAY_MINUTES = 1440
/** A step of the clock can repeat minutes. */
const ITEMS_MAX = DAY_MINUTES + 120

export function countEvent(policy: PolicyRecord, total: (typeof TOTALS)[number], atMs: number): void {
  const minute = Math.floor(atMs / MINUTE_MS)
  // A corrupt history must not keep a job from ending.
  if (minute !== policy.counter(MINUTE)) unlessCorrupt(() => beginMinute(policy, minute), undefined)
  policy.count(total)
}

function beginMinute(policy: PolicyRecord, minute: number): void {
  const tree = policy.tree(JOB_TREE.HISTORY)
  const totals = TOTALS.map(name => policy.counter(name))
  policy.setCounter(MINUTE, minute)
  tree.set(keyOf(numberKey(totals.reduce((sum, n) => sum + n))), [minute, ...totals].map(numberKey).join(''))
  tree.dropFirst(tree.count - ITEMS_MAX)
}

/** The failed attempts after the minute that had the last success, and those from its start on. @throws PageMiss */
export function failuresSinceLastSuccess(policy: PolicyRecord): [least: number, most: number] {
  const [succeeded, failed] = [policy.counter(TOTAL.SUCCEEDED), policy.counter(TOTAL.FAILED)]
  if (succeeded === 0) return [failed, failed]
  const tree = policy.tree(JOB_TREE.HISTORY)
  const totalAt = (rank: number, i: number): number => getU48(tree.at(rank)!.value, (i + 1) * NUMBER_BYTES)
  const after = boundary(0, tree.count, rank => totalAt(rank, 0) === succeeded)
  return [after === tree.count ? 0 : failed - totalAt(after, 1), after === 0 ? failed : failed - totalAt(after - 1, 1)]
}

/** The jobs that have succeeded and died in the minutes that began at `sinceMs` or later. @throws PageMiss */
export function endingsSince(policy: PolicyRecord, sinceMs: number): [succeeded: number, died: number] {
  const tree = policy.tree(JOB_TREE.HISTORY)
  const numberAt = (rank: number, i: number): number => getU48(tree.at(rank)!.value, i * NUMBER_BYTES)
  if (policy.counter(MINUTE) * MINUTE_MS < sinceMs) return [0, 0]
  const first = boundary(0, tree.count, rank => numberAt(rank, 0) * MINUTE_MS >= sinceMs)
  if (first === tree.count) return [0, 0]
  return [policy.counter(TOTAL.SUCCEEDED) - numberAt(first, 1), policy.counter(TOTAL.DIED) - numberAt(first, 3)]
}

/** For each minute of the last day with an event, ascending: its start in Unix ms, and the counts of TOTAL. */
export function historyOf(policy: PolicyRecord, nowMs: number): number[][] {
  const items = Array.from(policy.tree(JOB_TREE.HISTORY).from(), ({ value }) => value)
  const totalAt = (item: number, i: number): number =>
    item === items.length ? policy.counter(TOTALS[i]) : getU48(items[item], (i + 1) * NUMBER_BYTES)
  const minutes = new Map<number, number[]>()
  for (const [item, value] of items.entries()) {
    const startMs = getU48(value, 0) * MINUTE_MS
    if (startMs > nowMs || startMs <= nowMs - DAY_MINUTES * MINUTE_MS) continue
    const counts = TOTALS.map((_, i) => (minutes.get(startMs)?.[i] ?? 0) + totalAt(item + 1, i) - totalAt(item, i))
    minutes.set(startMs, counts)
  }
  return Array.from(minutes, ([startMs, counts]) => [startMs, ...counts]).sort((a, b) => a[0] - b[0])
}
