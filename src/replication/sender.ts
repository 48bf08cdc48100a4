// The primary's end of the link to one replica: flow control, acknowledgements and timeouts. It sends only when the
// socket has taken everything before, so a slow replica costs disk space and no memory.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Mutable } from 'millrace-shared/mutable'
import { assert, stopIfInvariantBroken } from '../base/assert.js'
import { viewOf } from '../base/copy-bytes.js'
import type { Handshake } from '../commands/table/replication.js'
import type { ClientSession } from '../exec/clients/session.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import { CHUNK_BYTES, FRAME } from './frames.js'
import { secondsSince } from './parts.js'
import type { LinkParts } from './parts.js'

/** Millrace replicas count journal records, Redis replicas the bytes of the command stream. */
export type Offsets = Readonly<Record<'journal' | 'commands', number>>

export interface SenderParts extends LinkParts {
  readonly session: ClientSession
  readonly handshake: Handshake
  closed(sender: Sender, error?: Error): void
}

/** Keeps a replica that catches up from delaying clients, yet outpaces what they can write in one iteration. */
const CHUNKS_PER_TURN = 8

export abstract class Sender {
  abstract readonly kind: keyof Offsets
  /** As INFO shows it. A replica is online from its first acknowledgement. */
  state: 'wait_bgsave' | 'send_bulk' | 'online' = 'wait_bgsave'
  acknowledgedOffset = -1
  syncedOffset = -1
  /** The size of the checkpoint that a full sync sends, until the replica has caught up with the changes since. */
  copyBytes = 0
  /** False for SYNC clients, which get no keep-alives either. */
  acknowledges = true
  readonly isClosed: boolean = false
  readonly host: string
  readonly port: number

  protected readonly parts: SenderParts
  protected readonly buffer = Buffer.allocUnsafeSlow(FRAME.BODY + CHUNK_BYTES)
  /** Changes may be sent. */
  protected streaming = false
  /** Everything that precedes the changes has been sent. */
  protected transferred = false
  readonly #closing = new AbortController()
  /** Aborted when the link closes. */
  protected readonly signal: AbortSignal = this.#closing.signal
  readonly #view = viewOf(this.buffer)
  #snapshot: StoreSnapshot | undefined
  #acknowledgedUs: number
  #progressUs: number
  #onDrained: (() => void) | undefined
  #resumption: NodeJS.Immediate | undefined

  constructor(parts: SenderParts) {
    const { session, handshake, clock } = parts
    this.parts = parts
    this.host = handshake.host ?? session.address.replace(/^\[|\]?:\d+$/g, '')
    this.port = handshake.port
    this.#acknowledgedUs = this.#progressUs = clock.monotonicUs()
    session.following = true
    session.link = this
  }

  /** Everything up to this offset has been sent, or is in the snapshot. */
  abstract get sentOffset(): number
  /** Sends the reply to PSYNC and, for a full sync, the data. */
  protected abstract transfer(): Promise<void>
  /** Sends one chunk of changes; false when there are none. */
  protected abstract sendSome(): boolean

  get lagSeconds(): number {
    return secondsSince(this.parts.clock, this.#acknowledgedUs)
  }

  async start(): Promise<void> {
    const { session } = this.parts
    try {
      // Replies to the commands before PSYNC leave first.
      do await this.writable()
      while (!session.outputIsEmpty)
      await this.transfer()
      this.#snapshot?.close()
      this.transferred = true
      this.flush()
    } catch (error) {
      stopIfInvariantBroken(error)
      this.close(error as Error)
    }
  }

  /** Sends the changes that the socket takes now. False when there were none. */
  flush(): boolean {
    if (!this.streaming) return false
    const { transport } = this.parts.session
    let chunks = 0
    try {
      while (chunks < CHUNKS_PER_TURN && transport.unsentBytes === 0 && this.sendSome()) chunks++
    } catch (error) {
      stopIfInvariantBroken(error)
      this.close(error as Error)
    }
    if (this.state === 'online' && chunks < CHUNKS_PER_TURN && transport.unsentBytes === 0) this.copyBytes = 0
    if (chunks === CHUNKS_PER_TURN && this.#resumption === undefined) {
      this.#resumption = setImmediate(() => {
        this.#resumption = undefined
        this.flush()
      })
    }
    return chunks > 0
  }

  drained(): void {
    this.#progressUs = this.parts.clock.monotonicUs()
    this.#onDrained?.()
    this.flush()
  }

  acknowledge(offset: number, syncedOffset: number): void {
    this.#acknowledgedUs = this.parts.clock.monotonicUs()
    if (!this.transferred || this.isClosed) return
    this.acknowledgedOffset = Math.max(this.acknowledgedOffset, Math.min(offset, this.sentOffset))
    this.syncedOffset = Math.max(this.syncedOffset, Math.min(syncedOffset, this.sentOffset))
    if (this.state === 'online') return
    this.state = 'online'
    this.streaming = true
    this.parts.log.notice(`Synchronization with replica ${this.host}:${this.port} succeeded`)
    this.flush()
  }

  /** Once a second. A replica that is loading its copy is silent and has no time limit. */
  tick(): void {
    const { session, clock, config } = this.parts
    if (session.transport.unsentBytes === 0) this.#progressUs = clock.monotonicUs()
    const isExpected = this.state === 'online' && this.acknowledges
    const silence = isExpected ? this.lagSeconds : this.transferred ? 0 : secondsSince(clock, this.#progressUs)
    if (silence > config.values.replTimeout) this.close(new Error('timeout'))
    else if (this.state === 'wait_bgsave' && this.acknowledges && session.outputIsEmpty) this.send('\n')
  }

  close(this: Mutable<Sender>, error?: Error): void {
    if (this.isClosed) return
    this.isClosed = true
    this.streaming = false
    this.#closing.abort(new Error('the link is closed'))
    this.#snapshot?.close()
    this.parts.session.close('now')
    this.#onDrained?.()
    this.parts.closed(this, error)
  }

  /** It is released when the transfer or the link ends. */
  protected async takeSnapshot(): Promise<StoreSnapshot> {
    assert(this.#snapshot === undefined && !this.streaming, 'a link has one snapshot, before any change')
    const snapshot = (this.#snapshot = await this.parts.dataset.store.snapshot())
    this.copyBytes = snapshot.file.bytes
    if (!this.isClosed) return snapshot
    snapshot.close()
    throw this.signal.reason
  }

  /** Resolves in a later iteration, when the socket has taken everything. Rejects once the link is closed. */
  protected async writable(): Promise<void> {
    await nextTurn()
    while (!this.isClosed && this.parts.session.transport.unsentBytes > 0) {
      await new Promise<void>(resolve => (this.#onDrained = resolve))
    }
    this.signal.throwIfAborted()
  }

  /** The bytes must not change afterwards. */
  protected send(bytes: Buffer | string): void {
    this.parts.stats.total_net_repl_output_bytes += bytes.length
    this.parts.session.transport.send([typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes])
  }

  /** Sends the start of `buffer`, which is free again afterwards. */
  protected sendBuffer(length: number): void {
    const { transport } = this.parts.session
    const sent = transport.sendAtOnce?.(this.buffer, this.#view, 0, length) ?? 0
    transport.endSends?.()
    this.parts.stats.total_net_repl_output_bytes += sent
    if (sent < length) this.send(Buffer.from(this.buffer.subarray(sent, length)))
  }
}
