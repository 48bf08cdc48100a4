// Deleting a random ID from a large index reads and writes a page of its own. So expiry may leave its items in the ID
// index, where they are harmless because a lookup checks the record. A sweep then deletes many from each page.
//
// Invariant: an item that expiry has left has a location up to STALE_IDS.TO. Few records remain there, so the sweep's
// lookups stay within a few pages.

import { step } from '../../../base/steps.js'
import type { Steps } from '../../../base/steps.js'
import type { PolicyRecord } from '../policy/policy-record.js'
import { keyOf } from '../scheduler/keys.js'
import { JOB_TREE } from './job-indexes.js'
import { decodeJob, PLACE } from './job-record.js'
import type { JobRecord } from './job-record.js'

/** Values in the policy's state. FROM is the sweep's next ID. LAST_PASS is set while no item was left during a pass. */
export const STALE_IDS = { TO: 'job-stale-to', FROM: 'job-sweep-from', LAST_PASS: 'job-sweep-last' } as const

export const SWEEP_BATCH = 4096
/** A page has more items than this, unless the IDs are very long. */
const PAGE_ITEMS = 64
const SCATTERED_PAGES_MIN = 128
/** The sweep runs while the index has this share more items than there are records. */
const STALE_SHARE = 1 / 16

/** Reads index blocks, but no page. @throws PageMiss */
export function areIdsScattered(policy: PolicyRecord, jobs: readonly (JobRecord | undefined)[]): boolean {
  if (jobs.length < SCATTERED_PAGES_MIN) return false
  const ids = policy.tree(JOB_TREE.IDS)
  return new Set(jobs.map(job => job && ids.pageNumberFor(keyOf(job.id)))).size >= SCATTERED_PAGES_MIN
}

/** Other locations would raise the bound above all entries. */
export function mayLeaveId({ location }: JobRecord): boolean {
  return location[0] === PLACE.ENTRY
}

export function leaveId(policy: PolicyRecord, { location }: JobRecord): void {
  if (location > (policy.value(STALE_IDS.TO) ?? '')) policy.setValue(STALE_IDS.TO, location)
  if (policy.value(STALE_IDS.LAST_PASS) !== undefined) policy.setValue(STALE_IDS.LAST_PASS, undefined)
}

/** @throws PageMiss */
export function isStale(policy: PolicyRecord, id: string, location: string): boolean {
  if (location > (policy.value(STALE_IDS.TO) ?? '')) return false
  const bytes = policy.tree(JOB_TREE.ENDED).get(keyOf(location)) ?? policy.tree(JOB_TREE.OPEN).get(keyOf(location))
  const job = bytes && decodeJob(location, bytes)
  return job?.id !== id || job.isDetached
}

export function needsSweep(policy: PolicyRecord, records: number): boolean {
  return policy.value(STALE_IDS.TO) !== undefined && policy.tree(JOB_TREE.IDS).count > records * (1 + STALE_SHARE)
}

/** Ends the running pass and makes a whole one, on this server alone. */
export function* sweepAllIds(policy: PolicyRecord): Steps {
  const hasStale = (): boolean => policy.value(STALE_IDS.TO) !== undefined
  for (let ends = 0; ends < 2 && hasStale(); ends += Number(policy.value(STALE_IDS.FROM) === undefined)) {
    yield* step(() => hasStale() && sweepIds(policy, SWEEP_BATCH))
  }
}

/** Deletes the stale ones among the next `count` items. @throws PageMiss before any change */
export function sweepIds(policy: PolicyRecord, count: number): void {
  const ids = policy.tree(JOB_TREE.IDS)
  const [from = '', to = ''] = [policy.value(STALE_IDS.FROM), policy.value(STALE_IDS.TO)]
  const rank = ids.rank(keyOf(from))
  ids.rows.misses.gather(Math.min(count, ids.count - rank) / PAGE_ITEMS, i => void ids.at(rank + i * PAGE_ITEMS))
  const items = ids.cursor(keyOf(from))
  const idHere = (): string | undefined =>
    items.page?.bytes.latin1Slice(items.page.keyStart(items.index), items.page.keyEnd(items.index))
  const stale: string[] = []
  for (let left = count; left > 0 && items.page !== undefined; left--, items.next()) {
    const location = items.page.textAt(items.index)
    if (location <= to && isStale(policy, idHere()!, location)) stale.push(idHere()!)
  }
  const next = idHere()
  ids.rows.misses.disarm()
  for (const id of stale) ids.delete(keyOf(id))
  policy.setValue(STALE_IDS.FROM, next)
  if (from === '') policy.setValue(STALE_IDS.LAST_PASS, '1')
  if (next !== undefined || policy.value(STALE_IDS.LAST_PASS) === undefined) return
  for (const name of Object.values(STALE_IDS)) policy.setValue(name, undefined)
}
