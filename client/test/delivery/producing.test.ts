// One call adds one job, with the values and options that the caller meant.

import { once } from 'node:events'
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { Redis as Redis5 } from 'ioredis5'
import t from 'tap'
import { PendingSeries } from '../../src/delivery/add-series.js'
import * as delivery from '../../src/delivery/index.js'
import { add, addMany, cancel, schedule } from '../../src/delivery/index.js'
import { until } from '../../../test/support/until.js'
import { network } from './job-queue-network.js'
import { queue } from './queue.js'

const idempotenceOf = ({ n }) => ({ producer: 'p', id: String(n) })
const CALLS = {
  add: (redis, jobs) => Promise.all(jobs.map(job => add(redis, 'q', job, idempotenceOf(job)))),
  addMany: (redis, jobs) => addMany(redis, 'q', jobs, idempotenceOf),
}

for (const [call, window] of [
  ['add', 100],
  ['addMany', 100],
  ['addMany', 7],
] as const) {
  t.test(`${call} adds each job once and in order across lost replies, with a window of ${window}`, async t => {
    const { f, redis } = await queue(t)
    await delivery.setStreamPolicy(redis, 'q', { idmpMaxsize: window })
    const jobs = Array.from({ length: 500 }, (_, n) => ({ n }))
    const added = CALLS[call](redis, jobs)
    while (redis.commandQueue.length < window) await once(redis.stream, 'data').then(() => setImmediate())
    redis.stream.pause()
    await until('the server has unconfirmed jobs', async () => (await f.run('XLEN app:q')) >= window)
    redis.stream.destroy()
    await added
    t.equal(await f.contents('app:q'), jobs.map(({ n }) => n).join(' '))
  })
}

for (const [version, Client] of Object.entries({ 5: Redis5, 6: Redis })) {
  t.test(`ioredis ${version} does not resend a call without an idempotent ID`, async t => {
    const { proxy, proxied, admin } = await network(t)
    const redis = new (Client as typeof Redis)({ ...proxied, retryStrategy: () => 1, maxRetriesPerRequest: null }).on(
      'error',
      () => undefined,
    )
    t.teardown(() => redis.disconnect())
    const job = { n: 1 }
    for (const [command, call] of [
      ['XADD', () => add(redis, 'q', job)],
      ['XADD', () => addMany(redis, 'q', [job])],
      ['XSCHEDULE', () => schedule(redis, 'q', { inMs: 0 }, job)],
      ['XSCHEDULE', () => delivery.setSchedule(redis, 'q', 'name', { inMs: 0 }, job)],
    ] as const) {
      await redis.del('q')
      const [lost, refused] = [proxy.lose('reply', command), t.rejects(call(), /may have run X\w+, so it was not sent/)]
      const reset = await lost
      await until(() => admin.xlen('q'))
      reset()
      await refused
      t.same([await redis.xlen('q'), await redis.call('XSCHEDULED', 'q')], [1, []])
    }
    proxy.goDown()
    await until(() => proxy.refused > 0)
    const unsent = add(redis, 'q', job)
    proxy.isDown = false
    t.match(await unsent, /^\d+-\d+$/, 'a call that has only waited for the connection is sent')
  })
}

t.test('calls that fit the default window are sent before a QUIT that follows them', async t => {
  const client = (await queue(t)).redis.duplicate()
  const added = addMany(client, 'q', [{ n: 1 }, { n: 2 }, { n: 3 }], idempotenceOf)
  await client.quit()
  t.equal((await added).length, 3)
})

t.test('a long burst is written in groups while it is still being encoded, and keeps its order', async t => {
  const { f, redis } = await queue(t)
  await redis.ping()
  const uncorks = t.capture(redis.stream, 'uncork', redis.stream.uncork)
  const jobs = Array.from({ length: 300 }, (_, n) => ({ n }))
  const added = addMany(redis, 'q', jobs)
  t.equal(uncorks().length, 2)
  t.equal(redis.stream.writableCorked, 1)
  t.same(
    await added,
    (await redis.xrange('q', '-', '+')).map(([id]) => id),
  )
  t.equal(redis.stream.writableCorked, 0)
  t.equal(await f.contents('app:q'), jobs.map(({ n }) => n).join(' '))
})

t.test('addMany settles without entries, and after a refusal that leaves entries unsent', async t => {
  const { f, redis } = await queue(t)
  t.strictSame(await addMany(redis, 'q', []), [])
  await delivery.setStreamPolicy(redis, 'q', { maxBacklog: 2 })
  const jobs = Array.from({ length: 2500 }, (_, n) => ({ n }))
  const error = await addMany(redis, 'q', jobs).catch(thrown => thrown)
  const stored = (await redis.xrange('q', '-', '+')).map(([id]) => id)
  t.equal(error.name, 'AddManyError')
  t.match(error.message, /backlog/i)
  t.strictSame(error.ids, [...stored, ...Array(2498).fill(undefined)])
  await f.run('XCFGSET app:q MAXBACKLOG NONE')
  await addMany(redis, 'q', [{ n: 'later' }])
  t.equal(await f.contents('app:q'), '0 1 later')
})

t.test('a series reports its first entry that failed, whichever failure came first', async t => {
  const result = await new Promise(resolve => {
    const series = new PendingSeries(4, resolve)
    series.fail(2, new Error('third'))
    series.fail(1, new Error('second'))
    series.fail(3, new Error('fourth'))
    series.succeed(0, '1-0')
  })
  t.strictSame([result.ids, result.failure.message], [['1-0', undefined, undefined, undefined], 'second'])
})

t.test('no value loses its content', async t => {
  const { f, redis } = await queue(t)
  const chunk = Buffer.alloc(1)
  const client = redis.duplicate()
  t.teardown(() => client.disconnect())
  await Promise.all(
    ['a', 'b'].map(letter => add(client, 'q', { chunk: chunk.fill(letter) }, { producer: 'p', id: chunk })),
  )
  const values = [new Date(1), [new RangeError('far')], [/a+/], [new URLSearchParams('a=1')], new (class {})()]
  await addMany(
    redis,
    'q',
    values.map(value => ({ value })),
  )
  const stored = 'a b 1970-01-01T00:00:00.001Z [{"name":"RangeError","message":"far"}] ["/a+/"] ["a=1"] {}'
  t.equal(await f.contents('app:q'), stored)
  class Secret {
    #text = 'x'
    get text() {
      return this.#text
    }
  }
  const opaque = [new Blob(['x']), new Headers({ a: 'x' }), new FormData(), new WeakMap(), new Secret(), [1].values()]
  for (const value of [
    ...opaque,
    Readable.from('x'),
    Object.create({ a: 1 }),
    { run() {} },
    { bytes: new ArrayBuffer(1) },
  ]) {
    for (const bad of [value, { nested: [value] }]) await t.rejects(add(redis, 'q', { bad }), /the field 'bad'/)
  }
})

t.test('an unknown option of a new job is refused', async t => {
  const { redis } = await queue(t)
  const job = { n: 1 }
  for (const name of ['delay', 'delayMs', 'priority', 'attempts', 'repeat', 'jobId', 'lifo', 'colour']) {
    const [options, refusal] = [{ ...idempotenceOf(job), [name]: 5 }, new RegExp(`unknown option '${name}'`)]
    await t.rejects(add(redis, 'q', job, options), refusal)
    await t.rejects(
      addMany(redis, 'q', [job], () => options),
      refusal,
    )
    await t.rejects(schedule(redis, 'q', { inMs: 1, [name]: 5 }, job), refusal)
  }
  t.equal(await redis.xlen('q'), 0)
})

t.test('cancel refuses the token of a scheduled job', async t => {
  const { redis } = await queue(t)
  for (const n of [1, 2]) {
    await t.rejects(cancel(redis, 'q', 'g', await schedule(redis, 'q', { inMs: 60_000 }, { n })), /unschedule/)
  }
  t.equal(await cancel(redis, 'q', 'g', '1-0'), false)
})
