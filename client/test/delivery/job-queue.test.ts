// JobQueue against a server: set-up, values, results, failures and closing.

import { deepStrictEqual } from 'node:assert'
import { once } from 'node:events'
import t from 'tap'
import type { Test } from 'tap'
import { JobQueue, UnrecoverableError } from '../../src/delivery/index.js'
import type { JobQueueOptions } from '../../src/delivery/index.js'
import { decodeValue, encodeValue } from '../../src/delivery/jobs/job-values.js'
import { START_MS, TimerFixture } from '../../../test/server/delivery/timer-fixture.js'
import { until } from '../../../test/support/until.js'

async function rig(t: Test, options: JobQueueOptions = {}) {
  const f = await TimerFixture.start(t)
  const close = async (queue: JobQueue, graceMs = 0): Promise<void> => {
    let isClosed = false
    void queue.close({ graceMs }).then(() => (isClosed = true))
    await until(async () => {
      const blocked = String(await f.run('CLIENT LIST')).matchAll(/^id=(\d+).* cmd=xread/gm)
      await Promise.all(Array.from(blocked, ([, id]) => f.run(`CLIENT UNBLOCK ${id}`)))
      return isClosed
    })
  }
  const open = (own: JobQueueOptions = {}): JobQueue => {
    const queue = new JobQueue('mail', { redis: `redis://127.0.0.1:${f.server.tcpPort}`, ...own })
    t.teardown(() => close(queue))
    return queue
  }
  return { f, open, close, mail: open(options) }
}

t.test('one ID makes one job across processes, and any of them gets its progress and result', async t => {
  const { f, mail, open } = await rig(t)
  const other = open()
  t.equal(await other.get('order-1'), undefined)
  const added = await Promise.all([mail, other].map(queue => queue.add({ to: 'ann' }, { id: 'order-1' })))
  t.strictSame(added.map(({ isNew }) => isNew).sort(), [false, true])
  t.strictSame(await f.run('XJOBFIELDS mail order-1'), ['job', 'order-1', 'data', '{"to":"ann"}'])
  const result = other.result('order-1')
  const completed = new Promise(resolve => mail.on('completed', resolve))
  await mail.work(
    async job => {
      job.progress(40)
      await until(async () => (await other.get(job.id))?.progress === 40)
      job.progress(100)
      return { sent: job.data }
    },
    { extendMs: 10 },
  )
  t.strictSame(await result, { sent: { to: 'ann' } })
  t.has(await completed, { job: { id: 'order-1', attempt: 1 }, result: { sent: { to: 'ann' } } })
  t.has(await other.get('order-1'), { state: 'done', attempt: 1, progress: 100, endedAt: new Date(START_MS) })
})

t.test('a caller that goes on gets small, large and earlier results', async t => {
  const { mail } = await rig(t)
  await mail.work(job => 'x'.repeat(Number(job.data)))
  for (const length of [1, 2, 5000, 0, 2, 5000]) {
    const { id } = await mail.add(length, { id: `of-${length}` })
    t.equal(await mail.result(id), 'x'.repeat(length))
  }
})

t.test('data and results arrive as they were sent', async t => {
  const { mail } = await rig(t)
  const cyclic: Record<string, unknown> = {}
  cyclic.self = cyclic
  const values = [
    [undefined, null, '', 'devalue:[1]', 'unstored:', 'é\ud800', false, -0, NaN, 2n ** 70n, new Date(1234), cyclic],
    [
      Buffer.from([0, 255]),
      Buffer.alloc(0),
      new Uint8Array([1, 2, 3]).subarray(1),
      new Float64Array([0.5]),
      [undefined],
    ],
    [{ at: new Map([[1n, new Set([new Date(5), null])]]) }, JSON.parse('{"__proto__":{"a":1}}')],
  ].flat()
  await mail.work(job => job.data)
  const jobs = await mail.addMany(values.map(data => ({ data })))
  const results = await Promise.all(jobs.map(({ id }) => mail.result(id)))
  t.doesNotThrow(() => deepStrictEqual(results, values))
  const view = decodeValue(encodeValue(new Uint8Array(9000).subarray(5, 7), 'data')) as Uint8Array
  t.equal(view.buffer.byteLength, 2, 'a view leaves the rest of its buffer behind')
})

t.test('defaults are set once, and only where nothing is set', async t => {
  const { f, mail, open } = await rig(t)
  await f.run('XGROUP CREATE mail workers 0 MKSTREAM; XCFGSET mail GROUP workers MAXDELIVER 9 FAIRBY customer')
  await Promise.all([open({ ackWaitMs: 7000, keepMs: 5000 }).add(1), mail.add(2, { id: 'a', tenant: 't' })])
  t.has(await f.config('mail GROUP workers'), { ackwait: 7000, maxdeliver: 9, deadletter: 'mail:dead' })
  t.strictSame(await f.run('XJOBFIELDS mail a'), ['job', 'a', 'data', '2', 'customer', 't'])
  await f.run('XCFGSET mail GROUP workers BACKOFF NONE; XCFGSET mail MAXAGE NONE')
  const digest = await f.run('DEBUG DIGEST')
  await open().cancel('unknown')
  t.equal(await f.run('DEBUG DIGEST'), digest)
  t.match(await f.run('XJOBINFO mail'), { 5: 5000 })
})

t.test('priorities, tenants, order keys, delays and schedules need no set-up', async t => {
  const { f, mail } = await rig(t)
  const tenants = ['a1', 'a2', 'b1'].map(data => ({ data, tenant: data[0] }))
  await mail.addMany([{ data: 'late', delayMs: 500 }, ...tenants, { data: 'urgent', priority: 9 }])
  const dueAt = await mail.setSchedule('digest', { everyMs: 1000 }, 'run')
  const seen: unknown[] = []
  await mail.work(job => (job.data === 'blocks' ? Promise.reject(new Error('no')) : seen.push(job.data)), {
    concurrency: 1,
  })
  await until(() => seen.length === 4)
  f.pass(1000)
  await mail.result(`digest@${dueAt.getTime()}`)
  t.strictSame(seen, ['urgent', 'a1', 'b1', 'a2', 'late', 'run'])
  await mail.addMany([
    { data: 'blocks', orderKey: 'k' },
    { data: 0, id: 'behind', orderKey: 'k' },
    { data: 0, id: 'free' },
  ])
  await mail.result('free')
  t.has(await mail.get('behind'), { state: 'waiting', attempt: 0 })
  t.has((await mail.schedules().next()).value, { name: 'digest', everyMs: 1000, data: 'run' })
  t.equal(await mail.deleteSchedule('digest'), true)
})

t.test('one dead job is retried by its ID', async t => {
  const { mail } = await rig(t, { maxDeliver: 1 })
  let isFixed = false
  await mail.work(({ id }) => (isFixed ? id : Promise.reject(new Error('boom'))))
  await mail.addMany(['12', 'other'].map(id => ({ id, data: null })))
  for (const id of ['12', 'other']) await t.rejects(mail.result(id), { name: 'JobFailedError' })
  isFixed = true
  t.strictSame(
    [await mail.retry('12'), await mail.result('12'), (await mail.get('other'))?.state],
    [true, '12', 'dead'],
  )
  t.strictSame(await Promise.all(['12', 'unknown', ''].map(id => mail.retry(id))), [false, false, false])
})

for (const keyPrefix of ['', 'app:']) {
  t.test(`dead jobs are listed and retried after their records have expired, with prefix '${keyPrefix}'`, async t => {
    const { f, open } = await rig(t)
    const mail = open({ redis: { host: '127.0.0.1', port: f.server.tcpPort, keyPrefix }, maxDeliver: 1, keepMs: 1000 })
    const listed = async () => {
      const dead = []
      for await (const job of mail.deadJobs()) dead.push(job)
      return dead
    }
    t.strictSame(await listed(), [])
    await f.run(`XADD ${keyPrefix}mail:dead * dead.stream other dead.id 1-0 dead.group workers job é39`)
    const jobs = Array.from({ length: 40 }, (_, n) => ({ id: `é${n}`, data: { n } }))
    let isFixed = false
    await mail.work(({ data }) => (isFixed ? data : Promise.reject(new Error('boom'))), { concurrency: 1 })
    await mail.addMany(jobs)
    await t.rejects(mail.result('é39'), { name: 'JobFailedError' })
    await until(async () => (f.pass(1000), (await mail.get('é39')) === undefined))
    t.strictSame(await listed(), jobs.map(job => ({ ...job, error: 'boom', endedAt: new Date(START_MS) })).toReversed())
    await mail.add('again', { id: 'é39' })
    await t.rejects(mail.result('é39'), { name: 'JobFailedError' })
    await until(async () => (f.pass(1000), (await mail.get('é39')) === undefined))
    isFixed = true
    t.strictSame([await mail.retry('é39'), await mail.result('é39')], [true, 'again'])
    t.strictSame([await mail.retry('é2'), await mail.result('é2')], [true, { n: 2 }])
    await mail.add('new', { id: 'é0' })
    t.strictSame([await mail.retry('é0'), await mail.retry('unknown'), (await listed()).length], [false, false, 39])
    t.strictSame(
      [await mail.deleteDead('é0'), await mail.deleteDead('é0'), (await listed()).at(-1)?.id],
      [true, false, 'é1'],
    )
    t.equal(await mail.result('é0'), 'new')
    await f.run('FLUSHALL')
    t.strictSame([await mail.deleteDead('é1'), await listed()], [false, []])
  })
}

t.test('a renamed queue keeps its dead jobs, but a copy does not get them', async t => {
  const { f, mail, close } = await rig(t, { maxDeliver: 1 })
  await mail.work(() => Promise.reject(new Error('boom')))
  await t.rejects(mail.result((await mail.add(1, { id: 'a' })).id))
  await close(mail)
  const [copy, renamed] = ['copy', 'renamed'].map(name => new JobQueue(name, { redis: f.client }))
  await f.run('COPY mail copy')
  t.has(await copy.deadJobs().next(), { done: true })
  await f.run('RENAME mail renamed')
  t.has(await new JobQueue('mail', { redis: f.client }).deadJobs().next(), { done: true })
  t.has((await renamed.deadJobs().next()).value, { id: 'a' })
  t.equal(await renamed.deleteDead('a'), true)
})

t.test('a wait ends with the reason why there is no result', async t => {
  const { mail } = await rig(t, { maxDeliver: 2, backoff: null })
  const events: string[] = []
  for (const name of ['failed', 'dead'] as const) mail.on(name, ({ job }) => events.push(`${name} ${job.id}`))
  mail.on('error', () => events.push('error'))
  await mail.work(
    async ({ id }, signal) => {
      if (id === 'fails') throw new Error('boom')
      if (id === 'fatal') throw new UnrecoverableError('never')
      return id === 'huge' ? 'x'.repeat(70_000) : once(signal, 'abort').then(() => events.push('aborted'))
    },
    { extendMs: 10 },
  )
  await mail.addMany(['fails', 'fatal', 'huge', 'hangs'].map(id => ({ id, data: null })))
  await t.rejects(mail.result('fails'), { name: 'JobFailedError', message: 'boom' })
  await t.rejects(mail.result('fatal'), { name: 'JobFailedError', message: 'never' })
  await t.rejects(mail.result('huge'), /is done, but its result has more than 65536 bytes/)
  await t.rejects(mail.result('hangs', { timeoutMs: 1 }), { name: 'RequestTimeoutError' })
  await t.rejects(mail.result('unknown'), { name: 'JobNotFoundError' })
  await Promise.all([t.rejects(mail.result('hangs'), { name: 'CancelledError' }), mail.cancel('hangs')])
  await until(() => events.length === 7)
  t.equal(events.sort().join(), 'aborted,dead fails,dead fatal,error,failed fails,failed fails,failed fatal')
  t.equal(await mail.cancel('hangs'), false)
})

t.test('the queue outlasts its deletion and the loss of its connections', async t => {
  const { f, mail } = await rig(t)
  mail.on('error', () => undefined)
  await mail.add(0)
  await f.run('FLUSHALL')
  const jobs = await mail.addMany(Array.from({ length: 600 }, (_, data) => ({ data })))
  const results = Promise.all(jobs.map(({ id }) => mail.result(id)))
  await until(async () => String(await f.run('CLIENT LIST')).includes('cmd=xjobended'))
  await f.run('CLIENT KILL TYPE normal')
  await mail.work(job => job.data)
  t.strictSame(await results, [...jobs.keys()])
  await f.run('FLUSHALL')
  await until('the worker has set the queue up again', () => f.run('XJOBINFO mail'))
})

t.test('close() lets calls in flight finish, and ends waits', async t => {
  const { f, mail, close } = await rig(t)
  await mail.add(1, { id: 'a' })
  await Promise.all([t.rejects(mail.result('a'), /closed/), mail.add(2), close(mail)])
  t.equal(await f.run('XLEN mail'), 2)
  await t.rejects(mail.add(3), /closed/)
})

t.test('a failed addMany names the jobs that it has added', async t => {
  const { mail } = await rig(t, { maxBacklog: 1 })
  const error = await mail.addMany(['a', 'b'].map(id => ({ id, data: 1 }))).catch(thrown => thrown)
  t.strictSame([error.name, error.ids], ['AddManyError', ['a', undefined]])
})

t.test('mistakes are refused before anything is sent', async t => {
  const { f, mail } = await rig(t)
  t.throws(() => new JobQueue('q', { connection: {} } as never), /unknown option 'connection'/)
  await t.rejects(mail.add(1, { delay: 5 } as never), /unknown option 'delay'/)
  await t.rejects(mail.add(1, { id: 7 } as never), /must be a string/)
  await t.rejects(mail.add(1, { delayMs: NaN }), /delayMs/)
  await t.rejects(mail.add({ call() {} }), /data\.call cannot be stored/)
  await t.rejects(mail.addMany([{ data: 1 }, { data: 2, priority: 256 }]), /priority/)
  await t.rejects(
    mail.work(() => 1, { concurrency: 0 }),
    /concurrency/,
  )
  t.equal(await mail.get('x'.repeat(300)), undefined)
  t.equal(await f.run('DBSIZE'), 0)
})

t.test('deadJobs() lists the letters in former dead-letter streams too, newest first', async t => {
  const { f, open } = await rig(t)
  for (const [id, deadLetter] of [
    ['a', 'first'],
    ['b', 'second'],
    ['c', 'first'],
    ['d', 'third'],
  ]) {
    await open({ deadLetter }).add(id, { id })
    const [[, [[entry]]]] = (await f.run('XREADGROUP GROUP workers w STREAMS mail >')) as [string, string[][]][]
    await f.run(`XNACK mail workers FATAL IDS 1 ${entry}`)
    f.pass(10)
  }
  for (const deadLetter of ['third', null]) {
    const ids: string[] = []
    for await (const { id } of open({ deadLetter }).deadJobs()) ids.push(id)
    t.same(ids, ['d', 'c', 'b', 'a'])
  }
})
