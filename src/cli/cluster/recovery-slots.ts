// Which shard of a recovered cluster gets each slot, and what becomes of keys in slots that their shard does not get.

import { compareVersions, mapVersionOf, newestOf } from '../../cluster/evidence/shard-evidence.js'
import type { ShardEvidence } from '../../cluster/evidence/shard-evidence.js'
import { SLOT_COUNT } from '../../cluster/records.js'
import type { SlotRange } from '../../cluster/records.js'
import { formatSpans, rangesOfOwners, slotsIn, spansOf } from '../../cluster/reshard/plan.js'
import type { Move } from '../../cluster/reshard/plan.js'
import type { Topology } from '../../cluster/topology.js'
import type { RecoveredShard } from './recovery-shards.js'

export interface RecoveredSlots {
  readonly ranges: readonly SlotRange[]
  /** Left by a move: the source is to delete its keys, which the target has too. */
  readonly cleanups: readonly Move[]
  readonly notes: readonly string[]
  /** Each needs --force. */
  readonly risks: readonly string[]
}

interface Holder {
  readonly id: string
  readonly name: string
  readonly evidence: ShardEvidence | undefined
  readonly keys: Map<number, number>
  readonly held: Set<number>
  readonly moving: Set<number>
  readonly isCurrent: boolean
}

/** A shard, by what the data of its primary says. */
function holderOf({ record: { id }, best }: RecoveredShard): Holder {
  const evidence = best.evidence?.shard.id === id ? best.evidence : undefined
  const [held, moving] = [evidence?.held, evidence?.move].map(part => new Set(slotsIn(part?.slots ?? [])))
  // It has taken part in every move, whether or not it has seen the end.
  const isCurrent = evidence?.held !== undefined && evidence.copy === undefined
  return { id, name: best.address, evidence, keys: new Map(best.keys), held, moving, isCurrent }
}

/** Slots by the sentence or pair of shards that they belong to. */
class SlotLists extends Map<string, number[]> {
  add(name: string, slot: number): void {
    this.getOrInsert(name, []).push(slot)
  }

  get lines(): string[] {
    return Array.from(this, ([text, slots]) => `slots ${formatSpans(spansOf(slots))} ${text}`)
  }
}

export function recoverSlots(topology: Topology, shards: readonly RecoveredShard[]): RecoveredSlots {
  const holders = shards.map(holderOf)
  const byAge = holders.filter(({ held }) => held.size > 0)
  byAge.sort((a, b) => compareVersions(b.evidence!.held!, a.evidence!.held!))
  const mapped = newestOwners(topology, shards)
  const [cleanups, notes, risks] = [new SlotLists(), new SlotLists(), new SlotLists()]
  const owners: string[] = []
  for (let slot = 0, previous = holders[0]; slot < SLOT_COUNT; slot++) {
    const named = holders.find(({ id }) => id === mapped[slot])
    const proven = named?.isCurrent === true ? named : byAge.find(({ held }) => held.has(slot))
    const having = holders.filter(({ keys }) => keys.has(slot)).sort((a, b) => b.keys.get(slot)! - a.keys.get(slot)!)
    const isLeftover = ({ held, moving }: Holder): boolean =>
      proven !== undefined && (held.has(slot) || moving.has(slot))
    const expected = proven ?? named
    const unexplained = expected?.keys.has(slot) === true ? undefined : having.find(one => !isLeftover(one))
    const owner = (previous = unexplained ?? expected ?? previous)
    owners.push(owner.id)
    if (mapped[slot] !== undefined && named === undefined) {
      risks.add(`are of shard ${mapped[slot]}, no node of which answered; other shards take them`, slot)
    } else if (unexplained !== undefined && expected !== undefined) {
      notes.add(`go to ${owner.name}, which alone has keys in them`, slot)
    } else if (proven === undefined && owner.evidence?.held !== undefined) {
      risks.add(`were moved to the shard of ${owner.name} after its copy was made, and no copy has them`, slot)
    }
    for (const other of having.filter(one => one !== owner)) {
      // An older copy cannot tell whether the owner has deleted these keys or lost them.
      const isSuperseded = owner === proven && (owner.keys.has(slot) || other.isCurrent)
      if (isLeftover(other) && isSuperseded) cleanups.add(`${other.id} ${owner.id}`, slot)
      else notes.add(`are served by ${owner.name}; the keys that ${other.name} has in them stay hidden`, slot)
    }
  }
  const moves = Array.from(cleanups, ([pair, slots]): Move => {
    const [source, target] = pair.split(' ')
    return { source, target, slots: spansOf(slots) }
  })
  return { ranges: rangesOfOwners(owners), cleanups: moves, notes: notes.lines, risks: risks.lines }
}

/** By slot, from the latest map of this cluster that etcd or any node has. */
function newestOwners(topology: Topology, shards: readonly RecoveredShard[]): (string | undefined)[] {
  const maps = shards.flatMap(({ record, copies }) =>
    copies.flatMap(({ evidence }) => (evidence?.shard.id === record.id ? evidence.map : [])),
  )
  if (shards.some(({ record }) => topology.shards.has(record.id))) {
    maps.push({ ...mapVersionOf(topology), ranges: topology.ranges })
  }
  const owners: (string | undefined)[] = Array.from({ length: SLOT_COUNT })
  for (const { from, to, shard } of newestOf(maps)?.ranges ?? []) owners.fill(shard, from, to + 1)
  return owners
}
