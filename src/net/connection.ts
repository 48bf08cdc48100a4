// One client's socket: feeds the parser, hands each request to the handler, sends what the handler gives. Knows nothing
// of commands. A handler that says 'stop' stops the parsing; what still arrives is kept up to
// client-query-buffer-limit. Commands that were received are handled even if the client has closed or reset the socket.
//
// Invariants: (1) the handler's onClose is the last call it gets, and never comes from inside a call of its own; (2) no
// error of the socket leaves this file; (3) the parser is fed before, never during, the handling of a request; (4) the
// handler's onInputEnd comes after the last complete command.

import { constants } from 'node:os'
import { isAllocationFailure } from '../base/allocation.js'
import type { Traffic } from '../commands/table/session.js'
import { DELAYED_INPUT_BYTES_MAX } from '../exec/clients/session-wait.js'
import type { ClientHandler, ParserLimits, Transport } from '../exec/clients/transport.js'
import { Watch, type Reactor, type SocketHandler } from '../native/reactor.js'
import { tryReceive } from '../native/nonblocking-socket.js'
import { sendRange, shutDown, unsentInKernel } from '../native/socket-send.js'
import type { Request } from '../resp/request.js'
import { RequestParser } from '../resp/request-parser.js'
import { queueBatch } from './catch-up-queue.js'
import { flushPosted, post, type Sender } from './outbox.js'
import { OutputQueue } from './output-queue.js'

/** Counted by connections and listener; the server's Stats fit. */
export interface NetCounters {
  netInputBytes: number
  netOutputBytes: number
  netReads: number
  netWrites: number
  netRequests: number
  netBatches: number
  queryLimitDisconnections: number
  connectionsReceived: number
  rejectedConnections: number
}

/** What all connections of a listener share. */
export interface ConnectionHost {
  readonly counters: NetCounters
  readonly reactor: Reactor
  /** Whole seconds, counted up by the listener: a clock that costs nothing to read. */
  readonly second: number
  /** The connection is gone. */
  closed(connection: Connection): void
}

/** What is known of a socket before it becomes a connection. */
export interface AcceptedSocket {
  readonly fd: number
  /** The socket that leads to the client, if `fd` leads only to the TLS thread. */
  readonly networkFd?: number
  /** As in Transport. */
  readonly address: string
  readonly localAddress: string
  readonly unix: boolean
}

export class Connection implements Transport, SocketHandler, Sender {
  readonly fd: number
  readonly address: string
  readonly localAddress: string
  readonly unix: boolean
  /** Second of the host in which something was last received or sent. */
  lastActiveSecond: number
  closed = false
  isOutputLost = false
  readonly releasesChunks = true
  readonly traffic: Traffic = { inputBytes: 0, outputBytes: 0, reads: 0, requests: 0, batches: 0 }

  readonly #networkFd: number
  readonly #host: ConnectionHost
  readonly #parser: RequestParser
  readonly #output: OutputQueue
  #queryBytesMax: number
  #handler: ClientHandler = NO_HANDLER
  #slot = NO_SLOT
  #stopped = false
  #parsing = false
  /** resume() was called from inside onRequest. */
  #resumed = false
  /** Nothing more is read or parsed: a fault, endAfterSend, or the end. */
  #ending = false
  /** To be closed when everything has been sent. */
  #endsAfterSend = false
  #inputEnded = false
  #paused = false
  /** Buffered commands wait for a later event-loop iteration. */
  #isCatchingUp = false
  /** No more is read until the handler has caught up with the buffered input. */
  #isFull = false
  /** What `traffic.requests` will be after the last command that peek() has given. */
  #peekedRequests = 0

  constructor(accepted: AcceptedSocket, host: ConnectionHost, limits: ParserLimits) {
    this.#host = host
    this.#parser = new RequestParser(limits.bulkBytesMax)
    this.#parser.unauthenticated = limits.unauthenticated
    this.#queryBytesMax = limits.queryBytesMax
    this.#output = new OutputQueue(accepted.fd)
    this.lastActiveSecond = host.second
    this.fd = accepted.fd
    this.#networkFd = accepted.networkFd ?? accepted.fd
    this.unix = accepted.unix
    this.address = accepted.address
    this.localAddress = accepted.localAddress
  }

  /** Begins reading. The handler is told everything from here on. Owns the descriptor from now on. */
  start(handler: ClientHandler): void {
    this.#handler = handler
    const slot = this.#host.reactor.add(this.fd, this)
    if (slot < 0) return this.destroy()
    this.#slot = slot
    this.#watch()
  }

  get unsentBytes(): number {
    return this.#output.bytes
  }
  get unsentChunks(): number {
    return this.#output.chunks
  }
  get bufferedInputBytes(): number {
    return this.#parser.bufferedBytes
  }
  get isInputFull(): boolean {
    return this.#parser.bufferedBytes > this.#queryBytesMax
  }
  get freeInputBytes(): number {
    return this.#parser.freeBytes
  }
  /** True when Redis' `timeout` may end this connection. */
  get idle(): boolean {
    return !this.#isCatchingUp && this.#handler.mayIdle?.() !== true
  }

  kernelOutputBytes(): number {
    return this.#slot < 0 ? 0 : unsentInKernel(this.#networkFd)
  }

  send(chunks: Buffer[]): void {
    if (this.#slot < 0 || this.#endsAfterSend || this.isOutputLost || chunks.length === 0) return
    let bytes = 0
    for (let i = 0; i < chunks.length; i++) bytes += chunks[i].length
    this.#countOutput(bytes)
    this.#queue(chunks, bytes)
  }

  #countOutput(bytes: number): void {
    const { counters, second } = this.#host
    this.lastActiveSecond = second
    this.traffic.outputBytes += bytes
    counters.netOutputBytes += bytes
    counters.netWrites++
  }

  #queue(chunks: Buffer[], bytes: number): void {
    if (this.isOutputLost) return
    const waited = this.#output.bytes > 0
    if (!this.#output.send(chunks, bytes)) return this.abandonOutput()
    if (this.#output.bytes > 0 && !waited) this.#watch()
  }

  sendAtOnce(bytes: Buffer, view: DataView, from: number, to: number): number {
    if (this.#slot < 0 || this.#endsAfterSend || this.isOutputLost || this.#output.bytes > 0) return 0
    // send() meets the same error.
    const sent = post(this, bytes, view, from, to) ? to - from : Math.max(sendRange(this.fd, bytes, from, to), 0)
    this.#countOutput(sent)
    return sent
  }

  endSends(): void {
    flushPosted()
  }

  notSent(rest: Buffer): void {
    this.#queue([rest], rest.length)
  }

  resume(): void {
    this.#resumed = true
    if (!this.#stopped) return
    this.#stopped = false
    this.#catchUp()
  }

  /** Handles one batch of buffered input. Any amount may arrive during a wait, so other clients run between batches. */
  #catchUp(): void {
    this.#isCatchingUp = false
    this.lastActiveSecond = this.#host.second
    this.#parse(true)
    if (!this.#parsing && this.#parser.bufferedBytes === 0) this.#parser.settle()
    if (this.#isFull) this.#checkInputLimit()
  }

  peek(aheadMax: number): Request | undefined {
    const { requests } = this.traffic
    if (this.#ending || this.#peekedRequests - requests >= aheadMax) return undefined
    const request = this.#parser.peek()
    if (request !== undefined) this.#peekedRequests = Math.max(this.#peekedRequests, requests) + 1
    return request
  }

  destroy(): void {
    if (this.#slot === GONE) return
    this.#ending = true
    if (this.#slot >= 0) this.#host.reactor.close(this.#slot)
    this.#slot = GONE
    this.#output.clear()
    process.nextTick(() => this.#gone())
  }

  abandonOutput(): void {
    if (this.#slot < 0 || this.isOutputLost) return
    if (this.#ending) return this.destroy()
    this.isOutputLost = true
    this.#output.clear()
    this.#watch()
    setImmediate(() => this.#receiveRest())
    this.#handler.onHangUp?.()
  }

  /**
   * Reads the input that arrived before the connection broke, one buffer per event-loop iteration. The kernel keeps
   * that input, but the reactor would report only the error.
   */
  #receiveRest(): void {
    if (this.#ending || this.#inputEnded || this.#isFull) return
    const buffer = (restBuffer ??= Buffer.allocUnsafeSlow(REST_BYTES))
    const length = tryReceive(this.fd, buffer)
    if (length <= 0) return this.ended()
    this.received(buffer, 0, length)
    setImmediate(() => this.#receiveRest())
  }

  endAfterSend(): void {
    this.#ending = true
    if (this.#slot < 0) return
    this.#endsAfterSend = true
    if (this.#output.bytes > 0) return this.#watch()
    // The peer reads to the end of what was sent even if it has sent something that nobody read.
    shutDown(this.fd)
    this.destroy()
  }

  pauseReading(paused = true): void {
    if (paused === this.#paused) return
    this.#paused = paused
    this.#watch()
  }

  #watch(): void {
    if (this.#slot < 0) return
    const reads = !this.#paused && !this.#isFull && !this.#ending && !this.#inputEnded && !this.isOutputLost
    const writes = this.#output.bytes > 0
    this.#host.reactor.watch(this.#slot, (reads ? Watch.Read : Watch.None) | (writes ? Watch.Write : Watch.None))
  }

  setParserLimits(limits: Partial<ParserLimits>): void {
    if (limits.bulkBytesMax !== undefined) this.#parser.bulkBytesMax = limits.bulkBytesMax
    if (limits.unauthenticated !== undefined) this.#parser.unauthenticated = limits.unauthenticated
    if (limits.queryBytesMax !== undefined) this.#queryBytesMax = limits.queryBytesMax
  }

  /**
   * Reads and handles this connection's input without the event loop, unless one of its commands is running.
   * @param buffer is overwritten
   */
  receiveNow(buffer: Buffer): void {
    if (this.#parsing || this.#ending || this.#stopped || this.#isCatchingUp || this.#slot < 0) return
    const length = tryReceive(this.fd, buffer)
    // An end or a failure is left to the event loop, which meets it as well.
    if (length > 0) this.received(buffer, 0, length)
  }

  received(bytes: Buffer, from: number, to: number): void {
    if (this.#ending) return
    this.lastActiveSecond = this.#host.second
    const { counters } = this.#host
    counters.netInputBytes += to - from
    counters.netReads++
    this.traffic.inputBytes += to - from
    this.traffic.reads++
    try {
      this.#parser.feed(bytes, from, to)
    } catch (error) {
      return this.#noMemory(error)
    }
    if (!this.#stopped && !this.#isCatchingUp) this.#parse(false)
    try {
      this.#parser.settle()
    } catch (error) {
      return this.#noMemory(error)
    }
    if (this.#parser.bufferedBytes === 0) return
    this.#checkInputLimit()
    if (!this.#ending) this.#handler.onPartialInput?.()
  }

  #checkInputLimit(): void {
    const isOver = this.isInputFull
    if (isOver && !this.#isCatchingUp && !(this.#stopped && this.#handler.waitsForServer?.() === true)) {
      if (this.#slot !== GONE) this.#host.counters.queryLimitDisconnections++
      return this.destroy()
    }
    // Reading stops only when more input arrives, so that a hang-up is noticed between two batches.
    const isFull = isOver || (this.#isCatchingUp && this.#parser.bufferedBytes > DELAYED_INPUT_BYTES_MAX)
    if (isFull === this.#isFull) return
    this.#isFull = isFull
    this.#watch()
    if (!isFull && this.isOutputLost) setImmediate(() => this.#receiveRest())
  }

  /** There is no memory for this client's input, so it alone is closed. */
  #noMemory(error: unknown): void {
    if (!isAllocationFailure(error)) throw error
    if (this.#stopped || this.#isCatchingUp) return this.destroy()
    this.#ending = true
    this.#watch()
    this.#handler.onFault('the system gives no memory for the rest of this command')
  }

  #nextRequest(): Request | undefined {
    try {
      return this.#parser.next()
    } catch (error) {
      this.#noMemory(error)
      return undefined
    }
  }

  /** One read of the socket is handled whole, unless its commands are slow. */
  #parse(isBuffered: boolean): void {
    if (this.#parsing) return
    this.#parsing = true
    const parser = this.#parser
    const { traffic } = this
    const before = traffic.requests
    let bytesLeft = parser.bufferedBytes
    const bytesLeftMin = bytesLeft - BATCH_BYTES
    for (; bytesLeft > 0 && !this.#stopped && !this.#ending; bytesLeft = parser.bufferedBytes) {
      const isBatchFull = traffic.requests - before >= BATCH_REQUESTS || bytesLeft <= bytesLeftMin
      if (isBatchFull && (isBuffered || this.#handler.readsStore?.() === true)) {
        this.#isCatchingUp = true
        queueBatch(() => this.#catchUp())
        break
      }
      const request = this.#nextRequest()
      if (request === undefined) break
      if (traffic.requests++ === before) traffic.batches++
      this.#resumed = false
      if (this.#handler.onRequest(request) === 'stop') this.#stopped = !this.#resumed
    }
    this.#parsing = false
    if (traffic.requests > before) {
      this.#host.counters.netRequests += traffic.requests - before
      this.#host.counters.netBatches++
    }
    if (parser.fault !== undefined && !this.#stopped && !this.#ending) {
      this.#ending = true
      this.#watch()
      this.#handler.onFault(parser.fault)
    }
    if (this.#inputEnded) this.#endIfHandled()
  }

  ended(): void {
    this.#inputEnded = true
    if (this.#ending) return
    this.#handler.onHangUp?.()
    this.#endIfHandled()
  }

  #endIfHandled(): void {
    if (this.#stopped || this.#isCatchingUp || this.#parsing || this.#ending) return
    if (this.#handler.onInputEnd !== undefined) this.#handler.onInputEnd()
    else setImmediate(() => this.endAfterSend())
  }

  broke(errno?: number): void {
    // The kernel has no room to watch another socket.
    if (errno === constants.errno.ENOSPC || errno === constants.errno.ENOMEM) this.#host.counters.rejectedConnections++
    this.abandonOutput()
  }

  writable(): void {
    const before = this.#output.bytes
    if (!this.#output.flush()) return this.abandonOutput()
    const left = this.#output.bytes
    if (left === 0) {
      if (this.#endsAfterSend) return this.endAfterSend()
      this.#watch()
    }
    if (left === before) return
    this.lastActiveSecond = this.#host.second
    this.#handler.onDrain?.()
  }

  #gone(): void {
    this.closed = true
    this.#handler.onClose()
    this.#host.closed(this)
  }
}

/** Slots of a connection that has not begun, and of one whose descriptor is closed. */
const NO_SLOT = -1
const GONE = -2

/** A connection that catches up handles at most about this much in one event-loop iteration. */
const BATCH_REQUESTS = 256
const BATCH_BYTES = 256 * 1024

const REST_BYTES = 64 * 1024
let restBuffer: Buffer | undefined

function ignore(): void {}

const NO_HANDLER: ClientHandler = { onRequest: () => 'stop', onFault: ignore, onClose: ignore }
