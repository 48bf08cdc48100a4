// Runs the worker, the producer and the commands of the guide on jobs, as printed.

import { Redis } from 'ioredis'
import t from 'tap'
import { blocksOf } from '../../support/document-program.js'
import { SLOW } from '../../support/slow.js'
import { textOf } from '../../support/sources.js'
import { startServer } from '../../support/start-server.js'
import { startProgram } from './running-program.js'

const PAGE = 'docs/guides/jobs.md'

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
  const commands = blocksOf(PAGE, '')[0].trim().split('\n')
  const replies = await Promise.all(commands.map(line => redis.call(...(line.split(' ') as [string]))))
  t.same(replies, [[], 0])
  t.equal(await worker.stop(), 0)

  for (const to of ['cy', 'dan']) await redis.xadd('mail', '*', 'to', to)
  const batches = startProgram(t, node, `${blocksOf(`${PAGE}#batches`, 'js')[0]}console.log('started')`)
  await batches.until(async () => batches.lines().includes('started') && (await redis.xlen('mail')) === 0)
  t.equal(await batches.stop(), 0)
  t.match(batches.lines().join(), /sending \d mails/)
})

t.test('the README and the first two guides have at most 2,500 words', async t => {
  const words = ['README.md', 'docs/guides/job-queue.md', 'docs/guides/first-queue.md'].flatMap(path =>
    textOf(path).match(/\S*\w\S*/g),
  )
  t.ok(words.length <= 2500, `${words.length} words`)
})
