// Who becomes primary, given the reports that the in-sync set has published. Any member with its data intact would be
// safe. The longest journal wins so that the others can follow it without a full sync.

import { assert } from '../../base/assert.js'
import type { ElectionReport, NodeHealth, ShardRecord } from '../records.js'
import type { Topology } from '../topology.js'
import { isSameData } from './identity.js'
import { compareHealth, isPromotable } from './preference.js'

export interface MemberReport extends ElectionReport, NodeHealth {
  readonly id: string
}

/** In node timeouts: how long an election waits for members that are silent or disagree. */
const REPORT_WAIT = 1 / 3
/** The same, if only one restarted node vouches for the records in etcd. */
const WITNESS_WAIT = 5

/** Leaves out reports of earlier epochs and incarnations. */
export function reportsOf(topology: Topology, shard: ShardRecord): MemberReport[] {
  return Object.keys(shard.inSync).flatMap(id => {
    const { report, priority, corrupt, diskFull, diskStalled } = topology.presence.get(id) ?? {}
    const isCurrent = report?.epoch === shard.epoch && report.incarnation === topology.nodes.get(id)?.incarnation
    return isCurrent ? [{ ...report, id, priority, corrupt, diskFull, diskStalled }] : []
  })
}

/** For how many node timeouts the election should wait for further reports. */
export function patience(shard: ShardRecord, reports: readonly MemberReport[]): number {
  const size = Object.keys(shard.inSync).length
  if (reports.length === size) return 0
  // While it was down, the others may have gone on, and etcd may have been restored to before that.
  const witnesses = reports.filter(({ id, incarnation }) => isSameData(shard.inSync[id], incarnation))
  if (witnesses.length === 1 && witnesses[0].restarted === true) return WITNESS_WAIT
  // A primary reports only if it has restarted.
  const areAllReplicas = reports.length === size - 1 && reports.every(({ id }) => id !== shard.primary)
  return areAllReplicas && reports.every(({ suspects }) => suspects) ? 0 : REPORT_WAIT
}

/** The record of the next epoch; undefined when no reporting node is fit. */
export function elect(shard: ShardRecord, reports: readonly MemberReport[], minSize: number): ShardRecord | undefined {
  const confirmed = reports.reduce((max, report) => Math.max(max, report.confirmed ?? 0), 0)
  const unchanged = reports.filter(({ id, incarnation }) => shard.inSync[id] === incarnation)
  const intact = unchanged.filter(({ sequence }) => sequence >= confirmed)
  const survivors = reports.filter(({ id, incarnation }) => isSameData(shard.inSync[id], incarnation))
  if (intact.length > 0) {
    const substitute = soundSubstitute(intact, survivors)
    if (substitute !== undefined) return promoteAlone(shard, substitute, minSize)
    // The record is older than it should be, or these nodes were rolled back.
    const stale = new Set(unchanged.filter(report => !intact.includes(report)).map(({ id }) => id))
    const inSync = Object.fromEntries(Object.entries(shard.inSync).filter(([id]) => !stale.has(id)))
    return promoteBest({ ...shard, inSync }, intact, minSize)
  }
  // A member that has not reported may have more.
  if (reports.length < Object.keys(shard.inSync).length) return undefined
  const needed = survivors.reduce((max, one) => Math.max(max, one.sequence, one.lostUpTo ?? 0), confirmed)
  const longest = survivors.filter(({ sequence }) => sequence === needed)
  const [best] = longest.sort((a, b) => compareHealth(a, b) || primaryFirst(shard, a, b))
  return best && promoteAlone(shard, best, minSize)
}

/**
 * If all intact members are corrupt, a sound node whose journal is as long as theirs has lost nothing that they have.
 * Passed over, it might need a full sync, which a corrupt primary cannot give.
 */
function soundSubstitute(
  intact: readonly MemberReport[],
  survivors: readonly MemberReport[],
): MemberReport | undefined {
  if (intact.some(({ corrupt }) => corrupt !== true)) return undefined
  const needed = Math.max(...intact.map(({ sequence }) => sequence))
  const sound = survivors.filter(one => one.corrupt !== true && isPromotable(one) && one.sequence >= needed)
  return sound.sort((a, b) => b.sequence - a.sequence || compareHealth(a, b))[0]
}

function promoteAlone(shard: ShardRecord, { id, incarnation }: MemberReport, minSize: number): ShardRecord {
  return nextEpoch({ ...shard, inSync: { [id]: incarnation } }, [id], minSize)
}

/** If a better node has a shorter journal, the winner hands over to it as soon as it has caught up. */
function promoteBest(shard: ShardRecord, intact: readonly MemberReport[], minSize: number): ShardRecord | undefined {
  const promotable = intact.filter(report => isPromotable(report) || report.id === shard.primary)
  const sound = promotable.filter(({ corrupt }) => corrupt !== true)
  const byLength = (sound.length > 0 ? sound : promotable).sort(
    (a, b) => b.sequence - a.sequence || compareHealth(a, b) || primaryFirst(shard, a, b),
  )
  if (byLength.length === 0) return undefined
  const [[winner], [best]] = [byLength, byLength.toSorted(compareHealth)]
  const others = intact.filter(report => report !== winner).map(({ id }) => id)
  const next = nextEpoch(shard, [winner.id, ...others], minSize)
  return best === winner ? next : { ...next, successor: best.id }
}

function primaryFirst({ primary }: ShardRecord, a: MemberReport, b: MemberReport): number {
  return Number(b.id === primary) - Number(a.id === primary)
}

/** Promotes the first of `members`. They become the in-sync set if there are enough of them. */
export function nextEpoch(shard: ShardRecord, members: readonly string[], minSize: number): ShardRecord {
  assert(members.length > 0 && members.every(id => id in shard.inSync), 'a new epoch consists of in-sync members')
  const inSync = members.length < minSize ? shard.inSync : Object.fromEntries(members.map(id => [id, shard.inSync[id]]))
  return { ...shard, epoch: shard.epoch + 1, primary: members[0], inSync, successor: undefined }
}
