// Sends a Redis replica or a SYNC client an RDB file if it needs one, then the command stream.

import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { assert } from '../base/assert.js'
import { CHILD_SHARE } from '../memory/memory-budget.js'
import { UNSYNCED_BYTES_MAX } from '../storage/disk/uncached-file.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import type { CommandStream } from './command-stream.js'
import { LossRefusal } from './redis-dialect.js'
import { encodeSnapshot } from './snapshot-rdb.js'
import { Sender } from './sender.js'
import type { SenderParts } from './sender.js'
import { Spool } from './spool.js'

/** Each full sync runs a child process, whose memory is taken from the budget. Further ones wait. */
const TRANSFERS_MAX = 3
const CHILD_BYTES = 80 * 1024 * 1024
const TRANSFER_WAIT_MS = 50
/** Redis asks again every second, and each attempt costs a checkpoint and a scan. So a refusal stands this long. */
const REFUSAL_US = 10_000_000
const MINUS = 45

/** By server. */
const refusals = new WeakMap<SenderParts['config'], { readonly error: LossRefusal; readonly untilUs: number }>()

export class CommandSender extends Sender {
  readonly kind = 'commands'
  sentOffset: number
  readonly #stream: CommandStream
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
    const { config, clock } = this.parts
    if (error instanceof LossRefusal && !this.isClosed) {
      if (refusals.get(config)?.error !== error)
        refusals.set(config, { error, untilUs: clock.monotonicUs() + REFUSAL_US })
      // After any other error, a Redis replica reconnects without a pause.
      const code = this.acknowledges ? 'NOMASTERLINK' : 'ERR'
      if (this.state === 'wait_bgsave') this.send(Buffer.from(`-${code} ${error.message}\r\n`))
    }
    super.close(error)
  }

  protected async transfer(): Promise<void> {
    const { handshake, budget, config, clock } = this.parts
    const marks = this.#marks
    if (marks === undefined) {
      this.send(handshake.capabilities.has('psync2') ? `+CONTINUE ${this.#stream.id}\r\n` : '+CONTINUE\r\n')
      this.state = 'online'
      this.streaming = true
      return
    }
    const refusal = handshake.port === 0 || config.values.replAllowLoss ? undefined : refusals.get(config)
    if (refusal !== undefined && clock.monotonicUs() < refusal.untilUs) throw refusal.error
    const transfersMax = Math.min(Math.floor((config.values.memoryBudget * CHILD_SHARE) / CHILD_BYTES), TRANSFERS_MAX)
    while (this.#stream.transfers >= transfersMax) await sleep(TRANSFER_WAIT_MS, undefined, { signal: this.signal })
    this.#stream.transfers++
    await budget.withReserved(CHILD_BYTES, () => this.#fullSync(marks)).finally(() => this.#stream.transfers--)
  }

  async #fullSync(marks: Map<number, number>): Promise<void> {
    const { handshake, session } = this.parts
    this.signal.throwIfAborted()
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
    await this.#produce(snapshot, chunk => {
      if (this.state === 'wait_bgsave') this.send(`$EOF:${delimiter}\r\n`)
      this.state = 'send_bulk'
      this.send(chunk)
    })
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
    let isFirst = true
    for await (const chunk of encodeSnapshot(this.parts, snapshot, this.parts.handshake, this.signal)) {
      if (isFirst && chunk[0] === MINUS) throw new LossRefusal(chunk.toString('utf8', 1))
      isFirst &&= chunk.length === 0
      if (chunk.length > 0) await take(chunk)
      await this.writable()
    }
    snapshot.close()
  }
}
