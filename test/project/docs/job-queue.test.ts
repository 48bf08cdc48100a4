// Runs the programs of the guide on JobQueue, as printed.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import t from 'tap'
import { getGroupPolicy, JobQueue } from '../../../src/sdk/delivery/index.js'
import { backoffMs } from '../../../src/types/queue/delivery/group-policy.js'
import { ID_MIN } from '../../../src/base/stream-id.js'
import { blocksOf, runProgramOf, sectionOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from './running-program.js'

const PAGE = 'docs/guides/job-queue.md'
const [images, tasks, main] = blocksOf(`${PAGE}#an-image-service`, 'js')

t.test('the image service has at most 25 lines of queue code', async t => {
  const lines = images.trimEnd().split('\n').length
  t.ok(lines <= 25, `it has ${lines} lines`)
})

t.test('the image service joins its children, fails a bad order at once, and stops on SIGTERM', SLOW, async t => {
  const server = await startServer()
  const redis = new Redis(server.port, '127.0.0.1')
  const [orders, children] = ['orders', 'tasks'].map(name => new JobQueue(name, { redis }))
  // The imports resolve only inside the clone.
  const directory = mkdtempSync(join(ROOT, 'dist/program-'))
  t.teardown(async () => {
    await Promise.all([orders.close(), children.close()])
    redis.disconnect()
    await server.stop()
    rmSync(directory, { recursive: true })
  })
  for (const [name, text] of Object.entries({ images, tasks, main }))
    writeFileSync(join(directory, `${name}.mjs`), text)
  const node = ['env', `REDIS_URL=redis://127.0.0.1:${server.port}`, process.execPath]
  const service = startProgram(t, [...node, join(directory, 'main.mjs')], '')
  await service.until(() => service.lines().some(line => line.startsWith('done')))
  t.ok(service.lines().includes('done 100 cat-64.png,cat-512.png'))

  const { value: nightly } = await children.schedules().next()
  await children.add(nightly.data)
  await service.until(() => service.lines().includes('deleting old files'))

  await orders.add({ image: 'dog', widths: [] }, { id: 'empty' })
  await t.rejects(orders.result('empty'), { name: 'JobFailedError' })
  t.match(await orders.get('empty'), { state: 'dead', attempt: 1, error: /needs a width/ })
  t.equal((await orders.add({}, { id: 'empty' })).isNew, false)
  t.equal(await redis.xlen('orders:dead'), 1)
  t.equal(await redis.call('XREDRIVE', 'orders', 'workers'), 1)
  t.equal(await service.stop(), 0)
})

t.test('a queue runs on a server inside the test', SLOW, async t => {
  t.equal((await runProgramOf(`${PAGE}#testing`, [])).stdout, '49\n')
})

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
  for (const page of [section, 'docs/guides/migration.md', 'docs/reference/node-api.md'])
    t.match(sectionOf(page), ` ${await rangeOf('plain', 1000)} seconds`, page)
})
