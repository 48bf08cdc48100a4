// `millrace cluster remove`: takes replicas out of their shards, or moves a shard's slots away and dissolves it.

import { UsageError } from '../../base/errors.js'
import { nodeKey, shardKey, SLOTS_KEY } from '../../cluster/records.js'
import type { NodeRecord } from '../../cluster/records.js'
import { actorOf, PLAN_KEY, planOf } from '../../cluster/reshard/plan.js'
import { balancingMoves } from '../../cluster/reshard/planner.js'
import { withoutReplica } from '../../cluster/shard-changes.js'
import type { Topology } from '../../cluster/topology.js'
import { subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'
import { existingShard, findShard } from './shard-names.js'
import { makeMoves } from './slot-moves.js'

export const removeCommand = subcommand('remove', {
  summary: 'Removes replicas, or a whole shard after moving its slots to the others.',
  '[node...]': 'addresses or ids; naming all nodes of a shard removes the shard',
  '--shard <shard>': 'remove this shard, given by its id or one of its nodes',
}).action(async (admin, names, { shard }) => {
  if ((shard === undefined) === (names.length === 0)) throw new UsageError('name either nodes or a --shard')
  const topology = await admin.topology()
  const nodes = new Map<string, NodeRecord>()
  for (const name of names) await admin.findNode(name).then(node => nodes.set(node.id, node))
  const whole = [...topology.shards.values()].filter(one => one.nodes.every(id => nodes.has(id)))
  const single = [...nodes.values()].filter(({ id }) => !whole.some(one => one.nodes.includes(id)))
  const shards = shard === undefined ? whole.map(({ id }) => id) : [await findShard(admin, shard)]
  for (const node of single) checkRemovable(admin, topology, node)
  if (shards.length > 0) await removeShards(admin, shards)
  for (const node of single) await removeNode(admin, node)
})

function checkRemovable(admin: ClusterAdmin, topology: Topology, node: NodeRecord): void {
  const shard = topology.shardOfNode(node.id)
  const address = admin.addressOf(node)
  if (shard?.primary === node.id) {
    throw new UsageError(`${address} is a primary; fail over first, or remove its whole shard with --shard`)
  }
  // A member that lost power is not in sync, but can still be elected.
  if (shard?.inSync[node.id] === undefined) return
  if (!topology.isOnline(shard.primary) || !topology.isInSync(shard.primary)) {
    throw new UsageError(`${address} may hold the last copy of its shard, whose primary is offline or has lost data`)
  }
}

/** Deletes the records of those that are offline. The others become spares. */
function forgotten(topology: Topology, ids: readonly string[]): Record<string, undefined> {
  return Object.fromEntries(ids.filter(id => !topology.isOnline(id)).map(id => [nodeKey(id), undefined]))
}

async function removeNode(admin: ClusterAdmin, node: NodeRecord): Promise<void> {
  await admin.update(topology => {
    checkRemovable(admin, topology, node)
    const shard = topology.shardOfNode(node.id)
    if (shard === undefined) return { write: { [nodeKey(node.id)]: undefined } }
    return { write: { ...forgotten(topology, [node.id]), [shardKey(shard.id)]: withoutReplica(shard, node.id) } }
  })
  admin.output.out(`Removed ${admin.addressOf(node)}\n`)
}

async function removeShards(admin: ClusterAdmin, ids: readonly string[]): Promise<void> {
  const before = await admin.topology()
  if (ids.length >= before.shards.size) throw new UsageError('the last shard cannot be removed')
  if (!ids.every(id => isDispensable(before, id))) await makeMoves(admin, topology => balancingMoves(topology, ids))
  for (const id of ids) {
    await admin.update(topology => {
      if (!isDispensable(topology, id)) throw new UsageError('another command has moved slots meanwhile; try again')
      const nodes = forgotten(topology, existingShard(topology, id).nodes)
      // Rewriting the slot map voids a plan that is being made with this shard in it.
      const slots = { ranges: topology.ranges }
      return { write: { ...nodes, [shardKey(id)]: undefined, [PLAN_KEY]: undefined, [SLOTS_KEY]: slots } }
    })
    admin.output.out(`Removed shard ${id}\n`)
  }
}

/** It has no slots, and nothing is planned but a cleanup that it may never get to. */
function isDispensable(topology: Topology, id: string): boolean {
  const plan = planOf(topology)
  if (topology.rangesOf(id).length > 0) return false
  if (plan === undefined) return true
  const isOffline = !topology.isOnline(existingShard(topology, id).primary)
  return isOffline && plan.phase !== 'copy' && plan.moves.length === 1 && actorOf(plan) === id
}
