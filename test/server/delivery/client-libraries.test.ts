// millrace-client, and the worker's serverPolicy on Millrace and on Redis.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import * as delivery from '../../../client/src/delivery/index.js'
import { listDeadLetters, MemoryAuthority, PermanentFailure, Worker } from '../../../client/src/worker/index.js'
import type { Job, WorkerOptions } from '../../../client/src/worker/index.js'
import { findRedisServer, startRedisServer } from '../../support/redis-server.js'
import { SLOW } from '../../support/slow.js'
import { groupRig } from './group-rig.js'

t.setTimeout(600_000)

function connect(t: Test, port: number, options: object = {}): Redis {
  const redis = new Redis({ host: '127.0.0.1', port, ...options })
  t.teardown(() => redis.disconnect())
  return redis
}

async function startWorker(t: Test, redis: Redis, options: Partial<WorkerOptions> & Pick<WorkerOptions, 'handler'>) {
  const base = { redis, stream: 's', group: 'g', authority: new MemoryAuthority(), serverPolicy: true }
  const worker = await Worker.start({ ...base, ...options }, one => one.on('error', error => t.error(error)))
  t.teardown(() => worker.stop())
  return worker
}

t.test('a pipeline can be sent again if the stream remembers all of it', SLOW, async t => {
  const { port, pass } = await groupRig(t, '', '')
  const redis = connect(t, port)
  const send = (count: number) =>
    Promise.all(Array.from({ length: count }, (_, n) => redis.call('XADD', 's', 'IDMP', `of-${count}`, n, '*', 'n', n)))
  await send(101)
  await send(101)
  t.equal(await redis.xlen('s'), 101, 'the default remembers it')
  await delivery.setStreamPolicy(redis, 's', { idmpMaxsize: 100 })
  await send(101)
  await send(101)
  t.equal(await redis.xlen('s'), 303, 'a window of 100 is one short')

  const window = { idmpMaxsize: 1000, idmpDuration: 600 }
  await delivery.setStreamPolicy(redis, 's', window)
  const ids = await send(1000)
  pass(500_000)
  await delivery.setStreamPolicy(redis, 's', window)
  t.same(await send(1000), ids)
  t.hasStrict(await delivery.getStreamPolicy(redis, 's'), window)
  await t.rejects(delivery.setStreamPolicy(redis, 's', { idmpMaxsize: 10_001 }), /IDMP-MAXSIZE/)
})

for (const options of [
  { protocol: 2 },
  { keyPrefix: 'app:', protocol: 3, replyMapping: 'resp3', stringNumbers: true },
]) {
  t.test(`the helpers, with ${JSON.stringify(options)}`, async t => {
    const { port, pass } = await groupRig(t, '', '')
    const redis = connect(t, port, options)
    await delivery.schedule(redis, 'q', { inMs: 5 }, { n: 1 })
    const token = await delivery.schedule(redis, 'q', { at: new Date(2e12) }, { n: 2 })
    await redis.xgroup('CREATE', 'q', 'g', 0)
    pass(5)
    const listed = []
    for await (const entry of delivery.listScheduled(redis, 'q')) listed.push(entry)
    t.strictSame(listed, [{ token, dueMs: 2e12, fields: { n: '2' } }])
    t.same([await delivery.unschedule(redis, 'q', token), await delivery.unschedule(redis, 'q', token)], [true, false])

    const limits = { maxAgeMs: 9000, maxLen: 5, maxBytes: null, drop: 'any', maxBacklog: 1, fsync: 'always' } as const
    await delivery.setStreamPolicy(redis, 'q', limits)
    t.hasStrict(await delivery.getStreamPolicy(redis, 'q'), { ...limits, scheduledAdded: 1, slowestGroup: 'g' })
    t.equal(await redis.xadd('q', '*', 'n', 3).catch(delivery.isBacklogError), true)

    const policy = { ackWaitMs: 9, backoff: { minMs: 1, maxMs: 2 }, deadLetter: 'dead', consumerTtlMs: null }
    await delivery.setGroupPolicy(redis, 'q', 'g', policy)
    await redis.xreadgroup('GROUP', 'g', 'ann', 'STREAMS', 'q', '>')
    const [[id]] = await redis.xrange('q', '-', '+')
    t.equal(await delivery.nack(redis, 'q', 'g', id, { delayMs: 7 }), 1)
    t.equal(await delivery.nack(redis, 'q', 'g', [id], { mode: 'fatal' }), 1)
    t.hasStrict((await listDeadLetters(redis, 'dead').next()).value, { stream: 'q', entryId: id, fields: { n: '1' } })
    t.equal(await delivery.redrive(redis, 'q', 'g', { count: 5 }), 1)
    t.hasStrict(await delivery.getGroupPolicy(redis, 'q', 'g'), { ...policy, nacked: 2, deadLettered: 1, ready: 1 })
    await t.rejects(delivery.setGroupPolicy(redis, 'q', 'g', { ackWait: 1 } as never), /unknown option 'ackWait'/)
  })
}

for (const options of [
  { protocol: 2 },
  { keyPrefix: 'app:', protocol: 3, replyMapping: 'resp3', stringNumbers: true },
]) {
  t.test(`scheduling options and tenants, with ${JSON.stringify(options)}`, async t => {
    const { port, pass } = await groupRig(t, '', '')
    const redis = connect(t, port, options)
    await redis.xgroup('CREATE', 'q', 'g', 0, 'MKSTREAM')
    t.strictSame(await delivery.listTenants(redis, 'q', 'g'), [])
    const policy = {
      fairBy: 'tenant',
      weights: { größe: 3, 7: 2 },
      priorityBy: 'level',
      maxPendingPer: 1,
      rate: { count: 100, periodMs: 1000 },
      ratePer: { count: 10, periodMs: 500 },
      filter: { field: 'type', values: ['1', 'none'] },
      pauseMs: 5000,
    }
    await delivery.setGroupPolicy(redis, 'q', 'g', policy)
    await redis.xadd('q', '1-0', 'type', 1)
    for (const id of ['2-0', '3-0', '4-0']) await redis.xadd('q', id, 'type', 1, 'tenant', 'größe')
    await redis.xadd('q', '5-0', 'type', 2)
    pass(1000)
    const status = await delivery.getGroupPolicy(redis, 'q', 'g')
    t.hasStrict(status, { ...policy, pauseMs: 4000, limitedBy: 'pause', weightedTenants: 2 })
    t.hasStrict(status, { filtered: 1, tenants: 2, indexed: 4, unindexed: 0, tenantsAtRateper: 0 })
    t.strictSame(await delivery.listTenants(redis, 'q', 'g', { by: 'age', count: 1 }), [
      { value: null, waiting: 1, inFlight: 0, weight: 1, oldestId: '1-0', limitedBy: null },
    ])

    await delivery.setGroupPolicy(redis, 'q', 'g', { pauseMs: null, weights: { 7: null } })
    await redis.xreadgroup('GROUP', 'g', 'ann', 'STREAMS', 'q', '>')
    t.strictSame(await delivery.listTenants(redis, 'q', 'g', { count: 1 }), [
      { value: 'größe', waiting: 2, inFlight: 1, weight: 3, oldestId: '3-0', limitedBy: 'maxpendingper' },
    ])
    const limited = await delivery.getGroupPolicy(redis, 'q', 'g')
    t.hasStrict(limited, { limitedBy: 'maxpendingper', tenantsAtMaxpendingper: 1, pauseMs: null })
    t.strictSame(limited.weights, { größe: 3 })
    const cleared = Object.fromEntries(Object.keys(policy).map(option => [option, null]))
    await delivery.setGroupPolicy(redis, 'q', 'g', cleared)
    t.hasStrict(await delivery.getGroupPolicy(redis, 'q', 'g'), cleared)
  })

  t.test(`owners and resends, with ${JSON.stringify(options)}`, async t => {
    const { port, pass } = await groupRig(t, '', '')
    const redis = connect(t, port, options)
    const send = (id: string) => delivery.schedule(redis, 'q', { inMs: 5 }, { n: 1 }, { producer: 'p', id })
    const tokens = [await send('a'), await send('a'), await send('b')]
    t.same([tokens[1], new Set(tokens).size], [tokens[0], 2])
    await t.rejects(send(undefined as never), /expected a producer and an id/)
    await redis.xgroup('CREATE', 'q', 'g', 0)
    await delivery.setGroupPolicy(redis, 'q', 'g', { ackWaitMs: 100 })
    pass(5)
    const ids = (await redis.xrange('q', '-', '+')).map(([id]) => id)
    for (const name of ['ann', 'bob']) await redis.xreadgroup('GROUP', 'g', name, 'COUNT', 1, 'STREAMS', 'q', '>')
    pass(60)
    t.strictSame(await delivery.extend(redis, 'q', 'g', 'ann', ids), [true, false])
    t.strictSame(await delivery.extend(redis, 'q', 'g', 'ann', []), [])
    t.equal(await delivery.nack(redis, 'q', 'g', ids[1], { owner: 'ann' }), 0)
    pass(60)
    t.hasStrict(await delivery.getGroupPolicy(redis, 'q', 'g'), { timedOut: 1, inFlight: 1 })
    t.equal(await delivery.nack(redis, 'q', 'g', ids, { owner: 'ann', delayMs: 5 }), 1)
  })
}

for (const [name, binary] of [
  ['Millrace', ''],
  ['Redis', findRedisServer()],
  ['Redis 8', process.env.REDIS8_SERVER],
]) {
  t.test(`serverPolicy on ${name}`, { skip: binary === undefined && `needs ${name}` }, async t => {
    const peer = binary === '' ? undefined : await startRedisServer([], binary)
    t.teardown(() => peer?.stop())
    const redis = connect(t, (peer ?? (await groupRig(t, '', ''))).port, { keyPrefix: 'app:' })
    const deliveries: number[] = []
    const handler = async (job: Job): Promise<void> => {
      deliveries.push(job.deliveries)
      throw new Error('poison')
    }
    const worker = await startWorker(t, redis, { handler, deliveriesMax: 3, backoffMs: () => 0 })
    t.equal(worker.usesServerPolicy, peer === undefined)
    await Promise.all([new Promise(resolve => worker.on('deadLettered', resolve)), redis.xadd('s', '*', 'n', 1)])
    t.same(deliveries, [1, 2, 3])
    t.match((await listDeadLetters(redis, 's:dead').next()).value, { reason: 'poison', deliveries: 3 })
    if (peer === undefined) t.match(await delivery.getGroupPolicy(redis, 's', 'g'), { nacked: 2, deadLetter: 's:dead' })
  })
}

t.test('a worker takes over from a dead one, and renews a redriven job whose entry was trimmed', async t => {
  const { port, read, pass, call } = await groupRig(t, '', 'a')
  await read('crashed')
  const idleMs = async (): Promise<unknown> => ((await call('XPENDING s g - + 1')) as unknown[][])[0][2]
  const deliveries: number[] = []
  const handler = async (job: Job): Promise<void> => {
    if (deliveries.push(job.deliveries) === 1) throw new Error('outage')
    pass(10)
    while ((await idleMs()) !== 0) continue
  }
  const worker = await startWorker(t, connect(t, port), { handler, deliveriesMax: 2, heartbeatMs: 5 })
  await Promise.all([new Promise(resolve => worker.on('deadLettered', resolve)), pass(30_000)])
  await call('XTRIM s MAXLEN 0')
  await Promise.all([new Promise(resolve => worker.on('processed', resolve)), call('XREDRIVE s g')])
  t.same(deliveries, [2, 1])
})

for (const serverPolicy of [true, false]) {
  for (const Failure of [Error, PermanentFailure]) {
    t.test(`a late ${Failure.name} spares the next owner, with serverPolicy ${serverPolicy}`, SLOW, async t => {
      const { port, call } = await groupRig(t, '', '')
      const authority = new MemoryAuthority()
      const handler = async (job: Job): Promise<void> => {
        if (job.fields.k === 'next') return
        await call(`XCLAIM s g bob 0 ${job.entryId}`)
        await call('XADD s 2-0 k next')
        throw new Failure('late')
      }
      const options = { handler, authority, serverPolicy, backoffMs: () => 0 }
      const worker = await startWorker(t, connect(t, port), options)
      await Promise.all([new Promise(resolve => worker.on('processed', resolve)), call('XADD s 1-0 k first')])
      await worker.stop()
      t.same(await call('XPENDING s g - + 9'), [['1-0', 'bob', 0, 2]])
      t.same([[...authority.dead], await call('EXISTS s:dead')], [[], 0])
    })
  }
}

t.test('a worker keeps the scheduling options of its group, and takes tenants in turns', async t => {
  const { port, info } = await groupRig(t, 'FAIRBY k MAXPENDINGPER 1', 'aaaab')
  const served: string[] = []
  let finish: () => void
  const finished = new Promise<void>(resolve => (finish = resolve))
  await startWorker(t, connect(t, port), { handler: async job => void (served.push(job.fields.k) === 5 && finish()) })
  await finished
  t.equal(served.join(''), 'abaaa')
  t.hasStrict(await info(), { fairby: 'k', maxpendingper: 1, maxdeliver: 5 })
})
