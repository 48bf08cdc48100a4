// The pending entries that one run of a group's timer works on.

import { preloadEntries, preloadPending } from '../../../types/stream/preload.js'
import type { Pending } from '../../../types/stream/stream-api.js'
import type { KeyedGroup } from '../../stream/target.js'

export const BATCH_ENTRIES = 256
export const BATCH_BYTES = 4 << 20

/** The first of `rows`, with their pages in memory. */
export function batchOf({ stream, group }: KeyedGroup, rows: Iterable<Pending>): Pending[] {
  const batch: Pending[] = []
  for (const row of rows) if (batch.push(row) === BATCH_ENTRIES) break
  const ids = batch.map(row => row.id)
  preloadPending(group, ids)
  preloadEntries(stream, ids)
  let bytes = 0
  const last = ids.findIndex(id => (bytes += group.entry(id)?.bytesOf(1) ?? 0) > BATCH_BYTES)
  return last < 0 ? batch : batch.slice(0, last + 1)
}
