// A call is refused, and changes nothing, if the library or the server would have to ignore a part of it.

import t from 'tap'
import * as delivery from '../../src/delivery/index.js'
import { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'
import { until } from '../../../test/support/until.js'
import { runCases } from './queue-option-rig.js'
import { queue } from './queue.js'

const usage = (message: RegExp) => ({ name: 'UsageError', message })
const OTHER_TENANT = /in use with another tenant/

t.test('a JobQueue', async t =>
  runCases(t, await TimerFixture.start(t), {
    async 'refuses a filter with an undefined part'(t, r) {
      await r.start({}, 'a b')
      for (const part of ['tenant', 'name', 'error', 'since', 'until']) {
        const filter = { state: 'waiting', [part]: undefined } as const
        for (const call of [r.queue.removeMany(filter), r.queue.promoteMany(filter), r.queue.jobs(filter).next()])
          await t.rejects(call, usage(new RegExp(`${part} is undefined`)))
      }
      t.throws(() => r.open({ filter: undefined }), usage(/filter is undefined/))
      t.equal(await r.take(), 'a b')
    },
    async 'refuses surplus arguments, except those of Array.prototype.map()'(t, r) {
      await r.start({}, 'a')
      const [queue, more] = [r.queue as any, { tenant: 'x' }]
      const calls = [
        queue.add('name', { id: 'b' }, { delay: 5 }),
        queue.addMany([{ data: 1 }], more),
        queue.work(String, {}, more),
        queue.setSchedule('s', { inMs: 1 }, 1, {}, more),
        queue.pause(more),
        queue.deadJobs(more).next(),
        ...['remove', 'cancel', 'retry', 'promote', 'deleteDead'].map(name => queue[name]('a', more)),
      ]
      await Promise.all(calls.map(call => t.rejects(call, usage(/unexpected argument/))))
      await t.rejects(queue.counts(more), usage(/unknown option 'tenant'/))
      t.same([await Promise.all(['x', 'y'].map(queue.cancel, queue)), await r.take(5)], [[false, false], 'a'])
    },
    async "refuses the ID of another tenant's job while that has a record"(t, r) {
      await r.start({ keepMs: 1000 }, 'a')
      for (const state of ['waiting', 'done']) {
        for (const options of [{ tenant: 'b' }, {}, { tenant: 'b', delayMs: 5 }, { tenant: '', unique: 'unfinished' }])
          await t.rejects(r.queue.add(1, { id: 'a', ...options } as never), OTHER_TENANT)
        for (const command of ['XADD q *', 'XJOBADD q 0', 'XSCHEDULE q IN 5'])
          t.match(await r.f.run(`${command} job a tenant b`).catch(String), OTHER_TENANT)
        t.same([await r.state('a'), (await r.queue.add(1, { id: 'a', tenant: 'a' })).isNew], [state, false])
        if (state === 'waiting') await r.finish(await r.take())
      }
      r.f.pass(5000)
      t.has(await r.queue.add(1, { id: 'a', tenant: 'b' }), { isNew: true })
    },
    async "refuses the name of another tenant's schedule, and an unknown part of an option"(t, r) {
      const queue = r.open()
      const set = (tenant: string, data: number) => queue.setSchedule('digest', { everyMs: 1000 }, data, { tenant })
      await Promise.all([set('a', 1), set('a', 2), t.rejects(set('b', 3), OTHER_TENANT)])
      t.has((await queue.schedules().next()).value, { data: 2 })
      await t.rejects(r.open({ rate: { count: 1, periodMs: 1, groupKey: 'x' } as never }).add(1), usage(/rate must be/))
    },
    async 'tells tenants apart within one batch, and if they are too long for a record'(t, r) {
      for (const delayMs of [0, 5]) {
        const [first, second] = ['x', 'y'].map(end => ({ id: `j${delayMs}`, delayMs, tenant: 't'.repeat(2000) + end }))
        const queue = r.open()
        const error = await queue.addMany([first, second].map(job => ({ ...job, data: 1 }))).catch(thrown => thrown)
        t.match(error, { message: OTHER_TENANT, ids: [first.id, undefined] })
        t.has(await queue.add(1, first), { isNew: false })
      }
    },
  }),
)

t.test('no mistake widens a redrive, a purge or a deletion', async t => {
  const { f, redis, letters } = await queue(t, 'MAXDELIVER 1 FAIRBY tenant')
  const id = await delivery.add(redis, 'q', { tenant: 'a' })
  await f.run('XREADGROUP GROUP g c STREAMS app:q >')
  await t.rejects(delivery.nack(redis, 'q', 'g', id, { owner: undefined }), usage(/owner is undefined/))
  await delivery.nack(redis, 'q', 'g', id, 'declined')
  const missing = ['tenant', 'ids', 'letterIds', 'count', 'since'].map(name => ({ [name]: undefined }))
  for (const options of [...missing, { since: new Date() }, new Date(), [], 5, id, null] as never[]) {
    await t.rejects(delivery.redrive(redis, 'q', 'g', options), { name: 'UsageError' })
    await t.rejects(delivery.redrivePrefix(redis, 'q', 'g', options), { name: 'UsageError' })
  }
  await t.rejects(delivery.purgeTenant(redis, 'q', 'g', undefined as never), usage(/tenant must be/))
  await t.rejects(delivery.deletePrefix(redis, 'q', undefined), usage(/group must be/))
  await t.rejects(delivery.ensureGroup(redis, 'q', 'h', { filter: undefined }), usage(/filter is undefined/))
  t.has(await letters(), [{ 'dead.error': 'declined' }])
})

t.test('nack keeps the text of an error, and an invalid nack is no success', async t => {
  const { redis, start, letters } = await queue(t, 'MAXDELIVER 1')
  const failures = [new Error('outer', { cause: new Error('inner') }), 'text', { delay: 5 }]
  await start({ concurrency: 1, handler: entry => entry.nack(failures[entry.fields.n]).catch(() => undefined) })
  await delivery.addMany(redis, 'q', [{ n: 0 }, { n: 1 }, { n: 2 }])
  await until(async () => (await letters()).length === 3)
  t.match(
    (await letters()).map(letter => letter['dead.error']),
    [/^outer: inner$/, /^text$/, /^unknown option 'delay'/],
  )
})
