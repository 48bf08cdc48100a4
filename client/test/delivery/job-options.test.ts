// The effect of each option of JobQueue's add() and setSchedule().

import t from 'tap'
import type { JobOptions } from '../../src/delivery/index.js'
import { TimerFixture } from '../../../test/server/delivery/timer-fixture.js'
import { runCases } from './queue-option-rig.js'
import type { OptionCase, OptionRig } from './queue-option-rig.js'

const HOUR_MS = 3_600_000

/** Sends the jobs a, b and so on through add() and then through setSchedule(). Both must deliver `expected`. */
function routing(jobs: JobOptions[], expected: string): OptionCase {
  return async (t, r) => {
    const queue = r.open()
    for (const [i, options] of jobs.entries()) await queue.add(i, { ...options, id: 'abc'[i] })
    t.equal(await r.take(), expected, 'add')
    await r.f.run('FLUSHALL')
    for (const [i, options] of jobs.entries()) await queue.setSchedule('abc'[i], { inMs: 5 }, i, options)
    t.equal((await r.take(5)).replaceAll(/@\d+/g, ''), expected, 'setSchedule')
  }
}

async function runsAt(r: OptionRig, dueMs: number): Promise<void> {
  r.t.strictSame([await r.take(dueMs - r.f.clock.nowMs() - 1), await r.take(1)], ['', `n@${dueMs}`])
  await r.finish(`n@${dueMs}`)
}

const OPTIONS: Record<keyof JobOptions, OptionCase> = {
  async id(t, r) {
    await r.start({}, 'a')
    t.strictSame(await r.queue.add(2, { id: 'a', tenant: 'a' }), { id: 'a', isNew: false })
    t.equal(await r.take(), 'a')
  },
  async unique(t, r) {
    await r.start({}, 'a')
    const isNew = async () => (await r.queue.add(2, { id: 'a', tenant: 'a', unique: 'unfinished' })).isNew
    t.strictSame([await isNew(), await r.take(), await isNew()], [false, 'a', false])
    await r.finish('a')
    t.strictSame([await isNew(), await r.take()], [true, 'a'])
  },
  async name(t, r) {
    await r.start({}, 'a', { name: 'mail' })
    await r.queue.setSchedule('s', { inMs: 5 }, 1, { name: 'report' })
    const jobs = (await r.take(5)).split(' ').map(async id => (await r.queue.get(id, { details: true }))!.name)
    t.strictSame((await Promise.all(jobs)).sort(), ['mail', 'report'])
  },
  async maxDeliver(t, r) {
    await r.start({ maxDeliver: 2 }, 'a', { maxDeliver: 1 })
    await r.start({}, 'b', { maxDeliver: 3 })
    for (const due of 'abbb') {
      t.equal(await r.take(60_000), due)
      await r.fail(due)
    }
    t.has(await r.queue.counts(), { dead: 2 })
  },
  async delayMs(t, r) {
    await r.open().add(1, { id: 'a', delayMs: 500 })
    t.strictSame([await r.take(499), await r.state('a'), await r.take(1)], ['', 'scheduled', 'a'])
  },
  priority: routing([{}, { priority: 255 }, { priority: 1 }], 'b c a'),
  tenant: routing([{ tenant: 'x' }, { tenant: 'x' }, { tenant: 'y' }], 'a c b'),
  orderKey: routing([{ orderKey: 'x' }, { orderKey: 'x' }, { orderKey: 'y' }], 'a c'),
}

const TIMES: Record<string, OptionCase> = {
  async inMs(t, r) {
    await r.open().setSchedule('n', { inMs: 500 }, 1)
    r.f.pass(400)
    await r.queue.setSchedule('n', { inMs: 500 }, 1)
    await runsAt(r, r.f.clock.nowMs() + 500)
    t.equal(await r.take(1000), '')
  },
  async at(t, r) {
    const at = new Date(r.f.clock.nowMs() + 500)
    t.strictSame(await r.open().setSchedule('n', { at }, 1), at)
    await runsAt(r, at.getTime())
    t.strictSame([await r.open().setSchedule('n', { at: at.getTime() }, 1), await r.take(1000)], [at, ''])
  },
  async everyMs(_t, r) {
    await r.open().setSchedule('n', { everyMs: 500 }, 1)
    for (let run = 0; run < 2; run++) await runsAt(r, r.f.clock.nowMs() + 500)
  },
  async 'cron and timeZone'(t, r) {
    for (const [zone, utc] of [
      [{}, 'T03:00:00'],
      [{ timeZone: 'Asia/Tokyo' }, 'T18:00:00'],
    ] as const) {
      const dueAt = await r.open().setSchedule('n', { cron: '0 3 * * *', ...zone }, 1)
      t.match(dueAt.toISOString(), utc)
      for (const hours of [0, 24]) await runsAt(r, dueAt.getTime() + hours * HOUR_MS)
    }
  },
}

const REFUSALS: Record<string, OptionCase> = {
  async 'an option that the policy would ignore is refused'(t, r) {
    await r.f.run('XCFGSET q QUEUE; XCFGSET q GROUP workers ORDERBY NONE FAIRBY NONE PRIORITYBY NONE')
    const queue = r.open()
    for (const options of [{ orderKey: 'k' }, { priority: 1 }]) {
      const error = { name: 'UsageError', message: new RegExp(`^${Object.keys(options)} would have no effect`) }
      await t.rejects(queue.add(1, options), error)
      await t.rejects(queue.setSchedule('n', { inMs: 1 }, 1, options), error)
    }
    await queue.add(1, { id: 'plain', priority: 0, tenant: 't' })
    t.equal(await r.take(1), 'plain')
  },
  async 'an option that would overwrite another value is refused'(t, r) {
    for (const orderBy of ['job', 'data', 'tenant'])
      await t.rejects(r.open({ orderBy }).add(1, { tenant: 't', orderKey: 'k' }), /cannot be stored/)
    await r.queue.add(1, { id: 'same', tenant: 't', orderKey: 't' })
    t.equal(await r.take(), 'same')
  },
}

t.test('each option of a job or a schedule has its effect', async t => {
  await runCases(t, await TimerFixture.start(t), { ...OPTIONS, ...TIMES, ...REFUSALS })
})
