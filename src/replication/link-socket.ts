// A replica's connection to its primary, read on demand: while nobody reads, TCP holds the primary back.

import type { Socket } from 'node:net'
import { encodeCommand } from './command-parts.js'
import { CHUNK_BYTES } from './frames.js'
import { secondsSince } from './parts.js'
import type { LinkParts } from './parts.js'

const LINE_BYTES_MAX = 4096
const LINE_FEED = 10

/** The other end has closed the connection cleanly. */
export class ClosedError extends Error {}

/** One read at a time. Each rejects once the connection has ended, and its result is valid until the next. */
export class LinkSocket {
  readonly socket: Socket
  /** When something last arrived, on the monotonic clock. */
  receivedUs: number
  hasReceived = false
  readonly #parts: LinkParts
  readonly #chunks: AsyncIterator<Buffer>
  readonly #abort = new AbortController()
  readonly #scratch = Buffer.allocUnsafeSlow(CHUNK_BYTES)
  #unread: Buffer = Buffer.alloc(0)
  #waitingSinceUs: number | undefined

  constructor(parts: LinkParts, socket: Socket) {
    this.#parts = parts
    this.socket = socket.setNoDelay().on('error', () => undefined)
    this.#chunks = socket[Symbol.asyncIterator]()
    this.receivedUs = parts.clock.monotonicUs()
  }

  /** Aborted by close(). */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  get isWaiting(): boolean {
    return this.#waitingSinceUs !== undefined
  }

  /** How long the current read has been waiting. */
  get silentSeconds(): number {
    return this.#waitingSinceUs === undefined ? 0 : secondsSince(this.#parts.clock, this.#waitingSinceUs)
  }

  send(args: readonly (string | number)[]): void {
    if (this.socket.writable && !this.socket.writableNeedDrain) this.socket.write(encodeCommand(args))
  }

  /** For commands whose reply is one line. */
  call(args: readonly (string | number)[]): Promise<string> {
    this.send(args)
    return this.line()
  }

  /** Skips empty lines, which are keep-alives. */
  async line(): Promise<string> {
    for (let text = ''; text.length <= LINE_BYTES_MAX;) {
      await this.#fill()
      const end = this.#unread.indexOf(LINE_FEED) + 1
      text += this.#take(end || LINE_BYTES_MAX).latin1Slice()
      if (end > 0 && (text = text.trim()) !== '') return text.slice(0, LINE_BYTES_MAX)
    }
    throw new Error('the reply is not RESP')
  }

  /** At least one byte. */
  async some(max = Infinity): Promise<Buffer> {
    await this.#fill()
    return this.#take(max)
  }

  async bytes(length: number): Promise<Buffer> {
    if (this.#unread.length >= length) return this.#take(length)
    const bytes = length <= CHUNK_BYTES ? this.#scratch.subarray(0, length) : Buffer.allocUnsafe(length)
    for (let at = 0; at < length;) at += (await this.some(length - at)).copy(bytes, at)
    return bytes
  }

  close(reason: string): void {
    const error = new Error(reason)
    this.#abort.abort(error)
    this.socket.destroy(error)
  }

  #take(max: number): Buffer {
    const bytes = this.#unread.subarray(0, max)
    this.#unread = this.#unread.subarray(bytes.length)
    return bytes
  }

  async #fill(): Promise<void> {
    if (this.#unread.length > 0) return
    const { clock, stats } = this.#parts
    this.#waitingSinceUs = clock.monotonicUs()
    const { done, value } = await this.#chunks.next().finally(() => (this.#waitingSinceUs = undefined))
    this.signal.throwIfAborted()
    if (done === true) throw new ClosedError('the primary closed the connection')
    this.#unread = value
    this.hasReceived = true
    this.receivedUs = clock.monotonicUs()
    stats.total_net_repl_input_bytes += value.length
  }
}
