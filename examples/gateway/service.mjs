// A gateway for Server-Sent Events: node examples/gateway/service.mjs PORT [HTTP_PORT]
// GET /events/NAME sends the entries of the stream events:NAME, and resumes after the header Last-Event-ID. An event
// named `gap` says that entries may be missing. The endpoint has no login, so it listens on loopback.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { StreamGateway } from 'millrace-client'

const [port, httpPort = 0] = process.argv.slice(2)
if (!/^\d+$/.test(port)) {
  console.error('usage: node examples/gateway/service.mjs PORT [HTTP_PORT]')
  process.exit(2)
}

const gateway = new StreamGateway({ redis: { host: '127.0.0.1', port: Number(port) } })
gateway.on('error', error => console.error(error.message))
// This makes a wrong server or a missing right show at the start, before any browser comes.
gateway.follow('events:', '$', { onEntries() {} })

async function relay(key, lastId, response) {
  // The gateway holds back the next entries until a slow browser has taken these.
  const send = text => response.write(text) || once(response, 'drain')
  const following = gateway.follow(key, lastId, {
    onEntries: entries =>
      send(entries.map(({ id, fields }) => `id: ${id}\ndata: ${JSON.stringify(fields)}\n\n`).join('')),
    onGap: () => send('event: gap\ndata: {}\n\n'),
    // A browser reconnects by itself, and sends the last ID that it got.
    onError(error) {
      console.error(`${key}: ${error.message}`)
      response.destroy()
    },
  })
  response
    .on('close', following.close)
    .writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
  // With this ID, a browser can resume before its first event.
  const startId = await following.ready
  if (startId !== undefined) response.write(`id: ${startId}\n\n`)
}

const server = createServer((request, response) => {
  const [, name] = /^\/events\/([\w-]+)$/.exec(request.url) ?? []
  const lastId = request.headers['last-event-id']
  if (name === undefined || request.method !== 'GET') response.writeHead(404).end()
  else if (lastId !== undefined && !/^\d{1,19}-\d{1,19}$/.test(lastId)) response.writeHead(400).end()
  else void relay(`events:${name}`, lastId ?? '$', response)
})
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`))
