// Sends a Redis replica or a SYNC client an RDB file if it needs one, then the command stream.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { assert } from '../base/assert.js'
import { CHILD_SHARE } from '../memory/memory-budget.js'
import { UNSYNCED_BYTES_MAX } from '../storage/disk/uncached-file.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import type { CommandStream } from './command-stream.js'
import { encodeSnapshot } from './redis-formats.js'
import { Sender } from './sender.js'
import type { SenderParts } from './sender.js'
import { Spool } from './spool.js'

/** Each full sync runs a child process, whose memory is taken from the budget. Further ones wait. */
const TRANSFERS_MAX = 3
const CHILD_BYTES = 80 * 1024 * 1024
const TRANSFER_WAIT_MS = 50

export class CommandSender extends Sender {
  readonly kind = 'commands'
  sentOffset: number
  readonly #stream: CommandStream
  readonly #closing = new AbortController()
  /** While it waits for a checkpoint: stream offsets by the journal positions that the checkpoint may have. */
  #marks: Map<number, number> | undefined

  /** @param offset what the replica has; undefined for a full sync */
  constructor(parts: SenderParts, stream: CommandStream, offset: number | undefined) {
    super(parts)
    this.#stream = stream
    this.sentOffset = offset ?? stream.offset
    if (offset === undefined) this.#marks = new Map()
    this.snapshotPoint()
  }

  snapshotPoint(): void {
    this.#marks?.set(this.parts.dataset.store.sink.journal.nextSequence, this.#stream.mark())
  }

  override close(error?: Error): void {
    this.#closing.abort()
    super.close(error)
  }

  protected async transfer(): Promise<void> {
    const { handshake, budget, config } = this.parts
    const marks = this.#marks
    if (marks === undefined) {
      this.send(handshake.capabilities.has('psync2') ? `+CONTINUE ${this.#stream.id}\r\n` : '+CONTINUE\r\n')
      this.state = 'online'
      this.streaming = true
      return
    }
    const { signal } = this.#closing
    const transfersMax = Math.min(Math.floor((config.values.memoryBudget * CHILD_SHARE) / CHILD_BYTES), TRANSFERS_MAX)
    while (this.#stream.transfers >= transfersMax) await sleep(TRANSFER_WAIT_MS, undefined, { signal })
    this.#stream.transfers++
    await budget.withReserved(CHILD_BYTES, () => this.#fullSync(marks)).finally(() => this.#stream.transfers--)
  }

  async #fullSync(marks: Map<number, number>): Promise<void> {
    const { handshake, session } = this.parts
    this.#closing.signal.throwIfAborted()
    const snapshot = await this.takeSnapshot()
    assert(marks.has(snapshot.sequence), 'the command stream was marked where the snapshot was taken')
    this.sentOffset = marks.get(snapshot.sequence)!
    this.#marks = undefined
    if (this.acknowledges) this.send(`+FULLRESYNC ${this.#stream.id} ${this.sentOffset}\r\n`)
    const isDelimited = handshake.capabilities.has('eof')
    await (isDelimited ? this.#sendDelimited(snapshot) : this.#sendWithLength(snapshot))
    if (handshake.snapshotOnly) return session.close('after-reply')
    // A replica finds the delimiter only at the end of a read, so commands wait for its first acknowledgement.
    this.streaming = !isDelimited
    if (this.streaming && !this.acknowledges) this.state = 'online'
  }

  protected sendSome(): boolean {
    const { spool } = this.#stream
    if (this.sentOffset >= spool.end) return false
    const length = spool.read(this.buffer, this.sentOffset)
    this.sentOffset += length
    this.sendBuffer(length)
    return true
  }

  async #sendDelimited(snapshot: StoreSnapshot): Promise<void> {
    const delimiter = randomBytes(20).toString('hex')
    this.state = 'send_bulk'
    this.send(`$EOF:${delimiter}\r\n`)
    await this.#produce(snapshot, chunk => this.send(chunk))
    this.send(delimiter)
  }

  async #sendWithLength(snapshot: StoreSnapshot): Promise<void> {
    const file = new Spool(this.parts.config.values.dir)
    let cachedBytes = 0
    const passed = async (bytes: number): Promise<void> => {
      if ((cachedBytes += bytes) < UNSYNCED_BYTES_MAX) return
      cachedBytes = 0
      await file.evict()
    }
    try {
      await this.#produce(snapshot, chunk => {
        file.append(chunk)
        return passed(chunk.length)
      })
      this.state = 'send_bulk'
      this.send(`$${file.end}\r\n`)
      for (let at = 0; at < file.end;) {
        await this.writable()
        const length = file.read(this.buffer, at)
        this.sendBuffer(length)
        file.discardBefore((at += length))
        await passed(length)
      }
    } finally {
      file.close()
    }
  }

  async #produce(snapshot: StoreSnapshot, take: (chunk: Buffer) => unknown): Promise<void> {
    for await (const chunk of encodeSnapshot(this.parts, snapshot, this.parts.handshake, this.#closing.signal)) {
      if (chunk.length > 0) await take(chunk)
      await this.writable()
    }
    snapshot.close()
  }
}
