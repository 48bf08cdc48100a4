// A replica's link to its primary: connects, synchronizes, acknowledges, and reconnects until it is stopped.

import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { assert, stopIfInvariantBroken } from '../base/assert.js'
import type { Address, RedisPosition } from '../commands/table/replication.js'
import { NO_TRANSPORT } from '../exec/clients/no-transport.js'
import { ClientSession } from '../exec/clients/session.js'
import { Applier, DivergedError, RejectedError } from './applier.js'
import { CommandReceiver } from './command-receiver.js'
import { handshake, openSocket, reportBadCopy } from './handshake.js'
import { JournalReceiver } from './journal-receiver.js'
import { checkPrimary, LastCopyError } from './last-copy.js'
import type { LinkSocket } from './link-socket.js'
import { secondsSince } from './parts.js'
import type { LinkParts } from './parts.js'
import type { Receiver } from './receiver.js'
import { RefusalDetector } from './refusal-detector.js'
import type { Refusal } from './refusal-detector.js'
import type { Round, ShardHooks } from './shard-hooks.js'
import { BadCopyError } from './verify-copy.js'

export interface PrimaryLinkParts extends LinkParts {
  /** Replaces the data with the incoming store. */
  install(): Promise<void>
  readonly shard?: ShardHooks
}

/** Makes the first PSYNC ask the other server to promote itself. */
export interface Handover {
  /** The end of the command stream, in case the other server is Redis. */
  readonly position: RedisPosition | undefined
  settled(failure?: string): void
}

const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 1000
/** A full sync is expensive for the primary, so failing ones are spaced further apart. */
const FULL_SYNC_RETRY_MS_MAX = 30_000
/** A link that lasted so long is retried at once. */
const STABLE_SECONDS = 10
/** A second rejection within this time shows that full syncs do not help. */
const REJECTION_SECONDS = 3600
const HALTED = 'Replication is halted until REPLICAOF is sent again'
const UNKNOWN_HISTORY = "the primary's history may lack this replica's data, which a full sync would replace"

export class PrimaryLink {
  readonly address: Address
  /** As ROLE shows it. */
  state: 'connect' | 'handshake' | 'sync' | 'connected' = 'connect'
  receiver: Receiver | undefined
  socket: LinkSocket | undefined
  transfer = { totalBytes: -1, readBytes: 0 }
  /** When the link was last up, on the monotonic clock. */
  lostUs: number | undefined
  /** Why the last attempt failed; empty while the link is up. */
  lastError = ''
  /** The primary has found that the data needs a full sync, which has not succeeded yet. */
  isDiverged = false
  /** It keeps the data that it has, and waits for REPLICAOF. */
  isHalted = false
  /** The next sync may replace data that the primary lacks, because REPLICAOF has asked for it. */
  mayReplaceData = false

  readonly #parts: PrimaryLinkParts
  readonly #stopping = new AbortController()
  readonly #refusals = new RefusalDetector()
  #handover: Handover | undefined
  #session: ClientSession | undefined
  #applier: Applier | undefined
  #writtenOffset = 0
  #syncedOffset = -1
  #wantsFullSync = false
  #rejectedUs: number | undefined

  constructor(parts: PrimaryLinkParts, address: Address, handover?: Handover) {
    this.#parts = parts
    this.address = address
    this.#handover = handover
  }

  /** How the primary has refused connections since the link was last up. */
  get refusal(): Refusal | undefined {
    return this.#refusals.refusal
  }

  /** Resolves after stop() or a final halt, when nothing of the link is running. */
  async run(): Promise<void> {
    const { clock } = this.#parts
    const { signal } = this.#stopping
    await nextTurn()
    for (let retryMs = 0; !signal.aborted;) {
      const startUs = clock.monotonicUs()
      const error = await this.#connect().catch((reason: Error) => reason)
      stopIfInvariantBroken(error)
      const isCostly = this.state === 'sync' || error instanceof DivergedError
      if (this.state === 'connected' && (!isCostly || secondsSince(clock, startUs) >= STABLE_SECONDS)) retryMs = 0
      retryMs = Math.min(Math.max(2 * retryMs, RETRY_MS_MIN), isCostly ? FULL_SYNC_RETRY_MS_MAX : RETRY_MS_MAX)
      let halts = error instanceof LastCopyError
      if (error instanceof RejectedError) {
        halts = this.#rejectedUs !== undefined && secondsSince(clock, this.#rejectedUs) < REJECTION_SECONDS
        this.#rejectedUs = clock.monotonicUs()
      }
      this.#disconnected(error, halts)
      // A primary that refuses by itself is asked again: it may be catching up in a chain, or get its data back.
      if (halts && isCostly) return
      if (error instanceof BadCopyError && !signal.aborted) {
        // The next copy is likely to be as bad, so the primary gets as long a rest as this one took.
        retryMs = Math.max(retryMs, RETRY_MS_MAX, (clock.monotonicUs() - startUs) / 1000)
        await reportBadCopy(this.#parts, () => (this.socket = openSocket(this.#parts, this.address)))
        this.socket = undefined
      }
      await sleep(retryMs, undefined, { signal }).catch(() => undefined)
    }
  }

  /** Nothing is applied after this call. */
  stop(): void {
    this.#stopping.abort()
    this.socket?.close('replication was stopped')
  }

  /** One attempt: if it fails, the link resumes from the data that the replica has. */
  requestFullSync(): void {
    this.#wantsFullSync = true
    this.socket?.close('its data is to be replaced')
  }

  /** Once a second. */
  tick(): void {
    const { replTimeout, appendfsync } = this.#parts.config.values
    if ((this.socket?.silentSeconds ?? 0) > replTimeout) this.socket?.socket.destroy(new Error('timeout'))
    if (this.state !== 'connected') return
    this.#applier?.staged.tick()
    // Redis has no way to ask for a sync, so its WAITAOF is served from here.
    this.#acknowledge(appendfsync !== 'no' && this.receiver instanceof CommandReceiver)
  }

  async #connect(): Promise<never> {
    assert(this.#applier === undefined && this.#session === undefined, 'the last connection has been cleaned up')
    const parts = this.#parts
    const socket = (this.socket = openSocket(parts, this.address))
    socket.socket.once('connect', () => (this.state = 'handshake'))
    const receiver = (this.receiver = this.#receiverFor(await handshake(parts, socket)))
    if (parts.shard !== undefined && (await socket.call(['REPLCONF', 'cluster', parts.shard.membership])) !== '+OK') {
      throw new Error('the server at that address is not a cluster node')
    }
    // In a cluster, the nodes' evidence decides which data counts.
    const isGuarded = !this.mayReplaceData && parts.shard === undefined
    const losesNothing = isGuarded ? await checkPrimary(parts, socket, receiver, this.lostUs !== undefined) : () => true
    const id = this.#wantsFullSync ? '?' : receiver.id
    const psync = ['PSYNC', id, id === '?' ? -1 : receiver.offset + 1]
    const reply = await socket.call(this.#handover === undefined ? psync : [...psync, 'FAILOVER'])
    if (reply.startsWith('-DIVERGED ')) throw new LastCopyError(reply.slice('-DIVERGED '.length))
    if (!reply.startsWith('+')) throw new Error(`the primary answered: ${reply}`)
    this.#settleHandover()
    this.#refusals.accepted()
    this.#wantsFullSync = false
    this.state = 'sync'
    this.transfer = { totalBytes: -1, readBytes: 0 }
    const isFull = !reply.startsWith('+CONTINUE')
    if (isFull && !losesNothing(reply)) throw new LastCopyError(UNKNOWN_HISTORY)
    this.isDiverged = isFull
    this.isHalted = false
    parts.log.notice(`${isFull ? 'Full' : 'Partial'} sync from primary ${this.#name}`)
    const host = {
      socket,
      transfer: this.transfer,
      install: () => parts.install(),
      beginStreaming: () => this.#beginStreaming(socket),
      acknowledge: (synced = false) => this.#acknowledge(synced),
      answer: (round: Round) => this.#answer(socket, round),
    }
    return receiver.follow(host, reply)
  }

  get #name(): string {
    return `${this.address.host}:${this.address.port}`
  }

  #receiverFor(isMillrace: boolean): Receiver {
    const { receiver } = this
    if (receiver !== undefined && receiver instanceof JournalReceiver === isMillrace) return receiver
    return isMillrace ? new JournalReceiver(this.#parts) : new CommandReceiver(this.#parts, this.#handover?.position)
  }

  #beginStreaming(link: LinkSocket): Applier {
    link.signal.throwIfAborted()
    assert(this.state === 'sync' && link === this.socket, 'streaming follows the sync on the same connection')
    const { sessions, executor, log } = this.#parts
    const { socket } = link
    const close = (): void => link.close('the connection was killed')
    const transport = {
      ...NO_TRANSPORT,
      address: `${socket.remoteAddress}:${socket.remotePort}`,
      localAddress: `${socket.localAddress}:${socket.localPort}`,
      destroy: close,
      endAfterSend: close,
    }
    const session = (this.#session = new ClientSession(sessions.newId(), transport, executor))
    session.isPrimary = session.noEvict = true
    sessions.add(session)
    this.#applier = new Applier(this.#parts, session, link.signal)
    this.state = 'connected'
    this.lastError = ''
    this.isDiverged = this.mayReplaceData = false
    this.#writtenOffset = 0
    this.#syncedOffset = -1
    this.#acknowledge(false)
    log.notice(`In sync with primary ${this.#name}`)
    return this.#applier
  }

  /** Reports what is in the journal. With `synced`, reports again when that is on the device. */
  #acknowledge(synced: boolean): void {
    const { socket } = this
    const { store } = this.#parts.dataset
    if (socket === undefined || socket.signal.aborted) return
    this.#parts.executor.tick.endIfDue()
    const { writtenSequence, nextSequence } = store.sink.journal
    if (writtenSequence === nextSequence) this.#writtenOffset = this.receiver!.offset
    const offset = this.#writtenOffset
    socket.send(['REPLCONF', 'ACK', offset, 'FACK', this.#syncedOffset])
    if (!synced || offset === this.#syncedOffset) return
    const report = (): void => {
      if (socket.signal.aborted) return
      this.#syncedOffset = Math.max(this.#syncedOffset, offset)
      this.#acknowledge(false)
    }
    store.synced().then(report, () => undefined)
  }

  /** Answers once the records before the round are as durable as appendfsync asks. */
  #answer(socket: LinkSocket, round: Round): void {
    socket.signal.throwIfAborted()
    const { dataset, executor, shard } = this.#parts
    const { journal } = dataset.store.sink
    const { offset } = this.receiver!
    executor.tick.endIfDue()
    if (journal.nextSequence !== offset + 1) throw new DivergedError('the journal has records that the primary lacks')
    dataset.store.commit(fault => {
      if (fault !== undefined || journal.writeFault !== undefined || socket.signal.aborted) return
      shard?.answering(offset, round)
      socket.send(['REPLCONF', 'ACK', offset, 'FACK', this.#syncedOffset, 'ROUND', round.number])
    })
    shard?.confirmedUpTo(round.confirmedSequence)
  }

  #disconnected(error: Error, halts: boolean): void {
    const { clock, log } = this.#parts
    // A host with several addresses fails with an AggregateError, which has only a code.
    const reason = error.message || String((error as NodeJS.ErrnoException).code)
    if (this.state === 'connected') this.lostUs = clock.monotonicUs()
    this.state = 'connect'
    this.#refusals.failed(error, this.socket?.hasReceived === true)
    this.socket?.close(reason)
    this.#session?.onClose()
    this.#applier?.staged.release()
    this.socket = this.#session = this.#applier = undefined
    if (error instanceof DivergedError) this.receiver?.forget()
    if (this.#stopping.signal.aborted) return
    this.isHalted ||= halts
    const message = halts ? `${reason.replace(/\.$/, '')}. ${HALTED}` : reason
    const outcome = halts ? 'failed' : 'failed and will be retried'
    if (message !== this.lastError) log.warning(`Replication from ${this.#name} ${outcome}: ${message}`)
    this.lastError = message
    this.#settleHandover(reason)
    if (this.refusal !== undefined) this.#parts.shard?.refused()
  }

  #settleHandover(failure?: string): void {
    this.#handover?.settled(failure)
    this.#handover = undefined
  }
}
