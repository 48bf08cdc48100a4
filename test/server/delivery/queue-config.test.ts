// XCFGSET key QUEUE: defaults, the choices of others, refusals, and a destroyed group.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { deadLetterSuffix } from 'millrace-shared/queue-defaults'
import { unloadEverything } from '../../support/unload.js'
import { halfOf } from '../matrix.js'
import { objectOf } from './job-rig.js'
import { TimerFixture } from './timer-fixture.js'
import { fill, LIMITS, writes } from './write-probes.js'

const DAY_MS = 86_400_000
const SET_UP = 'XCFGSET q QUEUE'
const BY_HAND = 'XGROUP CREATE q workers 0 MKSTREAM; XJOBSET q workers job'
const BY_SCRIPT =
  'XGROUP CREATE q workers 0 MKSTREAM; XCFGSET q GROUP workers ACKWAIT 30000 MAXDELIVER 5 BACKOFF 1000 60000 ' +
  'CONSUMERTTL 3600000 FAIRBY tenant PRIORITYBY priority ORDERBY orderKey DEADLETTER q:dead; ' +
  `XCFGSET q MAXAGE ${DAY_MS} MAXBYTES 268435456`
const DEFAULTS = {
  ackwait: 30_000,
  maxdeliver: 5,
  'backoff-min': 1000,
  'backoff-max': 60_000,
  consumerttl: 3_600_000,
  fairby: 'tenant',
  priorityby: 'priority',
  orderby: 'orderKey',
  deadletter: 'q:dead',
  maxage: DAY_MS,
  maxbytes: 268_435_456,
}

async function settingsAfter(f: TimerFixture, ...commands: string[]) {
  await f.run(['DEL q', ...commands].join(';'))
  const all = { ...(await f.config('q')), ...(await f.config('q GROUP workers')) }
  return Object.fromEntries(Object.keys(DEFAULTS).map(name => [name, all[name]]))
}

async function readAll(f: TimerFixture): Promise<string> {
  const reply = (await f.run('XREADGROUP GROUP workers c COUNT 1000 STREAMS q >')) as [string, [string, string[]][]][]
  return reply?.[0][1].map(([, fields]) => fields[1]).join(' ') ?? ''
}

t.test('the settings do not depend on who starts first', async t => {
  const f = await TimerFixture.start(t)
  const cases: [string, object][] = [
    ['XCFGSET q GROUP workers ACKWAIT 9 DEADLETTER d; XCFGSET q MAXLEN 0', { ackwait: 9, deadletter: 'd' }],
    ['XJOBADD q 0 job a; XREADGROUP GROUP workers c STREAMS q >', {}],
    ['XCFGSET q GROUP workers ORDERBY NONE; XCFGSET q MAXAGE NONE', { orderby: null, maxage: null }],
    ['XJOBSET q workers job KEEP 5000', { maxage: 5000 }],
    [`${SET_UP} KEEP 5000 MAXBYTES 7`, { maxage: 5000, maxbytes: 7 }],
    [`${SET_UP} FILTER NONE MAXAGE 7 WEIGHT NONE KEEP 5000 MAXDELIVER NONE`, { maxage: 7, maxdeliver: null }],
    [`${SET_UP} DROP ANY MAXLEN 9`, { maxage: null, maxbytes: null }],
  ]
  for (const [other, differences] of cases) {
    for (const first of [SET_UP, BY_HAND, `${BY_SCRIPT}; XJOBSET q workers job`]) {
      t.strictSame(await settingsAfter(f, first, other, SET_UP), { ...DEFAULTS, ...differences }, `${first}; ${other}`)
    }
  }
  await f.replay()
})

t.test('what was set or cleared stays, and only the default age follows KEEP', async t => {
  const f = await TimerFixture.start(t)
  const clear = 'XCFGSET q GROUP workers ORDERBY NONE DEADLETTER NONE EXHAUSTED DISCARD'
  const cases: [string, object][] = [
    [`${SET_UP}; XCFGSET q MAXAGE ${DAY_MS}`, { maxage: DAY_MS }],
    [`${SET_UP} MAXAGE ${DAY_MS}`, { maxage: DAY_MS, maxbytes: null }],
    [`${SET_UP} MAXLEN 1000000`, { maxage: null, maxbytes: null }],
    [`${SET_UP} MAXAGE 7000; ${SET_UP} KEEP 7000`, { maxage: 7000, maxbytes: null }],
    [`${SET_UP}; XCFGSET q DROP ANY`, { maxage: DAY_MS }],
    [`${SET_UP} KEEP 1000 MAXBYTES NONE CONSUMERTTL NONE`, { maxage: null, maxbytes: null, consumerttl: null }],
    [`${BY_SCRIPT}; XJOBSET q workers job; ${clear}`, { orderby: null, deadletter: null }],
    [`${BY_SCRIPT}; ${clear}; XCFGRESTORE q JOBSETTINGS workers job ${DAY_MS}`, { orderby: null, deadletter: null }],
    [`${BY_HAND}; XCFGSET q GROUP workers ORDERBY k LOOKAHEAD 5`, { orderby: 'k', fairby: null, priorityby: null }],
    ['XADD q 1 n 1; XGROUP CREATE q workers $', { maxage: null, maxbytes: null }],
    [
      `${SET_UP}; ${clear} FAIRBY NONE PRIORITYBY NONE CONSUMERTTL NONE`,
      { orderby: null, deadletter: null, fairby: null, priorityby: null, consumerttl: null },
    ],
  ]
  for (const [before, differences] of cases) {
    const settings = await settingsAfter(f, before, `${SET_UP} KEEP 5000`, SET_UP)
    t.strictSame(settings, { ...DEFAULTS, maxage: 5000, ...differences }, before)
  }
  await f.replay()
  await unloadEverything(f.server)
  t.equal(await writes(f, () => f.run(SET_UP)), false)
})

t.test('the options of a prefix take the place of defaults', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XPREFIXSET q MAXAGE 7; XPREFIXSET q GROUP workers FAIRBY customer')
  t.strictSame(await settingsAfter(f, `${SET_UP} MAXPENDINGPER 2`), { ...DEFAULTS, maxage: 7, fairby: 'customer' })
  t.equal(await writes(f, () => f.run(`${SET_UP} MAXPENDINGPER 2`)), false)
  await f.replay()
})

t.test('a refused set-up changes nothing', async t => {
  const f = await TimerFixture.start(t)
  const refusals = {
    'FAIRBY NONE RATEPER 1 1': /RATEPER needs FAIRBY/,
    'DEADLETTER q': /another stream/,
    'KEEP 999': /KEEP must be/,
    'KEEP 1000 KEEP 1000': /repeated/,
    'IDLETTL 5': /does not take/,
    GROUP: /syntax/,
  }
  for (const before of ['PING', SET_UP]) {
    const digest = await f.run(`${before}; DEBUG DIGEST`)
    for (const [options, error] of Object.entries(refusals))
      await t.rejects(f.run(`${SET_UP} MAXLEN 1 ${options}`), error)
    t.equal(await f.run('DEBUG DIGEST'), digest)
  }
  await t.rejects(f.run(`${SET_UP} GROUP other`), /belongs to the group 'workers'/)
  await t.rejects(f.run(`SET q 1; ${SET_UP}`), /WRONGTYPE/)
})

t.test('a set-up needs the rights for what it changes', async t => {
  const f = await TimerFixture.start(t)
  const user = f.connect()
  for (const rules of ['~q', '~q* -xgroup', '~q* -xjobset', '%W~q*']) {
    await f.run(`ACL SETUSER app reset on nopass +@stream ${rules}`)
    await user.auth('app', 'any')
    await t.rejects(user.call('XCFGSET', 'q', 'QUEUE'), /NOPERM/, rules)
  }
  t.equal(await f.run('DBSIZE'), 0)
  await f.run(`${SET_UP}; ACL SETUSER app reset on nopass +xcfgset ~q`)
  t.has(objectOf(await user.call('XCFGSET', 'q', 'QUEUE')), { group: 'workers', field: 'job', keep: DAY_MS })
  t.strictSame(await f.run(`COMMAND GETKEYS ${SET_UP} GROUP DEADLETTER DEADLETTER d`), ['q', 'd'])
})

t.test('on a cluster the default dead letters are in the slot of their queue', async t => {
  for (const key of ['q', 'a{b}', '{}{b}', 'a{', 'a}', '\xff\xe9'])
    t.equal(hashSlot(key + deadLetterSuffix(key, true)), hashSlot(key), key)
})

for (const [limit, refusal] of LIMITS) {
  t.test(`an unchanged set-up writes nothing, and works at ${limit}`, async t => {
    const f = await TimerFixture.start(t)
    const setUp = () =>
      f.run(`${SET_UP} KEEP 5000 MAXLEN 0 FSYNC ALWAYS WEIGHT a 2 WEIGHT b NONE FILTER f 1 v RATE 1 2`)
    t.strictSame([await writes(f, setUp), await writes(f, setUp)], [true, false])
    const reply = await setUp()
    await fill(f, limit)
    t.strictSame(await setUp(), reply)
    t.has(objectOf(await f.run(`${SET_UP} KEEP 1000`)), { keep: 1000 }, 'a limit can be lowered')
    if (limit === 'maxmemory') await t.rejects(f.run('XCFGSET new QUEUE'), refusal)
  })
}

for (const options of ['', ' FAIRBY NONE PRIORITYBY NONE ORDERBY NONE']) {
  for (const keepMs of halfOf([1000, DAY_MS], options !== '')) {
    t.test(`a destroyed group resumes with the open jobs, with KEEP ${keepMs}${options}`, async t => {
      const f = await TimerFixture.start(t)
      await f.run(`${SET_UP} KEEP ${keepMs} MAXAGE NONE`)
      await f.repeat(600, 'XADD q # job j#')
      await readAll(f)
      await f.run('XNACK q workers FATAL IDS 1 400; XJOBCANCEL q j401')
      const done = Array.from({ length: 600 }, (_, i) => i + 1).filter(n => n !== 300 && n !== 599)
      await f.run(`XACK q workers ${done.join(' ')}; XADD q 601 n plain; XJOBADD q 0 job no; XJOBCANCEL q no`)
      await f.run('XGROUP DESTROY q workers; XJOBADD q 0 job new; XJOBADD q 50 job delayed; XCFGSET q MAXBYTES 1')
      f.pass(3000)
      await unloadEverything(f.server)
      await f.run(SET_UP + options)
      await f.replay()
      t.equal(await readAll(f), 'j300 j599 plain new delayed')
      t.has(await f.config('q GROUP workers'), { ackwait: 30_000, deadletter: 'q:dead' })
      f.pass(3000)
      t.strictSame([await f.run('XLEN q'), (await f.config('q')).maxage], [5, null])
    })
  }
}
