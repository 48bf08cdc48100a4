// Loopback ports that stay reserved across restarts, and proxies that partition the parties of a test cluster.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, ListenOptions, Server, Socket } from 'node:net'

type Parties = readonly { readonly port: number }[]

const HOST = '127.0.0.1'

function tryListen(options: ListenOptions): Promise<Server | undefined> {
  return new Promise(resolve => {
    const server: Server = createServer().on('error', () => resolve(undefined))
    server.listen(options, () => resolve(server.unref()))
  })
}

/**
 * The first of `count` free ports. They lie below the range that the kernel assigns, and an abstract socket keeps other
 * test processes off each until this one exits.
 */
export async function reservePort(count = 1): Promise<number> {
  for (;;) {
    const first = randomInt(12_000, 32_000)
    for (let port = first; await tryListen({ path: `\0millrace-test-port-${port}` }); port++) {
      const probe = await tryListen({ host: HOST, port })
      if (probe === undefined) break
      await once(probe.close(), 'close')
      if (port === first + count - 1) return first
    }
  }
}

/** As over TCP, a blocked direction is silent: its bytes and its close arrive late, when the block is lifted. */
export class Network {
  /** Sees what is forwarded. */
  onBytes: (from: number, to: number, bytes: Buffer) => void = () => undefined
  readonly #blocks = new Set<{ from: number[]; to: number[] }>()
  readonly #stalled = new Set<() => void>()
  readonly #sockets = new Set<Socket>()
  readonly #servers: Server[] = []

  /** Opens the port that the party listening on `from` dials to reach the one on `to`. */
  async proxy(from: number, to: number): Promise<number> {
    const server = createServer({ noDelay: true }, near => {
      const far = connect({ host: HOST, port: to, noDelay: true })
      this.#forward(this.#track(far), near, to, from)
      this.#forward(this.#track(near), far, from, to)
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

  #forward(source: Socket, sink: Socket, from: number, to: number): void {
    const queue: Buffer[] = []
    const flush = (): void => {
      for (const block of this.#blocks) {
        if (block.from.includes(from) && block.to.includes(to)) return void this.#stalled.add(flush)
      }
      this.#stalled.delete(flush)
      for (const bytes of queue.splice(0)) {
        this.onBytes(from, to, bytes)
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
