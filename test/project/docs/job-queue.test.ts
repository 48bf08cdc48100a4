// Runs the settings for production of the guide on JobQueue, as printed.

import { Redis } from 'ioredis'
import t from 'tap'
import { getGroupPolicy, JobQueue } from '../../../client/src/delivery/index.js'
import { backoffMs } from '../../../src/types/queue/delivery/group-policy.js'
import { ID_MIN } from '../../../src/base/stream-id.js'
import { blocksOf, sectionOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from './running-program.js'

const PAGE = 'docs/guides/job-queue.md'

/** The shortest and the longest time that a job of this queue can wait between its first and last attempts. */
async function retrySpanMs(redis: Redis, queue: string): Promise<[number, number]> {
  const { maxDeliver, backoff } = await getGroupPolicy(redis, queue, 'workers')
  const policy = { backoffMin: backoff!.minMs, backoffMax: backoff!.maxMs }
  let [shortest, longest] = [0, 0]
  for (let attempt = 1; attempt < maxDeliver!; attempt++) {
    const waits = Array.from({ length: 1000 }, (_, failedMs) => backoffMs(policy, ID_MIN, attempt, failedMs))
    shortest += waits.reduce((a, b) => Math.min(a, b))
    longest += waits.reduce((a, b) => Math.max(a, b))
  }
  return [shortest, longest]
}

t.test('the defaults and the settings for production retry for as long as the guide says', SLOW, async t => {
  const section = `${PAGE}#settings-for-production`
  const server = await startServer()
  const redis = new Redis(server.port, '127.0.0.1')
  const [invoices, plain] = ['invoices', 'plain'].map(name => new JobQueue(name, { redis }))
  t.teardown(async () => {
    await Promise.all([invoices.close(), plain.close()])
    redis.disconnect()
    await server.stop()
  })
  const node = [process.execPath, '--input-type=module', '-', String(server.port)]
  const worker = startProgram(t, node, blocksOf(section, 'js')[0])
  await Promise.all([invoices.add('first'), plain.add('first')])
  await worker.until(async () => (await invoices.counts()).done === 1)
  t.equal(await worker.stop(), 0)

  const rangeOf = async (queue: string, unitMs: number): Promise<string> => {
    const [shortest, longest] = await retrySpanMs(redis, queue)
    return `${Math.floor(shortest / unitMs)} to ${Math.ceil(longest / unitMs)}`
  }
  t.match(sectionOf(section), `retry for ${await rangeOf('invoices', 3_600_000)} hours`)
  t.match(sectionOf(section), `end after ${await rangeOf('plain', 1000)} seconds`)
})
