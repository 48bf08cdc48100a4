// XCFGSET key QUEUE on a stream that already has entries, weights or other groups.

import t from 'tap'
import { TimerFixture } from './timer-fixture.js'
import { writes } from './write-probes.js'

const SET_UP = 'XCFGSET q QUEUE'
const GROUP = 'XGROUP CREATE q workers 0 MKSTREAM'
const RECORDS = `${GROUP}; XJOBSET q workers job`
const ADD = 'XADD q * job a'
const FINISH = `${ADD}; XREADGROUP GROUP workers c NOACK STREAMS q >`

t.test('a stream gets the default limits unless somebody seems to keep its entries', async t => {
  const f = await TimerFixture.start(t)
  for (const [before, maxage] of [
    [ADD, 1000],
    [`${GROUP}; ${ADD}`, 1000],
    [`${GROUP}; ${FINISH}; XTRIM q MAXLEN 0`, 1000],
    [`${GROUP}; ${FINISH}`, null],
    [`${ADD}; XCFGSET q MAXLEN 9`, null],
    [`${RECORDS}; ${FINISH}`, 1000],
    [`${RECORDS}; ${FINISH}; XCFGSET q MAXLEN 9`, null],
  ] as const) {
    await f.run(`DEL q; ${before}`)
    f.pass(5000)
    await f.run(`${SET_UP} KEEP 1000`)
    t.has(await f.config('q'), { maxage }, before)
  }
})

t.test('a set-up that differs only in its weights is stored', async t => {
  const f = await TimerFixture.start(t)
  await f.run(SET_UP)
  for (const weights of ['a 2', 'a 3', 'a 3 WEIGHT b 2', 'a NONE', 'NONE']) {
    const setUp = () => writes(f, () => f.run(`${SET_UP} WEIGHT ${weights}`))
    t.same([await setUp(), await setUp()], [true, false], weights)
  }
})

t.test("a choice for another group does not count as the queue's", async t => {
  const f = await TimerFixture.start(t)
  await f.run(`${RECORDS}; XGROUP CREATE q audit 0; XCFGSET q GROUP audit ACKWAIT 7; ${SET_UP}`)
  t.has(await f.config('q GROUP workers'), { ackwait: 30_000 })
  await t.rejects(f.run(`${SET_UP} GROUP audit GROUP workers`), /repeated/)
})

const TELLTALE = 'XCFGSET q GROUP workers CONSUMERTTL 3600000 FAIRBY tenant PRIORITYBY priority'

t.test('a queue from before format version 15 gets the defaults only if its group has no policy', async t => {
  const f = await TimerFixture.start(t)
  for (const [policy, expected] of [
    [TELLTALE, { orderby: null, maxdeliver: null }],
    ['XCFGSET q GROUP workers ACKWAIT 7', { ackwait: 7, orderby: null, maxdeliver: null }],
    ['PING', { ackwait: 30_000, maxdeliver: 5 }],
  ] as const) {
    await f.run(`DEL q; ${GROUP}; XCFGRESTORE q JOBSETTINGS workers job 1000; ${policy}; ${SET_UP}; ${ADD}`)
    t.has(await f.config('q GROUP workers'), expected, policy)
    t.match(await f.run('XREADGROUP GROUP workers c STREAMS q >'), [['q', [[String, ['job', 'a']]]]])
  }
  await f.replay()
})

t.test('a new queue gets its defaults whatever values its other options have', async t => {
  const f = await TimerFixture.start(t)
  const recreated = `${SET_UP}; XGROUP DESTROY q workers; ${GROUP}`
  for (const options of [TELLTALE, `${TELLTALE} ACKWAIT 30000 MAXDELIVER 5; XCFGSET q MAXBYTES 268435456`]) {
    for (const before of [
      `${RECORDS}; ${options}`,
      `${GROUP}; ${options}; XJOBSET q workers job`,
      `${recreated}; ${options}`,
    ]) {
      await f.run(`DEL q; ${before}`)
      await f.replay()
      await f.run(SET_UP)
      t.has(await f.config('q GROUP workers'), { orderby: 'orderKey', deadletter: 'q:dead' }, before)
    }
  }
})

t.test('a restored group delivers an entry from before the records', async t => {
  const f = await TimerFixture.start(t)
  await f.run(`XADD q 1 job early; ${SET_UP}; XADD q 2 job a; XJOBCANCEL q a; XGROUP DESTROY q workers; ${SET_UP}`)
  t.same(await f.run('XREADGROUP GROUP workers c STREAMS q >'), [['q', [['1-0', ['job', 'early']]]]])
})
