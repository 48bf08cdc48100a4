// A job's outcome over real connections: late successes, timeouts, causes, rates, sizes and copied requests.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { add, addMany, ensureGroup, request } from '../../../src/sdk/delivery/index.js'
import { reasonOf } from '../../../src/sdk/delivery/errors.js'
import { StopSignal } from '../../../src/sdk/delivery/stop-signal.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'
import { ACK_WAIT_MS, manualJobs, queue, relay } from './queue.js'

const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const numbered = (count: number) => Array.from({ length: count }, (_, n) => ({ n }))

t.test('a handler counts as told to stop after any use of its signal', async t => {
  const isTold = (use: (signal: AbortSignal) => unknown) => {
    const stop = new StopSignal()
    use(stop.signal)
    stop.abort(new Error('stop'))
    return stop.hasTold
  }
  for (const use of [
    signal => signal.aborted,
    signal => signal.reason,
    signal => signal.throwIfAborted(),
    signal => (signal.onabort = () => undefined),
    signal => once(signal, 'abort'),
    signal => AbortSignal.any([signal]),
    signal => new Request('http://127.0.0.1/', { signal }),
    signal => sleep(1, 0, { signal }).catch(() => undefined),
    signal => EventTarget.prototype.addEventListener.call(signal, 'abort', () => undefined),
  ]) {
    t.equal(isTold(use), true, String(use))
  }
  t.equal(
    isTold(signal => t.type(signal, AbortSignal)),
    false,
  )
})

for (const extendMs of [10, Infinity]) {
  t.test(`with extendMs ${extendMs}, a late success counts however the handler is written`, async t => {
    const { f, redis, start, pending } = await queue(t, 'MAXDELIVER 5')
    const finishes: (() => void)[] = []
    const work = (_entry, _signal) => new Promise<void>(finish => finishes.push(finish))
    await start({ handler: ((...args) => work(...args)).bind(null), extendMs })
    await add(redis, 'q', { n: 1 })
    await until('it runs', () => finishes.length === 1)
    f.pass(ACK_WAIT_MS)
    await until('it runs again', () => finishes.length === 2)
    finishes[0]()
    t.ok(await until('it is done', async () => (await pending()).length === 0))
  })
}

t.test('a worker that extends nothing does not abort a late job', async t => {
  const { f, redis, start } = await queue(t, 'MAXDELIVER 5')
  const { runs, handler } = manualJobs()
  await start({ handler, extendMs: Infinity })
  const result = request(redis, 'q', 'g', { n: 1 })
  await until('it runs', () => runs.length === 1)
  f.pass(ACK_WAIT_MS)
  await until('it runs again', () => runs.length === 2)
  runs[0].finish('late')
  t.strictSame([await result, runs[0].signal.aborted], ['late', false])
})

t.test("timeoutMs includes the computation before the handler's first await", async t => {
  const { redis, start } = await queue(t, 'MAXDELIVER 1')
  await start({ timeoutMs: 300, handler: async () => (block(300), await Promise.resolve(), sleep(250, 'done')) })
  await t.rejects(request(redis, 'q', 'g', { n: 1 }), /did not finish within 300 ms/)
})

t.test("a dead letter has the error's causes, and the caller gets the error's own message", async t => {
  const { redis, start, letters } = await queue(t, 'MAXDELIVER 1')
  const cause = new AggregateError([new Error('refused ::1'), new Error('refused 127.0.0.1', { cause: 'no route' })])
  await start({ handler: () => Promise.reject(new TypeError('fetch failed', { cause })) })
  t.equal(await request(redis, 'q', 'g', { n: 1 }).catch(({ message }) => message), 'fetch failed')
  t.equal((await letters())[0]['dead.error'], 'fetch failed: refused ::1: refused 127.0.0.1: no route')
  const long = new Error('é'.repeat(5000))
  long.cause = new Error('the root', { cause: long })
  t.match(reasonOf(long), /^é{255}: the root$/)
})

t.test('no copy of a request answers for it', async t => {
  const { redis, start, pending } = await queue(t)
  await start({
    async handler({ fields, rawFields }) {
      if (fields.step !== 'parent') return 'child'
      t.strictSame([{ ...fields }, fields['reply.group']], [{ step: 'parent' }, 'g'])
      await add(redis, 'q', { ...fields, step: 'copy' })
      await redis.xadd('q', '*', ...rawFields, 'step', 'raw copy')
      await until('the raw copy has answered', () => redis.exists(fields['reply.key'].slice('app:'.length)))
      await until('the children have ended', async () => (await pending()).length === 1)
      return 'parent'
    },
  })
  t.equal(await request(redis, 'q', 'g', { step: 'parent' }), 'parent')
})

t.test('a request that fails for lack of its group leaves no job', async t => {
  const { redis } = await queue(t)
  await t.rejects(request(redis, 'early', 'g', { n: 1 }), { name: 'JobFailedError', message: /^NOGROUP/ })
  await ensureGroup(redis, 'early', 'g')
  t.equal(await redis.xreadgroup('GROUP', 'g', 'c', 'STREAMS', 'early', '>'), null)
})

t.test('a result outlasts a lack of memory', async t => {
  const { f, redis, start } = await queue(t)
  const worker = await start({ handler: () => f.run('CONFIG SET maxmemory 1').then(() => 'paid') })
  const refused = new Promise<Error>(resolve => worker.on('error', resolve))
  const result = request(redis, 'q', 'g', { n: 1 })
  t.match((await refused).message, /^OOM/)
  await f.run('CONFIG SET maxmemory 0')
  t.equal(await result, 'paid')
})

t.test('a stop acknowledges a success whose result finds no space', SLOW, async t => {
  const { f, redis, start, pending } = await queue(t)
  const worker = await start({ handler: () => f.run('CONFIG SET maxmemory 1') })
  const refused = new Promise(resolve => worker.on('error', resolve))
  const failed = t.rejects(request(redis, 'q', 'g', { n: 1 }), /without a result/)
  await refused
  await worker.stop({ graceMs: 5000 })
  t.strictSame(await pending(), [])
  await failed
})

t.test('a success outlasts a missing permission', async t => {
  const { f, redis, start, pending } = await queue(t)
  let runs = 0
  const worker = await start({ handler: () => (runs++, f.run('ACL SETUSER default -xack')) })
  const refused = new Promise<Error>(resolve => worker.on('error', resolve))
  await add(redis, 'q', { n: 1 })
  t.match((await refused).message, /^NOPERM/)
  f.pass(ACK_WAIT_MS - 1)
  await until('it is extended', async () => (await pending())[0][2] === 0)
  await f.run('ACL SETUSER default +xack')
  await until('it is acknowledged', async () => (await pending()).length === 0)
  t.equal(runs, 1)
})

for (const limit of ['RATE 4 3600000', 'FAIRBY user RATEPER 4 3600000', 'a server without UNSTARTED']) {
  t.test(`jobs that go back unstarted cost nothing under ${limit}`, async t => {
    const isEarlier = limit.startsWith('a server')
    const { f, redis, start, calls } = await queue(t, isEarlier ? undefined : limit)
    const link = await relay(t, f.server.tcpPort)
    if (isEarlier) link.edit = text => text.replaceAll('UNSTARTED', 'UNSTARTE?')
    await addMany(
      redis,
      'q',
      numbered(4).map(job => ({ ...job, user: 'ann' })),
    )
    const attempts: number[] = []
    await start({ redis: link.options, handler: ({ attempt }) => attempts.push(attempt) === 1 && block(1100) })
    await until('all have run', () => attempts.length === 4)
    t.strictSame([attempts, (await calls('xnack')) > 0], [[1, 1, 1, 1], true])
  })
}

for (const source of [{ key: 'q' }, { key: undefined, prefix: 'q' }]) {
  t.test(
    `${JSON.stringify(source)}: the prefetch is bounded in bytes when large jobs follow small ones`,
    SLOW,
    async t => {
      const { redis, start, pending } = await queue(t)
      await addMany(redis, 'q', [...numbered(3000), ...Array(48).fill({ large: Buffer.alloc(1 << 20) })])
      const { runs, handler } = manualJobs()
      await start({ ...source, concurrency: 1, handler: (entry, signal) => !entry.fields.n && handler(entry, signal) })
      await until(
        'the others have gone back',
        async () => runs.length === 1 && (await pending()).filter(([, owner]) => owner).length === 1,
      )
      const fetchedMiB = (await pending()).length
      t.ok(fetchedMiB <= 25, `${fetchedMiB} MiB`)
    },
  )
}
