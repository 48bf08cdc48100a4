// A minimal pipelining client. General-purpose clients cost more CPU per command than the servers under test.

import { once } from 'node:events'
import net from 'node:net'
import Parser from 'redis-parser'

export class Client {
  readonly #socket: net.Socket
  readonly #pending = new Map<number, { resolve(reply: unknown): void; reject(error: Error): void }>()
  #sent = 0
  #answered = 0
  #output = ''

  private constructor(socket: net.Socket) {
    this.#socket = socket
    const parser = new Parser({
      returnReply: reply => this.#settle(reply),
      returnError: error => this.#settle(error),
    })
    socket.on('data', chunk => parser.execute(chunk))
    // 'close' follows every error.
    socket.on('error', () => undefined)
    socket.on('close', () => {
      const error = closedError()
      while (this.#pending.size > 0) this.#settle(error)
    })
  }

  static async connect(port: number): Promise<Client> {
    const socket = net.connect({ port, host: '127.0.0.1', noDelay: true })
    await once(socket, 'connect')
    return new Client(socket)
  }

  /** Arguments must be ASCII. Calls made in one tick share one write. An error reply rejects. */
  call<Reply = unknown>(...args: (string | number)[]): Promise<Reply> {
    if (this.#socket.destroyed) return Promise.reject(closedError())
    if (this.#output === '') process.nextTick(() => this.#flush())
    this.#output += `*${args.length}\r\n`
    for (const arg of args) {
      const text = String(arg)
      this.#output += `$${text.length}\r\n${text}\r\n`
    }
    return new Promise<Reply>((resolve, reject) => this.#pending.set(this.#sent++, { resolve, reject }))
  }

  close(): void {
    this.#socket.destroy()
  }

  #flush(): void {
    this.#socket.write(this.#output, 'latin1')
    this.#output = ''
  }

  #settle(reply: unknown): void {
    const call = this.#pending.get(this.#answered)!
    this.#pending.delete(this.#answered++)
    if (reply instanceof Error) call.reject(reply)
    else call.resolve(reply)
  }
}

function closedError(): Error {
  return new Error('the server closed the connection')
}
