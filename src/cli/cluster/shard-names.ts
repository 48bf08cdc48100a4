// How operators name a shard: by its id, or by one of its nodes.

import { UsageError } from '../../base/errors.js'
import type { ShardRecord } from '../../cluster/records.js'
import type { Topology } from '../../cluster/topology.js'
import type { ClusterAdmin } from './admin.js'

/** Resolves with its id. */
export async function findShard(admin: ClusterAdmin, name: string): Promise<string> {
  const topology = await admin.topology()
  if (!name.includes(':') && !topology.nodes.has(name)) return existingShard(topology, name).id
  const shard = topology.shardOfNode((await admin.findNode(name)).id)
  if (shard === undefined) throw new UsageError(`${name} is in no shard`)
  return shard.id
}

/** @throws UsageError */
export function existingShard(topology: Topology, id: string): ShardRecord {
  const shard = topology.shards.get(id)
  if (shard === undefined) throw new UsageError(`there is no shard '${id}'`)
  return shard
}

/** The address of its primary, or else its id. */
export function shardName(admin: ClusterAdmin, topology: Topology, id: string): string {
  const primary = topology.nodes.get(topology.shards.get(id)?.primary ?? '')
  return primary === undefined ? id : admin.addressOf(primary)
}
