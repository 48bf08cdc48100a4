// A queue worker: node examples/worker/worker.mjs PORT NAME
// Runs the jobs of the consumer group `workers` on the stream `jobs`. The server gives it the jobs of a dead colleague.

import { Redis } from 'ioredis'
import { Worker } from 'millrace-client'

const [port, name] = [Number(process.argv[2]), process.argv[3]]
const redis = new Redis(port, '127.0.0.1', { maxRetriesPerRequest: null, retryStrategy: () => 100 })
redis.on('error', error => console.error(`reconnecting: ${error.message}`))

const worker = await Worker.start({
  redis,
  key: 'jobs',
  group: 'workers',
  consumer: name,
  startTimeoutMs: 60_000,
  // A job may be delivered twice. Its effect and its completion record are one command, so it takes effect once.
  handler: ({ fields }) => redis.set(`done:${fields.job}`, name, 'NX'),
})
worker.on('error', error => console.error(`retrying: ${error.message}`))

process.once('SIGTERM', async () => {
  await worker.stop({ graceMs: 10_000 })
  redis.disconnect()
})
