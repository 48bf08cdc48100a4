// The main thread's side of TLS. Encryption runs on a thread of its own, and each client arrives here as one end of a
// socket pair. It is then an ordinary connection, with the same limits, and is heard even during a busy script.

import { once } from 'node:events'
import { MessageChannel, receiveMessageOnPort } from 'node:worker_threads'
import type { MessagePort, Worker } from 'node:worker_threads'
import type { Log } from '../../base/log.js'
import type { Exchange } from '../../native/peer-exchange.js'
import { socketPair } from '../../native/unix-socket.js'
import { startWorker } from '../../runtime/worker-thread.js'
import { closeSocket } from '../close-socket.js'
import type { DescriptorReserve } from '../descriptor-reserve.js'
import type { ExchangeRequest, FromWorker, TlsSettings, ToWorker } from './messages.js'

/** A thread without a heartbeat for this long has died. */
const HEARTBEAT_TIMEOUT_MS = 30_000

/** A client after its handshake. */
export interface TlsClient {
  /** Carries plaintext. The receiver owns it, and calls release() after closing it. */
  readonly fd: number
  /** Candidates for tls-auth-clients-user. */
  readonly userNames: readonly string[]
  release(): void
}

interface Handshake {
  readonly fd: number
  readonly address: string
  readonly done: (client: TlsClient) => void
}

interface Thread {
  readonly worker: Worker
  readonly port: MessagePort
  readonly ready: Promise<unknown>
}

export class TlsTerminator {
  readonly #log: Log
  readonly #handshakes = new Map<number, Handshake>()
  #settings: TlsSettings | undefined
  #thread: Thread | undefined
  #lastId = 0

  constructor(log: Log) {
    this.#log = log
  }

  get handshakeCount(): number {
    return this.#handshakes.size
  }

  get settings(): TlsSettings | undefined {
    return this.#settings
  }

  /** Applies to every client accepted from now on. */
  configure(settings: TlsSettings): void {
    this.#settings = settings
    this.#post({ kind: 'configure', settings })
  }

  async start(): Promise<void> {
    await this.#ensureThread().ready
  }

  /** Takes over `networkFd`, unless it returns false for lack of descriptors. Calls `done` only after a success. */
  accept(networkFd: number, address: string, reserve: DescriptorReserve, done: Handshake['done']): boolean {
    const pair = socketPair()
    if (pair === undefined || reserve.includes(pair[1])) {
      for (const fd of pair ?? []) closeSocket(fd)
      return false
    }
    this.#ensureThread()
    const id = ++this.#lastId
    this.#handshakes.set(id, { fd: pair[0], address, done })
    this.#post({ kind: 'accept', id, networkFd, plaintextFd: pair[1] })
    return true
  }

  /** Delivers finished handshakes without the event loop. */
  poll(): void {
    while (this.#thread !== undefined) {
      const received = receiveMessageOnPort(this.#thread.port)
      if (received === undefined) return
      this.#finish(received.message as FromWorker)
    }
  }

  /** Blocks the calling thread until the other server has answered or a step has timed out. */
  exchange(request: ExchangeRequest): Exchange {
    const { port1, port2: replyPort } = new MessageChannel()
    const heartbeat = new Int32Array(new SharedArrayBuffer(4))
    const options = { ...request.options, checkServerIdentity: undefined }
    try {
      this.#ensureThread()
      this.#post({ kind: 'exchange', ...request, options, replyPort, heartbeat }, [replyPort])
      for (let seen = 0; Atomics.wait(heartbeat, 0, seen, HEARTBEAT_TIMEOUT_MS) !== 'timed-out';) {
        seen = Atomics.load(heartbeat, 0)
        const result = receiveMessageOnPort(port1)?.message as Exchange | undefined
        if (result !== undefined) return { failed: result.failed, reply: Buffer.from(result.reply) }
      }
      throw new Error('the TLS thread does not respond')
    } finally {
      port1.close()
    }
  }

  cancelHandshakes(): void {
    for (const { fd } of this.#handshakes.values()) closeSocket(fd)
    this.#handshakes.clear()
  }

  /** Resolves when the last replies have been sent and the thread has exited. */
  async close(): Promise<void> {
    const worker = this.#thread?.worker
    this.#post({ kind: 'stop' })
    if (worker !== undefined) await new Promise(resolve => worker.once('exit', resolve))
  }

  #post(message: ToWorker, transfer: MessagePort[] = []): void {
    this.#thread?.port.postMessage(message, transfer)
  }

  #finish(message: FromWorker): void {
    const { id } = message
    const handshake = this.#handshakes.get(id)
    if (handshake === undefined) return
    this.#handshakes.delete(id)
    const { fd, address, done } = handshake
    if (message.kind === 'secure') {
      done({ fd, userNames: message.userNames, release: () => this.#post({ kind: 'release', id }) })
    } else {
      closeSocket(fd)
      this.#log.verbose(`TLS handshake with ${address} failed: ${message.reason}`)
    }
  }

  /** If the thread fails, its clients are disconnected and the next client starts a new one. */
  #ensureThread(): Thread {
    if (this.#thread !== undefined) return this.#thread
    const { port1: port, port2 } = new MessageChannel()
    const worker = startWorker('./tls-worker.js', import.meta.url, port2, [port2])
    const ready = once(worker, 'message')
    ready.catch(() => undefined)
    worker.on('error', (error: Error) => this.#log.warning(`The TLS thread failed: ${error.stack}`))
    worker.on('exit', () => {
      this.#thread = undefined
      this.cancelHandshakes()
    })
    port.on('message', (message: FromWorker) => this.#finish(message))
    this.#thread = { worker, port, ready }
    if (this.#settings !== undefined) this.configure(this.#settings)
    return this.#thread
  }
}
