// A queue on a server whose clock moves only when told, with workers, and a network that a test can disturb.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { Test } from 'tap'
import { Worker } from '../../src/delivery/index.js'
import type { BatchWorkerOptions, Entry, WorkerOptions } from '../../src/delivery/index.js'
import { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'

export const ACK_WAIT_MS = 60_000
type Pending = [id: string, owner: string, idleMs: number, deliveries: number]

/** The stream is `app:q` on the server. */
export async function queue(t: Test, policy = 'MAXDELIVER 2') {
  const f = await TimerFixture.start(t)
  await f.run(`XPREFIXSET app:q GROUP g ACKWAIT ${ACK_WAIT_MS} ${policy} DEADLETTER dead`)
  await f.run('XGROUP CREATE app:q other 0 MKSTREAM')
  const redis = f.client.duplicate({ keyPrefix: 'app:', retryStrategy: () => 10 })
  t.teardown(() => redis.disconnect())
  const startAny = async (options: object) => {
    const worker = await Worker.start({ redis, key: 'q', group: 'g', ...options } as WorkerOptions)
    t.teardown(async () => {
      const stopped = worker.stop({ graceMs: 0 })
      // The stop would otherwise wait a second for its read.
      const blocked = String(await f.run('CLIENT LIST')).matchAll(/^id=(\d+).* cmd=xread/gm)
      await Promise.all([stopped, ...Array.from(blocked, ([, id]) => f.run(`CLIENT UNBLOCK ${id}`))])
    })
    return worker
  }
  return {
    f,
    redis,
    start: (options: Partial<WorkerOptions>) => startAny(options),
    startBatches: (options: Partial<BatchWorkerOptions>) => startAny(options),
    pending: () => f.run('XPENDING app:q g - + 1000') as Promise<Pending[]>,
    calls: async (command: string): Promise<number> =>
      Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`).exec(await f.client.info('commandstats'))?.[1] ?? 0),
    letters: async (): Promise<Record<string, string>[]> =>
      (await f.client.xrange('dead', '-', '+')).map(([, words]) =>
        Object.fromEntries(words.flatMap((name, i) => (i % 2 === 0 ? [[name, words[i + 1]]] : []))),
      ),
  }
}

/** A handler whose runs last until the test finishes them, or until their signal is aborted. */
export function manualJobs() {
  const runs: { entry: Entry; signal: AbortSignal; finish: (result?: unknown) => void }[] = []
  const handler = (entry: Entry, signal: AbortSignal): Promise<unknown> =>
    new Promise(finish => {
      runs.push({ entry, signal, finish })
      signal.addEventListener('abort', finish)
    })
  return { runs, handler, names: () => runs.map(({ entry }) => entry.fields.n) }
}

/** Passes connections on to `port`. `edit` changes what clients send; an empty result makes the server seem hung. */
export async function relay(t: Test, port: number) {
  const sockets = new Set<Socket>()
  const link = { edit: (text: string): string => text, isDown: false, refused: 0, options: {} }
  const server = createServer(client => {
    if (link.isDown) return void (link.refused++, client.destroy())
    const upstream = connect(port, '127.0.0.1')
    for (const socket of [client, upstream]) {
      sockets.add(socket.setNoDelay())
      socket.on('error', () => undefined).on('close', () => [client, upstream].forEach(one => one.destroy()))
    }
    client.on('data', chunk => upstream.write(link.edit(chunk.toString('latin1')), 'latin1'))
    upstream.pipe(client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  link.options = { host: '127.0.0.1', port: (server.address() as AddressInfo).port, keyPrefix: 'app:' }
  return link
}
