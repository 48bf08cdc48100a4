// How a worker shares round trips: batched acknowledgements, prefetch and its limits, and batch handlers.

import t from 'tap'
import { add, addMany, cancel } from '../../src/delivery/index.js'
import type { Entry } from '../../src/delivery/index.js'
import { Pace } from '../../src/delivery/pace.js'
import { until } from '../../../test/support/until.js'
import { manualJobs, queue, relay } from './queue.js'

const numbered = (count: number) => Array.from({ length: count }, (_, n) => ({ n }))

for (const source of [{ key: 'q' }, { key: undefined, prefix: 'q' }]) {
  t.test(`${JSON.stringify(source)}: quick jobs share reads and acknowledgements, and keep their order`, async t => {
    const { redis, start, pending, calls } = await queue(t)
    const ids = await addMany(redis, 'q', numbered(2000))
    const seen: string[] = []
    await start({ ...source, concurrency: 1, handler: async ({ id }) => seen.push(id) })
    await until('all are acknowledged', async () => seen.length === ids.length && (await pending()).length === 0)
    t.same(seen, ids)
    t.ok((await calls('xack')) + (await calls('xreadgroup')) + (await calls('xreadprefix')) < ids.length / 2)
  })
}

t.test('what waits behind a slow job goes back, costs no attempt and comes in order', async t => {
  const { redis, start, pending } = await queue(t)
  const ids = await addMany(redis, 'q', numbered(400))
  const [slow, seen] = [manualJobs(), [] as string[]]
  await start({
    concurrency: 1,
    handler: (entry, signal) => seen.push(`${entry.id} ${entry.attempt}`) === 200 && slow.handler(entry, signal),
  })
  const owned = async () => (await pending()).filter(([, owner]) => owner).map(([id]) => id)
  await until('the worker has only the slow job', async () => String(await owned()) === ids[199])
  slow.runs[0].finish()
  await until('all have run', () => seen.length === ids.length)
  t.same(
    seen,
    ids.map(id => `${id} 1`),
  )
})

t.test('with prefetch 0, a read asks only for free handlers', async t => {
  const { redis, start, calls } = await queue(t)
  await addMany(redis, 'q', numbered(100))
  let done = 0
  await start({ concurrency: 2, prefetch: 0, handler: () => done++ })
  await until('all have run', () => done === 100)
  t.ok((await calls('xreadgroup')) >= 50)
})

t.test('handlers that never wait let the event loop turn, and the acknowledgements out', async t => {
  const { f, redis, start } = await queue(t)
  const link = await relay(t, f.server.tcpPort)
  const ids = await addMany(redis, 'q', numbered(16))
  let [done, doneAtFirstAck] = [0, 0]
  link.edit = text => ((doneAtFirstAck ||= text.includes('XACK') ? done : 0), text)
  await start({
    redis: link.options,
    async handler() {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
      done++
    },
  })
  await until('all have run', () => done === ids.length && doneAtFirstAck > 0)
  t.ok(doneAtFirstAck < ids.length)
})

t.test('the prefetch is 10 ms of work, and none for slow jobs', async t => {
  const aheadAfter = (pace: Pace, concurrency: number, jobMs: number, fromMs = 0): number => {
    for (let round = 0; round < 5000; round++) {
      // The gaps between rounds are waits for the server.
      const startMs = fromMs + round * (jobMs + 7)
      for (let i = 0; i < concurrency; i++) pace.started(startMs)
      for (let i = 0; i < concurrency; i++) pace.finished(1, startMs, startMs + jobMs)
    }
    return pace.ahead
  }
  t.equal(aheadAfter(new Pace(1000), 1, 0.125), 80)
  t.equal(aheadAfter(new Pace(1000), 1, 2), 5)
  t.equal(aheadAfter(new Pace(1000), 1, 0), 1000)
  t.equal(aheadAfter(new Pace(0), 1, 0), 0)
  const pace = new Pace(1000)
  aheadAfter(pace, 1, 0)
  t.equal(aheadAfter(pace, 64, 10, 1e6), 0)
})

t.test('a batch handler gets full batches at once and the rest later, and can fail single entries', async t => {
  const { redis, startBatches, pending, letters } = await queue(t)
  await addMany(redis, 'q', numbered(10))
  const batches: string[] = []
  const handler = async (entries: Entry[]) => {
    batches.push(entries.map(({ fields }) => fields.n).join(''))
    await entries.find(({ fields }) => fields.n === '9')?.nack({ mode: 'fatal', reason: 'nine' })
    return entries.map(({ fields }) => fields.n === '8' && new Error('eight'))
  }
  await startBatches({ handler, batch: { size: 4, waitMs: 20 } })
  await until('two are dead', async () => (await letters()).length === 2 && (await pending()).length === 0)
  t.same(batches, ['0123', '4567', '89', '8'])
  t.same(
    (await letters()).map(letter => letter['dead.error']),
    ['nine', 'eight'],
  )
})

t.test('entries that wait for their batch are extended, can be cancelled, and go back at a stop', async t => {
  const { f, redis, startBatches, pending } = await queue(t)
  const batches: string[] = []
  const handler = (entries: Entry[]) => batches.push(entries.map(({ fields }) => fields.n).join(''))
  const worker = await startBatches({ handler, batch: { size: 3, waitMs: 3_600_000 }, extendMs: 10 })
  const [first] = await addMany(redis, 'q', numbered(2))
  await until('both wait', async () => (await pending()).length === 2)
  await cancel(redis, 'q', 'g', first)
  for (let i = 0; i < 2; i++) {
    f.pass(1000)
    await until('the other is extended', async () => (await pending())[1][2] === 0)
  }
  await add(redis, 'q', { n: 2 })
  const last = await add(redis, 'q', { n: 3 })
  await until('only the last waits', async () => String((await pending()).map(([id]) => id)) === last)
  await worker.stop()
  t.same([batches, (await pending()).map(([id, , , deliveries]) => [id, deliveries])], [['12'], [[last, 0]]])
})
