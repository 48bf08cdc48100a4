// `millrace cluster failover`: asks a primary to hand over, or replaces it by force.

import { UsageError } from '../../base/errors.js'
import { nodeKey, shardKey } from '../../cluster/records.js'
import type { NodeRecord, ShardRecord } from '../../cluster/records.js'
import { withForcedPrimary, withSuccessor } from '../../cluster/shard-changes.js'
import type { Topology } from '../../cluster/topology.js'
import type { Subcommand } from './admin.js'

export const failoverCommand: Subcommand = {
  name: 'failover',
  summary: 'Makes a replica the primary of its shard, without losing a write.',
  configure: command =>
    command
      .argument('<host:port>', 'the replica to promote, or the primary to replace; also a node id')
      .option('--force', 'promote this node even if it is not in sync, which LOSES the writes that it lacks'),
  async run(admin, command) {
    const [name] = command.args
    const force = command.opts().force === true
    await admin.topology()
    const named = await admin.findNode(name)
    const shardIn = (topology: Topology): ShardRecord => {
      const shard = topology.shardOfNode(named.id)
      if (shard === undefined) throw new UsageError(`${name} is in no shard`)
      return shard
    }
    const before = shardIn(admin.store.topology)
    const node = force || before.primary !== named.id ? named : pickReplica(admin.store.topology, before, name)
    const { id } = node
    const address = admin.addressOf(node)
    await admin.call(address, ['PING'])
    await admin.update(topology => {
      const shard = shardIn(topology)
      const record = topology.nodes.get(id)
      if (record === undefined) throw new UsageError(`${address} has left the cluster`)
      if (!topology.isInSync(id) && !force)
        throw new UsageError(`${address} is not in sync, so it may lack writes; --force accepts losing them`)
      if (topology.isInSync(id) && shard.primary === id) return undefined
      const changed = force ? withForcedPrimary(shard, record) : withSuccessor(shard, record)
      return { write: { [shardKey(shard.id)]: changed }, unchanged: [nodeKey(id)] }
    })
    await admin.until(async topology => {
      const { primary, successor } = shardIn(topology)
      if (successor === id) return 'the primary has not handed over'
      if (primary !== id || (await admin.fields(address, ['CLUSTER', 'INFO'])).cluster_writable === '1') return
      return `${address} is the primary but accepts no writes; it may have fewer copies than cluster-min-in-sync`
    })
    const shard = shardIn(admin.store.topology)
    if (shard.primary !== id) throw new UsageError(`the handover to ${address} was abandoned; see the primary's log`)
    admin.output.out(`${address} is the primary of shard ${shard.id}, epoch ${shard.epoch}\n`)
    return 0
  },
}

function pickReplica(topology: Topology, { nodes, primary }: ShardRecord, name: string): NodeRecord {
  const id = nodes.find(one => one !== primary && topology.isInSync(one) && topology.isOnline(one))
  if (id === undefined) throw new UsageError(`${name} has no replica that is online and in sync`)
  return topology.nodes.get(id)!
}
