// The HTTP thread: listens on each address of http-bind, and again when the certificates change.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { Server, ServerOptions } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import { parentPort } from 'node:worker_threads'
import type { FastifyInstance } from 'fastify'
import { isMissingAddress, parseBindAddress } from '../../net/bind-address.js'
import type { ListenSettings, ToWorker } from '../messages.js'
import { createApp } from './app.js'
import { MainThread } from './main-thread.js'

const CONNECTIONS_MAX = 256
const TIMEOUT_MS = 30_000
const LIMITS: ServerOptions = {
  // Room for the escaped names in a URL.
  maxHeaderSize: 32 * 1024,
  requestTimeout: TIMEOUT_MS,
  keepAliveTimeout: TIMEOUT_MS,
  connectionsCheckingInterval: 5000,
}

const main = new MainThread(message => parentPort!.postMessage(message))
const servers: Server[] = []
let app: FastifyInstance | undefined
let listening: Promise<void> = Promise.resolve()

async function listen(settings: ListenSettings): Promise<void> {
  const { port, bind, tls } = settings
  app ??= await createApp(main, settings)
  for (const server of servers.splice(0)) server.close()
  for (const { host, optional } of bind.map(parseBindAddress)) {
    // A certificate logs nobody in here, so an optional one is not asked for.
    const secure = tls && { ...LIMITS, ...tls, requestCert: tls.rejectUnauthorized, handshakeTimeout: TIMEOUT_MS }
    const server = secure === undefined ? createServer(LIMITS, app.routing) : createSecureServer(secure, app.routing)
    server.maxConnections = CONNECTIONS_MAX
    server.timeout = TIMEOUT_MS
    try {
      await once(server.listen({ host, port, ipv6Only: true }), 'listening')
    } catch (error) {
      if (optional && isMissingAddress(error as NodeJS.ErrnoException)) continue
      throw new Error(`cannot listen on ${host} http-port ${port}: ${(error as Error).message}`, { cause: error })
    }
    // Accepting fails while the process is out of descriptors.
    server.on('error', () => undefined)
    servers.push(server)
  }
  if (servers.length === 0) throw new Error(`none of the http-bind addresses can be used: ${bind.join(' ')}`)
  main.post({ kind: 'listening' })
}

parentPort!.on('message', (message: ToWorker) => {
  if (message.kind !== 'listen') return main.receive(message)
  listening = listening
    .then(() => listen(message.settings))
    .catch((error: Error) => main.post({ kind: 'listen-failed', message: error.message }))
})
