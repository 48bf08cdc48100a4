// Webhooks with one stream per endpoint: node examples/webhooks/run.mjs PORT [ENDPOINTS] [EVENTS]
// One pool of workers posts EVENTS (5) events to each of ENDPOINTS (200) local endpoints, in order. One endpoint is
// down: its events are retried, become dead letters, and are sent again when it is back. The others never wait for it.
// PORT may be that of a single node or of any node of a cluster.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, Redis } from 'ioredis'
import { deletePrefix, getGroupPolicy, redrive, setPrefixGroup, Worker } from 'millrace-client'
import { startEndpoints } from './endpoints.mjs'

const [port, endpointCount = 200, eventCount = 5] = process.argv.slice(2).map(Number)
if (![port, endpointCount, eventCount].every(number => Number.isInteger(number) && number > 0)) {
  console.error('usage: node examples/webhooks/run.mjs PORT [ENDPOINTS] [EVENTS]')
  process.exit(2)
}
const run = randomUUID().slice(0, 8)
const [PREFIX, GROUP, DOWN] = [`hooks-${run}:`, 'senders', 'shop-0']
const names = Array.from({ length: endpointCount }, (_, i) => `shop-${i}`)
const events = Array.from({ length: eventCount }, (_, i) => `order-${i}`)
const redis = await connect()
const endpoints = await startEndpoints()
endpoints.down.add(DOWN)

// One definition covers every endpoint, also those that sign up later. MAXPENDING 1 keeps each one's events in order.
await setPrefixGroup(redis, PREFIX, GROUP, {
  maxPending: 1,
  ackWaitMs: 30_000,
  maxDeliver: 3,
  backoff: { minMs: 50, maxMs: 200 },
  deadLetter: `hooks-dead-${run}`,
})

async function post({ stream, id, fields }) {
  const response = await fetch(`${endpoints.url}/${stream.slice(PREFIX.length)}`, {
    method: 'POST',
    headers: { 'webhook-id': id }, // delivery is at least once: this lets the receiver drop a repeat
    body: fields.event,
    signal: AbortSignal.timeout(10_000),
  })
  await response.arrayBuffer()
  if (!response.ok) throw new Error(`HTTP ${response.status}`)
}

let failures = 0
const workers = await Promise.all(
  [1, 2].map(() => Worker.start({ redis, prefix: PREFIX, group: GROUP, handler: post })),
)
for (const worker of workers) {
  worker.on('failed', () => failures++)
  worker.on('error', error => console.error(`retrying: ${error.message}`))
}

for (const event of events) await Promise.all(names.map(name => redis.xadd(PREFIX + name, '*', 'event', event)))

const healthy = names.filter(name => name !== DOWN)
await until(() => healthy.every(name => endpoints.received(name).length === eventCount))
for (const name of healthy) assert.deepEqual(endpoints.received(name), events)
console.log(`${healthy.length} endpoints got their ${eventCount} events in order while ${DOWN} was down`)

await until(async () => (await getGroupPolicy(redis, PREFIX + DOWN, GROUP)).deadLettered === eventCount)
const { deadLetter } = await getGroupPolicy(redis, PREFIX + DOWN, GROUP)
console.log(`${DOWN}: ${failures} failed attempts, ${await redis.xlen(deadLetter)} dead letters in ${deadLetter}`)

endpoints.down.delete(DOWN)
await redrive(redis, PREFIX + DOWN, GROUP, { count: eventCount })
await until(() => endpoints.received(DOWN).length === eventCount)
assert.deepEqual(endpoints.received(DOWN), events)
console.log(`${DOWN} is back and got its ${eventCount} events in order`)

await Promise.all(workers.map(worker => worker.stop()))
await Promise.all([deadLetter, ...names.map(name => PREFIX + name)].map(key => redis.del(key)))
await deletePrefix(redis, PREFIX, GROUP)
redis.disconnect()
endpoints.close()
process.exit() // ioredis can leave the timer of slotsRefreshInterval running

async function connect() {
  const node = new Redis(port, '127.0.0.1')
  if (!(await node.info('cluster')).includes('cluster_enabled:1')) return node
  node.disconnect()
  return new Cluster([{ host: '127.0.0.1', port }], { maxRedirections: 100, slotsRefreshInterval: 2000 })
}

async function until(isDone) {
  while (!(await isDone())) await sleep(20)
}
