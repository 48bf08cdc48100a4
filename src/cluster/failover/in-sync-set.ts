// The primary's view of its replicas: which of them replies wait for, and how the in-sync set should change.
//
// Invariant: every replica that the shard record lists, or that a transaction in flight could make it list, is awaited.

import { assert } from '../../base/assert.js'
import type { ConfigValues } from '../../config/config.js'
import type { JournalSender } from '../../replication/journal-sender.js'
import type { ShardRecord } from '../records.js'
import { minInSync, nodeTimeoutMs } from '../settings.js'

export type ReplicaLink = Pick<
  JournalSender,
  'answeredRound' | 'isClosed' | 'lagSeconds' | 'close' | 'flush' | 'enqueueRound'
>

/** A missing connection is better evidence than silence, so this part of the timeout is enough. */
const DISCONNECTED_SHARE = 1 / 4
/** A replica may begin to join when it lags by fewer heartbeats. */
const JOIN_LAG_BEATS = 3

class Replica {
  link: ReplicaLink | undefined
  /** Since it last answered a round. */
  silentMs = 0
  roundAtLastBeat = 0
  isMember = false
  /** Set while it is joining: the first round that waited for it. */
  joinRound: number | undefined
  /** A transaction that adds it may still commit. */
  isProposed = false

  constructor(
    readonly id: string,
    readonly incarnation: string,
  ) {}

  get round(): number {
    return this.link?.answeredRound ?? 0
  }

  get isConnected(): boolean {
    return this.link?.isClosed === false && this.round > 0
  }
}

export class InSyncSet {
  shard!: ShardRecord
  replicas: readonly Replica[] = []
  readonly #values: ConfigValues
  #revision = 0
  #size = 0
  /** The latest round at each recent heartbeat, oldest first. */
  #recentRounds = [0]

  constructor(values: ConfigValues) {
    this.#values = values
  }

  get minSize(): number {
    return minInSync(this.#values, this.shard)
  }

  /** The last round that all awaited replicas have answered; Infinity if there are none, 0 if there are too few. */
  get answeredRound(): number {
    let round = this.#size < this.minSize ? 0 : Infinity
    for (const replica of this.replicas) if (this.#isAwaited(replica)) round = Math.min(round, replica.round)
    return round
  }

  /** A round that starts now can be expected to complete. */
  get isComplete(): boolean {
    return this.#size >= this.minSize && this.replicas.every(one => one.isConnected || !this.#isAwaited(one))
  }

  /** A replica that its checkpoints throttle answers no rounds, but still reports its offset every second. */
  get isAlive(): boolean {
    return this.isComplete && this.replicas.every(one => !this.#isAwaited(one) || one.link!.lagSeconds <= 1)
  }

  get responsiveMembers(): string[] {
    return this.replicas.filter(one => one.isMember && this.#isResponsive(one)).map(({ id }) => id)
  }

  get connectedMembers(): string[] {
    return this.replicas.filter(one => one.isMember && one.isConnected).map(({ id }) => id)
  }

  /** @param revision of the record. Once it has changed, no earlier proposal can commit. */
  update(shard: ShardRecord, revision: number): void {
    if (revision === this.#revision) return
    this.shard = shard
    this.#revision = revision
    this.#size = Object.keys(shard.inSync).length
    for (const [id, incarnation] of Object.entries(shard.inSync)) if (id !== shard.primary) this.#find(id, incarnation)
    for (const replica of this.replicas) {
      const isRemoved = !shard.nodes.includes(replica.id)
      replica.isMember = shard.inSync[replica.id] === replica.incarnation
      replica.isProposed = false
      if (replica.isMember || isRemoved) replica.joinRound = undefined
      if (isRemoved) replica.link?.close()
    }
  }

  connected(id: string, incarnation: string, link: ReplicaLink): void {
    for (const other of this.replicas) if (other.id === id) other.link?.close()
    this.#find(id, incarnation).link = link
  }

  /** @param round the latest that was started */
  elapse(ms: number, round: number): void {
    this.#recentRounds = [...this.#recentRounds, round].slice(-JOIN_LAG_BEATS)
    for (const replica of this.replicas) {
      replica.silentMs = replica.round > replica.roundAtLastBeat ? 0 : replica.silentMs + ms
      replica.roundAtLastBeat = replica.round
      if (!replica.isProposed && !this.#isResponsive(replica)) replica.joinRound = undefined
    }
    assert(
      this.replicas.every(one => !one.isProposed || one.joinRound !== undefined),
      'a proposed replica is awaited',
    )
    this.replicas = this.replicas.filter(
      one => one.isMember || one.joinRound !== undefined || one.link?.isClosed === false,
    )
    assert(this.#revision === 0 || this.#hasAllMembers, 'every replica that the shard record lists is awaited')
  }

  /** From `nextRound` on, also waits for the replicas that have nearly caught up and may join. */
  beginJoins(nextRound: number, mayJoin: (id: string) => boolean): void {
    for (const replica of this.replicas) {
      const isNear = this.#isResponsive(replica) && replica.round >= this.#recentRounds[0]
      if (isNear && !replica.isMember && mayJoin(replica.id)) replica.joinRound ??= nextRound
    }
  }

  /** The record to commit, if the set should change. */
  propose(): ShardRecord | undefined {
    const { replicas, shard } = this
    const joined = replicas.filter(one => one.round >= (one.joinRound ?? Infinity) && this.#isResponsive(one))
    // If writes cannot resume anyway, failed members stay: they remain candidates.
    const mayShrink = 1 + this.responsiveMembers.length + joined.length >= this.minSize
    const failed = replicas.filter(one => mayShrink && one.isMember && this.#hasFailed(one))
    // Writing even the same record again settles a proposal whose outcome is unknown.
    if (joined.length + failed.length === 0 && !replicas.some(one => one.isProposed)) return undefined
    const inSync = { ...shard.inSync }
    for (const { id } of failed) delete inSync[id]
    for (const replica of joined) {
      inSync[replica.id] = replica.incarnation
      replica.isProposed = true
    }
    return { ...shard, inSync }
  }

  get #hasAllMembers(): boolean {
    const { inSync, primary } = this.shard
    return Object.keys(inSync).every(id => id === primary || this.replicas.some(one => one.id === id && one.isMember))
  }

  #isAwaited(replica: Replica): boolean {
    if (!this.#values.clusterTestFencing && !this.#isResponsive(replica)) return false
    return replica.isMember || replica.joinRound !== undefined
  }

  #isResponsive(replica: Replica): boolean {
    return replica.isConnected && replica.silentMs < nodeTimeoutMs(this.#values) / 2
  }

  #hasFailed({ link, silentMs }: Replica): boolean {
    return silentMs >= nodeTimeoutMs(this.#values) * (link?.isClosed === false ? 1 : DISCONNECTED_SHARE)
  }

  #find(id: string, incarnation: string): Replica {
    let replica = this.replicas.find(one => one.id === id && one.incarnation === incarnation)
    if (replica === undefined) this.replicas = [...this.replicas, (replica = new Replica(id, incarnation))]
    return replica
  }
}
