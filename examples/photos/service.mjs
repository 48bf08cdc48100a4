// A photo service with 20 queues: node examples/photos/service.mjs PORT [HTTP_PORT]
//   GET /                            counts the jobs of every queue
//   POST /QUEUE/jobs                 adds the job in the body, such as {"id": "7", "data": {"file": "cat.jpg"}}
//   GET /QUEUE/job?id=7              shows a job with its data and failures
//   GET or DELETE /QUEUE/jobs?FILTER lists up to 100 jobs, or removes all that match
//   POST /QUEUE/retry?FILTER         retries dead jobs
//   POST /QUEUE/pause or /resume     holds back or releases the workers of all processes
// A filter looks like state=dead&tenant=acme&since=2026-01-31. The endpoint has no login, so it listens on loopback.
// To deploy, start the new process, and send SIGTERM to the old one. Its jobs get GRACE_MS to finish.

import { createServer } from 'node:http'
import { Readable } from 'node:stream'
import { json } from 'node:stream/consumers'
import { handlers } from './handlers.mjs'
import { startQueues } from './queues.mjs'

const GRACE_MS = Number(process.env.GRACE_MS ?? 10_000)
const [port, httpPort = 0] = process.argv.slice(2)
if (!/^\d+$/.test(port)) {
  console.error('usage: node examples/photos/service.mjs PORT [HTTP_PORT]')
  process.exit(2)
}

const queues = await startQueues(`redis://127.0.0.1:${port}`, handlers)
const routes = {
  'POST jobs': (name, query, request) => json(request).then(({ data, ...options }) => queues.add(name, data, options)),
  'GET job': (name, { id }) => queues.get(name, id),
  'GET jobs': (name, filter) => Readable.from(queues.list(name, filter)).take(100).toArray(),
  'DELETE jobs': queues.remove,
  'POST retry': queues.retry,
  'POST pause': name => queues.pause(name).then(() => 'paused'),
  'POST resume': name => queues.resume(name).then(() => 'resumed'),
}

/** Undefined for an unknown route, queue or job. */
async function answer(request) {
  const { pathname, searchParams } = new URL(request.url, 'http://localhost')
  if (pathname === '/' && request.method === 'GET') return queues.counts()
  const [, name, action] = /^\/(\w+)\/(\w+)$/.exec(pathname) ?? []
  const query = Object.fromEntries(searchParams)
  for (const time of ['since', 'until']) if (time in query) query[time] = new Date(query[time])
  return Object.hasOwn(handlers, name) ? routes[`${request.method} ${action}`]?.(name, query, request) : undefined
}

const server = createServer(async (request, response) => {
  const [status, body] = await answer(request).then(
    value => (value === undefined ? [404, { error: 'not found' }] : [200, value]),
    error => [['UsageError', 'SyntaxError'].includes(error.name) ? 400 : 503, { error: error.message }],
  )
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
})
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`))

process.once('SIGTERM', async () => {
  server.close()
  await queues.close(GRACE_MS)
})
