// `millrace demo`: a temporary server with sample workers and the web console, all in this process.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { InvalidArgumentError } from 'commander'
import { startServer } from '../../index.js'
import { tool } from '../admin/tool-arguments.js'
import { writePastDay } from './past-day.js'
import { Workload } from './workload.js'

const HOST = '127.0.0.1'

export const demoTool = tool('demo', {
  summary: 'Runs a temporary server with the web console and sample workers.',
  '--http-port <n>': { help: "the console's port (default: a free one)", parse: parsePort },
  '--port <n>': { help: 'the port for Redis clients (default: a free one)', parse: parsePort },
}).action(async (_, options, output) => {
  const { promise: finished, resolve: finish } = Promise.withResolvers<number>()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => finish(0))
  const dir = mkdtempSync(join(tmpdir(), 'millrace-demo-'))
  // Unlike `finally`, this also runs after an uncaught error such as a closed output pipe.
  process.once('exit', () => rmSync(dir, { recursive: true, force: true }))

  await writePastDay(dir)
  const httpPort = options.httpPort || (await freePort())
  const server = await startServer({
    dir,
    bind: [HOST],
    port: options.port ?? 0,
    httpPort,
    httpStuckSeconds: 5,
    onStopped: finish,
  })
  const workload = new Workload(server.port)
  try {
    await workload.start()
    output.out(introduction(httpPort, server.port))
    return await finished
  } finally {
    await workload.stop()
    await server.close({ save: false })
  }
})

function parsePort(text: string): number {
  if (!/^\d+$/.test(text) || Number(text) > 65_535) throw new InvalidArgumentError('Expected a port from 0 to 65535.')
  return Number(text)
}

async function freePort(): Promise<number> {
  const probe = createServer().listen(0, HOST)
  await once(probe, 'listening')
  const { port } = probe.address() as AddressInfo
  await once(probe.close(), 'close')
  return port
}

function introduction(httpPort: number, port: number): string {
  return `Console: http://${HOST}:${httpPort}/
Clients: redis-cli -p ${port}

Job queues:
  invoices    had an outage eight hours ago: retry the jobs of the tenant acme
  webhooks    is healthy

Streams:
  orders      is healthy
  payments    has failing charges: redrive its dead letters
  thumbnails  has a worker that cannot keep up
  reports     has a noisy tenant that holds up nobody else
  emails      lost its only worker
  audit       was trimmed while its entries were pending

Press Ctrl+C to stop the demo and delete its data.
`
}
