// The replicas of this server: decides between partial and full sync, batches what is sent to them, and bounds the
// backlogs.

import { assert } from '../base/assert.js'
import { CorruptionError, ReplyError } from '../base/errors.js'
import type { Handshake, SyncRequest } from '../commands/table/replication.js'
import type { ClientSession } from '../exec/clients/session.js'
import { requestOf } from '../resp/request.js'
import type { Request } from '../resp/request.js'
import { DATA_FORMAT_VERSION, JOURNAL_SINCE_VERSION } from '../storage/data-directory.js'
import { CommandSender } from './command-sender.js'
import { CommandStream } from './command-stream.js'
import { encodeFrame, FrameType } from './frames.js'
import { JournalSender } from './journal-sender.js'
import { secondsSince } from './parts.js'
import type { LinkParts } from './parts.js'
import { isPrefixOf, lackOf } from './position.js'
import { Translator } from './translator.js'
import type { Offsets, Sender, SenderParts } from './sender.js'
import { Spool } from './spool.js'

/** After a send, further changes gather for this long unless a client waits for them. */
const BATCH_MS = 10
const PING = requestOf(['ping']).buffer
const GETACK = requestOf(['REPLCONF', 'GETACK', '*']).buffer

/** Its changes can leave with the next round. The answer causes a commit, even if no round follows. */
const awaitsRound = (sender: Sender): boolean => sender instanceof JournalSender && sender.hasOpenRound

export class Replicas {
  /** Replaced, never changed: a sender may close while this is iterated. */
  senders: readonly Sender[] = []
  /** Exists while a Redis replica is connected or could resume. */
  stream: CommandStream | undefined
  readonly #parts: LinkParts
  #batchTimer: NodeJS.Timeout | undefined
  #sentUs = -Infinity
  #requested: 'written' | 'synced' | undefined
  /** Where the next command stream begins, so that offsets only grow. */
  #streamEnd = 0
  /** What the last Redis replica had when it left. */
  #resumableOffset = -1
  /** Earlier records could not be read from the backlog. */
  #readableFrom = 0
  readonly #lastUsedUs: Record<keyof Offsets, number>
  #ticks = 0

  constructor(parts: LinkParts) {
    this.#parts = parts
    this.#lastUsedUs = { journal: parts.clock.monotonicUs(), commands: 0 }
  }

  /** Of everything executed until now. */
  get offsets(): Offsets {
    const journal = (this.#parts.dataset.store.sink.opened?.nextSequence ?? 1) - 1
    return { journal, commands: this.stream?.offset ?? this.#streamEnd }
  }

  /** The oldest record that a Millrace replica can resume with. */
  get firstSequence(): number {
    const { backlog, sink } = this.#parts.dataset.store
    const oldest = backlog.segments.at(0) ?? sink.opened?.segments.at(0)
    return Math.max(oldest?.first ?? sink.opened?.writtenSequence ?? 1, this.#readableFrom)
  }

  get backlogBytes(): number {
    const spool = this.stream?.spool
    return this.#parts.dataset.store.backlog.bytes + (spool === undefined ? 0 : spool.end - spool.start)
  }

  /** Replicas that count for min-replicas-to-write. */
  get goodCount(): number {
    const { minReplicasMaxLag } = this.#parts.config.values
    let count = 0
    for (const sender of this.senders) {
      if (sender.acknowledges && sender.state === 'online' && sender.lagSeconds <= minReplicasMaxLag) count++
    }
    return count
  }

  /** The replicas that have acknowledged `offsets`. */
  having(offsets: Offsets, synced = false): Sender[] {
    return this.senders.filter(sender => {
      if (sender.kind === 'commands' && this.stream?.failure !== undefined) return false
      return (synced ? sender.syncedOffset : sender.acknowledgedOffset) >= offsets[sender.kind]
    })
  }

  /** @throws ReplyError */
  add(session: ClientSession, handshake: Handshake, request: SyncRequest | undefined): Sender {
    const parts: SenderParts = { ...this.#parts, session, handshake, closed: (one, why) => this.#closed(one, why) }
    const isMillrace = request !== undefined && handshake.format !== undefined
    const sender = isMillrace ? this.#newJournalSender(parts, request) : this.#newCommandSender(parts, request)
    sender.acknowledges = request !== undefined
    if (sender.acknowledges) session.replyMode = 'off'
    this.senders = [...this.senders, sender]
    void sender.start()
    return sender
  }

  published(database: number, { buffer, from, to }: Pick<Request, 'buffer' | 'from' | 'to'>): void {
    if (this.senders.length === 0 && this.stream === undefined) return
    const frame = encodeFrame(FrameType.Message, buffer.subarray(from, to))
    for (const sender of this.senders) if (sender instanceof JournalSender) sender.enqueue(frame)
    this.stream?.add(database, frame.subarray(from - to))
    if (!this.#parts.executor.runner.context.inGroup && !this.#parts.executor.keyspace.replaying)
      this.stream?.endRecord()
  }

  /** At the end of this event-loop iteration, sends everything and asks for acknowledgements. */
  requestAcknowledgements(synced = false): void {
    if (this.#requested !== 'synced') this.#requested = synced ? 'synced' : 'written'
    this.#parts.executor.tick.schedule()
  }

  committed(): void {
    if (this.senders.length === 0) return
    // A transaction that only published has no journal record to end it.
    this.stream?.endRecord()
    if (this.#requested !== undefined) {
      if (this.#hasRedisReplica) this.stream?.write(GETACK)
      for (const sender of this.senders) {
        if (sender instanceof JournalSender) sender.requestAcknowledgement(this.#requested === 'synced')
      }
      this.#requested = undefined
      this.#flush()
    } else if (this.#batchTimer === undefined && !this.senders.every(awaitsRound)) this.#flushWhenDue()
  }

  snapshotPoint(): void {
    for (const sender of this.senders) if (sender instanceof CommandSender) sender.snapshotPoint()
    this.#trimBacklog()
  }

  /** Once a second. */
  tick(isReplica: boolean): void {
    const { clock, config, dataset, executor } = this.#parts
    for (const sender of this.senders) {
      this.#lastUsedUs[sender.kind] = clock.monotonicUs()
      sender.tick()
    }
    if (isReplica) this.#lastUsedUs.journal = clock.monotonicUs()
    const pingIsDue = ++this.#ticks % config.values.replPingReplicaPeriod === 0 && executor.pause.mode === undefined
    if (pingIsDue && this.#hasRedisReplica) this.stream?.write(PING)
    this.#flush()
    this.#trimStream()
    if (dataset.store.backlog.enabled && this.#hasExpired('journal')) dataset.store.backlog.disable()
    this.#trimBacklog()
    const oldest: Offsets = { journal: this.firstSequence - 1, commands: this.stream?.spool.start ?? 0 }
    for (const sender of this.senders) {
      if (sender.state === 'wait_bgsave' || sender.sentOffset >= oldest[sender.kind]) continue
      sender.close(new Error('it is further behind than repl-backlog-size allows'))
    }
  }

  /**
   * For VACUUM. Returns a function that deletes the journal records below `sequence`, and the command stream until
   * now, once each connected replica has them. Until then it names the one that lacks them.
   */
  discardBacklog(sequence: number): () => string | undefined {
    const { stream } = this
    stream?.flush()
    const needed: Offsets = { journal: sequence - 1, commands: stream?.spool.cut() ?? -Infinity }
    return () => {
      const late = this.senders.find(
        one => (one.acknowledges ? one.acknowledgedOffset : one.sentOffset) < needed[one.kind],
      )
      if (late !== undefined) {
        this.requestAcknowledgements()
        return `the replica ${late.host}:${late.port}`
      }
      this.#parts.dataset.store.backlog.discardBelow(sequence)
      stream?.spool.discardBefore(needed.commands)
      return undefined
    }
  }

  /** Disconnects all. Redis replicas will need a full sync. */
  close(): void {
    for (const sender of this.senders) sender.close()
    this.#endStream()
    this.#readableFrom = 0
  }

  /** Redis replicas expect to be disconnected when their primary is demoted. */
  demoted(): void {
    this.#flush()
    this.#endStream()
  }

  #newJournalSender(parts: SenderParts, request: SyncRequest): Sender {
    const { backlog, sink } = parts.dataset.store
    const lack = parts.handshake.required && lackOf(sink.journal, parts.handshake.required)
    if (lack !== undefined) throw new ReplyError(`DIVERGED the primary ${lack}`)
    backlog.enable()
    const isPrefix = isPrefixOf(sink.journal, { id: request.id, sequence: request.offset })
    const isRetained = request.offset >= this.firstSequence
    if (parts.handshake.format! < (isPrefix && isRetained ? JOURNAL_SINCE_VERSION : DATA_FORMAT_VERSION)) {
      throw new ReplyError(`ERR The primary writes format version ${DATA_FORMAT_VERSION}. Upgrade the replica first.`)
    }
    const resumes = this.#decide(parts, request, isPrefix, isRetained)
    return new JournalSender(parts, resumes ? request.offset : undefined)
  }

  #newCommandSender(parts: SenderParts, request: SyncRequest | undefined): Sender {
    const { config, dataset } = parts
    this.stream ??= new CommandStream(new Spool(config.values.dir, this.#streamEnd), new Translator(this.#parts))
    this.stream.translator.addReplica(parts.handshake)
    const stream = (dataset.feed.listener = this.stream)
    const offset = (request?.offset ?? 0) - 1
    const isPrefix = request?.id === stream.id && offset <= stream.offset
    const resumes = this.#decide(parts, request, isPrefix, offset >= stream.spool.start)
    return new CommandSender(parts, stream, resumes ? offset : undefined)
  }

  /** Counts and logs whether a replica resumes. */
  #decide(parts: SenderParts, request: SyncRequest | undefined, isPrefix: boolean, isRetained: boolean): boolean {
    const { stats, log, session } = parts
    if (isPrefix && isRetained) {
      stats.sync_partial_ok++
      log.notice(`Partial resynchronization request from ${session.address} accepted`)
      return true
    }
    const isNew = request === undefined || request.id === '?' || request.offset === 1
    stats.sync_full++
    if (!isNew) stats.sync_partial_err++
    const reason = isPrefix ? 'its offset is not in the backlog' : isNew ? 'it has no copy' : 'its data has diverged'
    log.notice(`Full sync for replica ${session.address}: ${reason}`)
    return false
  }

  #closed(sender: Sender, error: Error | undefined): void {
    const { log, clock } = this.#parts
    assert(this.senders.includes(sender), 'a sender closes once')
    this.senders = this.senders.filter(other => other !== sender)
    this.#lastUsedUs[sender.kind] = clock.monotonicUs()
    if (error === undefined) log.notice(`Connection with replica ${sender.host}:${sender.port} lost`)
    else log.warning(`Disconnecting replica ${sender.host}:${sender.port}: ${error.message}`)
    if (sender.kind === 'commands') {
      if (sender.acknowledges) this.#resumableOffset = Math.max(this.#resumableOffset, sender.sentOffset)
      this.#trimStream()
    } else if (error instanceof CorruptionError) {
      this.#readableFrom = Math.max(this.#readableFrom, sender.sentOffset + 2)
    }
  }

  #flush(): void {
    this.stream?.flush()
    if (this.stream?.failure !== undefined) this.#endStream()
    for (const sender of this.senders) if (sender.flush()) this.#sentUs = this.#parts.clock.monotonicUs()
  }

  /** Sparse writes leave at once and cost no timer. */
  #flushWhenDue(): void {
    const waitMs = BATCH_MS - (this.#parts.clock.monotonicUs() - this.#sentUs) / 1000
    if (waitMs < 1) return this.#flush()
    this.#batchTimer = setTimeout(() => {
      this.#batchTimer = undefined
      this.#flush()
    }, Math.round(waitMs))
  }

  /** What is kept in any case, and what a connected replica may hold. The backlog shrinks as the disk fills. */
  get #limits(): { keptBytes: number; heldBytes: number } {
    const { replBacklogSize, clientOutputBufferLimit } = this.#parts.config.values
    const { diskFreeBytes, diskReserveBytes } = this.#parts.dataset.store.disk.figures()
    const roomBytes = Math.max(this.backlogBytes + diskFreeBytes - diskReserveBytes, 0)
    const keptBytes = Math.min(replBacklogSize, roomBytes / 2)
    // Otherwise a long full sync under steady writes would be overtaken, and begin again for ever.
    const copyBytes = this.senders.reduce((max, sender) => Math.max(max, sender.copyBytes), 0)
    const syncingBytes = Math.min(replBacklogSize + copyBytes, roomBytes / 2)
    return { keptBytes, heldBytes: syncingBytes + (clientOutputBufferLimit.replica.hardBytes || Infinity) }
  }

  #trimBacklog(): void {
    const { backlog } = this.#parts.dataset.store
    if (!backlog.enabled) return
    const { keptBytes, heldBytes } = this.#limits
    backlog.trim(keptBytes, this.#slowest('journal') + 1)
    backlog.trim(heldBytes)
  }

  #trimStream(): void {
    if (this.stream === undefined) return
    const { spool } = this.stream
    const { keptBytes, heldBytes } = this.#limits
    const slowest = this.#slowest('commands')
    spool.discardBefore(Math.max(Math.min(spool.end - keptBytes, slowest), spool.end - heldBytes))
    if (slowest === Infinity && (this.#resumableOffset < spool.start || this.#hasExpired('commands'))) this.#endStream()
  }

  #endStream(): void {
    const { stream } = this
    if (stream === undefined) return
    this.stream = this.#parts.dataset.feed.listener = undefined
    for (const sender of this.senders) if (sender.kind === 'commands') sender.close(stream.failure)
    assert(stream.offset >= this.#streamEnd, 'offsets of the command stream only rise')
    this.#streamEnd = stream.offset
    this.#resumableOffset = -1
    stream.spool.close()
  }

  get #hasRedisReplica(): boolean {
    return this.senders.some(({ kind, acknowledges }) => kind === 'commands' && acknowledges)
  }

  #slowest(kind: keyof Offsets): number {
    return this.senders.reduce((min, one) => (one.kind === kind ? Math.min(min, one.sentOffset) : min), Infinity)
  }

  #hasExpired(kind: keyof Offsets): boolean {
    const { clock, config } = this.#parts
    const { replBacklogTtl } = config.values
    return replBacklogTtl > 0 && secondsSince(clock, this.#lastUsedUs[kind]) >= replBacklogTtl
  }
}
