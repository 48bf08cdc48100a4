// Sends a Millrace replica a checkpoint if it needs one, then the journal and published messages.

import { assert } from '../base/assert.js'
import { childOutput } from '../runtime/child-process.js'
import { isZeros } from '../storage/disk/sparse-copy.js'
import type { StoreSnapshot } from '../storage/lmdb/store-snapshot.js'
import { encodeFrame, FRAME, FrameType, sealFrame } from './frames.js'
import { JournalCursor } from './journal-cursor.js'
import { Sender } from './sender.js'
import type { SenderParts } from './sender.js'

/** Messages are not journaled. A replica that lets more of them wait is disconnected. */
const QUEUE_BYTES_MAX = 32 << 20
const QUEUE_ENTRY_BYTES = 160
/** A primary that cannot hear a replica falls silent, so that the replica notices a one-way partition too. */
const UNANSWERED_ROUNDS_MAX = 3

export class JournalSender extends Sender {
  readonly kind = 'journal'
  /** The last confirmation round that the replica has answered. */
  answeredRound = 0
  readonly #isPartial: boolean
  #cursor: JournalCursor
  /** Frames that must follow all records below their `sequence`. */
  readonly #queue: { readonly sequence: number; readonly frame: Buffer }[] = []
  #queuedBytes = 0
  #hasToldPause = false
  /** The oldest and the newest unsent round. An answer covers all earlier rounds. */
  readonly #rounds: { readonly sequence: number; readonly round: number; readonly frame: Buffer }[] = []
  readonly #unanswered: number[] = []

  /** @param sequence the first record to send; undefined for a full sync */
  constructor(parts: SenderParts, sequence: number | undefined) {
    super(parts)
    this.#isPartial = sequence !== undefined
    this.#cursor = this.#cursorAt(sequence ?? parts.dataset.store.sink.journal.nextSequence)
  }

  get sentOffset(): number {
    return this.#cursor.sequence - 1
  }

  get hasOpenRound(): boolean {
    return this.#rounds.length + this.#unanswered.length > 0
  }

  /** Sends a frame after everything executed until now. */
  enqueue(frame: Buffer): void {
    if (!this.streaming) return
    if (this.#queuedBytes > QUEUE_BYTES_MAX) return this.close(new Error('too many messages are waiting for it'))
    this.#queue.push({ sequence: this.parts.dataset.store.sink.journal.nextSequence, frame })
    this.#queuedBytes += frame.length + QUEUE_ENTRY_BYTES
  }

  /** Sends a confirmation round after everything executed until now. */
  enqueueRound(round: number, frame: Buffer): void {
    if (this.isClosed) return
    assert(round > (this.#rounds.at(-1)?.round ?? this.#unanswered.at(-1) ?? this.answeredRound), 'round numbers rise')
    const sequence = this.parts.dataset.store.sink.journal.nextSequence
    this.#rounds[Math.min(this.#rounds.length, 1)] = { sequence, round, frame }
  }

  roundAnswered(round: number): void {
    const unanswered = this.#unanswered
    const wasFull = unanswered.length === UNANSWERED_ROUNDS_MAX
    while (unanswered.length > 0 && unanswered[0] <= round) this.answeredRound = unanswered.shift()!
    if (wasFull) this.flush()
  }

  requestAcknowledgement(synced: boolean): void {
    this.enqueue(synced ? encodeFrame(FrameType.Sync) : this.#ping())
  }

  override tick(): void {
    super.tick()
    this.#tellPause()
    if (this.#unanswered.length > 0) return
    if (this.streaming && this.parts.session.transport.unsentBytes === 0) this.send(this.#ping())
  }

  /** It tells whether retention is paused, so that a failover trims no restored data. */
  #ping(): Buffer {
    this.#hasToldPause = this.parts.dataset.retentionPause.isPaused
    return encodeFrame(FrameType.Ping, Buffer.alloc(Number(this.#hasToldPause), 1))
  }

  /** A busy link has no other pings. */
  #tellPause(): void {
    if (this.streaming && this.#hasToldPause !== this.parts.dataset.retentionPause.isPaused) this.send(this.#ping())
  }

  override close(error?: Error): void {
    this.#cursor.close()
    super.close(error)
  }

  protected async transfer(): Promise<void> {
    if (this.#isPartial) this.#begin('+CONTINUE')
    else {
      await this.parts.dataset.purgeForCopy(this.signal)
      const snapshot = await this.takeSnapshot()
      this.#cursor = this.#cursorAt(snapshot.sequence)
      await this.#sendFile(snapshot)
    }
    this.streaming = true
    this.#tellPause()
  }

  #begin(reply: string): void {
    this.state = 'send_bulk'
    this.send(`${reply}\r\n`)
  }

  async #sendFile({ file, holeBytes }: StoreSnapshot): Promise<void> {
    const sendsHoles = holeBytes > 0
    const body = this.buffer.subarray(FRAME.BODY)
    const options = { log: this.parts.log, signal: this.signal }
    let [length, left] = [0, file.bytes]
    for await (const chunk of childOutput(new URL('./copy-main.js', import.meta.url), file, options)) {
      // Until the child has followed the trees, line feeds keep the link alive.
      if (left === file.bytes) this.#begin(`+CHECKPOINT ${file.bytes}${sendsHoles ? ` ${holeBytes}` : ''}`)
      for (let at = 0; at < chunk.length;) {
        const copied = chunk.copy(body, length, at)
        ;[at, length, left] = [at + copied, length + copied, left - copied]
        if (length < body.length && left > 0) continue
        const isHole = sendsHoles && length === body.length && isZeros(body)
        this.sendBuffer(sealFrame(this.buffer, isHole ? FrameType.Hole : FrameType.File, isHole ? 0 : length))
        length = 0
        if (this.parts.session.transport.unsentBytes > 0) await this.writable()
      }
      await this.writable()
    }
  }

  protected sendSome(): boolean {
    const cursor = this.#cursor
    if (this.#queue.length > 0 && this.#queue[0].sequence <= cursor.sequence) {
      const due = this.#queue.findIndex(({ sequence }) => sequence > cursor.sequence)
      const frames = this.#queue.splice(0, due < 0 ? this.#queue.length : due).map(({ frame }) => frame)
      const bytes = frames.length === 1 ? frames[0] : Buffer.concat(frames)
      this.#queuedBytes -= bytes.length + frames.length * QUEUE_ENTRY_BYTES
      assert(this.#queue.length > 0 === this.#queuedBytes > 0, 'the queue and its size agree')
      this.send(bytes)
      return true
    }
    let end = this.#appendRound(0)
    if (end === 0) {
      if (cursor.atEnd) return false
      const length = cursor.read()
      if (length > 0) end = this.#appendRound(sealFrame(this.buffer, FrameType.Records, length))
    }
    if (end > 0) this.sendBuffer(end)
    return true
  }

  /** Copies the next round into the buffer if it is due and fits. Returns the new end. */
  #appendRound(at: number): number {
    if (this.#rounds.length === 0 || this.#unanswered.length === UNANSWERED_ROUNDS_MAX) return at
    const { sequence, round, frame } = this.#rounds[0]
    if (sequence > this.#cursor.sequence || at + frame.length > this.buffer.length) return at
    this.#rounds.shift()
    this.#unanswered.push(round)
    return at + frame.copy(this.buffer, at)
  }

  #cursorAt(sequence: number): JournalCursor {
    const sendEpoch = (header: Buffer): void => this.send(encodeFrame(FrameType.Epoch, header))
    return new JournalCursor(this.parts.dataset.store, sequence, this.buffer.subarray(FRAME.BODY), sendEpoch)
  }
}
