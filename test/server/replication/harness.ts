// For replication tests: servers in the test's process, a loopback proxy that cuts or alters a link, and waits.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { ConfigValues } from '../../../src/config/config.js'
import { startInProcess } from '../../support/in-process.js'
import type { InProcess } from '../../support/in-process.js'
import type { RespClient } from '../../support/resp-client.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

export { until }

/** The replication and stats sections, of Millrace or Redis. */
export async function info(client: RespClient): Promise<Record<string, string>> {
  const text = await client.text('INFO', 'replication', 'stats')
  return Object.fromEntries(Array.from(text.matchAll(/^(\w+):(.*)/gm), ([, name, value]) => [name, value]))
}

/** Until the replica has everything that the primary has now. */
export async function caughtUp(primary: RespClient, replica: RespClient): Promise<void> {
  await until('the replica has caught up', async () => {
    const [ours, theirs] = [await info(primary), await info(replica)]
    return theirs.master_link_status === 'up' && Number(theirs.slave_repl_offset) >= Number(ours.master_repl_offset)
  })
}

export interface Node extends InProcess {
  readonly dir: string
  readonly client: RespClient
  /** Runs inline commands. Returns the values in their replies, joined by spaces. */
  say(...commands: string[]): Promise<string>
  follow(primary: Node, through?: Proxy): Promise<void>
}

export function words(reply: Buffer | string): string {
  const lines = reply.toString('latin1').split('\r\n')
  return lines
    .filter(line => !/^([*$>]\d+)?$/.test(line))
    .map(line => line.replace(/^[+:]/, '').replace(/^[*$]-1$/, 'nil'))
    .join(' ')
}

export async function startNode(t: Teardown, values: Partial<ConfigValues> = {}, dir = tempDir(t)): Promise<Node> {
  const running = await startInProcess(t, dir, { shutdownTimeout: 0, ...values })
  const client = await running.connect()
  const say = async (...commands: string[]): Promise<string> => words((await client.lines(commands)).join(''))
  const follow = async (primary: Node, through?: Proxy): Promise<void> => {
    await say(`REPLICAOF 127.0.0.1 ${(through ?? primary).port}`)
    await caughtUp(primary.client, client)
  }
  return { ...running, dir, client, say, follow }
}

/** Its port stays the same while the server behind it restarts. */
export class Proxy {
  port = 0
  /** A loopback port. Connections are dropped while it is undefined. */
  target: number | undefined
  /** Alters what the target sends; `at` counts the bytes of the connection. Undefined cuts it. */
  filter: (bytes: Buffer, at: number) => Buffer | undefined = bytes => bytes
  readonly #sockets = new Set<Socket>()
  #isHeld = false

  static async start(t: Teardown, target?: number): Promise<Proxy> {
    const proxy = new Proxy()
    const server = createServer({ noDelay: true }, socket => proxy.#accept(socket)).listen(0, '127.0.0.1')
    await once(server, 'listening')
    proxy.port = (server.address() as AddressInfo).port
    proxy.target = target
    t.teardown(() => {
      server.close()
      proxy.cut()
    })
    return proxy
  }

  /** Ends all connections. New ones go to `target`. */
  cut(target?: number): void {
    this.target = target
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Stops reading from both ends, until the function that it returns is called. */
  hold(): () => void {
    this.#isHeld = true
    for (const socket of this.#sockets) socket.pause()
    return () => {
      this.#isHeld = false
      for (const socket of this.#sockets) socket.resume()
    }
  }

  #accept(near: Socket): void {
    if (this.target === undefined) return void near.destroy()
    const far = connect({ port: this.target, host: '127.0.0.1', noDelay: true })
    for (const socket of [near, far]) {
      this.#sockets.add(socket)
      socket.on('error', () => undefined)
      socket.on('close', () => {
        this.#sockets.delete(socket)
        near.destroy()
        far.destroy()
      })
    }
    near.on('drain', () => this.#isHeld || far.resume()).pipe(far)
    far.on('data', bytes => {
      const passed = this.filter(bytes, far.bytesRead - far.readableLength - bytes.length)
      if (passed === undefined) far.destroy()
      else if (!near.write(passed)) far.pause()
    })
  }
}
