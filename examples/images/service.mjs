// An image service: node examples/images/service.mjs PORT DIRECTORY [HTTP_PORT]
//   PUT /orders/ID?width=64&width=512    orders an image in these sizes, once for each ID
//   GET /orders/ID                       shows the order's state, progress and files

import { createServer } from 'node:http'
import { join } from 'node:path'
import { JobQueue } from 'millrace-client'
import { Tinypool } from 'tinypool'
import { fulfil } from './order.mjs'

const THREADS = 2
const [port, directory, httpPort = 0] = process.argv.slice(2)
if (!/^\d+$/.test(port) || directory === undefined) {
  console.error('usage: node examples/images/service.mjs PORT DIRECTORY [HTTP_PORT]')
  process.exit(2)
}

const redis = `redis://127.0.0.1:${port}`
const orders = new JobQueue('images:orders', { redis })
const renders = new JobQueue('images:renders', { redis })
// In threads, the work leaves the event loop free to extend the jobs and to answer requests.
const pool = new Tinypool({ filename: new URL('render.mjs', import.meta.url).href, minThreads: 1, maxThreads: THREADS })
const render = (job, signal) =>
  pool.run({ width: job.data, path: join(directory, `${encodeURIComponent(job.id)}.pgm`) }, { signal })
await renders.work(render, { concurrency: THREADS, timeoutMs: 60_000 })
await orders.work(order => fulfil(order, renders))

async function answer({ method, url }) {
  const [, id, query] = /^\/orders\/([\w-]{1,64})(\?.*)?$/.exec(url) ?? []
  if (id !== undefined && method === 'PUT') {
    const widths = new URLSearchParams(query).getAll('width').map(Number)
    const isValid =
      widths.length > 0 && widths.length <= 10 && widths.every(n => Number.isInteger(n) && n > 0 && n <= 2048)
    if (!isValid) return [400, { error: 'expected 1 to 10 widths of up to 2048' }]
    const added = await orders.add({ widths }, { id })
    return [added.isNew ? 202 : 200, added]
  }
  const order = id !== undefined && method === 'GET' && (await orders.get(id))
  return order ? [200, order] : [404, { error: 'no such order' }]
}

const server = createServer(async (request, response) => {
  const [status, body] = await answer(request).catch(error => [503, { error: error.message }])
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
})
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`))

process.once('SIGTERM', async () => {
  server.close()
  // Orders first, because they wait for renders.
  for (const queue of [orders, renders]) await queue.close({ graceMs: 10_000 })
  await pool.destroy()
})
