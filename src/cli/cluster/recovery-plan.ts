// What `millrace cluster recover` will write to etcd, and how it shows that.

import { isDeepStrictEqual } from 'node:util'
import { UsageError } from '../../base/errors.js'
import { printable } from '../../base/printable.js'
import { stampIn } from '../../cluster/prefixes/record.js'
import { GENERATION_KEY, nodeKey, PREFIXES_KEY, shardKey, SLOTS_KEY } from '../../cluster/records.js'
import { formatSpans, PLAN_KEY } from '../../cluster/reshard/plan.js'
import type { Move, Span } from '../../cluster/reshard/plan.js'
import type { Topology } from '../../cluster/topology.js'
import { addressOf, isSamePlace, recoverShards } from './recovery-shards.js'
import type { Copy, RecoveredShard } from './recovery-shards.js'
import { recoverSlots } from './recovery-slots.js'
import type { RecoveredSlots } from './recovery-slots.js'

export interface RecoveryPlan extends RecoveredSlots {
  readonly shards: readonly RecoveredShard[]
  /** Records by key; undefined deletes. The last ones let the nodes accept the rest. Empty if nothing is wrong. */
  readonly writes: readonly (readonly [key: string, record: object | undefined])[]
}

/** @throws UsageError */
export function planRecovery(topology: Topology, copies: readonly Copy[]): RecoveryPlan {
  const shards = recoverShards(topology, copies)
  if (shards.length === 0) {
    throw new UsageError('no node has keys or has belonged to a shard. See: millrace cluster create --help')
  }
  const placed = new Set(shards.flatMap(({ record }) => record.nodes))
  const { notes, ...assigned } = recoverSlots(topology, shards)
  const unused = copies.filter(({ node, keys }) => keys.length > 0 && !placed.has(node.id))
  const spares = unused.map(copy => `${copy.address} stays a spare, and keeps its data (${describe(copy)})`)
  const serving = shards.filter(({ record }) => assigned.ranges.some(({ shard }) => shard === record.id))
  const prefixes = recoverPrefixes(topology, serving)
  const slots = { ...assigned, notes: [...notes, ...spares, ...prefixes.notes] }
  const rebuilt = shards.filter(({ isKept }) => !isKept)
  const isMapKept =
    isDeepStrictEqual(slots.ranges, topology.ranges) && copies.every(({ conflict }) => conflict === undefined)
  const keepsPlan = isMapKept && topology.get(PLAN_KEY) !== undefined
  const cleanups: readonly Move[] = keepsPlan ? [] : slots.cleanups
  const risks = [
    ...shards.flatMap(({ record, risks }) => risks.map(risk => `shard ${record.id}: ${risk}`)),
    ...slots.risks,
  ]
  if (isMapKept && rebuilt.length + cleanups.length === 0) return { ...slots, shards, cleanups, risks, writes: [] }

  const answered = new Set(copies.map(({ node }) => node.id))
  // A shard without slots that no node spoke for has nothing to lose, and nothing to gain from being dropped.
  const isDropped = (id: string): boolean =>
    topology.rangesOf(id).length > 0 || topology.shards.get(id)!.nodes.some(one => placed.has(one) || answered.has(one))
  const dropped = [...topology.shards.keys()].filter(id => !shards.some(one => one.record.id === id) && isDropped(id))
  const unregistered = rebuilt.flatMap(({ absent }) => absent).filter(({ id }) => !topology.nodes.has(id))
  const superseded = [...topology.nodes.values()].filter(
    node => !placed.has(node.id) && !answered.has(node.id) && copies.some(copy => isSamePlace(copy.node, node)),
  )
  const seen = copies.reduce((max, { evidence }) => Math.max(max, evidence?.map.generation ?? 0), topology.generation)
  const writes: RecoveryPlan['writes'] = [
    ...(prefixes.goBack ? [[PREFIXES_KEY, undefined] as const] : []),
    ...unregistered.map(node => [nodeKey(node.id), node] as const),
    ...superseded.map(({ id }) => [nodeKey(id), undefined] as const),
    ...dropped.map(id => [shardKey(id), undefined] as const),
    ...rebuilt.map(({ record }) => [shardKey(record.id), record] as const),
    ...(keepsPlan ? [] : [[PLAN_KEY, undefined] as const]),
    [SLOTS_KEY, { ranges: slots.ranges }],
    [GENERATION_KEY, { number: seen + 1 }],
  ]
  return { ...slots, shards, cleanups, risks, writes }
}

/**
 * The definitions go back with the data if all of it goes back, since a later one may be the mistake that is being
 * undone. Once etcd's record is deleted, the primaries write theirs.
 */
function recoverPrefixes(topology: Topology, serving: readonly RecoveredShard[]): { goBack: boolean; notes: string[] } {
  const restored = serving.filter(({ isKept, best }) => !isKept && best.evidence?.copy === 'backup')
  const older = restored.filter(({ best }) => best.prefixStamp < stampIn(topology))
  if (older.length === serving.length) {
    return { goBack: true, notes: ["the prefix definitions go back to those of the restored data; etcd's are dropped"] }
  }
  const takes = "takes the cluster's later prefix definitions, whose retention then applies to its restored streams"
  return { goBack: false, notes: older.map(({ best }) => `${best.address} ${takes}`) }
}

export function formatPlan({ shards, ranges, cleanups, notes, risks }: RecoveryPlan): string {
  const nameOf = (id: string): string => shards.find(({ record }) => record.id === id)!.best.address
  const lines = shards.flatMap(({ record, isKept, best, copies, absent }) => {
    const slots = ranges.filter(({ shard }) => shard === record.id).map(({ from, to }): Span => [from, to])
    const epoch = `${isKept ? 'stays in' : 'starts'} epoch ${record.epoch}`
    const line = (address: string, role: string, facts: string): string =>
      `  ${address.padEnd(21)} ${role.padEnd(8)} ${facts}`
    return [
      `Shard ${record.id}: ${epoch}, slots ${formatSpans(slots) || 'none'}`,
      line(best.address, 'primary', describe(best)),
      ...copies.filter(copy => copy !== best).map(copy => line(copy.address, 'replica', describe(copy))),
      ...absent.map(node => line(addressOf(node), 'replica', 'did not answer')),
    ]
  })
  for (const { source, target, slots } of cleanups) {
    const what = `what a move left it of slots ${formatSpans(slots)}`
    lines.push(`Note: ${nameOf(source)} deletes ${what}; ${nameOf(target)} has them`)
  }
  const all = [...lines, ...notes.map(note => `Note: ${note}`), ...risks.map(risk => `MAY LOSE WRITES: ${risk}`)]
  return all.map(line => `${printable(line)}\n`).join('')
}

function describe({ keys, journal, evidence, health, lostUpTo }: Copy): string {
  const facts = [
    `${keys.reduce((sum, [, count]) => sum + count, 0)} keys`,
    `journal at ${journal.sequence}`,
    lostUpTo !== undefined && `had ${lostUpTo}`,
    evidence?.copy === 'backup' && 'restored from a backup',
    evidence?.copy === 'repair' && 'repaired',
    evidence?.held === undefined && keys.length > 0 && 'no record of its slots',
    health.corrupt === true && 'corrupt',
    health.diskFull === true && 'disk full',
  ]
  return facts.filter(Boolean).join(', ')
}
