// Producing with millrace/delivery: payloads, many entries at once, requests and their cancellation.

import { Redis } from 'ioredis'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import * as delivery from '../../../src/sdk/delivery/index.js'
import { add, addMany, cancel, CancelledError, JobFailedError, request } from '../../../src/sdk/delivery/index.js'
import type { Entry } from '../../../src/sdk/delivery/index.js'
import { until } from '../../support/until.js'
import { ACK_WAIT_MS, manualJobs, queue, relay } from './queue.js'

const errorOf = (promise: Promise<unknown>): Promise<Error> => promise.then(String, error => error) as Promise<Error>

t.test('a producer and a handler share a type, and every producing call stores objects as JSON', async t => {
  interface Mail {
    to: string
    copies: number
    headers: { tags: string[] }
    note?: string
  }
  const { f, redis } = await queue(t)
  const mail: Mail = { to: 'ann', copies: 2, headers: { tags: ['é'] } }
  await add<Mail>(redis, 'q', mail)
  await addMany<Mail>(redis, 'q', [mail])
  await delivery.schedule<Mail>(redis, 'q', { inMs: 1 }, mail)
  await delivery.setSchedule<Mail>(redis, 'q', 'a', { everyMs: 1000 }, mail)
  await new delivery.PartitionedProducer<Mail>({ redis, prefix: 'q', partitions: 1 }).add('key', mail)
  f.pass(1000)
  const seen: Mail[] = []
  const worker = await delivery.Worker.start<Mail>({
    redis,
    prefix: 'q',
    group: 'g',
    handler: entry => seen.push({ to: entry.fields.to, copies: entry.json('copies'), headers: entry.json('headers') }),
  })
  t.teardown(() => worker.stop())
  await request(redis, 'q', 'g', mail)
  await until('all have run', () => seen.length === 6)
  t.strictSame(seen, Array(6).fill(mail))
})

t.test('a payload may be a union, and the options that Worker.start takes have untyped fields', async t => {
  type Job = { kind: 'sum'; terms: number[] } | { kind: 'echo'; text: string }
  const { redis, start } = await queue(t)
  const run = (entry: Entry<Job>) => (entry.fields.kind === 'echo' ? entry.fields.text : entry.json('terms').length)
  const handler: Parameters<typeof delivery.Worker.start>[0]['handler'] = entry =>
    entry.fields.kind && run(entry as unknown as Entry<Job>)
  await start({ handler })
  t.equal(await request<number, Job>(redis, 'q', 'g', { kind: 'sum', terms: [1, 2] }), 2)
})

t.test('a value is stored as text, or refused', async t => {
  const { redis } = await queue(t)
  const values = [[1, { a: 2 }], Object.create(null), new Uint8Array([104, 105]), new URL('a:b'), true, 5n, null]
  await add(redis, 'q', { ...values })
  const [[, words]] = await redis.xrange('q', '-', '+')
  t.same(
    words.filter((_, i) => i % 2 === 1),
    ['[1,{"a":2}]', '{}', 'hi', 'a:b', 'true', '5', ''],
  )
  const circle: unknown[] = []
  circle.push(circle)
  for (const bad of [new Map(), { set: new Set() }, circle, Promise.resolve(), () => 1, Symbol('s')]) {
    await t.rejects(addMany(redis, 'q', [{ n: 1 }, { bad }]), /the field 'bad'/)
  }
  for (const bad of ['text', ['a', 'b'], null, new Map()]) await t.rejects(add(redis, 'q', bad as object), /an object/)
  await t.rejects(add(redis, 'q', { n: 1 }, { producer: 'p', id: {} as string }), /must be strings/)
  t.equal(await redis.xlen('q'), 1)
})

t.test('addMany can be repeated, and says which entries a full stream took', async t => {
  const { f, redis } = await queue(t)
  await f.run('XCFGSET app:q MAXBACKLOG 2')
  const send = () => addMany(redis, 'q', [{ n: 1 }, { n: 2 }, { n: 3 }], ({ n }) => ({ producer: 'p', id: `${n}` }))
  const error = (await errorOf(send())) as delivery.AddManyError
  t.same([delivery.isBacklogError(error), error.ids.map(Boolean)], [true, [true, true, false]])
  await f.run('XCFGSET app:q MAXBACKLOG NONE')
  t.same((await send()).slice(0, 2), error.ids.slice(0, 2))
  t.same([await f.contents('app:q'), await addMany(redis, 'q', [])], ['1 2 3', []])
})

t.test('calls of add that are made together share writes', async t => {
  const { f } = await queue(t)
  const link = await relay(t, f.server.tcpPort)
  const client = new Redis(link.options)
  t.teardown(() => client.disconnect())
  await client.ping()
  const added = Array.from({ length: 50 }, (_, n) => add(client, 'q', { n }))
  t.equal(client.stream.writableCorked, 1)
  t.same(
    await Promise.all(added),
    (await client.xrange('q', '-', '+')).map(([id]) => id),
  )
  t.equal(client.stream.writableCorked, 0)
})

t.test('ensureGroup works whoever came first', async t => {
  const { redis } = await queue(t)
  await add(redis, 'early', { n: 1 })
  for (const key of ['early', 'new', 'q']) {
    await Promise.all([1, 2].map(() => delivery.ensureGroup(redis, key, 'g', { ackWaitMs: 5, deadLetter: 'd' })))
    await delivery.ensureGroup(redis, key, 'g')
    t.has(await delivery.getGroupPolicy(redis, key, 'g'), { ackWaitMs: 5, deadLetter: 'd' }, key)
  }
  t.has(await delivery.getStreamPolicy(redis, 'early'), { backlog: 1 })
  await redis.set('text', 'a')
  await t.rejects(delivery.ensureGroup(redis, 'text', 'g'), /WRONGTYPE/)
})

t.test('requests share one waiting connection, and only their group answers', async t => {
  const { f, redis, start } = await queue(t)
  await f.run(`XCFGSET app:q GROUP other ACKWAIT ${ACK_WAIT_MS}`)
  const results = Promise.all(Array.from({ length: 50 }, (_, n) => request(redis, n % 2 ? 'q' : 'q2', 'g', { n })))
  const others: string[] = []
  await start({ group: 'other', handler: ({ id }) => others.push(id) })
  const waiting = async () => String(await f.run('CLIENT LIST')).match(/cmd=blpop/g)?.length
  await until('the other group has run', () => others.length === 25)
  t.equal(await until('the requests wait', waiting), 1)
  await start({ key: undefined, prefix: 'q', handler: entry => ({ twice: 2 * Number(entry.fields.n) }) })
  t.strictSame(
    await results,
    Array.from({ length: 50 }, (_, n) => ({ twice: 2 * n })),
  )
  await until('no result is left', async () => (await f.client.keys('*:repl*')).length === 0)
  await until('the connection is closed', async () => (await waiting()) === undefined)
})

t.test('a request gets the result of a retry, or the error of the last attempt', async t => {
  const { redis, start, startBatches } = await queue(t)
  const worker = await start({
    async handler(entry: Entry) {
      const { n } = entry.fields
      if (n === 'throws' || (n === 'retried' && entry.attempt === 1)) throw new Error(`attempt ${entry.attempt}`)
      if (n === 'fatal') await entry.nack({ mode: 'fatal', reason: 'hopeless' })
      if (n === 'early') await entry.ack('by ack')
      return { retried: 'second', big: 1n }[n]
    },
  })
  const ask = (n: string) => request(redis, 'q', 'g', { n }).catch((error: Error) => `${error.name}: ${error.message}`)
  t.strictSame(await Promise.all(['retried', 'nothing', 'early', 'throws', 'fatal'].map(ask)), [
    'second',
    undefined,
    'by ack',
    'JobFailedError: attempt 2',
    'JobFailedError: hopeless',
  ])
  t.match(await ask('big'), /^JobFailedError: the result cannot be stored as JSON/)
  await worker.stop()
  await startBatches({ batch: { size: 2, waitMs: 60_000 }, handler: entries => entries.map(one => one.fields.n) })
  t.same(await Promise.all(['a', 'b'].map(ask)), ['a', 'b'])
})

t.test('a request notices a crash and a missing group, and finds a result that was not announced', async t => {
  const { f, redis } = await queue(t, 'MAXDELIVER 1')
  const [crashed, quiet] = [errorOf(request(redis, 'q', 'g', { n: 1 })), request(redis, 'q', 'g', { n: 2 })]
  const orphan = errorOf(request(redis, 'nobody', 'g', { n: 3 }))
  const [, [id, words]] = await until(async () => (await redis.xlen('q')) === 2 && redis.xrange('q', '-', '+'))
  await f.run('XREADGROUP GROUP g c STREAMS app:q >; XREADGROUP GROUP g c STREAMS app:q >; CLIENT KILL TYPE normal')
  await f.run(`SET ${words[words.indexOf('reply.key') + 1]} {"value":7}; XACK app:q g ${id}`)
  f.pass(ACK_WAIT_MS)
  t.type(await crashed, JobFailedError)
  t.same([await quiet, (await orphan).message.split(' ')[0]], [7, 'NOGROUP'])
})

t.test('the result of a request that has timed out expires, and other jobs store none', async t => {
  const { f, redis, start, pending } = await queue(t)
  const client = redis.duplicate()
  await t.rejects(request(client, 'q', 'g', { n: 1 }, { timeoutMs: 1 }), { name: 'RequestTimeoutError' })
  const unfinished = errorOf(request(client, 'q', 'other', { n: 2 }))
  await client.quit()
  t.match(await unfinished, { message: 'Connection is closed.' })
  await add(redis, 'q', { n: 3 })
  const list = `app:q:replies:${'0'.repeat(32)}`
  await add(redis, 'q', { 'reply.group': 'g', 'reply.key': 'app:mine', 'reply.list': list, 'reply.ttl': 1000 })
  let done = 0
  const worker = await start({ handler: () => ++done })
  await until('all are done', async () => done === 4 && (await pending()).length === 0)
  await worker.stop()
  const kinds = async () => (await f.client.keys('*')).map(key => key.replace(/:\w{32}$/, '')).sort()
  t.same(await kinds(), ['app:q', 'app:q:replies', 'app:q:reply'])
  f.pass(10_001)
  t.same(await kinds(), ['app:q'])
  await t.rejects(request(redis, 'q', 'g', { n: 1 }, { timeout: 1 } as object), /unknown option 'timeout'/)
  await t.rejects(request(redis, 'q', { n: 1 } as never, {}), /group must be a string/)
})

t.test('a cancelled job is aborted or never runs, and its request is rejected', async t => {
  const { f, redis, start, pending, letters } = await queue(t, 'MAXDELIVER 2 ORDERBY user')
  const { runs, handler, names } = manualJobs()
  const ids: string[] = []
  const ask = (n: string) => errorOf(request(redis, 'q', 'g', { n, user: 'ann' }, { onAdded: id => ids.push(id) }))
  const errors = Promise.all([ask('running'), ask('waiting')])
  await add(redis, 'q', { n: 'next', user: 'ann' })
  const worker = await start({ handler, extendMs: 10 })
  for (const event of ['failed', 'lost', 'dead', 'error'] as const) worker.on(event, () => t.fail(event))
  await until('the first runs', () => runs.length === 1)
  t.same([await cancel(redis, 'q', 'g', ids[1]), await cancel(redis, 'q', 'g', ids[0])], [true, true])
  await until('the next runs', () => runs.length === 2)
  for (const error of [runs[0].signal.reason, ...(await errors)]) t.type(error, CancelledError)
  runs[1].finish()
  await until('all have ended', async () => (await pending()).length === 0)
  t.same([names(), await letters(), await cancel(redis, 'q', 'g', runs[1].entry.id)], [['running', 'next'], [], false])
  t.match(String(await f.run('XREADGROUP GROUP other c STREAMS app:q >')), /running.*waiting.*next/)
  await worker.stop()
})

t.test('a job that is cancelled while its batch fills never runs, also before the next extension', async t => {
  const { redis, startBatches, pending } = await queue(t)
  const batches: string[][] = []
  const handler = (entries: Entry[]) => void batches.push(entries.map(({ fields }) => fields.n))
  await startBatches({ handler, batch: { size: 3, waitMs: 60_000 }, extendMs: 50_000 })
  const id = await add(redis, 'q', { n: 'cancelled' })
  await until('it is delivered', async () => (await pending()).length === 1)
  await sleep(200)
  t.equal(await cancel(redis, 'q', 'g', id), true)
  for (const n of ['a', 'b']) await add(redis, 'q', { n })
  await until('all three have ended', async () => batches.length > 0 && (await pending()).length === 0)
  t.same(batches, [['a', 'b']])
})
