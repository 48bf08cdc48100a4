// Chooses slot moves. It balances the number of slots, not their size or load.

import { batches } from '../../base/batches.js'
import { UsageError } from '../../base/errors.js'
import type { Topology } from '../topology.js'
import { slotsIn, spansOf } from './plan.js'
import type { Move } from './plan.js'

/** A move that is interrupted starts over, and each one costs the source a checkpoint and a scan of its key names. */
const SLOTS_PER_MOVE = 1024

/** The fewest moves of slots after which all shards but `drained` have equally many, give or take one. */
export function balancingMoves(topology: Topology, drained: readonly string[] = []): Move[] {
  const owned = (id: string): number[] => slotsIn(topology.rangesOf(id).map(({ from, to }) => [from, to]))
  const shards = Array.from(topology.shards.keys(), id => ({ id, slots: owned(id), share: 0 }))
  const total = shards.reduce((sum, { slots }) => sum + slots.length, 0)
  const staying = shards.filter(({ id }) => !drained.includes(id)).sort((a, b) => b.slots.length - a.slots.length)
  for (const [rank, shard] of staying.entries()) shard.share = Math.ceil((total - rank) / staying.length)
  const moves: Move[] = []
  // Draining takes nothing from the shards that stay.
  for (const source of shards.filter(({ id }) => drained.length === 0 || drained.includes(id))) {
    for (const target of staying.toReversed()) {
      const count = Math.min(source.slots.length - source.share, target.share - target.slots.length)
      if (count <= 0) continue
      const slots = source.slots.splice(-count)
      target.slots = target.slots.concat(slots)
      for (const move of movesOf(source.id, target.id, slots)) moves.push(move)
    }
  }
  return moves
}

/** @throws UsageError */
export function movesTo(topology: Topology, target: string, slots: readonly number[]): Move[] {
  const bySource = new Map<string, number[]>()
  for (const slot of new Set(slots)) {
    const source = topology.shardOfSlot(slot)?.id
    if (source === undefined) throw new UsageError(`slot ${slot} belongs to no shard`)
    bySource.getOrInsert(source, []).push(slot)
  }
  bySource.delete(target)
  return Array.from(bySource).flatMap(([source, taken]) => movesOf(source, target, taken))
}

function movesOf(source: string, target: string, slots: readonly number[]): Move[] {
  return Array.from(batches(slots, { items: SLOTS_PER_MOVE }), batch => ({ source, target, slots: spansOf(batch) }))
}
