// The shards, roles and replication lag that this server knows of.

import { SLOT_COUNT } from 'millrace-shared/hash-slot'
import type { Cluster, NodeView } from '../../commands/table/cluster.js'
import type { Server } from '../../commands/table/server.js'
import { formatAddress } from '../../net/bind-address.js'
import type { ClusterNode, ClusterView } from '../api.js'
import { toName } from '../names.js'

type Topology = Omit<ClusterView, 'writeRefusal'>

export interface ReplicaFigures {
  readonly address: string
  readonly online: boolean
  readonly lag: number
  readonly lagUnit: 'records' | 'bytes'
  readonly lagSeconds: number
}

export function replicaFigures({ replication }: Server): ReplicaFigures[] {
  const lags = replication.replicaLags?.() ?? []
  // A replica that has reconnected is listed twice until its old link times out.
  const byAddress = new Map(lags.map(({ host, port, ...figures }) => [toName(`${host}:${port}`), figures]))
  return Array.from(byAddress, ([address, figures]) => ({ address, ...figures }))
}

export function writeRefusalOf({ replication, cluster }: Server): string | null {
  return replication.isReplica || cluster?.isSpare === true ? null : (replication.admitWrite() ?? null)
}

export function clusterView(server: Server): ClusterView {
  const view = server.cluster === undefined ? replicationView(server) : shardedView(server, server.cluster)
  return { ...view, writeRefusal: writeRefusalOf(server) }
}

/** Only a primary knows the lag of its replicas. */
function shardedView({ replication }: Server, cluster: Cluster): Topology {
  const lags = replication.replicaLags?.() ?? []
  const linkOf = ({ ip, port, tlsPort }: NodeView): (typeof lags)[number] | undefined =>
    lags.find(link => link.host === ip && [port, tlsPort].includes(link.port))
  const own = cluster.shards().find(shard => [shard.primary, ...shard.replicas].some(({ id }) => id === cluster.myId))
  const isUnlinked = (view: NodeView): boolean => {
    if (own === undefined || view.id === cluster.myId) return false
    if (view.id === own.primary.id) return replication.info().master_link_status === 'down'
    // A link may come from another address than the one that its replica announces.
    const lacksLinks = own.primary.id === cluster.myId && lags.length < own.replicas.length
    return lacksLinks && own.replicas.some(({ id }) => id === view.id) && linkOf(view) === undefined
  }
  const node = (view: NodeView, role: ClusterNode['role']): ClusterNode => ({
    id: view.id,
    address: formatAddress(view.ip, view.port || view.tlsPort),
    role,
    self: view.id === cluster.myId,
    online: view.health !== 'fail',
    inSync: view.health === 'online',
    lag: linkOf(view)?.lag ?? null,
    ...(isUnlinked(view) && { isUnlinked: true }),
  })
  // Cluster clients see a spare as a shard of its own.
  const formed = cluster.shards().filter(({ primary }) => !cluster.isSpare || primary.id !== cluster.myId)
  const shards = formed.map(({ id, epoch, ranges, primary, replicas }) => ({
    id,
    epoch,
    slots: ranges.map(({ from, to }) => [from, to] as const),
    nodes: [node(primary, 'primary'), ...replicas.map(replica => node(replica, 'replica'))],
  }))
  const served = shards.flatMap(({ nodes, slots }) => (nodes[0].inSync ? slots : []))
  const ok = served.reduce((sum, [from, to]) => sum + to - from + 1, 0) === SLOT_COUNT
  const info = cluster.info()
  return {
    enabled: true,
    ok,
    etcdConnected: info.cluster_etcd_status !== 'down',
    etcdWritable: info.cluster_etcd_status === 'up',
    ...(info.cluster_conflict === 1 && { conflict: String(info.cluster_last_error) }),
    keysOutsideSlots: Number(info.cluster_keys_outside_slots),
    shards,
  }
}

function replicationView(server: Server): Topology {
  const { replication, config, tcpPort } = server
  const info = replication.info()
  const node = (address: string, role: ClusterNode['role'], facts: Partial<ClusterNode>): ClusterNode => ({
    id: address,
    address,
    role,
    self: false,
    online: true,
    inSync: null,
    lag: null,
    ...facts,
  })
  const ownAddress = tcpPort === 0 ? config.values.unixsocket : `${config.values.bind[0]}:${tcpPort}`
  const nodes = [node(ownAddress, replication.isReplica ? 'replica' : 'primary', { id: server.runId, self: true })]
  const ok = info.master_link_status !== 'down'
  if (replication.isReplica)
    nodes.unshift(node(toName(`${info.master_host}:${info.master_port}`), 'primary', { online: ok }))
  for (const { address, online, lag } of replicaFigures(server)) nodes.push(node(address, 'replica', { online, lag }))
  return { enabled: false, ok, etcdConnected: null, shards: [{ id: '0', epoch: null, slots: [], nodes }] }
}
