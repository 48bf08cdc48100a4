// The calls of a JobQueue where the server takes no writes, the user lacks a right, or the application sets a limit.

import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import t from 'tap'
import { until } from '../../../test/support/until.js'
import { manualHandler, network } from './job-queue-network.js'

t.test('without replicas, a call with a retry limit fails, and another one reports that and waits', async t => {
  const { proxied, admin, open } = await network(t)
  const patient = open()
  await patient.add(0)
  await admin.config('SET', 'min-replicas-to-write', 1)
  for (const maxRetriesPerRequest of [1, 20])
    await t.rejects(open({ redis: { ...proxied, maxRetriesPerRequest } }).add(1), /NOREPLICAS/)
  const added = patient.add(2)
  t.match(await new Promise(resolve => patient.on('error', resolve)), { message: /NOREPLICAS/ })
  await admin.config('SET', 'min-replicas-to-write', 0)
  t.same([(await added).isNew, await admin.xlen('q')], [true, 2])
})

t.test("an add fails if the application's client is connected to a replica", async t => {
  const { proxy, proxied, admin, open } = await network(t)
  const queue = open({ redis: admin })
  await queue.add(1, { id: 'a' })
  proxy.goDown()
  await admin.replicaof(proxied.host, proxied.port)
  await t.rejects(queue.add(2), /READONLY/)
  t.has(await queue.get('a'), { state: 'waiting' })
})

t.test('without an offline queue, calls wait only for an attempt to connect', async t => {
  const { proxy, proxied, open } = await network(t)
  const options = { ...proxied, enableOfflineQueue: false, retryStrategy: () => 600_000 }
  const redis = new Redis(options).on('error', () => undefined)
  t.teardown(() => redis.disconnect())
  const queue = open({ redis })
  t.has(await queue.add(1), { isNew: true })
  proxy.goDown()
  await until(() => redis.status === 'reconnecting')
  await t.rejects(queue.add(2), /unreachable/)
  await t.rejects(open({ redis }).add(3), /enableOfflineQueue/)
  await t.rejects(open({ redis: options }).add(4))
})

t.test('commandTimeout also ends a call that was made after the first one', async t => {
  const { proxy, proxied, open } = await network(t)
  proxy.goDown()
  const queue = open({ redis: { ...proxied, commandTimeout: 100 } })
  const first = t.rejects(queue.add(1), /timed out/)
  await sleep(30)
  const startMs = performance.now()
  await Promise.all([first, t.rejects(queue.add(2), /timed out/)])
  t.ok(performance.now() - startMs >= 100, 'the later call gets its whole time')
})

t.test('a refused set-up fails the calls that need it, and no read', async t => {
  const queue = (await network(t)).open({ fairBy: null, maxPendingPer: 1 })
  const [many, none, job] = [queue.addMany([{ data: 1 }]), queue.addMany([]), queue.get('a')]
  await Promise.all([t.rejects(many, { name: 'AddManyError' }), t.rejects(none, /needs FAIRBY/)])
  t.equal(await job, undefined)
})

t.test('a schedule whose request was lost still replaces the old one', async t => {
  const { proxy, proxied, open } = await network(t)
  const queue = open({ redis: proxied })
  await queue.setSchedule('s', { inMs: 1e7 }, 'old')
  void proxy.lose('request', 'XSCHEDULE').then(reset => reset())
  const dueAt = await queue.setSchedule('s', { inMs: 2e7 }, 'new')
  t.has((await queue.schedules().next()).value, { dueAt, data: 'new' })
})

t.test('a queue that is closing starts no worker', async t => {
  const { open, hurried } = await network(t)
  const [queue, { handler, started }] = [open(), manualHandler()]
  await queue.add(1)
  await queue.work(handler)
  const run = await started()
  const closing = queue.close()
  await t.rejects(queue.work(handler), /closed/)
  run.finish()
  await hurried(closing)
})
