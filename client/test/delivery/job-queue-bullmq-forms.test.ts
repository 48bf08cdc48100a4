// Calls that a program keeps from BullMQ get a clear error.

import t from 'tap'
import { JobQueue, RetryLaterError } from '../../src/delivery/index.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { tempDir } from '../../../test/support/temp-dir.js'

async function open(t, options = {}) {
  const { port } = await startInProcess(t, tempDir(t))
  const queue = new JobQueue('mail', { redis: { host: '127.0.0.1', port }, ...options })
  t.teardown(() => queue.close())
  return { queue }
}

t.test('an unknown event and a listener with two parameters are refused', async t => {
  const { queue } = await open(t)
  for (const event of ['completed', 'failed', 'dead', 'lost', 'abandoned', 'error']) queue.on(event, one => one)()
  t.throws(() => queue.on('stalled', () => {}), { name: 'UsageError', message: /unknown event 'stalled'/ })
  t.throws(() => queue.on('completed', (job, result) => [job, result]), { name: 'UsageError', message: /one argument/ })
})

t.test("stop and close take only { graceMs }, or a signal's name", async t => {
  const { queue } = await open(t)
  const worker = await queue.work(() => {})
  for (const argument of [true, 100, { force: true }]) {
    await t.rejects(worker.stop(argument), { name: 'UsageError', message: /graceMs/ })
    await t.rejects(queue.close(argument), { name: 'UsageError', message: /graceMs/ })
  }
  await queue.result((await queue.add({})).id)
  await queue.close('SIGTERM')
  await t.rejects(queue.add({}), { message: 'the queue is closed' })
})

for (const [options, message] of [
  [{ backoff: { type: 'exponential', delay: 1000 } }, 'backoff must be { minMs, maxMs } or null'],
  [{ backoff: 1000 }, 'backoff must be { minMs, maxMs } or null'],
  [{ rate: { max: 10, duration: 1000 } }, 'rate must be { count, periodMs } or null'],
  [{ ratePer: { count: 10 } }, 'ratePer must be { count, periodMs } or null'],
]) {
  t.test(`the error for ${JSON.stringify(options)} names the right form`, async t => {
    const { queue } = await open(t, options)
    await t.rejects(queue.add({}), { name: 'UsageError', message })
  })
}

t.test('RetryLaterError refuses a timestamp', async t => {
  t.throws(() => new RetryLaterError(Date.UTC(2027, 0)), { name: 'UsageError', message: /not a timestamp/ })
  t.equal(new RetryLaterError(10 ** 12).delayMs, 10 ** 12)
})
