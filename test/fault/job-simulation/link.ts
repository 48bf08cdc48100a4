// One simulated TCP connection: the socket that ioredis holds, and the server's session at the other end.

import { Duplex } from 'node:stream'
import Parser from 'redis-parser'
import { requestOf } from '../../../src/resp/request.js'
import type { MillraceServer } from '../../../src/server/server.js'
import { FakeTransport } from '../../support/exec-harness.js'
import { time } from './virtual-time.js'

/** What lies between the applications and the server's command code. */
export interface Front {
  readonly server: MillraceServer
  latencyMs(): number
  stateOf(port: number): 'up' | 'down' | 'frozen'
  /** A reply in the server's place, if there is one. */
  intercept(link: Link, command: string[]): { text: string; afterMs?: number } | undefined
  /** The server has run a command. The result is called if the reply reaches the application. */
  executed(link: Link, command: string[], reply: string): (() => void) | void
}

export class Link extends Duplex {
  connecting = true
  bytesRead = 0
  /** From CLIENT SETNAME. */
  name = ''
  /** A half-open connection drops what is sent in that direction. */
  carriesRequests = true
  carriesReplies = true
  readonly #latencyMs: number
  readonly #commands: string[][] = []
  readonly #parser = new Parser({ returnReply: words => this.#commands.push(words), returnError: () => undefined })
  #session: ReturnType<MillraceServer['network']['accept']> | undefined
  #running: string[] | undefined
  #heldReply: string | undefined
  #isHeld = false
  #hasInputEnded = false
  #isServerEndClosed = false

  constructor(
    readonly front: Front,
    readonly port: number,
  ) {
    super()
    this.#latencyMs = front.latencyMs()
    time.after('application', 2 * this.#latencyMs, () => {
      if (front.stateOf(port) === 'down') this.destroy(new Error('connect ECONNREFUSED'))
      this.connecting = false
      if (!this.destroyed) this.emit('connect')
    })
  }

  get isOpen(): boolean {
    return !this.#isServerEndClosed
  }

  setNoDelay(): void {}
  setKeepAlive(): void {}
  setTimeout(): void {}
  override _read(): void {}

  override _write(bytes: Buffer, _encoding, done: () => void): void {
    this.#toServer(() => this.#parser.execute(bytes))
    done()
  }

  override _final(done: () => void): void {
    this.#toServer(() => (this.#hasInputEnded = true))
    done()
  }

  override _destroy(error, done): void {
    this._final(() => done(error))
  }

  /** Loses everything that is under way. With `isOneSided`, the server does not learn of the reset. */
  reset(isOneSided = false): void {
    this.carriesRequests = this.carriesReplies = false
    this.#commands.length = 0
    if (!isOneSided) time.after('server', 0, () => this.#closeServerEnd())
    time.after('application', this.#latencyMs, () => this.destroy(new Error('read ECONNRESET')))
  }

  /** As a proxy that resets the application's connection, and passes on its requests when the result is called. */
  holdRequests(): () => void {
    this.#isHeld = true
    this.carriesReplies = false
    time.after('application', this.#latencyMs, () => this.destroy(new Error('read ECONNRESET')))
    return () => {
      this.#isHeld = false
      this.proceed()
    }
  }

  send(text: string, onArrival?: (() => void) | void): void {
    this.#toApplication(() => {
      this.bytesRead += text.length
      onArrival?.()
      this.push(Buffer.from(text, 'latin1'))
    })
  }

  /** Runs the next command, unless the node is frozen. */
  proceed(): void {
    if (!this.isOpen || this.#isHeld || this.front.stateOf(this.port) !== 'up') return
    if (this.#heldReply !== undefined) this.#replied(this.#heldReply)
    if (this.#hasInputEnded && this.#commands.length === 0) return this.#closeServerEnd()
    if (this.#running !== undefined || this.#commands.length === 0) return
    const [name, ...args] = this.#commands.shift()!
    const command = (this.#running = [name.toUpperCase(), ...args])
    const own = this.front.intercept(this, command)
    if (own !== undefined) return time.after('server', own.afterMs ?? 0, () => this.#replied(own.text))
    if (!this.isOpen) return
    if (this.#isHeld) {
      this.#running = undefined
      return void this.#commands.unshift(command)
    }
    const send = (chunks: Buffer[]) => {
      const reply = Buffer.concat(chunks).toString('latin1')
      this.#replied(reply, this.front.executed(this, this.#running!, reply))
    }
    this.#session ??= this.front.server.network.accept(Object.assign(new FakeTransport(), { send }))
    this.#session.onRequest(requestOf(command))
    // A node that thaws runs the commands of several links in one event.
    time.afterEvent?.()
  }

  #replied(text: string, onArrival?: (() => void) | void): void {
    this.#heldReply = this.front.stateOf(this.port) === 'frozen' ? text : undefined
    if (this.#heldReply !== undefined) return
    this.send(text, onArrival)
    time.after('server', 0.05, () => {
      this.#running = undefined
      this.proceed()
    })
  }

  /** The reply of a command that has just run is still observed. */
  #closeServerEnd(): void {
    if (!this.isOpen) return
    this.#isServerEndClosed = true
    time.after('server', 0.1, () => this.#session?.onClose())
    this.#toApplication(() => this.destroy())
  }

  #toServer(arrive: () => void): void {
    time.after('server', this.#latencyMs, () => {
      if (!this.carriesRequests) return
      arrive()
      this.proceed()
    })
  }

  #toApplication(arrive: () => void): void {
    time.after('application', this.#latencyMs, () => this.carriesReplies && !this.destroyed && arrive())
  }
}
