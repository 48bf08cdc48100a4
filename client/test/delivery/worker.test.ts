// The worker, schedules, tenants and tracing of millrace-client. The server's clock moves only when told.

import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { context, propagation, ROOT_CONTEXT } from '@opentelemetry/api'
import type { Context, ContextManager } from '@opentelemetry/api'
import t from 'tap'
import * as delivery from '../../src/delivery/index.js'
import type { Entry } from '../../src/delivery/index.js'
import { START_MS } from '../../../test/server/delivery/timer-fixture.js'
import { until } from '../../../test/server/replication/harness.js'
import { ACK_WAIT_MS, queue } from './queue.js'

for (const source of [{ key: 'q' }, { key: undefined, prefix: 'q' }]) {
  t.test(`${JSON.stringify(source)}: long jobs are extended, also during a stop, and none waits for them`, async t => {
    const { f, redis, start, pending } = await queue(t)
    for (const n of [1, 2, 3]) await delivery.add(redis, 'q', { n })
    const running: (() => void)[] = []
    const handler = () => new Promise<void>(finish => running.push(finish))
    const worker = await start({ ...source, handler, concurrency: 2, extendMs: 10 })
    await until('two run', async () => running.length === 2)
    const outlast = async (): Promise<void> => {
      f.pass(ACK_WAIT_MS - 1)
      await until('both were extended', async () => (await pending()).every(([, , idleMs]) => idleMs === 0))
    }
    await outlast()
    const stopped = worker.stop()
    await outlast()
    for (const finish of running) finish()
    await stopped
    t.same([running.length, await pending()], [2, []])
    t.has(await delivery.getGroupPolicy(redis, 'q', 'g'), { timedOut: 0, nacked: 0, redelivered: 0 })
  })
}

t.test('errors and timeouts fail a delivery, and the worker outlives its connections', async t => {
  const { f, redis, start, pending } = await queue(t)
  const [seen, failed]: string[][] = [[], []]
  const handler = async ({ fields: { n } }: Entry, signal: AbortSignal): Promise<void> => {
    seen.push(n)
    if (n === 'throws') throw new Error('no')
    if (n === 'hangs') await once(signal, 'abort')
  }
  const worker = await start({ handler, concurrency: 1, timeoutMs: 20 })
  worker.on('failed', ({ entry, error }) => failed.push(`${entry.stream} ${error.name}`))
  for (const n of ['throws', 'hangs']) await delivery.add(redis, 'q', { n })
  await until('both are dead', async () => (await f.run('XLEN dead')) === 2)
  t.same(failed.sort(), ['q Error', 'q Error', 'q HandlerTimeoutError', 'q HandlerTimeoutError'])
  await f.run('CLIENT KILL TYPE normal; XADD app:q * n later')
  await until('it goes on', async () => seen.includes('later') && (await pending()).length === 0)
})

t.test('a lost entry is left to its new owner, and a stop gives back what outlasts its grace', async t => {
  const { f, redis, start, pending } = await queue(t)
  const [lostId, slowId] = [await delivery.add(redis, 'q', { n: 1 }), await delivery.add(redis, 'q', { n: 2 })]
  const signals: AbortSignal[] = []
  const worker = await start({ handler: (_, signal) => once(signals[signals.push(signal) - 1], 'abort'), extendMs: 10 })
  const lost = new Promise<{ entry: Entry }>(resolve => worker.on('lost', resolve))
  worker.on('failed', ({ error }) => t.error(error))
  await until('both run', async () => signals.length === 2)
  await f.run(`XCLAIM app:q g thief 0 ${lostId} JUSTID`)
  t.same([(await lost).entry.id, ...signals.map(({ aborted }) => aborted)], [lostId, true, false])
  await worker.stop({ graceMs: 0 })
  t.ok(signals[1].aborted)
  t.same(
    (await pending()).map(([id, owner, , deliveries]) => [id, owner === 'thief', deliveries]),
    [
      [lostId, true, 1],
      [slowId, false, 0],
    ],
  )
})

t.test('a worker follows a change of the ACKWAIT that its prefix inherits', async t => {
  const { f, redis, start, pending } = await queue(t)
  await f.run('XPREFIXSET app: GROUP g ACKWAIT 900000000; XPREFIXSET app:q GROUP g ACKWAIT NONE')
  await delivery.add(redis, 'q', { n: 1 })
  await start({ key: undefined, prefix: 'q', refreshMs: 10, handler: (_, signal) => once(signal, 'abort') })
  await until('it runs', async () => (await pending()).length === 1)
  await f.run('XPREFIXSET app: GROUP g ACKWAIT 30')
  for (let i = 0; i < 3; i++) {
    f.pass(29)
    await until('it was extended', async () => (await pending())[0][2] === 0)
  }
  t.has(await delivery.getGroupPolicy(redis, 'q', 'g'), { timedOut: 0 })
})

t.test('mistakes are reported', async t => {
  const { redis, start } = await queue(t)
  for (const when of [
    { cron: '@daily', tz: 'Asia/Tokyo' },
    { everyMs: 1, timeZone: 'UTC' },
  ]) {
    await t.rejects(delivery.setSchedule(redis, 'q', 'a', when, { n: 1 }), /unknown option '(tz|timeZone)'/)
  }
  await t.rejects(start({ handler: () => undefined, concurency: 1 } as object), /unknown option 'concurency'/)
  const handler = () => undefined
  await t.rejects(start({ handler, group: 'other' }), /needs ackWaitMs/)
  await t.rejects(start({ handler, group: 'absent' }), /NOGROUP/)
  await t.rejects(start({ handler, prefix: 'q' }), /either a key or a prefix/)
  await t.rejects(start({ handler, extendMs: 0 }), /extendMs must be/)
  await t.rejects(start({ handler, timeoutMs: NaN }), /timeoutMs must be/)
  await t.rejects(start({ handler, prefetch: -1 }), /prefetch must be/)
  await t.rejects(start({ handler, startTimeoutMs: '5' } as object), /startTimeoutMs must be/)
  await t.rejects(start({ handler, batch: 10 } as object), /batch must be/)
  await t.rejects(start({ handler, batch: { size: 0 } } as object), /batch.size must be/)
  await t.rejects(start({ handler, batch: { size: 2, wait: 1 } } as object), /unknown option 'wait'/)
})

t.test('a trace goes from the producer to the handler', async t => {
  const [storage, PARENT] = [new AsyncLocalStorage<Context>(), Symbol('parent')]
  const manager = {
    active: () => storage.getStore() ?? ROOT_CONTEXT,
    with: (active: Context, work: () => unknown) => storage.run(active, work),
    disable: () => undefined,
  }
  context.setGlobalContextManager(manager as unknown as ContextManager)
  propagation.setGlobalPropagator({
    fields: () => ['traceparent', 'baggage'],
    inject(active, carrier, setter) {
      if (active.getValue(PARENT)) setter.set(carrier, 'traceparent', active.getValue(PARENT) as string)
      setter.set(carrier, 'baggage', 'private')
    },
    extract: (active, carrier, getter) => active.setValue(PARENT, getter.get(carrier, 'traceparent')),
  })
  t.teardown(() => [context, propagation].forEach(api => api.disable()))
  const { f, redis, start } = await queue(t)
  await context.with(ROOT_CONTEXT.setValue(PARENT, 'outer'), async () => {
    await delivery.add(redis, 'q', { n: 'added' })
    await delivery.add(redis, 'q', { n: 'own', traceparent: 'own' })
    await delivery.schedule(redis, 'q', { inMs: 1 }, { n: 'later' })
    await delivery.setSchedule(redis, 'q', 'a', { inMs: 1 }, { n: 'debounced' })
    await delivery.setSchedule(redis, 'q', 'b', { everyMs: 1 }, { n: 'repeated' })
  })
  f.pass(1)
  const parents: Record<string, unknown> = {}
  const handler = async ({ fields }: Entry): Promise<void> => {
    await redis.ping()
    parents[fields.n] = fields.baggage ?? context.active().getValue(PARENT) ?? null
  }
  await context.with(ROOT_CONTEXT.setValue(PARENT, 'startup'), () => start({ handler, concurrency: 1 }))
  await until('all are handled', async () => Object.keys(parents).length === 5)
  t.strictSame(parents, { added: 'outer', own: 'own', later: 'outer', debounced: 'outer', repeated: null })
})

t.test('named schedules', async t => {
  const { f, redis } = await queue(t)
  const rule = { cron: '0 10 * * *', timeZone: 'Europe/Berlin' }
  const dueMs = await delivery.setSchedule(redis, 'q', 'é', rule, { TZ: 'a field' })
  const expected = { name: 'é', token: `${dueMs}-1`, dueMs: START_MS + 3_600_000, fields: { TZ: 'a field' } }
  t.strictSame(await delivery.getSchedule(redis, 'q', 'é'), { ...expected, everyMs: null, ...rule })
  await delivery.setSchedule(redis, 'q', 'fast', { everyMs: 4_000_000 }, { n: 1 })
  const names: string[] = []
  for await (const { name } of delivery.listSchedules(redis, 'q')) names.push(name)
  t.same(names, ['fast', 'é'])
  t.same([await delivery.deleteSchedule(redis, 'q', 'é'), await delivery.getSchedule(redis, 'q', 'é')], [true, null])
  let listed = 0
  for await (const _ of delivery.listScheduled(redis, 'q')) if (++listed < 5) f.pass(4_000_000)
  t.equal(listed, 1, 'a repeat does not keep the list from ending')
  await t.rejects(delivery.setSchedule(redis, 'q', 'a', { inMs: 1, everyMs: 1 }, { n: 1 }), /expected one of/)
})

t.test('one tenant', async t => {
  const { redis } = await queue(t)
  await delivery.setGroupPolicy(redis, 'q', 'g', { fairBy: 'tenant', maxBacklogPer: 1 })
  const limits = { pauseMs: 5000, rate: { count: 2, periodMs: 100 }, maxPending: null, maxBacklog: 2, weight: 3 }
  await delivery.setTenant(redis, 'q', 'g', 'é', limits)
  const add = () => delivery.add(redis, 'q', { tenant: 'é' }).then(() => 'added', delivery.isBacklogError)
  t.same([await add(), await add(), await add()], ['added', 'added', true])
  const figures = { backlog: 2, inFlight: 0, oldestMs: 0, limitedBy: 'pause' }
  t.strictSame(await delivery.getTenant(redis, 'q', 'g', 'é'), { ...limits, ...figures })
  t.equal(await delivery.purgeTenant(redis, 'q', 'g', 'é'), 2)
})

t.test('the dead letters of all streams go back', async t => {
  const { f, redis: client } = await queue(t)
  await delivery.setPrefixPolicy(client, 'r:', { idleTtlMs: 3_600_000 })
  await delivery.setPrefixGroup(client, 'r:', 'g', { ackWaitMs: ACK_WAIT_MS, deadLetter: 'r-dead' })
  for (const n of [1, 2, 3]) await delivery.add(client, `r:${n}`, { n })
  await f.run('XREADPREFIX app:r: g c COUNT 3')
  for (const n of [1, 2, 3])
    await delivery.nack(client, `r:${n}`, 'g', (await client.xrange(`r:${n}`, '-', '+'))[0][0], { mode: 'fatal' })
  f.pass(0)
  const redrive = (options = {}) => delivery.redrivePrefix(client, 'r:', 'g', options)
  t.same([await redrive({ count: 1 }), await redrive(), await redrive()], [1, 2, 0])
  t.hasStrict(await delivery.getPrefixPolicy(client, 'r:'), { idleTtlMs: 3_600_000 })
})
