// Runs the workers and the producer of the guide on Worker, as printed.

import { Redis } from 'ioredis'
import t from 'tap'
import { blocksOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from './running-program.js'

const PAGE = 'docs/guides/workers.md'

t.test('the worker runs a repeated job once, and stops on SIGTERM', SLOW, async t => {
  const server = await startServer()
  const redis = new Redis(server.port, '127.0.0.1')
  t.teardown(async () => {
    redis.disconnect()
    await server.stop()
  })
  const node = ['env', `REDIS_URL=redis://127.0.0.1:${server.port}`, process.execPath, '--input-type=module', '-']
  const [workerText, producerText] = blocksOf(PAGE, 'js')
  const worker = startProgram(t, node, `${workerText}console.log('started')`)
  await worker.until(() => worker.lines().includes('started'))
  for (let run = 0; run < 2; run++) {
    const producer = startProgram(t, node, `${producerText}console.log('sent')`)
    await worker.until(() => producer.lines().includes('sent'))
  }
  await worker.until(async () => (await redis.xlen('mail')) === 0)
  t.equal(worker.lines().filter(line => line === 'sending 1 files to ann@example.com').length, 1)
  t.equal(((await redis.call('XSCHEDULED', 'mail')) as unknown[]).length, 3, 'two delayed jobs and one schedule')
  t.equal(await worker.stop(), 0)

  for (const to of ['cy', 'dan']) await redis.xadd('mail', '*', 'to', to)
  const batches = startProgram(t, node, `${blocksOf(`${PAGE}#batches`, 'js')[0]}console.log('started')`)
  await batches.until(async () => batches.lines().includes('started') && (await redis.xlen('mail')) === 0)
  t.equal(await batches.stop(), 0)
  t.match(batches.lines().join(), /sending \d mails/)
})
