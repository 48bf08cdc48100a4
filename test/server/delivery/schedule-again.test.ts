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
