// A JobQueue with its defaults on a cluster, through a failover and a move of its slot.

import { Cluster } from 'ioredis'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { JobQueue, redrive, UnrecoverableError } from '../../../client/src/delivery/index.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster } from '../harness.js'
import { LONG, must, PATIENT } from '../recovery/support.js'

t.test('records, waits and dead letters follow the queue', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, spares: 1, args: PATIENT, light: true })
  const [[first, second], [added]] = [cluster.nodes, cluster.spares]
  const redis = new Cluster([{ host: '127.0.0.1', port: first.port }], { keyPrefix: 'app:', maxRedirections: 1000 })
  const queue = new JobQueue<number, number>('mail', { redis: redis.on('error', () => undefined) })
  queue.on('error', () => undefined)
  t.teardown(() => queue.close().then(() => redis.disconnect()))
  let isBroken = true
  await queue.work(({ id, data }) => (id === 'bad' && isBroken ? Promise.reject(new UnrecoverableError('no')) : -data))
  await queue.addMany([
    { id: 'bad', data: 1 },
    { id: 'later', data: 2, delayMs: 3_600_000 },
  ])
  await t.rejects(queue.result('bad'), { name: 'JobFailedError' })
  const later = queue.result('later', { timeoutMs: Infinity }).catch((error: Error) => error.name)

  const state = { isChanging: true }
  const results: number[] = []
  const call = async (): Promise<void> => {
    for (let n = 1; state.isChanging; n++)
      results.push(await queue.result((await queue.add(n, { id: `j${n}`, delayMs: 20 })).id))
  }
  const change = async (): Promise<void> => {
    await must(cluster, 'failover', second.address)
    await must(cluster, 'add', added.address)
    await must(cluster, 'rebalance', '--slots', String(hashSlot('app:mail')), '--to', added.address)
  }
  await Promise.all([call(), change().finally(() => (state.isChanging = false))])
  t.strictSame(
    results,
    results.map((_, i) => -1 - i),
  )
  t.match(await added.call('XJOBINFO', 'app:mail'), { 7: 1, 9: results.length + 1 })
  t.strictSame([await queue.add(9, { id: 'j1' }), await queue.result('j1')], [{ id: 'j1', isNew: false }, -1])
  t.strictSame([await queue.cancel('later'), await later], [true, 'CancelledError'])
  t.has((await queue.deadJobs().next()).value, { id: 'bad', data: 1, error: 'no' })
  isBroken = false
  t.strictSame([await redrive(redis, 'mail', 'workers'), await queue.result('bad')], [1, -1])

  isBroken = true
  await queue.add(2, { id: 'bad', name: 'again', unique: 'unfinished' })
  await t.rejects(queue.result('bad'), { name: 'JobFailedError' })
  await queue.pause()
  t.has(await queue.counts(), { done: results.length, dead: 1, cancelled: 1, isPaused: true })
  t.has((await queue.jobs({ state: 'dead', name: 'again' }).next()).value, { data: 2, failures: [{ message: 'no' }] })
  t.equal(await queue.retryMany({ state: 'dead' }), 1)
  t.has(await queue.get('bad', { details: true }), { state: 'waiting', name: 'again' })
  t.strictSame([await queue.remove('bad'), await queue.removeMany({ state: 'done' })], [true, results.length])
  await queue.resume()
  t.has(await queue.counts(), { waiting: 0, done: 0, dead: 0, isPaused: false })
})

t.test('calls leave a frozen primary, in order', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 2, light: [1, 2] })
  const primary = await cluster.primaryOf('mail')
  const redis = new Cluster([{ host: '127.0.0.1', port: primary.port }]).on('error', () => undefined)
  const queue = new JobQueue('mail', { redis })
  queue.on('error', () => undefined)
  t.teardown(() => queue.close({ graceMs: 0 }).then(() => redis.disconnect()))
  await queue.add(0)
  primary.pause()
  const added = await queue.addMany([1, 2, 3].map(data => ({ id: `j${data}`, data }))).finally(() => primary.resume())
  t.ok(added.every(({ isNew }) => isNew))
  t.equal((await redis.xrange('mail', '-', '+')).map(([, words]) => words[3]).join(), '0,1,2,3')
})
