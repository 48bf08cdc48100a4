// The connection that carries pub/sub messages to one node. It opens on demand and never resends.

import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { printable } from '../../base/printable.js'
import type { LinkView } from '../../commands/table/cluster.js'
import { replicationTlsOptions } from '../../config/tls-options.js'
import { requestOf } from '../../resp/request.js'
import type { PeerParts } from '../local-node.js'

const RECONNECT_US = 100_000
const REPLY_TIMEOUT_MS = 30_000
/** Estimated heap bytes of a queued write. */
const WRITE_OVERHEAD_BYTES = 256

export class RelayLink implements LinkView {
  createdAtMs = 0
  queuedBytes = 0
  readonly #parts: PeerParts
  #socket: Socket | undefined
  #replyTimer: NodeJS.Timeout | undefined
  #failedUs = -Infinity
  #lastFailure = ''

  constructor(
    parts: PeerParts,
    readonly nodeId: string,
  ) {
    this.#parts = parts
  }

  get isOpen(): boolean {
    return this.#socket !== undefined
  }

  /** @param commands complete ones; dropped shortly after a failure */
  write(commands: readonly Buffer[]): void {
    const socket = this.#socket ?? this.#tryConnect()
    if (socket === undefined) return
    this.#replyTimer ??= setTimeout(() => this.fail('the node does not answer'), REPLY_TIMEOUT_MS).unref()
    socket.cork()
    for (const chunk of commands) {
      const bytes = chunk.length + WRITE_OVERHEAD_BYTES
      this.queuedBytes += bytes
      socket.write(chunk, () => {
        if (socket === this.#socket) this.queuedBytes -= bytes
      })
    }
    socket.uncork()
  }

  fail(reason: string): void {
    this.close()
    this.#failedUs = this.#parts.executor.server.clock.monotonicUs()
    this.#report(reason)
  }

  close(): void {
    clearTimeout(this.#replyTimer)
    this.#socket?.destroy()
    this.#socket = this.#replyTimer = undefined
    this.queuedBytes = 0
  }

  #tryConnect(): Socket | undefined {
    const { clock } = this.#parts.executor.server
    if (clock.monotonicUs() - this.#failedUs < RECONNECT_US) return undefined
    try {
      this.#socket = this.#connect()
      this.createdAtMs = clock.nowMs()
    } catch (error) {
      this.fail((error as Error).message)
    }
    return this.#socket
  }

  #connect(): Socket {
    const { node, config } = this.#parts
    const { masteruser, masterauth } = config.values
    const peer = node.topology.nodes.get(this.nodeId)!
    // The last address of a node that is offline may be another's by now, but its name is still its own.
    const { host, port } = node.linkAddress(node.topology.isOnline(peer.id) ? peer : { ...peer, linkHost: undefined })
    const tls = replicationTlsOptions(config.values, host)
    const socket: Socket = tls === undefined ? connect({ host, port }) : connectTls({ host, port, ...tls })
    socket.setNoDelay().setEncoding('latin1')
    socket.on('data', (replies: string) => socket === this.#socket && this.#received(replies))
    socket.on(
      'error',
      (error: NodeJS.ErrnoException) => socket === this.#socket && this.fail(error.code ?? error.message),
    )
    socket.on('end', () => socket === this.#socket && this.close())
    if (masterauth !== '') socket.write(requestOf(['AUTH', masteruser || 'default', masterauth]).buffer)
    return socket
  }

  #received(replies: string): void {
    clearTimeout(this.#replyTimer)
    this.#replyTimer = undefined
    // Only the code: the rest may quote a password or a message.
    const code = /^-[A-Z]+/m.exec(replies)?.[0]
    if (code === '-NOAUTH' || code === '-WRONGPASS') this.fail('the node refuses masteruser and masterauth')
    else if (code !== undefined) this.#report(`the node answered CLUSTER RELAY with ${code}`)
  }

  #report(reason: string): void {
    if (reason === this.#lastFailure) return
    this.#lastFailure = reason
    this.#parts.log.warning(printable(`Pub/sub messages to node ${this.nodeId} were dropped: ${reason}`))
  }
}
