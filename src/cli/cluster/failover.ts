// `millrace cluster failover`: asks a primary to hand over, or replaces it by force.

import { UsageError } from '../../base/errors.js'
import { objectionsIn, RECOVER_ADVICE } from '../../cluster/evidence/guard.js'
import { successorsAmong } from '../../cluster/failover/preference.js'
import { nodeKey, shardKey } from '../../cluster/records.js'
import type { NodeRecord, ShardRecord } from '../../cluster/records.js'
import { withForcedPrimary, withSuccessor, withTakeover } from '../../cluster/shard-changes.js'
import type { Topology } from '../../cluster/topology.js'
import { refuseConflict, subcommand } from './admin.js'
import type { ClusterAdmin } from './admin.js'

export const failoverCommand = subcommand('failover', {
  summary: 'Makes a replica the primary of its shard, without losing a write.',
  '<host:port>': 'the replica to promote, or the primary to replace; also a node id',
  '--force': 'promote this node even if it is not in sync, which LOSES the writes that it lacks',
}).action(async (admin, [name], { force = false }) => {
  await admin.topology()
  const named = await admin.findNode(name)
  const before = shardOf(admin, admin.store.topology, named)
  const node = force || before.primary !== named.id ? named : pickReplica(admin.store.topology, before, name)
  const address = admin.addressOf(node)
  let shard = await promote(admin, node, force)
  // A node that finds itself corrupt once it is promoted hands the shard back.
  if (shard.primary !== node.id && shard.epoch > before.epoch && !force) shard = await promote(admin, node, false)
  if (shard.primary !== node.id) throw new UsageError(`the handover to ${address} was abandoned; see the primary's log`)
  admin.output.out(`${address} is the primary of shard ${shard.id}, epoch ${shard.epoch}\n`)
})

function shardOf(admin: ClusterAdmin, topology: Topology, node: NodeRecord): ShardRecord {
  const shard = topology.shardOfNode(node.id)
  if (shard === undefined) throw new UsageError(`${admin.addressOf(node)} is in no shard`)
  return shard
}

/** Resolves with the shard once the attempt has ended. */
async function promote(admin: ClusterAdmin, node: NodeRecord, force: boolean): Promise<ShardRecord> {
  const { id } = node
  const address = admin.addressOf(node)
  await admin.call(address, ['PING'])
  if (!force) await untilRebuilt(admin, node)
  const decide: Parameters<ClusterAdmin['update']>[0] = topology => {
    const shard = shardOf(admin, topology, node)
    const record = topology.nodes.get(id)
    if (record === undefined) throw new UsageError(`${address} has left the cluster`)
    if (!topology.isInSync(id) && !force)
      throw new UsageError(`${address} is not in sync, so it may lack writes; --force accepts losing them`)
    const changed = force
      ? forced(topology, shard, record)
      : shard.primary === id
        ? undefined
        : withSuccessor(shard, record)
    return changed && { write: { [shardKey(shard.id)]: changed }, unchanged: [nodeKey(id)] }
  }
  await admin.update(decide, force)
  await admin.until(async topology => {
    const { primary, successor } = shardOf(admin, topology, node)
    if (successor === id) return 'the primary has not handed over'
    if (primary !== id || (await admin.fields(address, ['CLUSTER', 'INFO'])).cluster_writable === '1') return
    return `${address} is the primary but accepts no writes; it may have fewer copies than cluster-min-in-sync`
  })
  return shardOf(admin, admin.store.topology, node)
}

async function untilRebuilt(admin: ClusterAdmin, node: NodeRecord): Promise<void> {
  const address = admin.addressOf(node)
  const isCorrupt = async (): Promise<boolean> =>
    (await admin.fields(address, ['CLUSTER', 'INFO'])).cluster_corrupt === '1'
  if (!(await isCorrupt())) return
  await admin.until(async topology => {
    const isSound = !(await isCorrupt()) && topology.presence.get(node.id)?.corrupt !== true
    return isSound && topology.isInSync(node.id) ? undefined : `${address} has corrupt data, and is not rebuilt yet`
  })
}

/** Settles a conflict about the shard's own history. Undefined if there is nothing to change. */
function forced(topology: Topology, shard: ShardRecord, node: NodeRecord): ShardRecord | undefined {
  const own = topology.presence.get(node.id)?.conflict
  if (own !== undefined && own.shard !== shard.id) throw new UsageError(`${own.reason}; ${RECOVER_ADVICE}`)
  const objections = objectionsIn(topology, shard.id)
  if (objections.some(({ ofSlots }) => ofSlots)) refuseConflict(topology)
  if (objections.length === 0 && topology.isInSync(node.id)) {
    return shard.primary === node.id ? undefined : withTakeover(shard, node)
  }
  const seenEpoch = objections.reduce((max, { epoch }) => Math.max(max, epoch), 0)
  return withForcedPrimary(shard, node, seenEpoch)
}

function pickReplica(topology: Topology, { nodes, primary }: ShardRecord, name: string): NodeRecord {
  const members = nodes.filter(id => id !== primary && topology.isInSync(id))
  const [id] = successorsAmong(topology, members)
  if (id === undefined) throw new UsageError(`${name} has no replica that is online and in sync, and may be promoted`)
  return topology.nodes.get(id)!
}
