// The changes that an operator may make to a shard record. Only the primary adds to the in-sync set.

import { randomBytes } from 'node:crypto'
import { UsageError } from '../base/errors.js'
import type { NodeRecord, ShardRecord } from './records.js'

/** The replicas discard their data, copy the primary's and then join the in-sync set. */
export function newShard(primary: NodeRecord, replicas: readonly NodeRecord[]): ShardRecord {
  return {
    id: randomBytes(20).toString('hex'),
    epoch: 1,
    primary: primary.id,
    nodes: [primary, ...replicas].map(({ id }) => id),
    inSync: { [primary.id]: primary.incarnation },
  }
}

export function withReplica(shard: ShardRecord, id: string): ShardRecord {
  return shard.nodes.includes(id) ? shard : { ...shard, nodes: [...shard.nodes, id] }
}

/** @throws UsageError */
export function withoutReplica(shard: ShardRecord, id: string): ShardRecord {
  if (id === shard.primary) throw new UsageError(`Node ${id} is a primary; fail over first`)
  return {
    ...shard,
    nodes: shard.nodes.filter(other => other !== id),
    inSync: Object.fromEntries(Object.entries(shard.inSync).filter(([other]) => other !== id)),
    successor: shard.successor === id ? undefined : shard.successor,
  }
}

/** Requests a planned failover, which has ended when `successor` is gone from the record. @throws UsageError */
export function withSuccessor(shard: ShardRecord, { id, incarnation }: NodeRecord): ShardRecord {
  if (id === shard.primary) throw new UsageError(`Node ${id} is already the primary`)
  if (shard.inSync[id] !== incarnation) throw new UsageError(`Node ${id} is not in sync`)
  return { ...shard, successor: id }
}

/** Promotes a member of the in-sync set without the primary's help. */
export function withTakeover(shard: ShardRecord, { id }: NodeRecord): ShardRecord {
  return { ...shard, epoch: shard.epoch + 1, primary: id, successor: undefined }
}

/**
 * Promotes any node. The others discard whatever it lacks, acknowledged or not.
 * @param seenEpoch the latest that any node has seen
 */
export function withForcedPrimary(shard: ShardRecord, node: NodeRecord, seenEpoch = 0): ShardRecord {
  const epoch = Math.max(shard.epoch, seenEpoch) + 1
  return { ...withTakeover(shard, node), epoch, forcedEpoch: epoch, inSync: { [node.id]: node.incarnation } }
}
