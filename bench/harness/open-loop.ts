// Open-loop load: requests go out on a schedule, whether or not earlier ones have been answered.

import { once } from 'node:events'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { replyEnd, target } from './wire-client.js'

const ERROR_TYPE = '-'.charCodeAt(0)

/** Calls `send` `count` times, `rate` times a second. `dueMs` is on the clock of performance.now(). */
export async function atRate(
  rate: number,
  count: number,
  send: (i: number, dueMs: number) => void,
  tickMs = 1,
): Promise<void> {
  const startMs = performance.now()
  for (let i = 0; i < count;) {
    await sleep(tickMs)
    const due = Math.min(count, ((performance.now() - startMs) * rate) / 1000)
    for (; i < due; i++) send(i, startMs + (i * 1000) / rate)
  }
}

/** Sends encoded requests, and reports the due time of each one that has been answered. */
export class OpenLoopClient {
  readonly #dueMs: number[] = []
  #replies = 0
  #partial: Buffer = Buffer.alloc(0)
  #failure: Error | undefined

  private constructor(
    private readonly socket: net.Socket,
    private readonly onAnswer: (dueMs: number) => void,
    private readonly prefixes: readonly string[],
  ) {
    socket.on('data', chunk => this.#parse(chunk))
    socket.on('error', error => (this.#failure ??= error))
    socket.on('close', () => (this.#failure ??= new Error('the server closed the connection')))
  }

  /** @param prefixes for each command of a request, what its reply must start with */
  static async connect(
    port: number,
    onAnswer: (dueMs: number) => void,
    prefixes: readonly string[] = [''],
  ): Promise<OpenLoopClient> {
    const socket = net.connect({ port, host: target.host, noDelay: true })
    await once(socket, 'connect')
    return new OpenLoopClient(socket, onAnswer, prefixes)
  }

  get isWaiting(): boolean {
    return this.#failure === undefined && this.#replies < this.#dueMs.length * this.prefixes.length
  }

  send(request: Buffer, dueMs: number): void {
    this.#dueMs.push(dueMs)
    this.socket.write(request)
  }

  /** @throws if a reply was wrong or the connection was lost */
  close(): void {
    this.socket.destroy()
    if (this.#failure !== undefined) throw this.#failure
  }

  #parse(chunk: Buffer): void {
    const bytes = this.#partial.length > 0 ? Buffer.concat([this.#partial, chunk]) : chunk
    const commands = this.prefixes.length
    let at = 0
    for (let end; (end = replyEnd(bytes, at)) >= 0; at = end) {
      const prefix = this.prefixes[this.#replies++ % commands]
      if (bytes[at] === ERROR_TYPE || bytes.toString('latin1', at, at + prefix.length) !== prefix) {
        this.#failure ??= new Error(`the server answered: ${bytes.toString('latin1', at, end)}`)
      } else if (this.#replies % commands === 0) this.onAnswer(this.#dueMs[this.#replies / commands - 1])
    }
    this.#partial = bytes.subarray(at)
  }
}
