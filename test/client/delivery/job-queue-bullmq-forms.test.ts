// Calls that a program keeps from BullMQ get a warning or a clear error.

import t from 'tap'
import { JobQueue, RetryLaterError } from '../../../src/sdk/delivery/index.js'
import { startInProcess } from '../../support/in-process.js'
import { tempDir } from '../../support/temp-dir.js'

async function open(t, options = {}) {
  const { port } = await startInProcess(t, tempDir(t))
  const queue = new JobQueue('mail', { redis: { host: '127.0.0.1', port }, ...options })
  t.teardown(() => queue.close())
  const calls = t.capture(process, 'emitWarning')
  const warnings = () => calls().map(({ args }) => args[0].replace("millrace/delivery: the queue 'mail' ", ''))
  return { queue, warnings }
}

t.test('add(name, data, options) warns once, and still stores its first argument', async t => {
  const { queue, warnings } = await open(t)
  await queue.add('text', { id: 'a' })
  t.same(warnings(), [])
  for (const id of ['b', 'c']) t.same(await queue.add('welcome', { id }, { delay: 5000 }), { id, isNew: true })
  t.same(warnings(), ['ignores the third argument of add()'])
  t.has(await queue.get('b', { details: true }), { data: 'welcome', state: 'waiting' })
})

t.test('an unknown event and a listener with two parameters warn', async t => {
  const { queue, warnings } = await open(t)
  for (const event of ['completed', 'failed', 'dead', 'lost', 'error']) queue.on(event, one => one)()
  t.same(warnings(), [])
  for (const event of ['stalled', 'stalled', 'progress\n']) queue.on(event, () => {})
  const completed = new Promise(resolve => queue.on('completed', (event, second) => resolve([event.result, second])))
  t.same(warnings(), [
    "has no event 'stalled'",
    "has no event 'progress?'",
    "passes only one argument to a listener of 'completed'",
  ])
  await queue.work(() => 'sent')
  await queue.add({})
  t.same(await completed, ['sent', undefined])
})

for (const argument of [true, 100]) {
  t.test(`stop and close warn of ${argument}`, async t => {
    const { queue, warnings } = await open(t)
    await (await queue.work(() => {})).stop(argument)
    await queue.close(argument)
    t.same(warnings(), ['takes only { graceMs } in stop()', 'takes only { graceMs } in close()'])
    await t.rejects(queue.add({}), { message: 'the queue is closed' })
  })
}

t.test('close does not warn of an argument that means what it does', async t => {
  const { queue, warnings } = await open(t)
  for (const argument of [undefined, {}, { graceMs: 0 }, false, 'SIGTERM']) await queue.close(argument)
  t.same(warnings(), [])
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
