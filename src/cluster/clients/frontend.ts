// The client-facing side of a cluster node: routing, pub/sub between nodes, and the topology as CLUSTER shows it.

import { ReplyError } from '../../base/errors.js'
import type { Cluster, NodeView, ShardView } from '../../commands/table/cluster.js'
import type { PeerParts } from '../local-node.js'
import { SharedCatalog } from '../prefixes/shared-catalog.js'
import { nodeKey, shardKey } from '../records.js'
import type { ShardRecord } from '../records.js'
import { withSuccessor, withTakeover } from '../shard-changes.js'
import type { Topology } from '../topology.js'
import { Relay } from './relay.js'
import { Router } from './router.js'

export class ClusterFrontend implements Cluster {
  readonly router: Router
  readonly relay: Relay
  readonly prefixes: SharedCatalog
  readonly #parts: PeerParts

  constructor(parts: PeerParts) {
    this.#parts = parts
    this.router = new Router(parts)
    this.relay = new Relay(parts)
    this.prefixes = new SharedCatalog(parts, this.router)
  }

  get myId(): string {
    return this.#parts.node.id
  }

  get isSpare(): boolean {
    return this.#parts.node.shard === undefined
  }

  get hasJoined(): boolean {
    const { topology, role, id } = this.#parts.node
    return this.isSpare ? topology.nodes.has(id) : role !== 'none' && topology.isInSync(id)
  }

  shards(): ShardView[] {
    const { topology } = this.#parts.node
    const spare = { id: this.myId, epoch: 0, primary: this.myId, nodes: [] }
    return [...topology.shards.values(), ...(this.isSpare ? [spare] : [])].map(({ id, epoch, primary, nodes }) => ({
      id,
      epoch,
      ranges: topology.rangesOf(id),
      primary: this.#nodeView(primary),
      replicas: nodes.filter(other => other !== primary).map(other => this.#nodeView(other)),
    }))
  }

  info(): Record<string, string | number> {
    return { ...this.#parts.node.info(), cluster_prefixes_checked: Number(this.prefixes.areChecked) }
  }

  failover(force: boolean): Promise<unknown> {
    const { node } = this.#parts
    this.#shardToLead(node.topology)
    return node.store.update(topology => {
      if (topology !== node.topology) throw new ReplyError('ERR This node does not follow etcd; see CLUSTER INFO')
      const shard = this.#shardToLead(topology)
      const changed = (force ? withTakeover : withSuccessor)(shard, topology.nodes.get(node.id)!)
      return { write: { [shardKey(shard.id)]: changed }, unchanged: [nodeKey(node.id)] }
    })
  }

  account(): object {
    return this.#parts.node.account()
  }

  /** On an outdated view the node would keep its evidence, and object to the new records once it reads them. */
  async forgetEvidence(): Promise<void> {
    await this.#parts.node.store.refresh()
    this.#parts.node.forgetEvidence()
  }

  stop(): void {
    this.router.stop()
    this.relay.stop()
    this.prefixes.stop()
  }

  /** @throws ReplyError unless this node is an in-sync replica */
  #shardToLead(topology: Topology): ShardRecord {
    const shard = topology.shardOfNode(this.myId)
    if (shard === undefined || shard.primary === this.myId) {
      throw new ReplyError('ERR You should send CLUSTER FAILOVER to a replica')
    }
    if (topology.isInSync(this.myId)) return shard
    throw new ReplyError("ERR This replica is not in sync; 'millrace cluster failover --force' accepts losing writes")
  }

  #nodeView(id: string): NodeView {
    const { topology } = this.#parts.node
    const { server } = this.#parts.executor
    const isMe = id === this.myId
    const unregistered = { host: '', hostname: '', port: isMe ? server.tcpPort : 0, tlsPort: 0 }
    const { host, hostname, port, tlsPort } = topology.nodes.get(id) ?? unregistered
    const isCurrent = topology.isInSync(id) || topology.shardOfNode(id) === undefined
    const health = isMe || topology.isOnline(id) ? (isCurrent ? 'online' : 'loading') : 'fail'
    const offset = isMe ? Math.max(0, Number(server.replication.info().master_repl_offset)) : 0
    return { id, ip: host, hostname, port, tlsPort, health, offset }
  }
}
