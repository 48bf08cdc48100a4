// A connection to one node that decodes replies and never retries, redirects or times out.

import { connect } from 'node:net'
import type { Socket } from 'node:net'
import Parser from 'redis-parser'
import { encodeCommand } from '../support/resp-client.js'

export type Argument = string | number | Buffer

/** The command may or may not have run. */
export class ConnectionLost extends Error {}

interface Connection {
  readonly socket: Socket
  readonly waiting: { resolve(reply: unknown): void; reject(error: Error): void }[]
}

export class NodeClient {
  #connection: Connection | undefined

  constructor(readonly port: number) {}

  /** Connects if needed. Rejects with an error reply, or with ConnectionLost. */
  call<T = unknown>(...args: Argument[]): Promise<T> {
    return this.send(args)
  }

  /** As call(), for more arguments than a call can take. */
  send<T = unknown>(args: readonly Argument[]): Promise<T> {
    const { socket, waiting } = (this.#connection ??= this.#connect())
    if (socket.writableCorked === 0) {
      socket.cork()
      process.nextTick(() => socket.uncork())
    }
    socket.write(encodeCommand(args))
    return new Promise((resolve, reject) => waiting.push({ resolve, reject }))
  }

  close(): void {
    this.#connection?.socket.destroy()
    this.#connection = undefined
  }

  #connect(): Connection {
    const socket = connect({ host: '127.0.0.1', port: this.port, noDelay: true })
    const waiting: Connection['waiting'] = []
    const parser = new Parser({
      returnReply: reply => waiting.shift()?.resolve(reply),
      returnError: error => waiting.shift()?.reject(error),
    })
    socket.on('data', bytes => parser.execute(bytes)).on('error', () => undefined)
    socket.on('close', () => {
      if (this.#connection?.socket === socket) this.#connection = undefined
      for (const { reject } of waiting.splice(0)) reject(new ConnectionLost(`lost the connection to port ${this.port}`))
    })
    return { socket, waiting }
  }
}
