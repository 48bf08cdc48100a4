// Proxies that partition the parties of a test cluster.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'

type Party = { readonly port: number }
export type Parties = readonly Party[]

const HOST = '127.0.0.1'

/** As over TCP, a blocked direction is silent: its bytes and its close arrive late, when the block is lifted. */
export class Network {
  /** Sees what is forwarded. */
  onBytes: (from: number, to: number, bytes: Buffer) => void = () => undefined
  readonly #blocks = new Set<{ from: number[]; to: number[] }>()
  readonly #stalled = new Set<() => void>()
  readonly #sockets = new Set<Socket>()
  readonly #servers: Server[] = []

  /**
   * Opens the port that the party listening on `from` dials to reach the one on `to`.
   * @param from a function if several parties dial it: it is given a connection's bytes until it names the party
   */
  async proxy(from: number | ((bytes: Buffer) => number | undefined), to: number): Promise<number> {
    const server = createServer({ noDelay: true }, near => {
      const far = connect({ host: HOST, port: to, noDelay: true })
      const [dialer, listener] = [{ port: typeof from === 'number' ? from : 0 }, { port: to }]
      if (typeof from !== 'number') near.on('data', bytes => (dialer.port ||= from(bytes) ?? 0))
      this.#forward(this.#track(far), near, listener, dialer)
      this.#forward(this.#track(near), far, dialer, listener)
    })
    this.#servers.push(server)
    await once(server.listen(0, HOST), 'listening')
    return (server.address() as AddressInfo).port
  }

  /** A one-way partition. Returns the function that heals it. */
  block(from: Parties, to: Parties): () => void {
    const block = { from: from.map(({ port }) => port), to: to.map(({ port }) => port) }
    this.#blocks.add(block)
    return () => {
      this.#blocks.delete(block)
      for (const flush of this.#stalled) flush()
    }
  }

  /** A two-way partition. Returns the function that heals it. */
  partition(side: Parties, otherSide: Parties): () => void {
    const heals = [this.block(side, otherSide), this.block(otherSide, side)]
    return () => heals.forEach(heal => heal())
  }

  close(): void {
    for (const server of this.#servers) server.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket))
  }

  #forward(source: Socket, sink: Socket, from: Party, to: Party): void {
    const queue: Buffer[] = []
    const flush = (): void => {
      for (const block of this.#blocks) {
        if (block.from.includes(from.port) && block.to.includes(to.port)) return void this.#stalled.add(flush)
      }
      this.#stalled.delete(flush)
      for (const bytes of queue.splice(0)) {
        this.onBytes(from.port, to.port, bytes)
        if (sink.writable) sink.write(bytes)
      }
      if (source.destroyed) sink.destroySoon()
    }
    source.on('close', flush).on('data', bytes => {
      queue.push(bytes)
      flush()
    })
  }
}
