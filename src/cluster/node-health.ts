// What a node says about its own fitness, to its peers in etcd and to operators.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { printable } from '../base/printable.js'
import type { ReplicationParts } from '../replication/parts.js'
import type { LocalNode } from './local-node.js'
import type { NodeHealth, ShardRecord } from './records.js'
import { moveOf, slotsIn } from './reshard/plan.js'
import type { Topology } from './topology.js'

type Parts = Pick<ReplicationParts, 'config' | 'dataset' | 'executor'>

export function healthOf({ config: { values }, dataset }: Parts): NodeHealth {
  const longestSync = Math.floor(dataset.syncWatch.longestMs / 1000)
  return {
    priority: values.clusterReplicaNoFailover ? 0 : values.replicaPriority,
    ...(diskFault(dataset) !== undefined && { diskFull: true }),
    ...(dataset.integrity.corruption !== undefined && { corrupt: true }),
    ...(dataset.syncWatch.isStalled && { diskStalled: true }),
    ...(longestSync > 0 && { longestSync }),
  }
}

/** For CLUSTER INFO. @param problem what keeps the node from its role, if anything */
export function healthFields(
  parts: Parts,
  node: LocalNode,
  problem: string | undefined,
): Record<string, string | number> {
  const fault = diskFault(parts.dataset)
  const { corruption } = parts.dataset.integrity
  const { isStalled } = parts.dataset.syncWatch
  return {
    cluster_disk_full: Number(fault !== undefined),
    cluster_disk_stalled: Number(isStalled),
    cluster_corrupt: Number(corruption !== undefined),
    // A replica's keys may lag behind the slot map.
    cluster_keys_outside_slots: node.role === 'primary' ? keysOutsideSlots(parts, node.topology, node.shard!) : 0,
    cluster_last_error: printable(problem ?? fault ?? corruption ?? (isStalled ? 'The disk is stalled' : '')),
  }
}

/** The error that a write which adds data gets, whatever its size. */
function diskFault({ store }: Parts['dataset']): string | undefined {
  return store.writeFault ?? store.disk.fault
}

/** The number of keys in each slot that has any. */
export function keysBySlot({ executor }: Parts): [slot: number, count: number][] {
  const db = executor.keyspace.database(0)
  const counts: [number, number][] = []
  for (let slot = 0; slot < SLOT_COUNT && db.size > 0; slot++) {
    const count = db.scanner.countInHashSlot(slot)
    if (count > 0) counts.push([slot, count])
  }
  return counts
}

/** Keys that no client can reach, and that no move will deliver or delete. */
function keysOutsideSlots(parts: Parts, topology: Topology, shard: ShardRecord): number {
  const moving = new Set(slotsIn(moveOf(topology, shard.id)?.slots ?? []))
  const db = parts.executor.keyspace.database(0)
  let count = 0
  for (let slot = 0; slot < SLOT_COUNT && db.size > 0; slot++) {
    if (topology.shardOfSlot(slot) !== shard && !moving.has(slot)) count += db.scanner.countInHashSlot(slot)
  }
  return count
}
