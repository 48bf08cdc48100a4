// Makes this server a node of the cluster: takes the role that its shard's record gives it, and commits the changes
// that the role or an election calls for. See docs/internals/cluster.md.

import { setTimeout as sleep } from 'node:timers/promises'
import { assert } from '../base/assert.js'
import { ReplyError, UsageError } from '../base/errors.js'
import { printable } from '../base/printable.js'
import { queuesOf } from '../commands/queue/queues-of.js'
import type { Address } from '../commands/table/replication.js'
import type { ConfigValues } from '../config/config.js'
import type { ReplicationManager } from '../replication/manager.js'
import type { ReplicationParts } from '../replication/parts.js'
import { positionIn } from '../replication/position.js'
import { conversionObstacle } from './conversion.js'
import type { NodeAccount } from './evidence/account.js'
import type { JournalExtent } from './evidence/claim.js'
import { EvidenceGuard, RECOVER_ADVICE } from './evidence/guard.js'
import { readEvidence } from './evidence/shard-evidence.js'
import type { ShardEvidence } from './evidence/shard-evidence.js'
import { HeldReplies } from './failover/held-replies.js'
import { Identity } from './failover/identity.js'
import { successorsAmong } from './failover/preference.js'
import { PrimaryRole } from './failover/primary-role.js'
import { Proposer } from './failover/proposer.js'
import { Registration } from './failover/registration.js'
import { ReplicaRole } from './failover/replica-role.js'
import { Pending, SPARE } from './failover/role.js'
import type { Availability, Role } from './failover/role.js'
import type { LocalNode } from './local-node.js'
import { healthFields, healthOf, keysBySlot } from './node-health.js'
import { shardKey } from './records.js'
import type { NodeRecord, ShardRecord } from './records.js'
import { linkAddress, minInSync, nodeTimeoutMs, storeOptions } from './settings.js'
import { ShardLinks } from './shard-links.js'
import { ClusterStore } from './store.js'
import { Topology } from './topology.js'

export interface AgentParts extends Omit<ReplicationParts, 'budget'> {
  readonly replication: ReplicationManager
}

const NO_TOPOLOGY = new Topology()
const UNREGISTERED = 'This node has not registered in etcd'
const BEATS_PER_TIMEOUT = 10
const BEAT_MS_MAX = 200
const EVIDENCE_SYNC_MS = 1000
const SHUTDOWN_STEP_MS = 2000

export interface AgentSetup {
  readonly store: ClusterStore
  readonly identity: Identity
  readonly evidence: ShardEvidence | undefined
}

/** The part of startup that can fail; it holds no resources. @throws UsageError */
export function agentSetup(values: ConfigValues): AgentSetup {
  const store = new ClusterStore(storeOptions(values))
  return { store, identity: new Identity(values.dir), evidence: readEvidence(values.dir) }
}

const epochName = (shard: ShardRecord | undefined): string => `${shard?.id}:${shard?.epoch}`

export class ClusterAgent implements LocalNode {
  readonly store: ClusterStore
  topology = NO_TOPOLOGY
  shard: ShardRecord | undefined
  writable = false
  isHandingOver = false
  readonly #parts: AgentParts
  readonly #values: ConfigValues
  readonly #identity: Identity
  readonly #guard: EvidenceGuard
  readonly #registration: Registration
  readonly #gate: HeldReplies
  readonly #proposer: Proposer
  readonly #listeners: (() => void)[] = []
  /** Everything that the current role was derived from. */
  #assignment = UNREGISTERED
  /** Why the shard must not serve. */
  #halt: string | undefined
  /** The last epoch in which this node, or its earlier process, may have acted. */
  #usedEpoch: string
  /** It has been a primary, or has heard from one, since it started. */
  #hasServed = false
  #unsyncedMs = 0
  #availability: Availability | undefined
  #timer: NodeJS.Timeout | undefined
  #loggedProblem: string | undefined
  #stopping = false

  constructor(parts: AgentParts, { store, identity, evidence }: AgentSetup) {
    this.#parts = parts
    this.#values = parts.config.values
    this.store = store
    this.#identity = identity
    const hasKeys = (): boolean => parts.executor.keyspace.database(0).size > 0
    const data = { journal: () => this.#journal, hasKeys, syncWatch: parts.dataset.syncWatch }
    const guard = new EvidenceGuard(this.#values, identity, evidence, data)
    this.#guard = guard
    this.#usedEpoch = epochName(evidence?.shard)
    this.#registration = new Registration(parts.executor.server, parts.log, store, identity, {
      begin: known => identity.start(known, this.#position, guard.journal),
      hasNeverJoined: () => guard.evidence === undefined && identity.revision === 0,
    })
    this.#gate = new HeldReplies(new Pending(this.#values, UNREGISTERED), {
      releasing: () => this.#releasing(),
      committed: () => this.#committed(),
    })
    parts.executor.tick.gate = this.#gate
    this.#proposer = new Proposer({
      values: this.#values,
      node: this,
      role: () => this.#gate.role,
      standing: () => ({
        incarnation: identity.incarnation,
        sequence: parts.replication.sequence,
        confirmed: guard.claim(this.shard)?.sequence ?? 0,
        lostUpTo: guard.journal.lostUpTo ?? 0,
        restarted: !this.#hasServed && this.#values.clusterTestEvidence,
      }),
    })
    parts.replication.shard = new ShardLinks({
      node: this,
      identity,
      guard,
      gate: this.#gate,
      reassess: () => void setImmediate(this.#step),
      heardFromPrimary: () => void (this.#hasServed = true),
      filesReplaced: () => this.#saveIdentity(() => identity.filesReplaced()),
    })
    store.onChange = this.#step
  }

  // --- lifecycle

  /**
   * Call once the data is loaded.
   * @param isSupervised the node is about to join a cluster without a further step of the operator
   * @throws UsageError
   */
  start(isSupervised: boolean, freeMemory: () => void): void {
    if (this.#parts.executor.keyspace.databases.slice(1).some(({ size }) => size > 0)) {
      throw new UsageError('Cluster mode has only database 0, but this data directory has keys in others')
    }
    if (this.#identity.isNew && this.#guard.evidence === undefined) this.#checkConversion(isSupervised, freeMemory)
    if (!this.#values.clusterTestFencing || !this.#values.clusterTestEvidence) {
      this.#parts.log.warning('A safety rule is off for a test: acknowledged writes can be lost')
    }
    this.store.follow()
    this.#scheduleBeat()
  }

  #checkConversion(refuses: boolean, freeMemory: () => void): void {
    const { executor, log } = this.#parts
    const obstacle = conversionObstacle(executor.keyspace.database(0), freeMemory)
    if (obstacle === undefined) return
    const text = `${obstacle}. Change that on a single server with --dir ${this.#values.dir}, and start again`
    if (refuses) throw new UsageError(text)
    log.warning(text)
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
      if (record !== undefined && this.#followsEtcd) await bounded(this.#proposer.commit(record))
    }
    await bounded(this.#registration.close())
    this.#gate.abort()
  }

  stop(): void {
    this.#stopping = true
    clearTimeout(this.#timer)
    this.store.close()
    this.#guard.journal.mark.close()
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

  get evidence(): ShardEvidence | undefined {
    return this.#guard.evidence
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }

  confirmed(): Promise<void> {
    if (this.role !== 'primary') return Promise.reject(new Error('this node is not a primary'))
    const { writeRefusal } = this.#gate.role
    if (writeRefusal !== undefined) return Promise.reject(new Error(writeRefusal))
    this.#parts.executor.tick.schedule()
    return this.#gate.confirmed()
  }

  linkAddress(node: NodeRecord): Address {
    return linkAddress(this.#values, node)
  }

  async refresh(): Promise<void> {
    await this.store.refresh()
    if (this.#guard.etcdConflict === undefined) return
    await this.#registration.idle()
    this.#step()
    await this.#registration.idle()
  }

  account(): NodeAccount {
    if (!this.#registration.isValid) throw new ReplyError(`TRYAGAIN ${this.#problem ?? UNREGISTERED}`)
    const guard = this.#guard
    const catalog = queuesOf(this.#parts.executor.keyspace).prefixes.spaces.get(0)?.catalog
    return {
      clusterName: this.#values.clusterName,
      node: this.#registration.record,
      isPrimary: this.role === 'primary',
      health: healthOf(this.#parts),
      minInSync: this.#values.clusterMinInSync,
      evidence: guard.evidence,
      conflict: guard.notice(this.store.topology)?.reason,
      journal: this.#journal,
      claim: guard.claim(guard.evidence?.shard),
      lostUpTo: guard.journal.lostUpTo,
      prefixes: catalog?.definitions.length ?? 0,
      prefixStamp: catalog?.stamp ?? 0,
      keys: keysBySlot(this.#parts),
    }
  }

  forgetEvidence(): void {
    this.#guard.forget(this.store.topology)
    setImmediate(this.#step)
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
      cluster_etcd_status: !this.#followsEtcd ? 'down' : this.store.writeFailure === undefined ? 'up' : 'read-only',
      cluster_etcd_revision: this.topology.revision,
      cluster_conflict: Number((this.#guard.etcdConflict ?? this.#halt) !== undefined),
      ...healthFields(this.#parts, this, this.#problem),
    }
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
      this.#rebuildIfCorrupt()
      this.#syncEvidence(ms)
      if (this.#availability === 'down') this.#refuseBlocked()
      this.#parts.executor.tick.schedule()
      this.#logProblem()
    }, ms)
  }

  readonly #step = (): void => {
    const { executor } = this.#parts
    if (this.#stopping || executor.runner.dead) return
    const { topology } = this.store
    const { isValid } = this.#registration
    if (isValid) this.#guard.review(topology)
    // Records that the evidence contradicts are as good as none: the node keeps the view that it has, if any.
    this.#follow(!isValid ? NO_TOPOLOGY : this.#guard.etcdConflict === undefined ? topology : this.topology)
    // While the data is being reopened, its position is unknown.
    const isOpen = !executor.held && !executor.loading
    const report = isOpen && this.#mayChangeShard ? this.#proposer.report : undefined
    const conflict = this.#guard.notice(topology)
    this.#registration.presence = { ...healthOf(this.#parts), ...(report && { report }), ...(conflict && { conflict }) }
    if (isOpen || this.#registration.isValid) this.#registration.maintain(this.#step)
    if (isOpen) this.#propose()
  }

  #follow(topology: Topology): void {
    const shard = topology.shardOfNode(this.id)
    const primary = shard === undefined || shard.primary === this.id ? undefined : topology.nodes.get(shard.primary)
    const address = primary && this.linkAddress(primary)
    const halt = (this.#halt = shard && this.#guard.haltReason(topology, shard))
    const assignment =
      topology === NO_TOPOLOGY
        ? (this.#guard.etcdProblem ?? UNREGISTERED)
        : JSON.stringify([epochName(shard), shard?.primary, address, halt])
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
    this.#setRole(this.#newRole(halt === undefined ? address : undefined))
  }

  #newRole(primary: Address | undefined): Role {
    const { replication, log } = this.#parts
    const { shard } = this
    // This is the fence: from here on, the node answers no round of an earlier epoch.
    const linkEnded = replication.assign(primary)
    if (shard?.primary !== this.id) replication.endWaits()
    if (this.topology === NO_TOPOLOGY) return new Pending(this.#values, this.#assignment)
    if (shard === undefined) return SPARE
    if (this.#halt !== undefined) return new Pending(this.#values, printable(this.#halt))
    if (primary !== undefined) {
      log.notice(`Replica of node ${shard.primary} in epoch ${shard.epoch}`)
      return new ReplicaRole(this.#values, replication, this.#parts.dataset.syncWatch)
    }
    // A new epoch invalidates the transactions that an earlier process may still have in flight.
    const isUsed = [this.#usedEpoch, epochName(this.#registration.inherited)].includes(epochName(shard))
    if (isUsed || shard.primary !== this.id || shard.inSync[this.id] !== this.#identity.incarnation) {
      const reason = `waiting for a node that has all its data. If none returns, ${RECOVER_ADVICE}`
      return new Pending(this.#values, `The shard has no primary: ${reason}`, true)
    }
    const pending = new Pending(this.#values, 'This node is becoming the primary')
    void linkEnded.then(() => this.#gate.role === pending && !this.#stopping && this.#promote(this.shard!))
    return pending
  }

  #promote(shard: ShardRecord): void {
    const { replication, dataset, executor, log } = this.#parts
    assert(!replication.isReplica, 'a node stops following before it is promoted')
    assert(this.#usedEpoch !== epochName(shard), 'a node is promoted once in an epoch')
    dataset.applyState.recovered(false)
    this.#usedEpoch = epochName(shard)
    this.#hasServed = true
    this.#guard.journal.restart(shard)
    log.notice(`Primary in epoch ${shard.epoch}`)
    this.#setRole(
      new PrimaryRole({
        values: this.#values,
        sequence: () => replication.sequence,
        reachesEtcd: () => this.store.isCurrent && this.#followsEtcd,
        journalFails: () => dataset.store.writeFault !== undefined,
        diskStalledMs: () => (dataset.syncWatch.isStalled ? dataset.syncWatch.ageMs : 0),
        successorsAmong: members => successorsAmong(this.topology, members),
        healthOf: id => this.topology.presence.get(id) ?? {},
        scheduleCommit: () => executor.tick.schedule(),
      }),
    )
  }

  #setRole(role: Role): void {
    const endsStalled = this.role === 'primary' && this.#parts.dataset.syncWatch.isStalled
    this.#gate.abort()
    this.#gate.role = role
    this.#availability = undefined
    this.#changed()
    for (const session of this.#parts.sessions) {
      // The new role cannot confirm what an unfinished command has done. Redirections need no confirmation.
      if (session.showsData && session.waitsFor('task')) session.close('now')
      // A client whose reply waits for the disk would not find the new primary.
      if (endsStalled && session.hasHeldOutput) session.close('now')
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

  #releasing(): void {
    const { role } = this.#gate
    const journal = this.#parts.dataset.store.sink.opened
    if (!(role instanceof PrimaryRole) || journal === undefined) return
    const sequence = Math.min(role.visibleSequence, journal.writtenSequence - 1)
    this.#guard.journal.vouch(sequence, sequence, this.shard!.epoch)
  }

  #committed(): void {
    this.#applyAvailability()
    // Clients are waiting for a handover, so it does not wait for the next heartbeat.
    if (this.shard?.successor !== undefined && this.#proposer.failure === undefined) this.#propose()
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
      const refusal = session.waiter && this.#gate.refusal(session.waiter.command.command)
      if (refusal === undefined || session.reply.position > 0) continue
      session.showsData = false
      this.#parts.executor.runner.waits.unblock(session, 'error', refusal)
    }
  }

  /** The copy is verified before it replaces anything, but a primary that is known to be corrupt is not asked. */
  #rebuildIfCorrupt(): void {
    const { role } = this.#gate
    const { corruption } = this.#parts.dataset.integrity
    if (corruption === undefined || !(role instanceof ReplicaRole)) return
    if (this.topology.presence.get(this.shard!.primary)?.corrupt === true || !role.rebuild()) return
    this.#parts.log.warning(`Replacing this node's data with its primary's: ${corruption}`)
  }

  // --- changing the records

  get #followsEtcd(): boolean {
    return this.store.failure === undefined && this.#guard.etcdConflict === undefined
  }

  get #mayChangeShard(): boolean {
    return this.#guard.etcdConflict === undefined && this.#halt === undefined
  }

  #propose(): void {
    if (!this.#stopping && this.#followsEtcd && this.#mayChangeShard) this.#proposer.propose()
  }

  // --- local state

  /** A journal without records gets a new history id at every start. */
  get #position(): string {
    const { id, sequence } = positionIn(this.#parts.dataset.store.sink.journal)
    return `${id.includes('@') ? '-' : id} ${sequence}`
  }

  get #journal(): JournalExtent {
    return { history: this.#parts.dataset.store.sink.journal.history, sequence: this.#parts.replication.sequence }
  }

  #syncEvidence(elapsedMs: number): void {
    if ((this.#unsyncedMs += elapsedMs) < EVIDENCE_SYNC_MS) return
    this.#unsyncedMs = 0
    this.#guard.sync()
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
    const etcdProblem = this.store.failure ?? this.#guard.etcdProblem ?? this.#halt ?? this.store.writeFailure
    return etcdProblem ?? this.#registration.failure ?? this.#proposer.failure ?? refusal ?? this.#guard.failure
  }

  #logProblem(): void {
    const problem = this.#problem
    if (problem === this.#loggedProblem) return
    this.#loggedProblem = problem
    if (problem === undefined) this.#parts.log.notice('Cluster: back to normal')
    else this.#parts.log.warning(`Cluster: ${printable(problem)}`)
  }
}
