// A job's outcome over real connections: late successes, timeouts, causes, rates and sizes.

import { addAbortListener, once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { aborted } from 'node:util'
import t from 'tap'
import { add, addMany } from '../../src/delivery/index.js'
import { reasonOf } from '../../src/delivery/error-texts.js'
import { StopSignal } from '../../src/delivery/stop-signal.js'
import { SLOW } from '../../../test/support/slow.js'
import { until } from '../../../test/support/until.js'
import { ACK_WAIT_MS, manualJobs, queue } from './queue.js'

const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
const numbered = (count: number) => Array.from({ length: count }, (_, n) => ({ n }))

for (const when of ['before', 'after']) {
  t.test(`a handler counts as told to stop by any use of its signal ${when} the abort, and only by that`, async t => {
    const isTold = (use: (signal: AbortSignal) => unknown) => {
      const stop = new StopSignal()
      if (when === 'after') stop.abort(new Error('stop'))
      // A use may throw or reject with the reason.
      Promise.try(use, stop.signal).catch(() => undefined)
      stop.abort(new Error('stop'))
      return stop.hasTold
    }
    for (const use of [
      signal => signal.aborted,
      signal => signal.reason,
      signal => signal.throwIfAborted(),
      signal => (signal.onabort = () => undefined),
      signal => once(signal, 'abort'),
      signal => addAbortListener(signal, () => undefined),
      signal => aborted(signal, t),
      signal => AbortSignal.any([signal]),
      signal => AbortSignal.any([new AbortController().signal, signal]),
      signal => new Request('http://127.0.0.1/', { signal }),
      signal => sleep(1, 0, { signal }),
      signal => readFile(process.execPath + '.absent', { signal }),
      signal => new ReadableStream().pipeTo(new WritableStream(), { signal }),
      signal => new EventTarget().addEventListener('other', () => undefined, { signal }),
      signal => EventTarget.prototype.addEventListener.call(signal, 'abort', () => undefined),
    ]) {
      t.equal(isTold(use), true, String(use))
    }
    t.same([isTold(() => undefined), isTold(signal => t.ok(signal instanceof AbortSignal))], [false, false])
  })
}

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
  const { f, redis, start, pending } = await queue(t, 'MAXDELIVER 5')
  const { runs, handler } = manualJobs()
  await start({ handler, extendMs: Infinity })
  await add(redis, 'q', { n: 1 })
  await until('it runs', () => runs.length === 1)
  f.pass(ACK_WAIT_MS)
  await until('it runs again', () => runs.length === 2)
  runs[0].finish()
  await until('it is done', async () => (await pending()).length === 0)
  t.equal(runs[0].signal.aborted, false)
})

t.test("timeoutMs includes the computation before the handler's first await", async t => {
  const { redis, start, letters } = await queue(t, 'MAXDELIVER 1')
  await start({ timeoutMs: 300, handler: async () => (block(300), await Promise.resolve(), sleep(250, 'done')) })
  await add(redis, 'q', { n: 1 })
  t.match((await until(async () => (await letters())[0]))['dead.error'], /did not finish within 300 ms/)
})

t.test("a dead letter has the error's causes", async t => {
  const { redis, start, letters } = await queue(t, 'MAXDELIVER 1')
  const cause = new AggregateError([new Error('refused ::1'), new Error('refused 127.0.0.1', { cause: 'no route' })])
  await start({ handler: () => Promise.reject(new TypeError('fetch failed', { cause })) })
  await add(redis, 'q', { n: 1 })
  await until('it is dead', async () => (await letters()).length === 1)
  t.equal((await letters())[0]['dead.error'], 'fetch failed: refused ::1: refused 127.0.0.1: no route')
  const long = new Error('é'.repeat(5000))
  long.cause = new Error('the root', { cause: long })
  t.match(reasonOf(long), /^é{255}: the root$/)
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

for (const limit of ['RATE 4 3600000', 'FAIRBY user RATEPER 4 3600000']) {
  t.test(`jobs that go back unstarted cost nothing under ${limit}`, async t => {
    const { redis, start, calls } = await queue(t, limit)
    await addMany(
      redis,
      'q',
      numbered(4).map(job => ({ ...job, user: 'ann' })),
    )
    const attempts: number[] = []
    await start({ handler: ({ attempt }) => attempts.push(attempt) === 1 && block(1100) })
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
