// Servers in the test's process, behind one HTTP application. An HTTP thread of their own would compile all schemas
// again, which takes a second.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { MessageChannel } from 'node:worker_threads'
import { Redis } from 'ioredis'
import type { ConfigValues } from '../../../src/config/config.js'
import { createApp } from '../../../src/http/worker/app.js'
import { MainThread } from '../../../src/http/worker/main-thread.js'
import type { ServerOptions } from '../../../src/server/server.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { Http, runnerOf } from './fixture.js'

/** By the port of the client. */
const threads = new Map<number, MainThread>()
const router = new MainThread(message => console.error(message))
router.call = (route, peer, input) => threads.get(peer.port)!.call(route, peer, input)
const app = await createApp(router, { port: 0, bind: ['127.0.0.1'], allowedHosts: [], tls: undefined })

/** As startHttp(), but /healthz and /readyz do not reach the server. */
export async function startLinked(
  t: Teardown,
  values: Partial<ConfigValues> = {},
  dir = tempDir(t),
  { clock }: Pick<ServerOptions, 'clock'> = {},
) {
  const { port1, port2: httpLink } = new MessageChannel()
  const thread = new MainThread(message => port1.postMessage(message))
  port1.on('message', message => thread.receive(message))
  const listener = createServer(app.routing).listen(0, '127.0.0.1')
  listener.on('connection', socket => threads.set(socket.remotePort!, thread))
  t.teardown(() => {
    listener.close().closeAllConnections()
    port1.close()
  })
  await once(listener, 'listening')
  const { port: httpPort } = listener.address() as AddressInfo
  const options = { clock, httpLink }
  const node = await startInProcess(t, dir, { httpPort, shutdownTimeout: 0, ...values }, undefined, options)
  const redis = new Redis(node.port, '127.0.0.1', { retryStrategy: null }).on('error', () => undefined)
  t.teardown(() => redis.disconnect())
  return { ...node, http: new Http(httpPort), redis, run: runnerOf(redis) }
}
