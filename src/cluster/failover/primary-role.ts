// A primary during one epoch. It sends numbered rounds behind its journal records. A replica's answer proves that it
// has journaled them and still follows this epoch. Its tickets are round numbers.

import { assert } from '../../base/assert.js'
import type { ConfigValues } from '../../config/config.js'
import { encodeRound } from '../../replication/shard-hooks.js'
import type { NodeHealth, ShardRecord } from '../records.js'
import { nodeTimeoutMs } from '../settings.js'
import { nextEpoch } from './election.js'
import { InSyncSet } from './in-sync-set.js'
import { relievesStall } from './preference.js'
import type { Availability, Role } from './role.js'

export interface PrimaryHost {
  readonly values: ConfigValues
  /** Of the last journal record. */
  sequence(): number
  reachesEtcd(): boolean
  journalFails(): boolean
  /** The age of the running sync if the disk is stalled, or else 0. */
  diskStalledMs(): number
  /** Those of `members` that may be promoted, best first. */
  successorsAmong(members: readonly string[]): readonly string[]
  /** What a node has published. */
  healthOf(id: string): NodeHealth
  /** Causes beforeCommit() and afterCommit() to be called soon. */
  scheduleCommit(): void
}

/** While so many are unanswered, further replies share the next round. */
const ROUNDS_IN_FLIGHT = 2
const ROUNDS_REMEMBERED = 64
/** For removing a member: enough to give up on one etcd endpoint and use the next. */
const ETCD_GRACE_MS = 3000
const SLOW_REPLICA_GRACE_MS = 30_000
/** Commands wait while a round takes this part of the timeout, or clients that never await replies would outrun it. */
const BACKPRESSURE_SHARE = 1 / 4
/** If no other round tells the replicas what is confirmed, one is sent after this long. */
const ANNOUNCE_MS = 10
/** In node timeouts. Each handover that fails has held up the clients for one. */
const HANDOVER_RETRY = 10

export class PrimaryRole implements Role {
  readonly suspectedMs = -1
  readonly set: InSyncSet
  availability: Availability = 'waiting'
  confirmedTicket = 0
  confirmedSequence = -1
  readonly #host: PrimaryHost
  #round = 0
  #wantedRound = 0
  #flushedRound = 0
  #isHeartbeatDue = true
  readonly #inFlight: { readonly round: number; readonly sequence: number }[] = []
  #announcedSequence = -1
  #announceTimer: NodeJS.Timeout | undefined
  /** Since a round last completed. */
  #stalledMs = 0
  #handoverMs = 0
  #sinceHandoverMs = Infinity
  #journalFailureMs = 0

  constructor(host: PrimaryHost) {
    this.#host = host
    this.set = new InSyncSet(host.values)
  }

  get hasUnconfirmed(): boolean {
    return this.confirmedSequence < this.#host.sequence()
  }

  /** The last record that a reply may show once the journal has it; -1 before the first round. */
  get visibleSequence(): number {
    return this.set.answeredRound === Infinity ? this.#host.sequence() : this.confirmedSequence
  }

  get isHandingOver(): boolean {
    return this.set.shard.successor !== undefined && this.#handoverMs < nodeTimeoutMs(this.#host.values)
  }

  get readRefusal(): string | undefined {
    if (this.availability !== 'down') return undefined
    if (this.hasUnconfirmed) return 'CLUSTERDOWN Not enough in-sync replicas to confirm the latest writes'
    if (this.#host.reachesEtcd() || this.#host.values.clusterAllowReadsWhenDown) return undefined
    return 'CLUSTERDOWN This node reaches neither its in-sync replicas nor etcd'
  }

  get writeRefusal(): string | undefined {
    if (this.availability !== 'down') return undefined
    const [copies, { minSize }] = [this.#copies, this.set]
    if (copies >= minSize) return 'NOREPLICAS An in-sync replica does not answer, and etcd is needed to remove it.'
    return `NOREPLICAS Not enough in-sync replicas to write: ${copies} of ${minSize} required copies are available.`
  }

  takeTicket(): number {
    if (this.availability === 'down' && !this.hasUnconfirmed) return this.confirmedTicket
    if (this.set.answeredRound === Infinity) return this.confirmedTicket
    return (this.#wantedRound = this.#round + 1)
  }

  heartbeat(): void {
    this.#isHeartbeatDue = true
    this.#host.scheduleCommit()
  }

  beforeCommit(): void {
    this.#confirm()
    const hasRoom = this.#round - this.confirmedTicket < ROUNDS_IN_FLIGHT
    if (this.#isHeartbeatDue || (hasRoom && this.#wantedRound > this.#round)) this.#startRound()
  }

  afterCommit(): void {
    if (this.#flushedRound < this.#round) for (const { link } of this.set.replicas) link?.flush()
    this.#flushedRound = this.#round
    this.#confirm()
    this.assess()
  }

  /** Updates `availability`. */
  assess(): void {
    const timeoutMs = nodeTimeoutMs(this.#host.values)
    const stalledMs = this.#stalledMs
    if (stalledMs > timeoutMs && stalledMs > this.#stallLimitMs(timeoutMs)) this.availability = 'down'
    else if (stalledMs > timeoutMs * BACKPRESSURE_SHARE || this.isHandingOver) this.availability = 'waiting'
    else this.availability = this.set.isComplete ? 'up' : 'waiting'
  }

  elapse(ms: number): void {
    this.#stalledMs += ms
    this.#handoverMs = this.set.shard.successor === undefined ? 0 : this.#handoverMs + ms
    this.#sinceHandoverMs = this.#handoverMs > 0 ? 0 : this.#sinceHandoverMs + ms
    this.#journalFailureMs = this.#host.journalFails() ? this.#journalFailureMs + ms : 0
    this.set.elapse(ms, this.#round)
    if (this.#host.reachesEtcd()) this.set.beginJoins(this.#round + 1, id => !this.#host.healthOf(id).diskStalled)
    this.heartbeat()
  }

  propose(): ShardRecord | undefined {
    const { shard, responsiveMembers } = this.set
    const { successor } = shard
    const timeoutMs = nodeTimeoutMs(this.#host.values)
    // Replicas cannot answer for records that were never written, so their silence is not held against them.
    if (this.#journalFailureMs > 0) {
      return this.#journalFailureMs < timeoutMs ? undefined : this.resignation(this.set.connectedMembers)
    }
    const relief = this.#resignationIfStalled()
    if (relief !== undefined) return relief
    if (successor === undefined) return this.set.propose() ?? this.#handoverIfCorrupt(timeoutMs)
    if (this.#handoverMs >= timeoutMs) return { ...shard, successor: undefined }
    // The replicas hold replies too, until they are told what is confirmed.
    const isDrained = this.#announcedSequence === this.#host.sequence() && this.confirmedTicket >= this.#wantedRound
    if (!isDrained || !responsiveMembers.includes(successor)) return this.set.propose()
    return { ...shard, epoch: shard.epoch + 1, primary: successor, successor: undefined }
  }

  /** The record that leaves the shard to `members`, if they are enough to take writes. */
  resignation(members: readonly string[], candidates = members): ShardRecord | undefined {
    const { shard, minSize } = this.set
    const [best] = this.#host.successorsAmong(candidates)
    if (best === undefined || members.length < minSize) return undefined
    return nextEpoch(shard, [best, ...members.filter(id => id !== best)], minSize)
  }

  /** A planned handover would wait for replies that the disk holds back. */
  #resignationIfStalled(): ShardRecord | undefined {
    const host = this.#host
    const stalledMs = host.diskStalledMs()
    if (stalledMs === 0) return undefined
    const members = this.set.responsiveMembers.filter(id => !host.healthOf(id).diskStalled)
    const candidates = members.filter(id => relievesStall(host.healthOf(id), stalledMs))
    return this.resignation(members, candidates)
  }

  #handoverIfCorrupt(timeoutMs: number): ShardRecord | undefined {
    const host = this.#host
    const { shard, responsiveMembers } = this.set
    if (!host.healthOf(shard.primary).corrupt || this.#sinceHandoverMs < HANDOVER_RETRY * timeoutMs) return undefined
    const [successor] = host.successorsAmong(responsiveMembers)
    return successor === undefined || host.healthOf(successor).corrupt ? undefined : { ...shard, successor }
  }

  get #copies(): number {
    return 1 + this.set.responsiveMembers.length
  }

  #stallLimitMs(timeoutMs: number): number {
    // If this node's disk is stalled too, writes wait for it as they do on a single server.
    if (this.set.isAlive) return this.#host.diskStalledMs() > 0 ? Infinity : timeoutMs + SLOW_REPLICA_GRACE_MS
    return this.#copies < this.set.minSize ? timeoutMs : timeoutMs + ETCD_GRACE_MS
  }

  #startRound(): void {
    const round = ++this.#round
    const sequence = this.#host.sequence()
    this.#isHeartbeatDue = false
    if (this.#inFlight.length === ROUNDS_REMEMBERED) this.#inFlight.shift()
    this.#inFlight.push({ round, sequence })
    this.#announcedSequence = this.confirmedSequence
    const frame = encodeRound({ number: round, confirmedSequence: this.confirmedSequence })
    for (const { link } of this.set.replicas) link?.enqueueRound(round, frame)
  }

  #confirm(): void {
    const { answeredRound } = this.set
    assert(answeredRound <= this.#round || answeredRound === Infinity, 'only a round that was started is answered')
    const round = Math.min(answeredRound, this.#round)
    if (round <= this.confirmedTicket) return
    const inFlight = this.#inFlight
    this.confirmedTicket = round
    this.#stalledMs = 0
    while (inFlight.length > 0 && inFlight[0].round <= round) this.confirmedSequence = inFlight.shift()!.sequence
    if (this.#announcedSequence === this.confirmedSequence || this.set.replicas.length === 0) return
    if (this.#announceTimer !== undefined) return
    this.#announceTimer = setTimeout(() => {
      this.#announceTimer = undefined
      if (this.#announcedSequence < this.confirmedSequence) this.heartbeat()
    }, ANNOUNCE_MS).unref()
  }
}
