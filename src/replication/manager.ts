// The server's replication role. Joins the link to a primary, the replicas, WAIT and FAILOVER, and presents them to
// commands. See docs/internals/cluster.md#replication.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Mutable } from 'millrace-shared/mutable'
import { ReplyError } from '../base/errors.js'
import type {
  Address,
  FailoverRequest,
  Handshake,
  RedisPosition,
  Replication,
  SyncRequest,
  WaitCaller,
  WaitRequest,
} from '../commands/table/replication.js'
import type { ConfigValues } from '../config/config.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { Reply } from '../resp/reply.js'
import type { Request } from '../resp/request.js'
import { Failover } from './failover.js'
import { JournalSender } from './journal-sender.js'
import { INITIAL_STATS, secondsSince } from './parts.js'
import type { DatasetObserver, LinkParts, ReplicationParts } from './parts.js'
import { PrimaryLink } from './primary-link.js'
import type { Handover } from './primary-link.js'
import { Replicas } from './replicas.js'
import { Sender } from './sender.js'
import type { ShardHooks } from './shard-hooks.js'
import { infoFields, replicaLags, writeRole } from './status.js'
import type { Status } from './status.js'
import { Waits } from './waits.js'

const READ_ONLY = "READONLY You can't write against a read only replica."
const NO_REPLICAS = 'NOREPLICAS Not enough good replicas to write.'
const DEMOTED = 'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)'
const HISTORY_ID_LENGTH = 40
const DRAIN_POLL_MS = 5

export class ReplicationManager implements Replication, DatasetObserver {
  readonly stats = { ...INITIAL_STATS }
  promotedAtMs = 0
  holdsExpiry = false
  /** Set in cluster mode. */
  shard: ShardHooks | undefined = undefined
  readonly link: PrimaryLink | undefined = undefined
  readonly replicas: Replicas
  readonly #parts: LinkParts
  readonly #values: ConfigValues
  readonly #waits: Waits
  readonly #failover: Failover
  readonly #handshakes = new WeakMap<ClientSession, Handshake>()
  /** Each link starts when the one before it has ended: they share the files of a full sync. */
  #linksEnded: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | undefined
  #running = false

  constructor(parts: ReplicationParts) {
    this.#parts = { ...parts, stats: this.stats }
    this.#values = parts.config.values
    this.replicas = new Replicas(this.#parts)
    this.#waits = new Waits(parts.executor.server, this.replicas)
    this.#failover = new Failover(parts, this.replicas, {
      promote: () => this.#changeRole(undefined),
      handOver: (target, settled) => {
        const { stream } = this.replicas
        this.#changeRole(target, { settled, position: stream && { id: stream.id, offset: stream.offset, database: 0 } })
      },
    })
    parts.dataset.observer = this
    parts.config.onChange('replica-read-only', on => (this.holdsExpiry ||= on && this.isReplica))
    const [host, port] = this.#values.replicaof.split(' ')
    if (host !== '') this.#setLink({ host, port: Number(port) })
  }

  // --- lifecycle

  /** Call once the data is loaded. */
  start(): void {
    this.#running = true
    this.#setLink(this.link?.address)
    if (this.#parts.dataset.store.backlog.enabled) this.#startTimer()
  }

  /** At shutdown, once commands are held: waits up to shutdown-timeout for the replicas to have everything. */
  async drain(): Promise<void> {
    const { clock, log } = this.#parts
    const { offsets } = this.replicas
    const startUs = clock.monotonicUs()
    const lags = (sender: Sender): boolean =>
      sender.state === 'online' &&
      (sender.acknowledges ? sender.acknowledgedOffset : sender.sentOffset) < offsets[sender.kind]
    if (this.replicas.senders.length > 0) this.replicas.requestAcknowledgements()
    while (this.replicas.senders.some(lags)) {
      if (secondsSince(clock, startUs) >= this.#values.shutdownTimeout) return log.warning('A replica lags at shutdown')
      await sleep(DRAIN_POLL_MS)
    }
  }

  stop(): Promise<void> {
    this.#running = false
    clearInterval(this.#timer)
    return this.reloading()
  }

  reloading(): Promise<void> {
    this.#failover.end('the data is being closed')
    this.link?.stop()
    this.replicas.close()
    return this.#linksEnded
  }

  reloaded(): void {
    this.#setLink(this.link?.address, this.link?.mayReplaceData)
  }

  committed(): void {
    this.replicas.committed()
  }

  snapshotPoint(): void {
    this.replicas.snapshotPoint()
  }

  // --- cluster mode

  /** Of the last journal record. */
  get sequence(): number {
    return this.replicas.offsets.journal
  }

  /** Drops all links and follows `primary`, or nobody. Resolves when the earlier link can no longer change the data. */
  assign(primary: Address | undefined): Promise<void> {
    const ended = this.#linksEnded
    this.replicas.close()
    this.#setLink(primary)
    return ended
  }

  /** A node that is no longer the primary has no replicas to wait for. */
  endWaits(): void {
    for (const session of this.#waits.sessions) this.#parts.executor.runner.waits.unblock(session, 'error', DEMOTED)
  }

  // --- what commands see

  get isReplica(): boolean {
    return this.link !== undefined
  }

  get refusesStale(): boolean {
    return this.link !== undefined && this.link.state !== 'connected' && !this.#values.replicaServeStaleData
  }

  get isUnconstrained(): boolean {
    return this.link === undefined && this.shard === undefined && this.#values.minReplicasToWrite === 0
  }

  admitWrite(): string | undefined {
    const values = this.#values
    const refusal = this.shard?.writeRefusal
    if (refusal !== undefined) return refusal
    if (this.link === undefined) {
      if (values.minReplicasToWrite === 0 || values.minReplicasMaxLag === 0) return undefined
      return this.replicas.goodCount < values.minReplicasToWrite ? NO_REPLICAS : undefined
    }
    if (values.replicaReadOnly) return READ_ONLY
    // A write must delete the expired keys that it meets, or its replay would find them.
    this.holdsExpiry = this.#parts.executor.keyspace.expiryHeld = false
    return undefined
  }

  published(database: number, request: Pick<Request, 'buffer' | 'from' | 'to'>): void {
    // What a replica's own clients publish stays there.
    if (this.link === undefined || this.#parts.executor.keyspace.replaying) this.replicas.published(database, request)
  }

  replicaOf(primary: Address | undefined): boolean {
    if (this.#failover.active) throw new ReplyError('ERR REPLICAOF not allowed while failing over.')
    const current = this.link?.address
    const isSame = primary?.host.toLowerCase() === current?.host.toLowerCase() && primary?.port === current?.port
    if (isSame && this.link?.isHalted !== true) return false
    this.#changeRole(primary)
    return true
  }

  handshakeOf(session: ClientSession): Handshake {
    const fresh: Handshake = { port: 0, capabilities: new Set(), snapshotOnly: false, functionsOnly: false }
    return this.#handshakes.getOrInsert(session, fresh)
  }

  sync(session: ClientSession, request?: SyncRequest): void {
    if (session.following) return
    if (session.isScript) throw new ReplyError('ERR a script cannot be a replica')
    if (this.#failover.active) throw new ReplyError("NOMASTERLINK Can't SYNC while failing over")
    if (request?.failover === true) {
      if (this.shard !== undefined) throw new ReplyError('ERR PSYNC FAILOVER not allowed in cluster mode.')
      if (this.link === undefined) throw new ReplyError("ERR PSYNC FAILOVER can't be sent to a master.")
      if (request.id.slice(0, HISTORY_ID_LENGTH) !== this.info().master_replid) {
        throw new ReplyError('ERR PSYNC FAILOVER replid must match my replid.')
      }
      this.#changeRole(undefined)
    }
    if (this.link !== undefined && this.link.state !== 'connected') {
      throw new ReplyError("NOMASTERLINK Can't SYNC while not connected with my master")
    }
    const handshake = this.handshakeOf(session)
    const add = (): Sender => this.replicas.add(session, handshake, request)
    if (handshake.membership === undefined) add()
    else if (this.shard === undefined) throw new ReplyError('ERR This instance has cluster support disabled')
    else if (request === undefined || handshake.format === undefined) throw new ReplyError('ERR Incomplete handshake')
    else this.shard.accept(handshake.membership, () => add() as JournalSender)
    this.#startTimer()
  }

  acknowledged({ link }: ClientSession, offset: number, syncedOffset: number, round?: number): void {
    if (!(link instanceof Sender)) return
    link.acknowledge(offset, syncedOffset)
    if (round !== undefined && link instanceof JournalSender) link.roundAnswered(round)
    this.#waits.check()
    if (this.#failover.active) setImmediate(() => this.#failover.check())
  }

  wait(ctx: WaitCaller, request: WaitRequest): void {
    this.#waits.begin(ctx, request)
    this.#startTimer()
  }

  failover(request: FailoverRequest | 'abort'): void {
    if (request !== 'abort') this.#failover.begin(request, this.isReplica)
    else if (this.#failover.active) this.#failover.end('by request')
    else throw new ReplyError('ERR No failover in progress.')
  }

  reached(position: RedisPosition, sequence: number): void {
    this.#parts.dataset.applyState.upstream = { position, sequence }
  }

  writeRole(reply: Reply): void {
    writeRole(reply, this.#status)
  }

  info(): Record<string, string | number> {
    return infoFields(this.#status)
  }

  replicaLags(): ReturnType<typeof replicaLags> {
    return replicaLags(this.replicas)
  }

  resetStats(): void {
    Object.assign(this.stats, INITIAL_STATS)
  }

  // --- roles

  get #status(): Status {
    const { clock, config, dataset } = this.#parts
    return { clock, config, dataset, link: this.link, replicas: this.replicas, failoverState: this.#failover.state }
  }

  #changeRole(primary: Address | undefined, handover?: Handover): void {
    const { config, log, sessions, dataset, executor } = this.#parts
    const wasPrimary = !this.isReplica
    this.#setLink(primary, true, handover)
    config.setReplicaOf(primary === undefined ? '' : `${primary.host} ${primary.port}`)
    log.notice(primary === undefined ? 'Promoted to primary' : `Now a replica of ${primary.host}:${primary.port}`)
    if (primary === undefined) {
      dataset.applyState.recovered(false)
      // A script later in the same transaction may write, and must then delete the expired keys that it meets.
      executor.keyspace.expiryHeld = executor.pause.mode !== undefined
    }
    if (!wasPrimary) return
    if (handover === undefined) this.replicas.demoted()
    for (const session of sessions) {
      if (session.waiter === undefined) continue
      session.reply.error(DEMOTED)
      session.close('after-reply')
    }
  }

  #setLink(
    this: Mutable<ReplicationManager>,
    address: Address | undefined,
    mayReplaceData = false,
    handover?: Handover,
  ): void {
    this.link?.stop()
    const parts = { ...this.#parts, install: () => this.#install(), shard: this.shard }
    const link = address && new PrimaryLink(parts, address, handover)
    if (link !== undefined) link.mayReplaceData = mayReplaceData
    else if (this.isReplica) this.promotedAtMs = this.#parts.clock.nowMs()
    this.link = link
    this.holdsExpiry = link !== undefined || this.shard?.writable === false
    if (link === undefined || !this.#running) return
    this.#linksEnded = this.#linksEnded.then(() => link.run())
    this.#startTimer()
  }

  async #install(): Promise<void> {
    const { dataset, executor } = this.#parts
    const { runner } = executor
    this.replicas.close()
    await dataset.replace()
    this.shard?.dataReplaced()
    this.holdsExpiry = true
    runner.background(() => {
      for (const db of runner.keyspace.databases) runner.context.signalAllModified(db)
    })
  }

  #startTimer(): void {
    // After the next poll: if this process was stalled, what its peers sent meanwhile is read before they time out.
    this.#timer ??= setInterval(() => setImmediate(() => this.#tick()), 1000).unref()
  }

  #tick(): void {
    const { held, loading } = this.#parts.executor
    if (!this.#running || held || loading) return
    this.link?.tick()
    this.replicas.tick(this.isReplica)
    this.#waits.tick()
  }
}
