// JobQueues on one server, directly or behind a proxy that loses chosen requests and replies.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { Redis } from 'ioredis'
import type { Test } from 'tap'
import { JobQueue } from '../../src/delivery/index.js'
import type { Job, JobQueueOptions } from '../../src/delivery/index.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { until } from '../../../test/support/until.js'

const host = '127.0.0.1'

interface Loss {
  readonly command: string
  readonly what: 'request' | 'reply'
  readonly happened: (reset: () => void) => void
  /** Gets a function that delivers the lost request, and resolves with the server's reply. */
  readonly held?: (deliver: () => Promise<string>) => void
}

class LossyProxy {
  readonly sockets = new Set<Socket>()
  /** New connections are reset. */
  isDown = false
  refused = 0
  /** Replaces a reply, or delays it until the promise resolves. */
  editReply: ((request: string, reply: Buffer) => Promise<Buffer> | string | undefined) | undefined
  editRequest = (request: string): string => request
  #loss: Loss | undefined
  readonly server = createServer({ noDelay: true }, near => this.#accept(near))

  constructor(public upstreamPort: number) {}

  /** The connection with the next such command goes silent. Resolves then, with a function that resets it. */
  lose(what: Loss['what'], command: string): Promise<() => void> {
    return new Promise(happened => (this.#loss = { command, what, happened }))
  }

  /** Resets the connection with the next such request. Resolves then, with a function that delivers the request. */
  delay(command: string, resets = true): Promise<() => Promise<string>> {
    return new Promise(held => (this.#loss = { command, what: 'request', held, happened: reset => resets && reset() }))
  }

  goDown(): void {
    this.isDown = true
    for (const socket of this.sockets) socket.destroy()
  }

  #accept(near: Socket): void {
    if (this.isDown) return void (this.refused++, near.destroy())
    const far = connect({ host, port: this.upstreamPort, noDelay: true })
    const reset = (): void => void (near.destroy(), far.destroy(), this.sockets.delete(near))
    let loss: Loss | undefined
    let request = ''
    this.sockets.add(near)
    for (const socket of [near, far]) socket.on('error', reset).on('close', reset)
    near.on('data', bytes => {
      request = this.editRequest(bytes.toString('latin1'))
      if (this.#loss && bytes.includes(`\n${this.#loss.command}\r`)) [loss, this.#loss] = [this.#loss, undefined]
      loss?.held?.(async () => {
        const late = connect({ host, port: this.upstreamPort })
        late.write(bytes)
        return String(await once(late, 'data').finally(() => late.destroy()))
      })
      if (loss?.what === 'request') loss.happened(reset)
      else far.write(request, 'latin1')
    })
    far.on('data', async bytes => {
      if (loss !== undefined) loss.happened(reset)
      else near.write((await this.editReply?.(request, bytes)) ?? bytes)
    })
  }
}

export async function network(t: Test) {
  const port = (await startInProcess(t, tempDir(t), {})).server.tcpPort
  const proxy = new LossyProxy(port)
  await once(proxy.server.listen(0, host), 'listening')
  const proxied = { host, port: (proxy.server.address() as AddressInfo).port }
  const admin = new Redis(port, host)
  const queues: JobQueue[] = []
  /** Spares a stop the second for which its read blocks. */
  const hurried = async (closing: Promise<unknown>): Promise<void> => {
    let isClosed = false
    void closing.then(() => (isClosed = true))
    await until(async () => {
      const blocked = String(await admin.client('LIST')).matchAll(/^id=(\d+).* cmd=xread/gm)
      await Promise.all(Array.from(blocked, ([, id]) => admin.client('UNBLOCK', id)))
      return isClosed
    })
  }
  t.teardown(async () => {
    await hurried(Promise.all(queues.map(queue => queue.close({ graceMs: 0 }))))
    admin.disconnect()
    proxy.server.close()
    proxy.goDown()
  })
  const open = (options: JobQueueOptions = {}, name = 'q'): JobQueue => {
    const queue = new JobQueue(name, { redis: { host, port }, ...options })
    queue.on('error', () => undefined)
    queues.push(queue)
    return queue
  }
  return { port, proxy, proxied, admin, open, hurried }
}

/** A handler whose runs last until the test ends them. It ignores its signal. */
export function manualHandler() {
  const runs: { job: Job; signal: AbortSignal; finish(result?: unknown): void; fail(error: Error): void }[] = []
  const handler = (job: Job, signal: AbortSignal) =>
    new Promise((finish, fail) => void runs.push({ job, signal, finish, fail }))
  return { runs, handler, started: (count = 1) => until(() => runs[count - 1]) }
}
