// A worker through redeliveries, crashes, a server that is away, and missing rights.

import { Redis as Redis5 } from 'ioredis5'
import t from 'tap'
import { add, addMany } from '../../src/delivery/index.js'
import type { Entry } from '../../src/delivery/index.js'
import { SLOW } from '../../../test/support/slow.js'
import { until } from '../../../test/support/until.js'
import { within } from '../../../test/support/within.js'
import { ACK_WAIT_MS, manualJobs, queue, relay } from './queue.js'

t.test('a handler knows its attempt, and its error is in the letter', async t => {
  const { redis, start, letters } = await queue(t)
  const [attempts, dead]: unknown[][] = [[], []]
  const worker = await start({
    handler({ attempt, isLastAttempt }) {
      attempts.push([attempt, isLastAttempt])
      throw new Error(`HTTP 50${attempt} ${'é'.repeat(5000)}`)
    },
  })
  worker.on('dead', ({ entry, error }) => dead.push([{ ...entry }.fields, error.message.slice(0, 8)]))
  await add(redis, 'q', { n: 1 })
  await until('it is dead', () => dead.length > 0)
  t.same(attempts.join(' '), '1,false 2,true')
  t.same(dead, [[{ n: '1' }, 'HTTP 502']])
  t.match((await letters())[0]['dead.error'], /^HTTP 502 é{507}$/)
})

for (const how of ['SILENT', 'FAIL', 'timeout']) {
  t.test(`a redelivery to the same worker after ${how} aborts the first run, whose answer is ignored`, async t => {
    const { f, redis, start, pending } = await queue(t, 'MAXDELIVER 5 MAXPENDING 1')
    const [{ runs, handler }, lost] = [manualJobs(), [] as Entry[]]
    const worker = await start({ handler, extendMs: 3_600_000 })
    worker.on('lost', ({ entry }) => lost.push(entry))
    const id = await add(redis, 'q', { n: 1 })
    await until('it runs', () => runs.length === 1)
    if (how === 'timeout') f.pass(ACK_WAIT_MS)
    else await f.run(`XNACK app:q g ${how} IDS 1 ${id}`)
    await until('it runs again', () => runs.length === 2)
    t.same([runs[0].signal.aborted, runs[1].signal.aborted, lost.length], [true, false, 1])
    await runs[0].entry.nack()
    t.same([await runs[0].entry.extend(), await runs[1].entry.extend()], [false, true])
    t.match(await pending(), [[id, worker.consumer, 0, how === 'SILENT' ? 1 : 2]])
  })
}

for (const extendMs of [Infinity, 3_600_000]) {
  for (const first of [0, 1]) {
    t.test(`a key's next entry meets only aborted runs: extendMs ${extendMs}, run ${first} ends first`, async t => {
      const { f, redis, start } = await queue(t, 'MAXDELIVER 5 ORDERBY key')
      const runs: { signal: AbortSignal; finish: () => void }[] = []
      const handler = (_: Entry, signal: AbortSignal) => new Promise<void>(finish => runs.push({ signal, finish }))
      await start({ key: undefined, prefix: 'q', handler, extendMs })
      const [id] = await addMany(redis, 'q', [{ key: 'k' }, { key: 'k' }])
      await until('it runs', () => runs.length === 1)
      await f.run(`XNACK app:q g FAIL IDS 1 ${id}`)
      await until('it runs again', () => runs.length === 2)
      runs[first].finish()
      await until('the next entry runs', () => runs.length === 3)
      t.equal(runs[1 - first].signal.aborted, true)
    })
  }
}

t.test('a worker that extends nothing still ends a late job by its acknowledgement', async t => {
  const { f, redis, start, pending } = await queue(t, 'MAXDELIVER 5')
  const finishes: (() => void)[] = []
  await start({ handler: () => new Promise<void>(finish => finishes.push(finish)), extendMs: Infinity })
  await add(redis, 'q', { n: 1 })
  await until('it runs', () => finishes.length === 1)
  f.pass(ACK_WAIT_MS)
  await until('it runs again', () => finishes.length === 2)
  finishes[0]()
  t.ok(await until('it is done', async () => (await pending()).length === 0))
})

for (const source of [{ key: 'q' }, { key: undefined, prefix: 'q' }]) {
  t.test(`${JSON.stringify(source)}: after a crash, each last attempt is all that its worker has`, async t => {
    const { f, redis, start, pending } = await queue(t)
    const ids = await addMany(redis, 'q', [{ n: 'a' }, { n: 'b' }, { n: 'c' }])
    await f.run('XREADGROUP GROUP g crashed STREAMS app:q >')
    f.pass(ACK_WAIT_MS - 1)
    const { runs, handler, names } = manualJobs()
    const worker = await start({ ...source, handler })
    const owned = async () => (await pending()).filter(([, owner]) => owner === worker.consumer).map(([id]) => id)
    const busy = await add(redis, 'q', { n: 'busy' })
    await until('the worker is busy', () => runs.length === 1)
    f.pass(1)
    await until('a last attempt went back', async () => (await f.config('app:q GROUP g')).nacked !== 0)
    await add(redis, 'q', { n: 'new' })
    t.same([names(), await owned()], [['busy'], [busy]])
    for (const [i, id] of ids.entries()) {
      runs[i].finish()
      await until('the next runs', () => runs.length > i + 1)
      t.same([runs.length, runs[i + 1].entry.isLastAttempt, await owned()], [i + 2, true, [id]])
    }
    runs[3].finish()
    await until('the new job runs', () => runs.length === 5)
    t.same(names(), ['busy', 'a', 'b', 'c', 'new'])
  })
}

t.test('a worker that waits to run a last attempt alone goes on once another has taken it', async t => {
  const { f, redis, start } = await queue(t)
  await add(redis, 'q', { n: 'suspect' })
  await f.run('XREADGROUP GROUP g crashed STREAMS app:q >')
  f.pass(ACK_WAIT_MS - 1)
  const { runs, handler, names } = manualJobs()
  await start({ handler })
  await add(redis, 'q', { n: 'busy' })
  await until('the worker is busy', () => runs.length === 1)
  f.pass(1)
  await until('the other has it', async () => {
    const hasGoneBack = (await f.config('app:q GROUP g')).nacked !== 0
    return hasGoneBack && f.run('XREADGROUP GROUP g other STREAMS app:q >')
  })
  await add(redis, 'q', { n: 'new' })
  await until('the new job runs', () => runs.length === 2)
  t.same(names(), ['busy', 'new'])
})

t.test('no last attempt waits in the worker, and each is acknowledged before the next starts', async t => {
  const { redis, start, pending } = await queue(t, 'MAXDELIVER 1')
  const ids = await addMany(
    redis,
    'q',
    [...'abcdefgh'].map(n => ({ n })),
  )
  const held: string[] = []
  await start({ concurrency: 1, handler: async () => held.push(String((await pending()).map(([id]) => id))) })
  await until('all have run', () => held.length === ids.length)
  t.same(held, ids)
})

t.test('while the server hangs, handlers are aborted after ACKWAIT and a stop ends', SLOW, async t => {
  const { f, redis, start } = await queue(t)
  await f.run('XCFGSET app:q GROUP g ACKWAIT 300')
  const link = await relay(t, f.server.tcpPort)
  const [cutOff, stopped] = [manualJobs(), manualJobs()]
  const startOne = async ({ runs, handler }: typeof cutOff, extendMs?: number) => {
    const worker = await start({ redis: link.options, handler, extendMs, concurrency: 1 })
    worker.on('error', () => undefined)
    await add(redis, 'q', { n: 1 })
    await until('it runs', () => runs.length === 1)
    return worker
  }
  await startOne(cutOff)
  const worker = await startOne(stopped, Infinity)
  link.edit = () => ''
  await within('the stop', worker.stop({ graceMs: 0 }), 25_000)
  await until('the other is aborted', () => cutOff.runs[0].signal.aborted)
  t.match([cutOff.runs[0].signal.reason.message, stopped.runs[0].signal.reason.message], [/timed out/, /has stopped/])
  link.edit = () => 'QUIT\r\n'
  await f.run('CLIENT KILL TYPE normal')
})

t.test('a pause of the server that outlasts ACKWAIT costs no attempt', async t => {
  const { f, redis, start, pending, letters } = await queue(t, 'MAXDELIVER 1')
  await f.run('XCFGSET app:q GROUP g ACKWAIT 300')
  await f.run('XCFGSET app:q GROUP other ACKWAIT 300')
  const [{ runs, handler }, finishes] = [manualJobs(), [] as (() => void)[]]
  const withoutSignal = () => new Promise<void>(finish => finishes.push(finish))
  const lost = new Set<number>()
  const workers = [await start({ handler }), await start({ group: 'other', handler: withoutSignal })]
  workers.forEach((worker, i) => worker.on('lost', () => lost.add(i)))
  await add(redis, 'q', { n: 1 })
  await until('both run', () => runs.length === 1 && finishes.length === 1)
  await f.run('CLIENT PAUSE 600000 WRITE')
  await until('both have given up', () => lost.size === 2)
  finishes[0]()
  await f.run('CLIENT UNPAUSE')
  await until('the aborted job runs again', () => runs.length === 2)
  runs[1].finish()
  await until('the finished job is acknowledged', async () => (await f.client.xpending('app:q', 'other'))[0] === 0)
  await until('the other job is too', async () => (await pending()).length === 0)
  t.same([runs[1].entry.attempt, finishes.length, await letters()], [1, 1, []])
})

t.test('an error without a message still gives a reason', async t => {
  const { redis, start, letters } = await queue(t, 'MAXDELIVER 1')
  const errors = [new TypeError(), new AggregateError([new Error('refused')]), { message: 'plain' }]
  await start({ handler: ({ fields }) => Promise.reject(errors[Number(fields.n)]) })
  for (const [n, message] of ['TypeError', 'refused', 'plain'].entries()) {
    await add(redis, 'q', { n })
    t.equal((await until(async () => (await letters())[n]))['dead.error'], message)
  }
})

t.test('a start can wait for a server that is away', async t => {
  const { f, redis, start } = await queue(t)
  const link = await relay(t, f.server.tcpPort)
  const { runs, handler } = manualJobs()
  link.isDown = true
  await t.rejects(start({ redis: link.options, handler }))
  await t.rejects(start({ redis: link.options, handler, startTimeoutMs: 1 }))
  link.refused = 0
  const started = start({ redis: link.options, handler, startTimeoutMs: Infinity })
  await until('a first try has failed', () => link.refused > 3)
  link.isDown = false
  const worker = await started
  await add(redis, 'q', { n: 1 })
  await until('the job runs', () => runs.length === 1)
  await t.rejects(start({ handler, group: 'absent', startTimeoutMs: Infinity }), /NOGROUP/, 'but not for a group')
  await worker.stop({ graceMs: 0 })
})

t.test('without a listener, an error becomes a warning', async t => {
  const { f, start } = await queue(t)
  await f.run('XGROUP CREATE app:own g 0 MKSTREAM; XCFGSET app:own GROUP g ACKWAIT 1000')
  const warnings = t.capture(process, 'emitWarning')
  await start({ key: 'own', handler: () => undefined })
  await f.run('DEL app:own')
  await until('the warning', () => warnings.calls.length > 0)
  t.match(warnings.calls[0].args[0], /^millrace-client: (NOGROUP|UNBLOCKED)/)
})

t.test('a refused SELECT fails the start', async t => {
  const { f, start } = await queue(t)
  await f.run('ACL SETUSER w on >pw ~app:q* +@all -select')
  const user = { host: '127.0.0.1', port: f.server.tcpPort, keyPrefix: 'app:', username: 'w', password: 'pw' }
  const old = new Redis5({ ...user, db: 1, lazyConnect: true })
  for (const redis of [{ ...user, db: 1 }, old]) await t.rejects(start({ redis, handler: () => 1 }), /NOPERM.*select/)
})
