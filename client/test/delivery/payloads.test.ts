// Producing with millrace-client: payloads, many entries at once, and the cancellation of a job.

import { Redis } from 'ioredis'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import * as delivery from '../../src/delivery/index.js'
import { add, addMany, cancel, CancelledError } from '../../src/delivery/index.js'
import type { Entry } from '../../src/delivery/index.js'
import { until } from '../../../test/support/until.js'
import { manualJobs, queue, relay } from './queue.js'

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
  await add(redis, 'q', mail)
  await until('all have run', () => seen.length === 6)
  t.strictSame(seen, Array(6).fill(mail))
})

t.test('a payload may be a union, and the options that Worker.start takes have untyped fields', async t => {
  type Job = { kind: 'sum'; terms: number[] } | { kind: 'echo'; text: string }
  const { redis, start } = await queue(t)
  const run = (entry: Entry<Job>) => (entry.fields.kind === 'echo' ? entry.fields.text : entry.json('terms').length)
  const results: unknown[] = []
  const handler: Parameters<typeof delivery.Worker.start>[0]['handler'] = entry =>
    entry.fields.kind && results.push(run(entry as unknown as Entry<Job>))
  await start({ handler })
  await add<Job>(redis, 'q', { kind: 'sum', terms: [1, 2] })
  t.equal(await until(() => results[0]), 2)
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

t.test('a cancelled job is aborted or never runs', async t => {
  const { f, redis, start, pending, letters } = await queue(t, 'MAXDELIVER 2 ORDERBY user')
  const { runs, handler, names } = manualJobs()
  const ids = await addMany(
    redis,
    'q',
    ['running', 'waiting', 'next'].map(n => ({ n, user: 'ann' })),
  )
  const worker = await start({ handler, extendMs: 10 })
  for (const event of ['failed', 'lost', 'dead', 'error'] as const) worker.on(event, () => t.fail(event))
  await until('the first runs', () => runs.length === 1)
  t.same([await cancel(redis, 'q', 'g', ids[1]), await cancel(redis, 'q', 'g', ids[0])], [true, true])
  await until('the next runs', () => runs.length === 2)
  t.type(runs[0].signal.reason, CancelledError)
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
