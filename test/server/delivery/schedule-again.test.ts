// A named schedule that every process sets at its start.

import t from 'tap'
import { START_MS, TimerFixture } from './timer-fixture.js'
import { writes } from './write-probes.js'

const DUE_MS = START_MS + 1000
const RULES = [
  ['CRON', '0 3 * * *'],
  ['EVERY', 1000],
  ['AT', DUE_MS],
]

t.test('an unchanged schedule writes nothing, and a changed one is stored', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XCFGSET queue QUEUE')
  for (const key of ['queue', 'plain']) {
    for (const rule of RULES) {
      const set = (data: number) =>
        writes(f, () => f.client.call('XSCHEDULE', key, 'NAME', 'n', ...rule, 'job', 'n', 'data', data))
      t.strictSame([await set(1), await set(1), await set(2)], [true, false, true], `${key} ${rule[0]}`)
    }
  }
  const setAt = (ms: number) => writes(f, () => f.run(`XSCHEDULE queue NAME n AT ${ms} job n data 2 traceparent t`))
  t.strictSame([await setAt(DUE_MS), await setAt(DUE_MS + 1)], [false, true])
})

t.test('a time that has run does not run again, but still replaces the schedule', async t => {
  const f = await TimerFixture.start(t)
  const set = () => f.run(`XSCHEDULE q NAME n AT ${DUE_MS} job n`)
  await f.run('XCFGSET q QUEUE')
  await set()
  f.pass(1000)
  t.equal(await writes(f, set), false)
  await f.run('XSCHEDULE q NAME n EVERY 500 job n')
  t.equal(await set(), `${DUE_MS}-0`)
  f.pass(1000)
  t.equal(await f.contents('q'), `n@${DUE_MS}`)
  await f.replay()
})

const DAY_MS = 86_400_000

t.test('a date runs once, without a job record or after its expiry', async t => {
  for (const setUp of ['PING', 'CONFIG SET packed-max-bytes 0', 'XCFGSET q QUEUE']) {
    const f = await TimerFixture.start(t)
    const set = (name: string, ms: number) => f.run(`XSCHEDULE q NAME ${name} AT ${ms} job ${name}`)
    await f.run(`${setUp}; XSCHEDULE q NAME n AT ${DUE_MS} job n`)
    f.pass(1000)
    if (setUp.includes('QUEUE')) await f.run(`XREADGROUP GROUP workers c STREAMS q >; XACK q workers ${DUE_MS}-0`)
    await f.replay()
    for (const ms of [400 * DAY_MS, 2000, 2000]) f.pass(ms)
    t.equal(await set('n', DUE_MS), `${DUE_MS}-0`, setUp)
    t.same(await f.run('XSCHEDULED q'), [])
    await set('n', DUE_MS - 1)
    await set('other', DUE_MS)
    f.pass(1)
    await set('n', DUE_MS)
    f.pass(1)
    t.equal((await f.config('q'))['scheduled-added'], 3, 'another date and another name run')
  }
})

t.test('beyond the first 1,000 dates, one is remembered for 30 days and then refused', async t => {
  const f = await TimerFixture.start(t)
  const set = (name: string, ms = DUE_MS) => f.run(`XSCHEDULE q NAME ${name} AT ${ms} f v`)
  await f.repeat(1001, `XSCHEDULE q NAME # AT ${DUE_MS} f v`)
  f.pass(1000)
  f.pass(30 * DAY_MS - 1)
  t.equal(await set('1001'), `${DUE_MS}-0`)
  f.pass(2000)
  t.equal(await set('1000'), `${DUE_MS}-0`)
  await t.rejects(set('1001'), { message: /^ERR the date is over 30 days ago/ })
  await set('1001', DUE_MS + DAY_MS)
  f.pass(1)
  t.equal(await f.run('XLEN q'), 1002)
  await f.replay()
})

t.test('under IDLETTL, a date is remembered for 30 days', async t => {
  const f = await TimerFixture.start(t)
  const set = () => f.run(`XSCHEDULE q NAME n AT ${DUE_MS} f v`)
  await set()
  await f.run('XCFGSET q IDLETTL 1000')
  f.pass(1000)
  t.equal(await set(), `${DUE_MS}-0`)
  f.pass(31 * DAY_MS)
  await t.rejects(set(), { message: /^ERR the date is over 30 days ago/ })
})

t.test('a repeat whose ID has a record is left out', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`XCFGSET q QUEUE; XSCHEDULE q NAME n EVERY 1000 job n; XJOBADD q 0 job n@${DUE_MS}`)
  f.pass(1000)
  f.pass(1000)
  t.equal(await f.contents('q'), `n@${DUE_MS} n@${DUE_MS + 1000}`)
  await f.replay()
})

t.test('IN gives another run, even in the millisecond of the last one', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XCFGSET q QUEUE; XSCHEDULE q NAME n IN 1000 job n')
  f.pass(1000)
  await f.run('XSCHEDULE q NAME n IN 0 job n')
  f.pass(1)
  t.equal(await f.contents('q'), `n@${DUE_MS} n@${DUE_MS + 1}`)
})
