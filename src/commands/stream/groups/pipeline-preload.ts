// Fetches what the XCLAIM commands of a pipeline will need. Their IDs are sorted, so that each page is requested once,
// and all pages are waited for together. A page of entries stays undecoded until its command runs.

import type { StreamId } from '../../../base/stream-id.js'
import type { Database } from '../../../keyspace/keyspace.js'
import { ascending } from '../../../types/stream/id-order.js'
import { preloadExistence, preloadPending, requestEntries, requestPending } from '../../../types/stream/preload.js'
import { openGroup } from './preload.js'

/** The commands themselves fetch what is left. */
const IDS_MAX = 4096

export interface PipelinedClaim {
  readonly key: string
  readonly group: string
  readonly ids: readonly StreamId[]
  readonly consumer: string
  readonly minIdleMs: number
  readonly justId: boolean
  readonly force: boolean
}

/** @throws PageMiss */
export function preloadPipeline(db: Database, claims: readonly PipelinedClaim[], nowMs: number): void {
  const batches: { readonly first: PipelinedClaim; readonly ids: StreamId[] }[] = []
  let left = IDS_MAX
  for (const claim of claims) {
    let batch = batches.find(({ first }) => areAlike(first, claim))
    if (batch === undefined) batches.push((batch = { first: claim, ids: [] }))
    for (let i = 0; i < claim.ids.length && left > 0; i++, left--) batch.ids.push(claim.ids[i])
  }
  db.generation.rows.misses.gather(batches.length, i => {
    preloadBatch(db, batches[i].first, ascending(batches[i].ids), nowMs)
  })
}

function areAlike(one: PipelinedClaim, other: PipelinedClaim): boolean {
  if (one.key !== other.key || one.group !== other.group || one.consumer !== other.consumer) return false
  return one.minIdleMs === other.minIdleMs && one.justId === other.justId && one.force === other.force
}

function preloadBatch(db: Database, claim: PipelinedClaim, ids: readonly StreamId[], nowMs: number): void {
  const found = openGroup(db, claim.key, claim.group)
  if (found === undefined) return
  const { stream, group } = found
  const { rows } = stream
  requestPending(group, ids)
  rows.misses.gather(2, part => {
    if (part === 0) return preloadPending(group, ids, group.consumer(claim.consumer))
    const [sent, probed]: StreamId[][] = [[], []]
    for (const id of ids) {
      const isIdle = group.pending(id)?.isIdle(nowMs, claim.minIdleMs) ?? (claim.force || undefined)
      if (isIdle !== undefined) (isIdle && !claim.justId ? sent : probed).push(id)
    }
    requestEntries(stream, sent)
    preloadExistence(stream, probed)
  })
}
