// Brings etcd's records in line with a host's shards: forms the cluster, rebuilds its records, and adds shards.
//
// Every step begins by reading etcd and the shards, so a start resumes the work that a crash has interrupted.
// Once the cluster has a node of another host, only the operator changes the layout.

import { UsageError } from '../../../base/errors.js'
import type { Log } from '../../../base/log.js'
import { compareVersions, mapVersionOf, newestOf, readEvidence } from '../../../cluster/evidence/shard-evidence.js'
import type { ShardEvidence } from '../../../cluster/evidence/shard-evidence.js'
import { Identity } from '../../../cluster/failover/identity.js'
import { DEFAULT_CLUSTER_NAME } from '../../../cluster/records.js'
import { balancingMoves } from '../../../cluster/reshard/planner.js'
import type { Topology } from '../../../cluster/topology.js'
import { addShards } from '../add.js'
import { createCluster } from '../create.js'
import { carryOut } from '../recover.js'
import { formatPlan, planRecovery } from '../recovery-plan.js'
import type { Copy } from '../recovery-shards.js'
import { makeMoves, MovesCancelled, MovesStopped } from '../slot-moves.js'
import { isUncreated } from '../status.js'
import { missingShard, presentShards, readHostRecord, shardName, writeHostRecord } from './directory.js'
import type { HostRecord } from './directory.js'
import type { HostAdmin } from './host-admin.js'
import { etcdHomeOf, isEtcdCopied, notePlace } from './own-etcd.js'
import type { HostSettings } from './settings.js'

/** Methods reject with UsageError or EtcdError. */
export class HostLayout {
  record: HostRecord
  /** No shard has been part of a cluster yet. */
  readonly isNew: boolean
  readonly #settings: HostSettings
  readonly #admin: HostAdmin
  readonly #log: Log
  /** Each shard's evidence from before the shards started, by the number of the shard. */
  readonly #evidence = new Map<number, ShardEvidence | undefined>()

  /** Call with the host's directory locked. */
  constructor(settings: HostSettings, admin: HostAdmin, log: Log) {
    this.#settings = settings
    this.#admin = admin
    this.#log = log
    const { dir } = settings.values
    this.record = readHostRecord(dir)
    for (const index of presentShards(dir)) this.#evidence.set(index, readEvidence(settings.dirOf(index)))
    this.isNew = [...this.#evidence.values()].every(evidence => evidence === undefined)
  }

  /** Call before the shards start. @throws UsageError if the shards must not start */
  checkStart(topology: Topology): void {
    const { shards, hasOwnEtcd, values } = this.#settings
    this.#refuseMixed()
    const known = [...this.#evidence.values()].filter(evidence => evidence !== undefined)
    const isRelated = (evidence: ShardEvidence): boolean => shardsKnownTo(evidence).some(id => topology.shards.has(id))
    if (topology.shards.size > 0 && known.length > 0 && !known.some(isRelated)) {
      const advice = hasOwnEtcd ? `Delete ${etcdHomeOf(values.dir)}` : 'Choose another cluster-name'
      throw new UsageError(
        `etcd has a cluster named '${values.clusterName}', but these shards are of another. ${advice}`,
      )
    }
    const newest = newestOf(known.map(({ map }) => map))
    const extra = [...this.#evidence.keys()].filter(index => index >= shards)
    const members = extra.filter(index => {
      if (topology.shardOfNode(new Identity(this.#settings.dirOf(index)).id) !== undefined) return true
      const evidence = this.#evidence.get(index)
      const isUnlisted = topology.shards.size === 0 || evidence?.copy !== undefined
      return isUnlisted && newest?.ranges.some(({ shard }) => shard === evidence?.shard.id)
    })
    const needed = Math.max((members.at(-1) ?? -1) + 1, hasOwnEtcd ? topology.shards.size : 0)
    if (needed > shards) {
      throw new UsageError(
        `this host has ${needed} shards, and --shards ${shards} would leave keys behind. To shrink it, start it with ` +
          `--shards ${needed}, and first remove the last shards with: millrace cluster remove --shard HOST:PORT`,
      )
    }
    if (!this.#settings.replacesMissing) this.#refuseAbsentMembers(topology)
    for (const index of extra) {
      const dir = this.#settings.dirOf(index)
      const isEmptied = this.#evidence.get(index)?.held?.slots.length === 0
      if (isEmptied) this.#log.notice(`${dir} is no longer used, and can be deleted`)
      else this.#log.warning(`${dir} is not used, but may hold keys. See: millrace stats ${dir}`)
    }
  }

  /**
   * Call before the shards start, if the host runs its own etcd. A node distrusts files that were replaced after a
   * crash, because they may be older than etcd's records. If those records were copied too, the whole host has moved.
   */
  acceptCopy(topology: Topology): void {
    const { dir } = this.#settings.values
    for (const [index, evidence] of isEtcdCopied(dir) ? this.#evidence : []) {
      const identity = new Identity(this.#settings.dirOf(index))
      if (!identity.isUncleanCopy || topology.shardOfNode(identity.id)?.nodes.length !== 1) continue
      // A copy that was taken while slots moved may lack their keys.
      if (evidence === undefined || compareVersions(evidence.map, mapVersionOf(topology)) !== 0) continue
      identity.filesReplaced()
      this.#log.warning(`${shardName(index)} was copied with its host after a crash, and continues from the copy`)
    }
    notePlace(dir)
  }

  /** Call once all shards run. Resolves when the shards serve, or have registered in a cluster with other hosts. */
  async form(): Promise<void> {
    const admin = this.#admin
    const { shards, hasOwnEtcd } = this.#settings
    this.#save({ shards })
    const copies = await admin.copies()
    const topology = await admin.store.refresh()
    if (this.#hasOtherHosts(topology)) {
      if (hasOwnEtcd) throw new UsageError(`etcd lists nodes that are not shards of this host. ${this.#recoverAdvice}`)
      this.#log.notice("The cluster has nodes of other hosts, so use 'millrace cluster' to change its layout")
      for (const [index, { node, keys }] of copies.entries()) {
        if (keys.length === 0 || topology.shardOfNode(node.id) !== undefined) continue
        this.#log.warning(`${shardName(index)} is a spare, so no client can reach its keys. ${this.#recoverAdvice}`)
      }
      return
    }
    if (copies.some(({ conflict, evidence }) => (conflict ?? evidence?.copy) !== undefined)) {
      await this.#recover(topology, copies)
    } else if (topology.shards.size === 0) await this.#create(topology, copies)
    await admin.until(current => this.#obstacle(current, copies))
  }

  /** Call after form(). Gives the shards that are new their slots, while the host serves. */
  async grow(): Promise<void> {
    const admin = this.#admin
    const { shards } = this.#settings
    const copies = await admin.copies()
    const topology = await admin.topology()
    if (this.#hasOtherHosts(topology)) return this.#save({ balanced: shards })
    const spares = copies.filter(({ node }) => topology.shardOfNode(node.id) === undefined)
    this.#save({ balanced: Math.min(this.record.balanced, shards - spares.length) })
    if (this.record.balanced === shards) return
    const addresses = spares.map(({ address }) => address)
    if (addresses.length > 0) await addShards(admin, addresses)
    try {
      await makeMoves(admin, current => balancingMoves(current))
      if (this.record.balanced > 0) this.#log.notice(`The slots are spread over ${shards} shards`)
    } catch (error) {
      if (!(error instanceof MovesCancelled)) throw error
      this.#log.warning(`The rebalance is over: ${error.message}`)
      // The old shards keep their larger limits, and the next start tries again.
      if (error instanceof MovesStopped) return
    }
    this.#save({ balanced: shards })
  }

  /** Refuses shards of different clusters. A recovery would delete one cluster's keys as leftovers of a slot move. */
  #refuseMixed(): void {
    const known = [...this.#evidence].flatMap(([index, one]) => (one ? [{ index, ids: shardsKnownTo(one) }] : []))
    // Iterating over a set also visits what is added meanwhile.
    const related = new Set(known.slice(0, 1))
    for (const { ids } of related) for (const one of known) if (one.ids.some(id => ids.includes(id))) related.add(one)
    const stranger = known.find(one => !related.has(one))
    if (stranger === undefined) return
    const [first, other] = [known[0], stranger].map(({ index }) => this.#settings.dirOf(index))
    throw new UsageError(
      `${first} and ${other} are of different clusters. Move one of them away. To merge their keys, see: ` +
        'millrace cluster import --help',
    )
  }

  /**
   * Refuses to start an empty node in place of a cluster member. If the host's whole directory is the wrong one, only
   * etcd can reveal the mistake.
   */
  #refuseAbsentMembers(topology: Topology): void {
    const settings = this.#settings
    const members = [...topology.nodes.values()].filter(({ id }) => topology.shardOfNode(id) !== undefined)
    for (let index = 0; index < Math.max(settings.shards, this.record.shards); index++) {
      if (this.#evidence.has(index) || !members.some(node => settings.mayAnnounce(index, node))) continue
      throw missingShard(settings.values.dir, index)
    }
  }

  #hasOtherHosts({ shards }: Topology): boolean {
    return [...shards.values()].some(({ nodes }) => nodes.some(id => !this.#admin.isOwn(id)))
  }

  /** If the first shard has the data of a single server, that shard gets all slots, and grow() spreads them. */
  async #create(topology: Topology, [first]: readonly Copy[]): Promise<void> {
    const admin = this.#admin
    if (!isUncreated(topology)) throw new UsageError(`etcd has lost a cluster of other hosts. ${this.#recoverAdvice}`)
    const libraries = Number((await admin.fields(first.address, ['INFO', 'memory'])).number_of_libraries)
    const hasData = first.keys.length + first.prefixes + libraries > 0
    await createCluster(admin, hasData ? [first.address] : admin.addresses, 0, hasData)
    this.#save({ balanced: hasData ? 1 : admin.addresses.length })
  }

  /** Does what `millrace cluster recover --yes` does, unless a shard has replicas or writes could be lost. */
  async #recover(topology: Topology, copies: readonly Copy[]): Promise<void> {
    const [reason = 'a shard was restored'] = copies.flatMap(({ conflict }) => conflict ?? [])
    if (copies.some(({ evidence }) => (evidence?.shard.nodes.length ?? 0) > 1)) {
      throw new UsageError(`${reason}, and replicas may know more. ${this.#recoverAdvice}`)
    }
    // A restored shard replaces the node that it was copied from, whatever that node's address was.
    const heirs = copies.map(copy =>
      copy.evidence?.copy ? { ...copy, evidence: { ...copy.evidence, nodes: [] } } : copy,
    )
    const plan = planRecovery(topology, heirs)
    if (plan.risks.length > 0) {
      throw new UsageError(
        `${reason}, and a recovery may lose writes: ${plan.risks.join('; ')}. ${this.#recoverAdvice}`,
      )
    }
    if (plan.writes.length === 0) return
    this.#log.notice(`Writing etcd's records anew, because ${reason}:\n${formatPlan(plan).trimEnd()}`)
    await carryOut(this.#admin, topology, plan)
  }

  async #obstacle(topology: Topology, copies: readonly Copy[]): Promise<string | undefined> {
    for (const [index, { node, address }] of copies.entries()) {
      if (topology.shardOfNode(node.id)?.primary !== node.id) continue
      const info = await this.#admin.fields(address, ['CLUSTER', 'INFO'])
      if (info.cluster_state === 'ok' && info.cluster_writable === '1') continue
      return `${shardName(index)} does not serve yet${info.cluster_last_error ? `: ${info.cluster_last_error}` : ''}`
    }
    return undefined
  }

  get #recoverAdvice(): string {
    const { urls, name } = this.#settings.store
    const flags = `--etcd ${urls}${name === DEFAULT_CLUSTER_NAME ? '' : ` --name ${name}`}`
    return `See the plan of: millrace cluster recover ${flags} ${this.#admin.addresses.join(' ')}`
  }

  #save(change: Partial<HostRecord>): void {
    const record = { ...this.record, ...change }
    if (record.shards === this.record.shards && record.balanced === this.record.balanced) return
    writeHostRecord(this.#settings.values.dir, record)
    this.record = record
  }
}

/** The ids of the node's own shard and of the shards in its slot map. */
function shardsKnownTo({ shard, map }: ShardEvidence): string[] {
  return [...new Set([shard.id, ...map.ranges.map(range => range.shard)])]
}
