// Stands in for the customers' servers: one HTTP server on 127.0.0.1, with a path for each endpoint.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'

export async function startEndpoints() {
  /** The names that answer 503. */
  const down = new Set()
  /** By name: bodies by webhook-id, in order of arrival. */
  const bodies = new Map()
  const server = createServer(async (request, response) => {
    const name = request.url.slice(1)
    const body = await text(request)
    if (down.has(name)) return response.writeHead(503).end()
    bodies.set(name, (bodies.get(name) ?? new Map()).set(request.headers['webhook-id'], body))
    response.writeHead(204).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    url: `http://127.0.0.1:${server.address().port}`,
    down,
    received: name => [...(bodies.get(name)?.values() ?? [])],
    close: () => server.close().closeAllConnections(),
  }
}
