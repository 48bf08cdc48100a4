// A gateway for Server-Sent Events: node examples/gateway/service.mjs PORT [HTTP_PORT]
// GET /events/NAME sends the entries of the stream events:NAME, and resumes after the header Last-Event-ID. An event
// named `gap` says that entries may be missing. The endpoint has no login, so it listens on loopback.

import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'

const UNSENT_BYTES_MAX = 4 << 20
const RECONNECT_MS = 200
const [port, httpPort = 0] = process.argv.slice(2)
if (!/^\d+$/.test(port)) {
  console.error('usage: node examples/gateway/service.mjs PORT [HTTP_PORT]')
  process.exit(2)
}

/** By key, the open responses, each as { response, lastId, gapAfter }. */
const listeners = new Map()
/** The keys whose position was set during the current read. Its reply may still continue the old position. */
const moved = new Set()
/** While connected: the connection that changes the set, the reader's ID, and the last change. */
let link

const rank = id => id.split('-').reduce((sum, part) => (sum << 64n) + BigInt(part), 0n)
const listenersOf = key => [...(listeners.get(key) ?? [])]

/** Follows the key from where its slowest listener is, or no longer if it has none. */
function follow(key) {
  if (link === undefined) return
  const ids = listenersOf(key).map(({ lastId }) => lastId)
  const target = ['CLIENT', link.readerId, 'STREAMS', key]
  moved.add(key)
  const lowest = (a, b) => (rank(a) < rank(b) ? a : b)
  const command = ids.length === 0 ? ['XUNFOLLOW', ...target] : ['XFOLLOW', ...target, ids.reduce(lowest)]
  link.lastChange = link.control.call(...command).catch(error => drop(key, error.message))
}

/** A browser reconnects by itself, and sends the last ID that it got. */
function drop(key, reason) {
  console.error(`${key}: ${reason}`)
  for (const { response } of listenersOf(key)) response.destroy()
}

/** Following a key again can report the same gap again. */
function tellGap(listener) {
  if (listener.gapAfter !== listener.lastId) listener.response.write('event: gap\ndata: {}\n\n')
  listener.gapAfter = listener.lastId
}

function deliver([key, entries, gap, reason]) {
  if (reason !== undefined) return drop(key, reason)
  if (gap) listenersOf(key).forEach(tellGap)
  if (moved.has(key) && entries.length > 0) return follow(key)
  for (const listener of listenersOf(key)) {
    const { response } = listener
    for (const [id, words] of entries) {
      if (rank(id) <= rank(listener.lastId)) continue
      const fields = Object.fromEntries(words.flatMap((word, i) => (i % 2 === 0 ? [[word, words[i + 1]]] : [])))
      response.write(`id: ${id}\ndata: ${JSON.stringify(fields)}\n\n`)
      listener.lastId = id
    }
    if (response.writableLength > UNSENT_BYTES_MAX) response.destroy()
  }
}

/** Runs until a connection is lost. ioredis must not reconnect, because a new connection follows nothing. */
async function relay() {
  const [reader, control] = [0, 1].map(() => new Redis(port, '127.0.0.1', { retryStrategy: () => null }))
  const disconnect = () => [reader, control].forEach(client => client.disconnect())
  for (const client of [reader, control])
    client.on('error', error => console.error(error.message)).on('end', disconnect)
  try {
    // Only a connection that has followed a key may read.
    await reader.call('XFOLLOW', 'STREAMS', 'events:', '$')
    await reader.call('XUNFOLLOW', 'STREAMS', 'events:')
    link = { control, readerId: await reader.client('ID') }
    for (const key of listeners.keys()) follow(key)
    for (;;) {
      moved.clear()
      await link.lastChange
      for (const report of (await reader.call('XREADFOLLOWED', 'BLOCK', 10_000)) ?? []) deliver(report)
    }
  } finally {
    link = undefined
    disconnect()
  }
}

async function listen(key, lastId, response) {
  lastId ??= (await link.control.xrevrange(key, '+', '-', 'COUNT', 1))[0]?.[0] ?? '0-0'
  if (response.destroyed) return
  const listener = { response, lastId }
  listeners.set(key, (listeners.get(key) ?? new Set()).add(listener))
  response.on('close', () => {
    listeners.get(key).delete(listener)
    if (listeners.get(key).size > 0) return
    listeners.delete(key)
    follow(key)
  })
  // With this ID, a browser can resume before its first event.
  response
    .writeHead(200, { 'content-type': 'text/event-stream', 'cache-control': 'no-store' })
    .write(`id: ${lastId}\n\n`)
  follow(key)
}

const server = createServer((request, response) => {
  const [, name] = /^\/events\/([\w-]+)$/.exec(request.url) ?? []
  const lastId = request.headers['last-event-id']
  if (name === undefined || request.method !== 'GET') response.writeHead(404).end()
  else if (lastId !== undefined && !/^\d{1,19}-\d{1,19}$/.test(lastId)) response.writeHead(400).end()
  // A browser gives up after an error status, but tries again after a lost connection.
  else listen(`events:${name}`, lastId, response).catch(() => response.destroy())
})
server.listen(Number(httpPort), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`))

for (;;) {
  await relay().catch(error => console.error(`reconnecting: ${error.message}`))
  await sleep(RECONNECT_MS)
}
