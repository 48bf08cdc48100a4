// The options of work() and result(), and how one or several JobQueues close.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { SLOW } from '../../../test/support/slow.js'
import { until } from '../../../test/support/until.js'
import { manualHandler, network } from './job-queue-network.js'

const numbered = (length: number) => Array.from({ length }, (_, data) => ({ id: `${data}`, data }))

t.test('concurrency limits the handlers, and consumer names their worker', async t => {
  const { admin, open } = await network(t)
  const [queue, { runs, handler, started }] = [open(), manualHandler()]
  await queue.addMany(numbered(20))
  await queue.work(handler, { concurrency: 3, consumer: 'ann' })
  await started(3)
  t.strictSame([(await admin.xpending('q', 'workers'))[3], runs.length], [[['ann', '3']], 3])
})

t.test('timeoutMs fails the attempt and aborts its signal', async t => {
  const [queue, { runs, handler }] = [(await network(t)).open({ maxDeliver: 1 }), manualHandler()]
  const dead = new Promise(resolve => queue.on('dead', ({ error }) => resolve(error.name)))
  await queue.work(handler, { timeoutMs: 10 })
  await t.rejects(queue.result((await queue.add(1)).id), { name: 'JobFailedError' })
  t.strictSame([await dead, runs[0].signal.reason.name], ['HandlerTimeoutError', 'HandlerTimeoutError'])
})

t.test('prefetch: 0 reads one job for each free slot', async t => {
  const { admin, open } = await network(t)
  const queue = open()
  await queue.addMany(numbered(100))
  await queue.work(() => undefined, { concurrency: 1, prefetch: 0 })
  await queue.result('99')
  t.ok(Number(/xreadgroup:calls=(\d+)/.exec(await admin.info('commandstats'))![1]) >= 100)
})

t.test('extendMs: Infinity lets a running job time out', async t => {
  const { admin, open } = await network(t)
  const queue = open({ maxDeliver: 1, ackWaitMs: 200 })
  await queue.work(manualHandler().handler, { extendMs: Infinity })
  await t.rejects(queue.result((await queue.add(1)).id), { message: 'timeout' })
  t.notMatch(await admin.info('commandstats'), /xextend/)
})

t.test('the timeoutMs of a result ends only that wait, even during an outage', async t => {
  const { proxy, proxied, open } = await network(t)
  const queue = open({ redis: proxied })
  const { id } = await queue.add(1)
  proxy.goDown()
  const patient = queue.result(id, { timeoutMs: Infinity })
  await t.rejects(queue.result(id, { timeoutMs: 20 }), { name: 'RequestTimeoutError', timeoutMs: 20 })
  proxy.isDown = false
  await queue.work(() => 'sent')
  t.equal(await patient, 'sent')
})

for (const options of [undefined, { graceMs: 600_000 }]) {
  t.test(`close(${JSON.stringify(options)}) lets a running handler finish, and starts no other`, async t => {
    const { open, hurried } = await network(t)
    const [queue, { handler, started }] = [open(), manualHandler()]
    await queue.addMany(numbered(2))
    await queue.work(handler, { concurrency: 1 })
    const run = await started()
    const closing = queue.close(options)
    t.equal(await Promise.race([closing, sleep(50, 'waits')]), 'waits')
    t.equal(run.signal.aborted, false)
    run.finish('sent')
    await hurried(closing)
    t.has([await open().get('0'), await open().get('1')], [{ result: 'sent' }, { state: 'waiting' }])
  })
}

t.test('after graceMs a job goes back without using an attempt, even if an earlier close has no limit', async t => {
  const { open, hurried } = await network(t)
  const [queue, other, { handler, started }] = [open(), open(), manualHandler()]
  const { id } = await queue.add(1)
  await queue.work(handler)
  const { signal } = await started()
  await hurried(Promise.all([queue.close(), queue.close({ graceMs: 10 })]))
  await other.work(job => job.attempt)
  t.strictSame([signal.aborted, await other.result(id)], [true, 1])
})

t.test('close({ graceMs: 0 }) stores the earlier adds for as long as the server answers', SLOW, async t => {
  const { proxy, proxied, open } = await network(t)
  const queue = open({ redis: proxied })
  await queue.counts()
  let replied: Promise<unknown> = Promise.resolve()
  proxy.editReply = (_, reply) => (replied = replied.then(() => sleep(100))).then(() => reply)
  // A change waits for the add before it, so each pair takes two replies.
  const calls = numbered(15).flatMap(({ data }) => [queue.add(data), queue.cancel('none')])
  await Promise.all([queue.close({ graceMs: 0 }), ...calls.slice(0, -1), calls.at(-1)!.catch(() => false)])
  t.has(await open().counts(), { waiting: 15 })
})

for (const trouble of ['down', 'silent']) {
  t.test(`graceMs ends every wait for a server that is ${trouble}`, trouble === 'down' ? {} : SLOW, async t => {
    const { proxy, proxied, open } = await network(t)
    const queue = open({ redis: proxied })
    if (trouble === 'down') proxy.goDown()
    const met = trouble === 'down' ? until(() => proxy.refused > 1) : proxy.lose('request', 'XJOBINFO')
    const calls = [queue.add(1), queue.get('a'), queue.result('a'), queue.cancel('a'), queue.deadJobs().next()]
    const ends = [...calls.map(call => t.rejects(call, /the queue is closed/)), t.resolves(queue.work(() => 1))]
    await met
    proxy.isDown = true
    await Promise.all([queue.close({ graceMs: 10 }), ...ends])
    await until('no connection is left', () => proxy.sockets.size === 0)
  })
}

t.test('a handler can use the other queues while all close at once', async t => {
  const { proxy, proxied, open, hurried } = await network(t)
  const [mail, orders, audit] = ['mail', 'orders', 'audit'].map(name => open({ redis: proxied }, name))
  const { handler, started } = manualHandler()
  await open({}, 'mail').work(() => 'sent')
  await orders.work(async (job, signal) => {
    await handler(job, signal)
    await open({}, 'temporary').close()
    void audit.add(1, { id: 'entry' })
    return mail.result((await mail.add(1)).id)
  })
  const { id } = await orders.add(1)
  const run = await started()
  const closings = [mail, orders, audit].map(queue => queue.close({ graceMs: 600_000 }))
  await closings[0]
  run.finish()
  await hurried(Promise.all(closings))
  t.has(await open({}, 'orders').get(id), { result: 'sent', attempt: 1 })
  t.ok(await open({}, 'audit').get('entry'))
  await t.rejects(mail.add(2), /closed/)
  await until('no connection is left', () => proxy.sockets.size === 0)
})

t.test('closing without a limit does not wait for a child job that nobody will run', async t => {
  const { open, hurried } = await network(t)
  const [children, parents] = [open({}, 'children'), open()]
  await parents.work(async ({ id }) => children.result((await children.add(1, { id })).id, { timeoutMs: Infinity }))
  const { id } = await parents.add(1)
  await until(() => children.get(id))
  await hurried(Promise.all([children.close(), parents.close()]))
  t.has(await open().get(id), { state: 'waiting', error: 'the queue is closed' })
})

t.test("quit() of the application's client waits for the queue's earlier calls", async t => {
  const { admin, open } = await network(t)
  const redis = admin.duplicate()
  t.teardown(() => redis.disconnect())
  const queue = open({ redis }, 'q')
  const calls = [queue.add(0, { id: 'a' }), queue.cancel('a'), ...Array.from({ length: 1500 }, () => queue.add(1))]
  await Promise.all([...calls, redis.quit()])
  t.same([await calls[1], await admin.xlen('q')], [true, 1501])
})
