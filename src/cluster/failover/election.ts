// Who becomes primary, given the reports that the in-sync set has published. Any member with its data intact would be
// safe. The longest journal wins so that the others can follow it without a full sync.

import type { ElectionReport, ShardRecord } from '../records.js'
import type { Topology } from '../topology.js'
import { isSameData } from './identity.js'

export interface MemberReport extends ElectionReport {
  readonly id: string
}

/** Leaves out reports of earlier epochs and incarnations. */
export function reportsOf(topology: Topology, shard: ShardRecord): MemberReport[] {
  return Object.keys(shard.inSync).flatMap(id => {
    const report = topology.presence.get(id)?.report
    const isCurrent = report?.epoch === shard.epoch && report.incarnation === topology.nodes.get(id)?.incarnation
    return isCurrent ? [{ ...report, id }] : []
  })
}

/** Whether waiting would add nothing. A primary reports only if it has restarted, which settles that it is gone. */
export function isUnanimous(shard: ShardRecord, reports: readonly MemberReport[]): boolean {
  const size = Object.keys(shard.inSync).length
  if (reports.some(({ id }) => id === shard.primary)) return reports.length === size
  return reports.length === size - 1 && reports.every(({ suspects }) => suspects)
}

/** The record of the next epoch; undefined when no reporting node is fit. */
export function elect(shard: ShardRecord, reports: readonly MemberReport[], minSize: number): ShardRecord | undefined {
  const rank = ({ id }: MemberReport): number => Number(id === shard.primary)
  const ranked = reports.toSorted((a, b) => b.sequence - a.sequence || rank(b) - rank(a))
  const intact = ranked.filter(({ id, incarnation }) => shard.inSync[id] === incarnation).map(({ id }) => id)
  if (intact.length > 0) return nextEpoch(shard, intact, minSize)
  // A member that has not reported may have more.
  if (reports.length < Object.keys(shard.inSync).length) return undefined
  const best = ranked.find(({ id, incarnation }) => isSameData(shard.inSync[id], incarnation))
  return best && nextEpoch({ ...shard, inSync: { [best.id]: best.incarnation } }, [best.id], minSize)
}

/** Promotes the first of `members`. They become the in-sync set if there are enough of them. */
export function nextEpoch(shard: ShardRecord, members: readonly string[], minSize: number): ShardRecord {
  const inSync = members.length < minSize ? shard.inSync : Object.fromEntries(members.map(id => [id, shard.inSync[id]]))
  return { ...shard, epoch: shard.epoch + 1, primary: members[0], inSync, successor: undefined }
}
