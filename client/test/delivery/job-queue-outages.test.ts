// The calls of a JobQueue across resets, silence, outages and a replaced primary.

import { Redis } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import t from 'tap'
import { JobQueue } from '../../src/delivery/index.js'
import { SLOW } from '../../../test/support/slow.js'
import { until } from '../../../test/support/until.js'
import { NEEDS_OPENSSL, startTlsServer } from '../../../test/unit/net/tls/fixture.js'
import { manualHandler, network } from './job-queue-network.js'

const HOURLY = { everyMs: 3_600_000 }

for (const [client, Client] of Object.entries({ own: undefined, 'ioredis 6': Redis, 'ioredis 5': Redis5 })) {
  t.test(`a resend gets the first answer, with the client: ${client}`, async t => {
    const { proxy, proxied, admin, open } = await network(t)
    const borrowed = Client && (new (Client as typeof Redis)({ ...proxied, retryStrategy: () => 1 }) as Redis)
    t.teardown(() => borrowed?.disconnect())
    const queue = open({ redis: borrowed?.on('error', () => undefined) ?? proxied })
    const other = open()
    for (const what of ['reply', 'request'] as const) {
      const resent = async <T>(command: string, call: () => Promise<T>): Promise<T> =>
        (await Promise.all([proxy.lose(what, command).then(reset => reset()), call()]))[1]
      await admin.flushall()
      await other.addMany(['dead1', 'dead2'].map(id => ({ id, data: 0 })))
      await admin.xreadgroup('GROUP', 'workers', 'w', 'STREAMS', 'q', '>')
      for (const [id] of await admin.xrange('q', '-', '+'))
        await admin.call('XNACK', 'q', 'workers', 'FATAL', 'IDS', 1, id)
      await other.add('theirs', { id: 'old' })
      await queue.add(1, { id: 'mine' })
      const jobs = ['mine', 'a', 'old', 'a', undefined].map(id => ({ id, data: 1 }))
      const added = await resent('XJOBADD', () => queue.addMany(jobs))
      t.equal(added.map(({ isNew }) => isNew).join(), 'false,true,false,false,true')
      t.has(await resent('XJOBADD', () => queue.add(1)), { isNew: true })
      t.has(await resent('XJOBADD', () => queue.add('é', { id: 'b', delayMs: 1e7, priority: 3 })), { isNew: true })
      t.equal(await admin.xlen('q'), 7)
      t.equal(await resent('XJOBCANCEL', () => queue.cancel('a')), true)
      t.equal(await resent('XJOBCANCEL', () => queue.cancel('a')), false)
      t.equal(await resent('XJOBRETRY', () => queue.retry('dead1')), true)
      t.equal(await resent('XJOBREMOVE', () => queue.deleteDead('dead2')), true)
      t.equal(await resent('XJOBRETRY', () => queue.retry('dead2')), false)
      await resent('XSCHEDULE', () => queue.setSchedule('s', HOURLY, 1))
      t.equal(await resent('XUNSCHEDULE', () => queue.deleteSchedule('s')), true)
      t.strictSame([await queue.deleteSchedule('s'), await admin.xlen('q:dead')], [false, 0])
    }
  })
}

t.test('a resent add does not claim the job of another process', async t => {
  const { proxy, proxied, open } = await network(t)
  const [queue, other] = [open({ redis: proxied }), open()]
  await other.add(1, { id: 'before' })
  const lost = proxy.lose('request', 'XJOBADD')
  const added = queue.addMany(['before', 'meanwhile'].map(id => ({ id, data: 1 })))
  await lost
  await other.add(2, { id: 'meanwhile' })
  proxy.goDown()
  await until(() => proxy.refused > 0)
  const unsent = queue.add(1, { id: 'unsent' })
  await other.add(1, { id: 'unsent' })
  proxy.isDown = false
  t.has([...(await added), await unsent], [{ isNew: false }, { isNew: false }, { isNew: false }])
})

t.test('a resent retry does not return a job that has died again', async t => {
  const { proxy, proxied, open } = await network(t)
  const [queue, other] = [open({ redis: proxied }), open({ maxDeliver: 1 })]
  let runs = 0
  await other.work(() => Promise.reject(new Error(`run ${++runs}`)))
  await t.rejects(other.result((await other.add(1, { id: 'a' })).id), /run 1/)
  const [lost, retried] = [proxy.lose('reply', 'XJOBRETRY'), queue.retry('a')]
  const reset = await lost
  await t.rejects(other.result('a'), /run 2/)
  reset()
  t.equal(await retried, true)
  t.has(await other.get('a'), { state: 'dead', error: 'run 2' })
})

for (const client of ['own', 'borrowed', 'borrowed, without resends']) {
  t.test(`a late copy of a request changes nothing, with the client: ${client}`, async t => {
    const { proxy, proxied, admin, open } = await network(t)
    const options = { ...proxied, retryStrategy: () => 1, autoResendUnfulfilledCommands: client === 'borrowed' }
    const borrowed = client === 'own' ? undefined : new Redis(options).on('error', () => undefined)
    t.teardown(() => borrowed?.disconnect())
    const queue = open({ redis: borrowed ?? options })
    const add = () => queue.add(1, { id: 'a', delayMs: 1e7 })
    const schedule = (data: number) => queue.setSchedule('s', HOURLY, data)
    const die = async () => {
      await queue.add(1, { id: 'a' })
      await admin.xreadgroup('GROUP', 'workers', 'w', 'STREAMS', 'q', '>')
      await admin.call('XNACK', 'q', 'workers', 'FATAL', 'IDS', 1, (await admin.xrange('q', '-', '+'))[0][0])
    }
    const state = async () => [await queue.counts(), (await queue.schedules().next()).value?.data]
    for (const [command, call, next] of [
      ['XJOBADD', add, () => queue.remove('a')],
      ['XJOBREMOVE', () => queue.remove('a'), add],
      ['XJOBREMOVE', () => queue.removeMany({ state: 'scheduled' }), add],
      ['XJOBREMOVE', () => queue.deleteDead('a'), die],
      ['XJOBCANCEL', () => queue.cancel('a'), add],
      ['XJOBRETRY', () => queue.retry('a'), die],
      ['XJOBRETRY', () => queue.retryMany({ state: 'dead' }), die],
      ['XJOBPROMOTE', () => queue.promote('a'), add],
      ['XJOBPROMOTE', () => queue.promoteMany({ state: 'scheduled' }), add],
      ['PAUSE', () => queue.pause(), () => queue.resume()],
      ['PAUSE', () => queue.resume(), () => queue.pause()],
      ['XSCHEDULE', () => schedule(1), () => schedule(2)],
      ['XUNSCHEDULE', () => schedule(1).then(() => queue.deleteSchedule('s')), () => schedule(2)],
    ] as const) {
      await admin.flushall()
      await queue.counts()
      const [deliver] = await Promise.all([proxy.delay(command), call()])
      await next()
      const before = await state()
      t.notMatch(await deliver(), /^-/)
      t.same(await state(), before, `${call}`)
    }
  })
}

t.test('the request of a call that has timed out changes nothing after the next call', async t => {
  const { proxy, proxied, open } = await network(t)
  const queue = open({ redis: { ...proxied, commandTimeout: 300 } })
  await until(() => queue.counts())
  const [deliver] = await Promise.all([proxy.delay('XJOBREMOVE', false), t.rejects(queue.remove('a'), /timed out/)])
  await until(() => queue.add(1, { id: 'a' }))
  t.match(await deliver(), /^-ERR the ONCE token is revoked/)
  t.has(await open().get('a'), { state: 'waiting' })
})

t.test('a call rejects if the certificate is not trusted', NEEDS_OPENSSL, async t => {
  const { port, options } = await startTlsServer(t, { tlsAuthClients: 'no' })
  const target = { host: '127.0.0.1', port, tls: {} }
  const borrowed = new Redis({ ...target, maxRetriesPerRequest: null }).on('error', () => undefined)
  const queues = [target, borrowed, { ...target, tls: { ca: options.ca } }].map(redis => new JobQueue('q', { redis }))
  t.teardown(() => Promise.all(queues.map(queue => queue.close())).then(() => borrowed.disconnect()))
  for (const queue of queues) queue.on('error', () => undefined)
  for (const queue of queues.slice(0, 2)) await t.rejects(queue.add(1), /certificate/)
  t.has(await queues[2].add(1), { isNew: true })
})

t.test('a call waits for a server that has too many clients', async t => {
  const { admin, open } = await network(t)
  await admin.config('SET', 'maxclients', 1)
  const added = open().add(1)
  await until(async () => /rejected_connections:([5-9]|\d\d)/.test(await admin.info('stats')))
  await admin.config('SET', 'maxclients', 100)
  t.has(await added, { isNew: true })
})

t.test("a late announcement of an earlier job's result does not answer a wait for the next job", async t => {
  const { proxy, proxied, admin, open } = await network(t)
  const [queue, other] = [open({ redis: proxied, unique: 'unfinished' }), open()]
  void queue.result((await queue.add(0, { delayMs: 1e7 })).id).catch(() => undefined)
  await until(async () => /flags=b .*cmd=xjobended/.test(String(await admin.client('LIST'))))
  let release: (() => void) | undefined
  proxy.editReply = (_, reply) =>
    reply.includes('first') ? new Promise(resolve => (release = () => resolve(reply))) : undefined
  await other.work(job => job.data)
  await queue.add('first', { id: 'a' })
  await until(() => release)
  const result = queue.result((await queue.add('second', { id: 'a' })).id)
  release!()
  t.equal(await result, 'second')
})

t.test('a job that a rewind delivers before its success is confirmed is acknowledged again', async t => {
  const { proxy, proxied, admin, open } = await network(t)
  const queue = open({ redis: proxied, ackWaitMs: 3_600_000 })
  await queue.add('rewound')
  // The second group keeps the entry in the stream.
  await admin.xgroup('CREATE', 'q', 'other', '0')
  let release: (() => void) | undefined
  let [deliveries, readsAfter, runs] = [0, 0, 0]
  proxy.editRequest = request => ((readsAfter += Number(deliveries === 2 && request.includes('XREADGROUP'))), request)
  proxy.editReply = (request, reply) => {
    deliveries += Number(request.includes('XREADGROUP') && reply.includes('rewound'))
    if (!request.includes('XJOBDONE') || release) return undefined
    return new Promise(resolve => (release = () => resolve(reply)))
  }
  await queue.work(() => ++runs)
  await until(() => release)
  await admin.xgroup('SETID', 'q', 'workers', '0')
  await until(() => readsAfter > 0)
  release!()
  await until(async () => (await admin.xpending('q', 'workers'))[0] === 0)
  t.same([deliveries, runs], [2, 1])
})

for (const server of ['as usual', 'that denies XJOBREVOKE']) {
  t.test(`a delayed failure is resent and announced, on a server ${server}`, async t => {
    const { proxy, proxied, admin, open } = await network(t)
    if (server.includes('denies')) await admin.call('ACL', 'SETUSER', 'default', '-xjobrevoke')
    const queue = open({ redis: proxied, maxDeliver: 1, ackWaitMs: 3_600_000 })
    const { handler, started } = manualHandler()
    const dead: unknown[] = []
    queue.on('dead', ({ job }) => dead.push(job.id))
    const errors: string[] = []
    queue.on('error', ({ message }) => errors.push(message))
    await queue.work(handler)
    for (const [i, id] of ['prompt', 'delayed'].entries()) {
      await queue.add(1, { id })
      const run = await started(i + 1)
      const delayed = id === 'delayed' && proxy.delay('XNACK')
      run.fail(new Error('failed'))
      await until(() => dead.includes(id))
      if (!delayed || server !== 'as usual') continue
      await queue.retry(id)
      const next = await started(3)
      t.match(await (await delayed)(), /^-ERR the token is revoked/)
      next.finish('done')
      t.equal(await queue.result(id), 'done')
    }
    t.same(dead, ['prompt', 'delayed'])
    t.equal(errors.join().includes('grant the user +xjobrevoke'), server.includes('denies'))
  })
}

t.test('a read that waits for the index of an upgraded server holds up no add', async t => {
  const { proxy, proxied, open } = await network(t)
  const queue = open({ redis: proxied })
  let refusals = 0
  proxy.editReply = (_, reply) => {
    return String(reply).replace(/[%*]\d+\r\n\$9\r\nscheduled.*?failed\r\n:0/s, () => `-TRYAGAIN ${++refusals}`)
  }
  const counts = queue.counts()
  await until(() => refusals > 0)
  await queue.add(1)
  proxy.editReply = undefined
  t.has(await counts, { waiting: 1 })
})

t.test('a resent schedule keeps the time of its first request', async t => {
  const { proxy, proxied, open } = await network(t)
  const [lost, set] = [proxy.lose('reply', 'XSCHEDULE'), open({ redis: proxied }).setSchedule('s', { inMs: 1e7 }, 1)]
  const reset = await lost
  const { value } = await open().schedules().next()
  reset()
  t.strictSame(await set, value.dueAt)
})

for (const isBorrowed of [false, true]) {
  t.test(`all calls wait through an outage, and keep their order; borrowed: ${isBorrowed}`, async t => {
    const { proxy, proxied, open } = await network(t)
    proxy.goDown()
    const options = { ...proxied, retryStrategy: () => 1 }
    const borrowed = isBorrowed ? new Redis(options).on('error', () => undefined) : undefined
    t.teardown(() => borrowed?.disconnect())
    const queue = open({ redis: borrowed ?? options })
    const answers = Promise.all([
      queue.get('a'),
      queue.cancel('a'),
      queue.addMany(['a', 'b'].map(id => ({ id, data: id }))).then(jobs => jobs.length),
      queue.result('a'),
      queue.cancel('b'),
      queue.get('b').then(job => job?.state),
      queue.setSchedule('s', HOURLY, 1).then(() => 'set'),
      queue.deleteSchedule('s'),
      queue.retry('c'),
      queue.deleteDead('c'),
      ...[queue.schedules(), queue.deadJobs()].map(async list => (await list.next()).done),
      queue.work(job => job.data).then(() => 'works'),
    ])
    await until(() => proxy.refused > 60)
    proxy.isDown = false
    t.strictSame(await answers, [
      undefined,
      false,
      2,
      'a',
      true,
      'cancelled',
      'set',
      true,
      false,
      false,
      true,
      true,
      'works',
    ])
  })
}

t.test('a limit ends the wait, and the call is not sent later', async t => {
  const { proxy, proxied, open } = await network(t)
  const limits = [
    { commandTimeout: 300 },
    { maxRetriesPerRequest: 1 },
    { enableOfflineQueue: false },
    { retryStrategy: () => null },
  ]
  const targets = [
    ...limits.map(limit => ({ ...proxied, ...limit })),
    `redis://127.0.0.1:${proxied.port}?commandTimeout=300`,
  ]
  const queues = targets.map(redis => open({ redis }))
  t.has(await queues[2].add(1), { isNew: true }, 'the first call waits for the connection')
  proxy.goDown()
  await Promise.all(queues.flatMap(queue => [t.rejects(queue.add(1, { id: 'a' })), t.rejects(queue.work(() => 1))]))
  proxy.isDown = false
  for (const queue of queues) await until(() => queue.add(2))
  t.equal(await open().get('a'), undefined)
})

t.test('a call does not wait for what cannot mend', async t => {
  const { proxied, open } = await network(t)
  await t.rejects(open({ redis: { ...proxied, username: 'nobody', password: 'wrong' } }).add(1), /WRONGPASS/)
  await t.rejects(open({ redis: { ...proxied, db: 9999 } }).get('a'), /DB index/)
  const redis = new Redis(proxied)
  await redis.quit()
  await t.rejects(open({ redis }).add(1), /closed/)
})

t.test('calls leave a silent connection', SLOW, async t => {
  const { proxy, proxied, open } = await network(t)
  void proxy.lose('reply', 'XJOBADD')
  t.has(await open({ redis: proxied }).add(1, { id: 'a' }), { isNew: true })
  const limited = open({ redis: { ...proxied, commandTimeout: 300 } })
  await until(() => limited.add(1))
  void proxy.lose('request', 'XJOBADD')
  await t.rejects(limited.add(2), /timed out/)
  t.ok(await until(() => limited.add(3)))
})

t.test('calls leave a primary that has become a replica', async t => {
  const [next, old] = [await network(t), await network(t)]
  const queue = old.open({ redis: old.proxied })
  await queue.add(0)
  await old.admin.replicaof('127.0.0.1', next.port)
  old.proxy.upstreamPort = next.port
  const [, , job] = await Promise.all([queue.add(1, { id: 'a' }), queue.add(2), queue.get('a')])
  t.has(job, { state: 'waiting' })
  t.equal((await next.admin.xrange('q', '-', '+')).map(([, words]) => words[3]).join(), '1,2')
})
