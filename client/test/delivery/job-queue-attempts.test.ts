// What the worker of a JobQueue tells a handler, and how it reports failures and takes last attempts.

import t from 'tap'
import { stackOf } from '../../src/delivery/error-texts.js'
import { retryRequestOf } from '../../src/delivery/errors.js'
import { RetryLaterError } from '../../src/delivery/index.js'
import { until } from '../../../test/support/until.js'
import { manualHandler, network } from './job-queue-network.js'

const QUICK = { backoff: { minMs: 1, maxMs: 1 } }
const numbered = (length: number) => Array.from({ length }, (_, data) => ({ id: `${data}`, data }))

t.test("a job keeps its last five failures, and its handler sees the job's name and age", async t => {
  const queue = (await network(t)).open(QUICK)
  const seen = new Set<string>()
  await queue.work(function deliverMail({ attempt, name, addedAt }) {
    seen.add(`${name} ${addedAt.getTime()}`)
    throw new Error(`try ${attempt}`, { cause: new TypeError('no route') })
  })
  await queue.add(1, { id: 'a', name: 'mail', maxDeliver: 6, delayMs: 20 })
  await t.rejects(queue.result('a'), /try 6/)
  const { failures, addedAt, endedAt } = (await queue.get('a', { details: true }))!
  t.same([...seen], [`mail ${addedAt.getTime()}`])
  t.same(
    failures.map(({ attempt, message }) => [attempt, message]),
    [2, 3, 4, 5, 6].map(n => [n, `try ${n}: no route`]),
  )
  t.match(failures[0].stack, /^Error: try 2\n +at deliverMail .*\nCaused by: TypeError: no route\n +at deliverMail/s)
  t.same(failures[4].at, endedAt)
})

t.test('a stack has room for frames and causes, whatever was thrown', async t => {
  const huge = stackOf(
    new Error('é'.repeat(9000), { cause: new AggregateError([{ stack: '€'.repeat(9000) }, 'last']) }),
  )
  t.match(huge, /^Error: é+…\n +at .*Caused by: AggregateError.*Caused by: €+\nCaused by: last$/s)
  t.ok(Buffer.byteLength(huge) <= 4096)
  const cyclic = new Error('cyclic')
  t.equal(stackOf(Object.assign(cyclic, { cause: cyclic })), cyclic.stack)
  t.equal(stackOf(Object.defineProperty(new Error(), 'stack', { get: () => JSON.parse('') })), '')
})

t.test('a RetryLaterError uses no attempt and is no failure', async t => {
  const queue = (await network(t)).open({ maxDeliver: 1 })
  const [attempts, events]: unknown[][] = [[], []]
  for (const event of ['failed', 'dead', 'lost', 'error'] as const) queue.on(event, () => events.push(event))
  const errors = [new RetryLaterError(-5), structuredClone(new RetryLaterError(0.5)), new RetryLaterError(1e9)]
  await queue.work(({ attempt }) => Promise.reject(errors[attempts.push(attempt) - 1]))
  await queue.add(1, { id: 'a' })
  await until(async () => Number((await queue.get('a'))!.dueAt) > Date.now() + 9e8)
  const { state, error, failures } = (await queue.get('a', { details: true }))!
  t.same([state, error, failures, attempts, events], ['waiting', undefined, [], [1, 1, 1], []])
  t.equal(retryRequestOf(new Error('wrapped', { cause: errors[2] })), undefined)
  for (const ms of [undefined, NaN, Infinity, '5'])
    t.throws(() => new RetryLaterError(ms as never), { name: 'UsageError' })
})

t.test('a RetryLaterError that uses an attempt is a failure with its own delay', async t => {
  const queue = (await network(t)).open({ maxDeliver: 3, backoff: { minMs: 1e7, maxMs: 1e7 } })
  const events: string[] = []
  for (const event of ['failed', 'dead'] as const) queue.on(event, ({ job }) => events.push(`${event} ${job.attempt}`))
  const failure = (ms: number) => new RetryLaterError(ms, { usesAttempt: true, cause: new Error('HTTP 429') })
  const errors = [structuredClone(failure(1)), failure(1e9), failure(1)]
  await queue.work(({ attempt }) => Promise.reject(errors[attempt - 1]))
  await queue.add(1, { id: 'a' })
  await until(async () => Number((await queue.get('a'))!.dueAt) > Date.now() + 9e8)
  t.has(await queue.counts({ retrying: true }), { waiting: 1, retrying: 1 })
  t.equal(await queue.promote('a'), true)
  await t.rejects(queue.result('a'), { name: 'JobFailedError', message: 'retry in 1 ms: HTTP 429' })
  const { failures } = (await queue.get('a', { details: true }))!
  t.equal(failures.filter(({ stack }) => stack.includes('Caused by: Error: HTTP 429')).length, 3)
  await until(() => events.length === 4)
  t.same(events.sort(), ['dead 3', 'failed 1', 'failed 2', 'failed 3'])
  t.throws(() => new RetryLaterError(1, { usesAttempt: 1 as never }), { name: 'UsageError' })
})

t.test('delayed jobs are promoted by their ID or by a filter', async t => {
  const queue = (await network(t)).open()
  await queue.addMany(numbered(4).map(job => ({ ...job, delayMs: 1e7, name: job.data < 3 ? 'mail' : 'sms' })))
  t.same([await queue.promote('0'), await queue.promote('0'), await queue.promote('none')], [true, false, false])
  t.equal(await queue.promoteMany({ state: 'scheduled', name: 'mail' }), 2)
  const counts = { scheduled: 1, waiting: 3, running: 0, done: 0, dead: 0, cancelled: 0, isPaused: false }
  t.same([await queue.counts(), await queue.counts({ retrying: true })], [counts, { ...counts, retrying: 0 }])
  await t.rejects(queue.promoteMany({ state: 'dead' }), { name: 'UsageError' })
})

t.test('one worker announces each job that has died with its worker, also after a lost reply', async t => {
  const { admin, proxy, proxied, open } = await network(t)
  const queues = [open({ redis: proxied }), open({ maxDeliver: 1 }), open()]
  const events: string[] = []
  const crashWith = async (id: string): Promise<void> => {
    await admin.xgroup('CREATECONSUMER', 'q', 'workers', 'gone')
    await admin.call('XCFGSET', 'q', 'GROUP', 'workers', 'ACKWAIT', 100)
    await admin
      .multi()
      .call('XJOBADD', 'q', 0, 'job', id, 'data', 7)
      .xreadgroup('GROUP', 'workers', 'gone', 'STREAMS', 'q', '>')
      .exec()
    await t.rejects(queues[1].result(id), /timeout/)
    await admin.call('XCFGSET', 'q', 'GROUP', 'workers', 'ACKWAIT', 30_000)
  }
  for (const queue of queues) {
    queue.on('abandoned', ({ job }) => events.push(`${job.id} ${job.data} ${job.state}`))
    queue.on('dead', ({ job }) => events.push(`${job.id} failed`))
  }
  const fail = () => Promise.reject(new Error('timeout'))
  await queues[1].counts()
  await crashWith('early')
  await Promise.all([proxy.lose('reply', 'XJOBABANDONED').then(reset => reset()), queues[0].work(fail)])
  await until(() => events.length === 1)
  await crashWith('late')
  await Promise.all(queues.slice(1).map(queue => queue.work(fail)))
  await queues[1].add(1, { id: 'own' })
  await until(() => events.length === 3)
  t.same(((await admin.call('XJOBABANDONED', 'q', 'further', 0)) as unknown[])[2], [])
  t.same(events.sort(), ['early 7 dead', 'late 7 dead', 'own failed'])
})

t.test('equal failures share a command, and a removed job among them has no event', async t => {
  const { admin, open, hurried } = await network(t)
  const [queue, { runs, handler, started }] = [open({ maxDeliver: 1 }), manualHandler()]
  const events: string[] = []
  for (const event of ['completed', 'dead', 'lost'] as const)
    queue.on(event, ({ job }) => events.push(`${job.id} ${event}`))
  await queue.addMany(numbered(6))
  await queue.work(handler, { extendMs: Infinity })
  await started(6)
  await Promise.all([queue.remove('1'), queue.remove('5')])
  const [same, other] = [new Error('down'), new Error('down')]
  for (const [i, error] of [same, same, same, other].entries()) runs[i].fail(error)
  for (const run of runs.slice(4)) run.finish()
  await hurried(queue.close())
  t.same(events.sort(), ['0 dead', '2 dead', '3 dead', '4 completed'])
  t.match(await admin.info('commandstats'), /xnack:calls=2,/)
  t.has(await open().get('3', { details: true }), { failures: [{ stack: other.stack }] })
})

t.test('a value that comes after the timeout is not reported as a lost result', async t => {
  const [queue, { runs, handler }] = [(await network(t)).open({ maxDeliver: 1 }), manualHandler()]
  const errors: Error[] = []
  queue.on('error', error => error.name === 'UsageError' && errors.push(error))
  await queue.work(handler, { timeoutMs: 1 })
  await t.rejects(queue.result((await queue.add(1, { id: 'a' })).id), { name: 'JobFailedError' })
  runs[0].finish(() => 'unstorable')
  t.same([(await queue.get('a'))!.state, errors], ['dead', []])
})

t.test('a read takes last attempts up to the free slots', async t => {
  const { admin, open } = await network(t)
  const [queue, { runs, handler, started }] = [open({ maxDeliver: 1 }), manualHandler()]
  await queue.addMany(numbered(120))
  await queue.work(handler, { concurrency: 100 })
  await started(100)
  t.has([runs.length, await queue.counts()], [100, { running: 100, waiting: 20 }])
  t.ok(Number(/xreadgroup:calls=(\d+)/.exec(await admin.info('commandstats'))![1]) < 100)
})

t.test('a handler that stops its worker keeps the other last attempts of its read from starting', async t => {
  const { open, hurried } = await network(t)
  const queue = open({ maxDeliver: 1 })
  await queue.addMany(numbered(9))
  const [closing] = await new Promise<Promise<void>[]>(resolve =>
    queue.work(({ id }) => id === '2' && resolve([queue.close()])),
  )
  await hurried(closing)
  t.has(await open().counts(), { done: 3, waiting: 6 })
})

t.test("encoding: 'json' applies to results and progress", async t => {
  const queue = (await network(t)).open({ encoding: 'json' })
  const date = new Date(0)
  await queue.work(job => (job.progress(date), date))
  t.equal(await queue.result((await queue.add(1, { id: 'a' })).id), date.toJSON())
  t.has(await queue.get('a'), { progress: date.toJSON() })
})
