// How far the times of a stream's jobs depart from the order of their keys. A search for a range of times widens the
// range by that much, so it needs no index and stays exact after a step of the clock.

import type { StreamId } from '../../../base/stream-id.js'
import { timeOf } from '../policy/aging.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { TIME_MS_MAX } from '../policy/timer-index.js'

/** Times that ascend with a sequence number, except where the clock was set back. The fields name counters. */
export interface TimeSeries {
  readonly last: string
  readonly lastMs: string
  /** The number at the latest step back, and the sum of the steps. */
  readonly step: string
  readonly stepsMs: string
}

function seriesNamed(name: string): TimeSeries {
  return { last: name, lastMs: `${name}-ms`, step: `${name}-step`, stepsMs: `${name}-steps-ms` }
}

/** The ends of jobs by completion number. Its last number is also how far the indexes by outcome are complete. */
export const ENDS = seriesNamed('job-indexed')
/** The adds of delayed jobs by the sequence number of their tokens. */
export const DELAYED_ADDS = seriesNamed('job-delayed')

/** The most by which the time in an entry ID precedes or follows its job's add, for the IDs after SINCE. */
export const ENTRY_SKEW = { EARLY: 'job-early-ms', LATE: 'job-late-ms', SINCE: 'job-skew-since' } as const

export const TIME_COUNTERS: readonly string[] = [ENDS, DELAYED_ADDS, ENTRY_SKEW].flatMap(Object.values)

/** Ignores a number that the series has passed. */
export function extendSeries(policy: PolicyRecord, series: TimeSeries, number: number, atMs: number): void {
  if (number <= policy.counter(series.last)) return
  const backMs = policy.counter(series.lastMs) - atMs
  policy.setCounter(series.last, number)
  if (backMs !== 0) policy.setCounter(series.lastMs, atMs)
  if (backMs <= 0) return
  policy.setCounter(series.step, number)
  policy.setCounter(series.stepsMs, Math.min(policy.counter(series.stepsMs) + backMs, TIME_MS_MAX))
}

/** From the number `first` on, no time is more than this below an earlier one. */
export function disorderMs(policy: PolicyRecord, series: TimeSeries, first: number): number {
  return first >= policy.counter(series.step) ? 0 : policy.counter(series.stepsMs)
}

export function noteEntry(policy: PolicyRecord, id: StreamId, addedMs: number, hasLabels: boolean): void {
  const entryMs = Math.min(timeOf(id), TIME_MS_MAX)
  if (hasLabels && entryMs >= addedMs && policy.counter(ENTRY_SKEW.SINCE) === 0)
    policy.setCounter(ENTRY_SKEW.SINCE, entryMs)
  if (entryMs === addedMs) return
  const name = entryMs < addedMs ? ENTRY_SKEW.EARLY : ENTRY_SKEW.LATE
  if (Math.abs(entryMs - addedMs) > policy.counter(name)) policy.setCounter(name, Math.abs(entryMs - addedMs))
}

/** False for an entry whose record format version 13 may have written. */
export function isSkewKnown(policy: PolicyRecord, id: StreamId): boolean {
  return timeOf(id) > (policy.counter(ENTRY_SKEW.SINCE) || Infinity)
}

/** Whether every job from this entry on was added at the time in its entry ID. */
export function idsTellAdds(policy: PolicyRecord, id: StreamId): boolean {
  return policy.counter(ENTRY_SKEW.EARLY) + policy.counter(ENTRY_SKEW.LATE) === 0 && isSkewKnown(policy, id)
}

/** A rank in [low, high] whose predecessor fails `test` and that passes it, as far as the two are in [low, high). */
export function boundary(low: number, high: number, test: (rank: number) => boolean): number {
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (test(middle)) high = middle
    else low = middle + 1
  }
  return low
}
