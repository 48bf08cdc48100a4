// What the calls of a JobQueue accept and refuse, and what they report of records and dead letters.

import { Redis } from 'ioredis'
import t from 'tap'
import { JobQueue, schedule, setSchedule } from '../../src/delivery/index.js'
import { START_MS, TimerFixture } from '../../../test/server/delivery/timer-fixture.js'
import { until } from '../../../test/support/until.js'
import { network } from './job-queue-network.js'
import { OptionRig } from './queue-option-rig.js'

const usage = (message: RegExp) => ({ name: 'UsageError', message })

t.test('a bad argument gets an error that names it, and an impossible ID is unknown', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  const queue = r.open()
  for (const name of ['', 7]) t.throws(() => new JobQueue(name as never, { redis: r.address }), usage(/name/))
  for (const options of [{ group: 7 }, { keepMs: 999 }, { idleTtlMs: 5 }])
    t.throws(() => r.open(options as never), usage(new RegExp(Object.keys(options)[0])))
  const badIds = ['', 'é'.repeat(129), '\ud800']
  const others = [{ delayMs: '5' }, { delayMs: 10 ** 13 + 1 }, { tenant: 7 }, { orderKey: 7 }]
  for (const options of [...badIds.map(id => ({ id })), ...others])
    await t.rejects(queue.add(1, options as never), usage(new RegExp(Object.keys(options)[0])))
  for (const options of [null, 7]) await t.rejects(queue.add(1, options as never), usage(/expected an object/))
  await t.rejects(queue.addMany({} as never), usage(/expected an array/))
  await t.rejects(queue.result('a', { timeoutMs: -1 }), usage(/timeoutMs/))
  await t.rejects(queue.setSchedule('x'.repeat(241), { inMs: 1 }, 1), usage(/1 to 240 bytes/))
  t.equal(await r.f.run('DBSIZE'), 0)
  t.has(await queue.add(1, { id: 'é'.repeat(128), delayMs: 10 ** 13 }), { isNew: true })
  for (const id of badIds) {
    t.same([await queue.get(id), await queue.cancel(id), await queue.deleteDead(id)], [undefined, false, false])
    await t.rejects(queue.result(id), { name: 'JobNotFoundError' })
  }
  await queue.close()
  await t.rejects(queue.work(String), usage(/closed/))
})

t.test('a schedule whose time is no object, or whose name is no string, gets an error that says so', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  const [queue, redis] = [r.open(), new Redis(r.address)]
  t.teardown(() => redis.disconnect())
  const warnings = t.capture(process, 'emitWarning')
  for (const when of ['0 8 * * *', 5000, null, undefined] as never[]) {
    await t.rejects(queue.setSchedule('s', when, 1), usage(/an object with .* cron/))
    await t.rejects(setSchedule(redis, 'k', 's', when, { n: 1 }), usage(/an object with .* cron/))
    await t.rejects(schedule(redis, 'k', when, { n: 1 }), usage(/an object with either inMs or at/))
  }
  await t.rejects(queue.setSchedule(7 as never, { inMs: 1 }, 1), usage(/name of a schedule must be a string/))
  t.same([warnings(), await r.f.run('DBSIZE')], [[], 0])
})

t.test('a generated ID is a UUID of version 7, and a negative delay is none', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  const { id } = await r.open().add(1, { delayMs: -5 })
  t.match(id, /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[\da-f]{4}-[\da-f]{12}$/)
  t.equal(await r.take(), id)
})

t.test('get() has the times of a job, and fails where it may not read', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  const times = async () => {
    const { addedAt, dueAt, startedAt, endedAt } = (await r.queue.get('a'))!
    return [addedAt, dueAt, startedAt, endedAt].map(date => date && date.getTime() - START_MS)
  }
  await r.start({}, 'a', { delayMs: 4.5 })
  t.same(await times(), [0, 5, undefined, undefined])
  await r.take(7)
  r.f.pass(2)
  await r.finish('a')
  t.same(await times(), [0, undefined, 7, 9])
  await r.f.run('ACL SETUSER default -xjobget')
  await t.rejects(r.queue.get('a'), /NOPERM/)
  await t.rejects(r.queue.result('a'), /NOPERM/)
})

t.test('a wait for a result fails if the user may not follow the ends', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  await r.start({}, 'a')
  await r.f.run('ACL SETUSER default -xjobended')
  await t.rejects(r.queue.result('a'), /NOPERM/)
})

t.test("a queue neither lists nor deletes others' letters in a shared stream", async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  await r.start({}, 'a b')
  await r.take()
  await r.fail('a', 'FATAL')
  const [[a], [b]] = await r.f.client.xrange('q', '-', '+')
  const foreign = [
    `dead.stream q dead.group other dead.id ${a} job a dead.group workers`,
    'dead.stream gone dead.group workers dead.id 1-0 job a',
    `dead.stream left dead.group workers dead.id ${b} job b`,
    'dead.group workers job a',
  ]
  for (const fields of foreign) await r.f.run(`XADD q:dead * ${fields}`)
  const listed = []
  for await (const job of r.queue.deadJobs()) listed.push(job)
  t.same(listed, [{ id: 'a', data: 'a', error: 'fatal', endedAt: new Date(START_MS) }])
  t.same([await r.queue.deleteDead('a'), await r.f.run('XLEN q:dead')], [true, foreign.length])
  t.equal(await r.queue.retry('a'), false)
  t.has(await r.open({ deadLetter: null }).deadJobs().next(), { done: true })
})

t.test('a dead job is retried although its letter was written later', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  await r.start({}, 'a')
  await r.take()
  await r.f.run('SET q:dead blocked')
  await r.fail('a', 'FATAL')
  await r.f.run('DEL q:dead')
  r.f.pass(2000)
  t.same([await r.queue.retry('a'), await r.take()], [true, 'a'])
})

t.test('a job carries the active trace, unless it comes from a repeating schedule', async t => {
  const r = new OptionRig(t, await TimerFixture.start(t))
  const api = Symbol.for('opentelemetry.js.api.1')
  const before = Reflect.get(globalThis, api)
  t.teardown(() => void Reflect.set(globalThis, api, before))
  Reflect.set(globalThis, api, {
    context: { active: () => 'span', with: (_: unknown, work: () => unknown) => work() },
    propagation: { inject: (traceparent: string, carrier: object) => Object.assign(carrier, { traceparent }) },
  })
  await r.start({}, 'many')
  await r.queue.add(1)
  await r.queue.setSchedule('once', { inMs: 1 }, 2)
  await r.queue.setSchedule('often', { everyMs: 1000 }, 3)
  r.f.pass(1000)
  const lastFields = (await r.f.client.xrange('q', '-', '+')).map(([, words]) => words.slice(-2).join(' '))
  t.same(lastFields, ['traceparent span', 'traceparent span', 'traceparent span', 'data 3'])
})

t.test('on a full disk, only the retry of a dead job is refused', async t => {
  const { admin, open, hurried } = await network(t)
  const queue = open({ maxDeliver: 1 })
  const worker = await queue.work(() => Promise.reject(new Error('no')))
  await t.rejects(queue.result((await queue.add(1, { id: 'dead' })).id))
  await hurried(worker.stop())
  await queue.add(1, { id: 'waiting' })
  await admin.config('SET', 'max-disk-bytes', 1)
  await until(() => admin.set('probe', 1).then(() => false, Boolean))
  t.same([await queue.retry('waiting'), await queue.retry('unknown')], [false, false])
  await t.rejects(queue.retry('dead'), /^(MISCONF|OOM)/)
})
