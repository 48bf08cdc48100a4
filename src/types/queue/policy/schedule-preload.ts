// Fetches the fields of many scheduled entries with one wait, and prefetches those that are due next.

import { unlessCorrupt } from '../../../base/errors.js'
import { requestAhead, requestTogether } from '../../stream/preload.js'
import type { Requests } from '../../stream/preload.js'
import type { Item } from './item-tree.js'
import { firstItems, keyAfter } from './schedule.js'
import { dataKeyOf, withinBytes } from './schedule-data.js'
import type { StreamPolicy } from './stream-policy.js'

const AHEAD = { ms: 1000, entries: 512, bytes: 2 << 20 } as const

function request(policy: StreamPolicy, item: Item, requests: Requests): void {
  const key = dataKeyOf(item)
  if (key !== undefined && !policy.scheduleData.isResident(key)) policy.scheduleData.request(key, requests)
}

/** Call before scheduledFields() for each of `items`. @throws PageMiss */
export function requestFields(policy: StreamPolicy, items: readonly Item[]): void {
  requestTogether(policy.schedule.rows, items.length, (i, requests) => request(policy, items[i], requests))
}

/** Brings the fields of the entries that are due soon into the kernel's cache. Call it after a batch was added. */
export function prefetchFields(policy: StreamPolicy, nowMs: number): void {
  const { schedule, schedulePrefetched: from } = policy
  if (!schedule.isPaged || policy.scheduleData.count === 0 || !schedule.rows.misses.isCold) return
  const next = (): Item[] => {
    const count = AHEAD.entries - (from === undefined ? 0 : schedule.rank(from))
    if (count < 0) policy.schedulePrefetched = undefined
    return count > 0
      ? withinBytes(firstItems(schedule.from(from), count, AHEAD.bytes, nowMs + AHEAD.ms), AHEAD.bytes)
      : []
  }
  const items = unlessCorrupt(next, [])
  if (items.length === 0) return
  policy.schedulePrefetched = keyAfter(items.at(-1)!.key)
  requestAhead(schedule.rows, items.length, (i, requests) => request(policy, items[i], requests))
}
