// Makes this server a node of the cluster: takes the role that its shard's record gives it, and commits the changes
// that the role or an election calls for. See docs/design/cluster.md.

import { setTimeout as sleep } from 'node:timers/promises'
import { ReplyError, UsageError } from '../base/errors.js'
import { printable } from '../base/printable.js'
import type { Address } from '../commands/table/replication.js'
import type { ConfigValues } from '../config/config.js'
import type { JournalSender } from '../replication/journal-sender.js'
import type { ReplicationManager } from '../replication/manager.js'
import type { ReplicationParts } from '../replication/parts.js'
import { positionIn } from '../replication/position.js'
import type { ShardHooks } from '../replication/shard-hooks.js'
import { elect, isUnanimous, reportsOf } from './failover/election.js'
import { HeldReplies } from './failover/held-replies.js'
import { Identity } from './failover/identity.js'
import { PrimaryRole } from './failover/primary-role.js'
import { Registration } from './failover/registration.js'
import { ReplicaRole } from './failover/replica-role.js'
import { Pending, SPARE } from './failover/role.js'
import type { Availability, Role } from './failover/role.js'
import type { LocalNode } from './local-node.js'
import { shardKey } from './records.js'
import type { ElectionReport, NodeRecord, ShardRecord } from './records.js'
import { linkAddress, minInSync, nodeTimeoutMs, storeOptions } from './settings.js'
import { ClusterStore } from './store.js'
import { Topology } from './topology.js'

export interface AgentParts extends Omit<ReplicationParts, 'budget'> {
  readonly replication: ReplicationManager
}

export interface AgentSetup {
  readonly store: ClusterStore
  readonly identity: Identity
}

const NO_TOPOLOGY = new Topology()
const UNREGISTERED = 'This node has not registered in etcd'
const BEATS_PER_TIMEOUT = 10
const BEAT_MS_MAX = 200
/** The part of the node timeout for which an election waits for members that are silent or disagree. */
const REPORT_WAIT_SHARE = 1 / 3
const SHUTDOWN_STEP_MS = 2000

/** The part of startup that can fail; it holds no resources. @throws UsageError */
export function agentSetup(values: ConfigValues): AgentSetup {
  return { store: new ClusterStore(storeOptions(values)), identity: new Identity(values.dir) }
}

export class ClusterAgent implements LocalNode, ShardHooks {
  readonly store: ClusterStore
  topology = NO_TOPOLOGY
  shard: ShardRecord | undefined
  writable = false
  isHandingOver = false
  readonly #parts: AgentParts
  readonly #values: ConfigValues
  readonly #identity: Identity
  readonly #registration: Registration
  readonly #gate: HeldReplies
  readonly #listeners: (() => void)[] = []
  /** Everything that the current role was derived from. */
  #assignment = UNREGISTERED
  #availability: Availability | undefined
  #timer: NodeJS.Timeout | undefined
  #isCommitting = false
  #commitFailure: string | undefined
  #loggedProblem: string | undefined
  #stopping = false

  constructor(parts: AgentParts, { store, identity }: AgentSetup) {
    this.#parts = parts
    this.#values = parts.config.values
    this.store = store
    this.#identity = identity
    this.#registration = new Registration(parts.executor.server, parts.log, store, identity, () => this.#position)
    this.#gate = new HeldReplies(new Pending(this.#values, UNREGISTERED), () => this.#committed())
    parts.executor.tick.gate = this.#gate
    parts.replication.shard = this
    store.onChange(this.#step)
  }

  // --- lifecycle

  /** Call once the data is loaded. @throws UsageError */
  start(): void {
    if (this.#parts.executor.keyspace.databases.slice(1).some(({ size }) => size > 0)) {
      throw new UsageError('Cluster mode has only database 0, but this data directory has keys in others')
    }
    if (!this.#values.clusterTestFencing) this.#parts.log.warning('Fencing is off: acknowledged writes can be lost')
    this.store.follow()
    this.#scheduleBeat()
  }

  /** At shutdown, once commands are held: lets the last replies leave and hands the shard over. */
  async leave(): Promise<void> {
    const { role } = this.#gate
    const bounded = (work: Promise<unknown>): Promise<unknown> =>
      Promise.race([work.catch(() => undefined), sleep(SHUTDOWN_STEP_MS, undefined, { ref: false })])
    this.#stopping = true
    if (role instanceof PrimaryRole) {
      this.#changed()
      await bounded(this.confirmed())
      const record = role.resignation(role.set.responsiveMembers)
      if (record !== undefined && this.store.failure === undefined) await bounded(this.#commit(record))
    }
    await bounded(this.#registration.close())
    this.#gate.abort()
  }

  stop(): void {
    this.#stopping = true
    clearTimeout(this.#timer)
    this.store.close()
  }

  /** After an orderly shutdown has synced and closed the journal. */
  closed(): void {
    const { sink, writeFault } = this.#parts.dataset.store
    if (sink.opened === undefined || writeFault !== undefined) return
    this.#saveIdentity(() => this.#identity.stop(this.#position))
  }

  // --- LocalNode

  get id(): string {
    return this.#identity.id
  }

  get role(): LocalNode['role'] {
    const { role } = this.#gate
    return role instanceof PrimaryRole ? 'primary' : role instanceof ReplicaRole ? 'replica' : 'none'
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  confirmed(): Promise<void> {
    if (this.role !== 'primary') return Promise.reject(new Error('this node is not a primary'))
    if (this.writeRefusal !== undefined) return Promise.reject(new Error(this.writeRefusal))
    this.#parts.executor.tick.schedule()
    return this.#gate.confirmed()
  }

  linkAddress(node: NodeRecord): Address {
    return linkAddress(this.#values, node)
  }

  info(): Record<string, string | number> {
    const { shard } = this
    const { role, abortedClients } = this.#gate
    const confirmed = role instanceof PrimaryRole ? role.confirmedSequence : role.confirmedTicket
    return {
      cluster_role: this.role,
      cluster_writable: Number(this.writable),
      cluster_in_sync: Object.keys(shard?.inSync ?? {}).length,
      cluster_min_in_sync: shard === undefined ? 0 : minInSync(this.#values, shard),
      cluster_journal_offset: this.#parts.replication.sequence,
      cluster_confirmed_offset: Math.max(confirmed, 0),
      cluster_unconfirmed_disconnections: abortedClients,
      cluster_etcd_status: this.store.failure === undefined ? 'up' : 'down',
      cluster_etcd_revision: this.topology.revision,
      cluster_last_error: printable(this.#problem ?? ''),
    }
  }

  // --- ShardHooks

  get writeRefusal(): string | undefined {
    return this.#gate.role.writeRefusal
  }

  get membership(): string {
    return [this.shard?.id, this.shard?.epoch, this.id, this.#identity.incarnation].join(':')
  }

  accept(membership: string, open: () => JournalSender): void {
    const { shard } = this
    const { role } = this.#gate
    const [shardId, epoch, id, incarnation] = membership.split(':')
    if (!(role instanceof PrimaryRole) || shard?.id !== shardId || String(shard.epoch) !== epoch) {
      throw new ReplyError('TRYAGAIN This node is not the primary of that shard and epoch')
    }
    const isKnown = incarnation !== undefined && this.topology.nodes.get(id)?.incarnation === incarnation
    if (!isKnown || id === this.id || !shard.nodes.includes(id)) {
      throw new ReplyError('TRYAGAIN That node is not a replica of this shard')
    }
    role.set.connected(id, incarnation, open())
    role.heartbeat()
  }

  confirmedUpTo(sequence: number): void {
    const gate = this.#gate
    if (gate.role instanceof ReplicaRole) gate.role.confirm(sequence)
    gate.afterCommit()
  }

  dataReplaced(): void {
    this.#saveIdentity(() => this.#identity.filesReplaced())
  }

  // --- following the records

  #scheduleBeat(): void {
    const ms = Math.min(nodeTimeoutMs(this.#values) / BEATS_PER_TIMEOUT, BEAT_MS_MAX)
    this.#timer = setTimeout(() => {
      this.#scheduleBeat()
      if (this.#stopping) return
      this.#gate.role.elapse(ms)
      if (this.isHandingOver !== this.#handsOver) this.#changed()
      this.#step()
      if (this.#availability === 'down') this.#refuseBlocked()
      this.#parts.executor.tick.schedule()
      this.#logProblem()
    }, ms)
  }

  readonly #step = (): void => {
    const { executor } = this.#parts
    if (this.#stopping || executor.runner.dead) return
    this.#follow(this.#registration.isValid ? this.store.topology : NO_TOPOLOGY)
    // While the data is being reopened, its position is unknown.
    const isOpen = !executor.held && !executor.loading
    this.#registration.report = isOpen ? this.#report() : undefined
    if (isOpen || this.#registration.isValid) this.#registration.maintain(this.#step)
    if (isOpen) this.#propose()
  }

  #follow(topology: Topology): void {
    const shard = topology.shardOfNode(this.id)
    const primary = shard === undefined || shard.primary === this.id ? undefined : topology.nodes.get(shard.primary)
    const address = primary && this.linkAddress(primary)
    const assignment =
      topology === NO_TOPOLOGY ? UNREGISTERED : JSON.stringify([shard?.id, shard?.epoch, shard?.primary, address])
    if (topology === this.topology && assignment === this.#assignment) return
    // Output written so far gets its ticket from the role that produced it.
    this.#parts.executor.tick.flush()
    const members = Object.keys(shard?.inSync ?? {}).join(', ')
    if (shard !== undefined && members !== Object.keys(this.shard?.inSync ?? {}).join(', ')) {
      this.#parts.log.notice(`In sync in epoch ${shard.epoch}: ${members}`)
    }
    this.topology = topology
    this.shard = shard
    if (assignment === this.#assignment) return this.#changed()
    this.#assignment = assignment
    this.#setRole(this.#newRole(address))
  }

  #newRole(primary: Address | undefined): Role {
    const { replication, log } = this.#parts
    const { shard } = this
    // This is the fence: from here on, the node answers no round of an earlier epoch.
    const linkEnded = replication.assign(primary)
    if (this.topology === NO_TOPOLOGY) return new Pending(this.#values, UNREGISTERED)
    if (shard === undefined) return SPARE
    if (primary !== undefined) {
      log.notice(`Replica of node ${shard.primary} in epoch ${shard.epoch}`)
      return new ReplicaRole(this.#values, replication)
    }
    // A new epoch invalidates the transactions that an earlier process may still have in flight.
    const { inherited } = this.#registration
    const isInherited = inherited?.id === shard.id && inherited.epoch === shard.epoch
    if (isInherited || shard.primary !== this.id || !this.topology.isInSync(this.id)) {
      return new Pending(this.#values, 'The shard has no primary: waiting for a node that has all its data', true)
    }
    const pending = new Pending(this.#values, 'This node is becoming the primary')
    void linkEnded.then(() => this.#gate.role === pending && !this.#stopping && this.#promote(shard))
    return pending
  }

  #promote({ epoch }: ShardRecord): void {
    const { replication, dataset, executor, log } = this.#parts
    dataset.applyState.recovered(false)
    log.notice(`Primary in epoch ${epoch}`)
    this.#setRole(
      new PrimaryRole({
        values: this.#values,
        sequence: () => replication.sequence,
        reachesEtcd: () => this.store.isCurrent,
        journalFails: () => dataset.store.writeFault !== undefined,
        scheduleCommit: () => executor.tick.schedule(),
      }),
    )
  }

  #setRole(role: Role): void {
    this.#gate.abort()
    this.#gate.role = role
    this.#availability = undefined
    this.#changed()
    for (const session of this.#parts.sessions) {
      // The new role cannot confirm what an unfinished command has done. Redirections need no confirmation.
      if (session.showsData && session.busy > 0) session.close('now')
      session.showsData &&= session.waiter !== undefined
    }
  }

  #changed(): void {
    const { role } = this.#gate
    if (role instanceof PrimaryRole) {
      role.set.update(this.shard!, this.topology.revisionOf(shardKey(this.shard!.id)))
      role.assess()
      role.heartbeat()
    }
    this.#applyAvailability()
    this.isHandingOver = this.#handsOver
    for (const listener of this.#listeners) listener()
  }

  get #handsOver(): boolean {
    const { role } = this.#gate
    return role instanceof PrimaryRole && (this.#stopping || role.isHandingOver)
  }

  #committed(): void {
    this.#applyAvailability()
    // Clients are waiting for a handover, so it does not wait for the next heartbeat.
    if (this.shard?.successor !== undefined && this.#commitFailure === undefined) this.#propose()
  }

  #applyAvailability(): void {
    const { availability } = this.#gate.role
    if (availability === this.#availability) return
    this.#availability = availability
    this.writable = availability === 'up' && this.role === 'primary'
    this.#parts.replication.holdsExpiry = !this.writable
    this.#parts.executor.releasePostponed()
  }

  /** They would otherwise wait here while another primary serves. */
  #refuseBlocked(): void {
    for (const session of this.#parts.sessions) {
      const refusal = session.waiter && this.#gate.refusal(session.waiter.command.row)
      if (refusal === undefined || session.reply.position > 0) continue
      session.showsData = false
      this.#parts.executor.runner.waits.unblock(session, 'error', refusal)
    }
  }

  // --- changing the records

  #report(): ElectionReport | undefined {
    const { shard } = this
    if (shard?.inSync[this.id] === undefined) return undefined
    const suspects = this.#gate.role.suspectedMs >= 0
    const isAsked = this.role === 'replica' && reportsOf(this.topology, shard).some(report => report.suspects)
    if (!suspects && !isAsked) return undefined
    const { sequence } = this.#parts.replication
    return { epoch: shard.epoch, incarnation: this.#identity.incarnation, sequence, suspects }
  }

  #election(shard: ShardRecord): ShardRecord | undefined {
    if (this.#registration.report?.suspects !== true) return undefined
    const reports = reportsOf(this.topology, shard)
    if (!reports.some(({ id, suspects }) => id === this.id && suspects)) return undefined
    const hasWaited = this.#gate.role.suspectedMs >= nodeTimeoutMs(this.#values) * REPORT_WAIT_SHARE
    return hasWaited || isUnanimous(shard, reports) ? elect(shard, reports, minInSync(this.#values, shard)) : undefined
  }

  #propose(): void {
    if (this.#isCommitting || this.#stopping || this.shard === undefined || this.store.failure !== undefined) return
    const record = this.#gate.role.propose?.() ?? this.#election(this.shard)
    if (record === undefined) this.#commitFailure = undefined
    else void this.#commit(record)
  }

  /** The outcome takes effect only through the view, so an unknown outcome needs no handling. */
  async #commit(record: ShardRecord): Promise<void> {
    this.#isCommitting = true
    this.#commitFailure = await this.store.commit(this.topology, { write: { [shardKey(record.id)]: record } }).then(
      () => undefined,
      (error: Error) => error.message,
    )
    this.#isCommitting = false
  }

  // --- local state

  /** A journal without records gets a new history id at every start. */
  get #position(): string {
    const { id, sequence } = positionIn(this.#parts.dataset.store.sink.journal)
    return `${id.includes('@') ? '-' : id} ${sequence}`
  }

  #saveIdentity(save: () => void): void {
    try {
      save()
    } catch (error) {
      this.#parts.log.warning(`This node may be out of sync after its next start: ${(error as Error).message}`)
    }
  }

  get #problem(): string | undefined {
    const { role } = this.#gate
    const refusal = role instanceof PrimaryRole ? role.writeRefusal : role.readRefusal
    return this.store.failure ?? this.#registration.failure ?? this.#commitFailure ?? refusal
  }

  #logProblem(): void {
    const problem = this.#problem
    if (problem === this.#loggedProblem) return
    this.#loggedProblem = problem
    if (problem === undefined) this.#parts.log.notice('Cluster: back to normal')
    else this.#parts.log.warning(`Cluster: ${printable(problem)}`)
  }
}
