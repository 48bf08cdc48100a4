// `millrace cluster add`: makes empty nodes into new shards, or into replicas of an existing one.

import { UsageError } from '../../base/errors.js'
import { nodeKey, shardKey } from '../../cluster/records.js'
import type { NodeRecord, ShardRecord } from '../../cluster/records.js'
import { newShard, withReplica } from '../../cluster/shard-changes.js'
import { wholeNumber } from '../admin/tool-connection.js'
import { subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { notInSync, placeNodes, REPLICAS_MAX } from './create.js'
import { existingShard, findShard } from './shard-names.js'

export const addCommand = subcommand('add', {
  summary: 'Adds empty nodes as a new shard without slots, or as replicas.',
  '<host:port...>': 'nodes started with --cluster-enabled yes and --cluster-etcd',
  '--shard <shard>': 'add them as replicas of this shard, given by its id or one of its nodes',
  '--replicas <n>': { help: 'form several shards with so many replicas each', conflicts: ['shard'] },
}).action(async (admin, addresses, { shard, replicas }) => {
  const { length } = addresses
  const size = replicas === undefined ? length : wholeNumber('--replicas', replicas, REPLICAS_MAX) + 1
  if (length % size !== 0) {
    throw new UsageError(`--replicas ${replicas} needs a multiple of ${size} nodes, not ${length}`)
  }
  await admin.topology()
  const shardId = shard === undefined ? undefined : await findShard(admin, shard)
  const nodes = await admin.emptySpares(addresses)
  if (shardId !== undefined) await addReplicas(admin, nodes, shardId)
  else for (const group of placeNodes(nodes, length / size)) await join(admin, group, undefined)
  await untilInSync(admin, nodes).catch((error: Error) => {
    throw new UsageError(`${error.message}. The nodes are added and keep trying; see: millrace cluster status`)
  })
  if (shardId === undefined) admin.output.out('To move slots to new shards, run: millrace cluster rebalance\n')
})

/** Makes each of these empty nodes a shard of its own, without slots. */
export async function addShards(admin: ClusterAdmin, addresses: readonly string[]): Promise<void> {
  const nodes = await admin.emptySpares(addresses)
  for (const node of nodes) await join(admin, [node], undefined)
  await untilInSync(admin, nodes)
}

/** A third node raises the default `cluster-min-in-sync` to 2, so it waits until the shard has two copies. */
async function addReplicas(admin: ClusterAdmin, nodes: readonly NodeRecord[], shardId: string): Promise<void> {
  for (const node of nodes) {
    await admin.until(topology => {
      const shard = existingShard(topology, shardId)
      if (shard.nodes.length !== 2 || Object.keys(shard.inSync).length === 2) return undefined
      return `adding ${admin.addressOf(node)} would stop writes; the shard's replica must first catch up or be removed`
    })
    await join(admin, [node], shardId)
  }
}

/** @param shardId undefined for a new shard */
async function join(admin: ClusterAdmin, group: readonly NodeRecord[], shardId: string | undefined): Promise<void> {
  let shard!: ShardRecord
  await admin.update(topology => {
    const nodes = group.map(node => {
      const current = topology.nodes.get(node.id)
      if (current !== undefined && topology.shardOfNode(node.id) === undefined) return current
      throw new UsageError(`${admin.addressOf(node)} was added or removed meanwhile`)
    })
    shard = shardId === undefined ? newShard(nodes[0], []) : existingShard(topology, shardId)
    for (const { id } of nodes) shard = withReplica(shard, id)
    if (shard.nodes.length > REPLICAS_MAX + 1) throw new UsageError(`a shard has at most ${REPLICAS_MAX} replicas`)
    // Rewriting the nodes' records keeps two concurrent commands from putting one node into two shards.
    const claims = Object.fromEntries(nodes.map(node => [nodeKey(node.id), node]))
    return { write: { ...claims, [shardKey(shard.id)]: shard } }
  })
  admin.output.out(`Added ${group.map(node => admin.addressOf(node)).join(', ')} to shard ${shard.id}\n`)
}

function untilInSync(admin: ClusterAdmin, nodes: readonly NodeRecord[]): Promise<void> {
  return admin.until(async topology => {
    const behind = nodes.find(({ id }) => !topology.isInSync(id))
    if (behind !== undefined) return notInSync(admin, admin.addressOf(behind))
    for (const node of nodes.filter(({ id }) => topology.shardOfNode(id)?.primary === id)) {
      const info = await admin.fields(admin.addressOf(node), ['CLUSTER', 'INFO'])
      if (info.cluster_writable !== '1') return `${admin.addressOf(node)} does not accept writes`
    }
    return undefined
  })
}
