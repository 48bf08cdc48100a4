// The replies that describe the cluster, in Redis' formats: SLOTS, SHARDS, NODES, REPLICAS, LINKS and INFO.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import { quoting, ReplyError } from '../../base/errors.js'
import type { Cluster, NodeView, ShardView } from '../table/cluster.js'
import type { CommandContext } from '../table/context.js'
import { writeField, writeMap } from '../shared/reply-fields.js'
import { endpointOf, portFor } from './endpoints.js'

function nodesOf({ primary, replicas }: ShardView): NodeView[] {
  return [primary, ...replicas]
}

/** @throws ReplyError */
export function shardOf(shards: readonly ShardView[], nodeId: string): ShardView {
  const found = shards.find(shard => nodesOf(shard).some(({ id }) => id === nodeId))
  if (found === undefined) throw new ReplyError(quoting`ERR Unknown node ${nodeId}`)
  return found
}

export function replySlots({ reply, server, session }: CommandContext, cluster: Cluster): void {
  const { values } = server.config
  const type = values.clusterPreferredEndpointType
  const ranges = cluster.shards().flatMap(shard => shard.ranges.map(({ from, to }) => ({ from, to, shard })))
  reply.array(ranges.length)
  for (const { from, to, shard } of ranges.sort((a, b) => a.from - b.from)) {
    const nodes = nodesOf(shard).filter(node => node === shard.primary || node.health === 'online')
    reply.array(2 + nodes.length)
    reply.integer(from)
    reply.integer(to)
    for (const node of nodes) {
      const { ip, hostname } = node
      reply.array(4)
      if (type === 'unknown-endpoint') reply.nullBulk()
      else reply.latin1(endpointOf(values, ip, hostname))
      reply.integer(portFor(session, node))
      reply.latin1(node.id)
      writeMap(reply, { ...(type !== 'ip' && { ip }), ...(type !== 'hostname' && hostname !== '' && { hostname }) })
    }
  }
}

export function replyShards({ reply, server }: CommandContext, cluster: Cluster): void {
  const shards = cluster.shards()
  reply.array(shards.length)
  for (const shard of shards) {
    reply.map(2)
    const slots = shard.ranges.flatMap(({ from, to }) => [from, to])
    writeField(reply, 'slots', slots)
    reply.latin1('nodes')
    reply.array(1 + shard.replicas.length)
    for (const { id, ip, hostname, port, tlsPort, offset, health } of nodesOf(shard)) {
      writeMap(reply, {
        id,
        ...(port !== 0 && { port }),
        ...(tlsPort !== 0 && { 'tls-port': tlsPort }),
        ip,
        endpoint: endpointOf(server.config.values, ip, hostname),
        ...(hostname !== '' && { hostname }),
        role: id === shard.primary.id ? 'master' : 'replica',
        'replication-offset': offset,
        health,
      })
    }
  }
}

function nodeLine({ session }: CommandContext, { myId }: Cluster, shard: ShardView, node: NodeView): string {
  const isPrimary = node === shard.primary
  const isOffline = node.health === 'fail'
  // A primary that has lost etcd may still serve, and clients avoid a node that is marked `fail`.
  const flags = [
    node.id === myId && 'myself',
    isPrimary ? 'master' : 'slave',
    isOffline && (isPrimary ? 'fail?' : 'fail'),
  ]
  const port = portFor(session, node)
  return [
    node.id,
    `${node.ip}:${port}@${port}${node.hostname === '' ? '' : `,${node.hostname}`}`,
    flags.filter(Boolean).join(),
    isPrimary ? '-' : shard.primary.id,
    `0 0 ${shard.epoch}`,
    isOffline ? 'disconnected' : 'connected',
    ...(isPrimary ? shard.ranges : []).map(({ from, to }) => (from === to ? from : `${from}-${to}`)),
  ].join(' ')
}

export function replyNodes(ctx: CommandContext, cluster: Cluster): void {
  const lines = cluster.shards().flatMap(shard => nodesOf(shard).map(node => nodeLine(ctx, cluster, shard, node)))
  ctx.reply.verbatim('txt', `${lines.join('\n')}\n`)
}

export function replyReplicas(ctx: CommandContext, cluster: Cluster): void {
  const id = ctx.request.text(2)
  const shard = shardOf(cluster.shards(), id)
  if (shard.primary.id !== id) throw new ReplyError('ERR The specified node is not a master')
  ctx.reply.array(shard.replicas.length)
  for (const node of shard.replicas) ctx.reply.latin1(nodeLine(ctx, cluster, shard, node))
}

/** An expired etcd lease counts as the only report. */
export function replyFailureReports({ reply, request }: CommandContext, cluster: Cluster): void {
  const id = request.text(2)
  reply.integer(nodesOf(shardOf(cluster.shards(), id)).filter(node => node.id === id && node.health === 'fail').length)
}

export function replyLinks({ reply }: CommandContext, { relay: { links } }: Cluster): void {
  reply.array(links.length)
  for (const { nodeId, createdAtMs, queuedBytes } of links) {
    writeMap(reply, {
      direction: 'to',
      node: nodeId,
      'create-time': createdAtMs,
      events: queuedBytes > 0 ? 'rw' : 'r',
      'send-buffer-allocated': queuedBytes,
      'send-buffer-used': queuedBytes,
    })
  }
}

function slotCount(shards: readonly ShardView[]): number {
  return shards.flatMap(({ ranges }) => ranges).reduce((sum, { from, to }) => sum + to - from + 1, 0)
}

export function replyInfo({ reply }: CommandContext, cluster: Cluster): void {
  const shards = cluster.shards()
  const assigned = slotCount(shards)
  const suspect = slotCount(shards.filter(({ primary }) => primary.health === 'fail'))
  const { sent, received, overflows } = cluster.relay.stats
  const fields = {
    // Clients refuse to connect on `fail`, which would let one failed shard stop the others.
    cluster_state: assigned === SLOT_COUNT ? 'ok' : 'fail',
    cluster_slots_assigned: assigned,
    cluster_slots_ok: assigned - suspect,
    cluster_slots_pfail: suspect,
    cluster_slots_fail: 0,
    cluster_known_nodes: shards.flatMap(nodesOf).length,
    cluster_size: shards.filter(({ ranges }) => ranges.length > 0).length,
    cluster_current_epoch: shards.reduce((max, { epoch }) => Math.max(max, epoch), 0),
    cluster_my_epoch: shardOf(shards, cluster.myId).epoch,
    cluster_stats_messages_sent: sent,
    cluster_stats_messages_received: received,
    total_cluster_links_buffer_limit_exceeded: overflows,
    ...cluster.info(),
  }
  const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`)
  reply.verbatim('txt', lines.join(''))
}
