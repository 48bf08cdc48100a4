// XGROUP DELCONSUMER under a policy.

import t from 'tap'
import { jobRig } from './job-rig.js'
import { TimerFixture } from './timer-fixture.js'

const READ = 'XREADGROUP GROUP g c STREAMS s >'

t.test('its jobs run again at once, or die after their last attempt', async t => {
  const { f, add, read, states } = await jobRig(t)
  await add('abc')
  await read(3)
  t.equal(await f.run('XJOBCANCEL s c; XGROUP DELCONSUMER s g c'), 3)
  await f.replay()
  t.same([await states('abc'), await f.run('XINFO CONSUMERS s g')], ['waiting waiting cancelled', []])
  t.equal(await f.run('XACK s g 1'), 1, 'a worker that was alive can still finish')
  t.same(await read(), ['2-0'])
  t.equal(await f.run('XGROUP DELCONSUMER s g c'), 1)
  t.same([await states('ab'), await f.run('XLEN dead')], ['done dead', 1])
  await f.replay()
})

t.test('every entry comes back, in any form and in steps, but not in a plain group', async t => {
  const f = await TimerFixture.start(t)
  const remove = 'XGROUP DELCONSUMER s g c'
  for (const [setUp, count, line] of [
    ['XCFGSET s GROUP g MAXPENDING 999', 3, remove],
    ['XPREFIXSET s GROUP g', 3, remove],
    ['XPREFIXDEL s; XJOBSET s g job', 3, remove],
    ['XCFGSET s GROUP g ORDERBY job', 300, remove],
    ['CONFIG SET stream-step-entries 7; XCFGSET s GROUP g FAIRBY job', 30, remove],
    ['XCFGSET s GROUP g ACKWAIT 9999', 300, `MULTI; ${remove}; EXEC`],
  ] as const) {
    await f.run(`DEL s; XGROUP CREATE s g 0 MKSTREAM; ${setUp}`)
    await f.repeat(count, 'XADD s # job j#')
    t.same([await f.run(`${READ}; ${line}`)].flat(), [count], setUp)
    await f.replay()
    t.has(await f.run(READ), [['s', { length: count }]], setUp)
  }
  t.equal(await f.run(`XCFGSET s GROUP g ACKWAIT NONE; ${remove}`), 300)
  t.same([await f.run(READ), await f.run('XPENDING s g - + 1')], [null, []])
})

t.test('a consumer that CONSUMERTTL has deleted stays deleted after a crash', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g CONSUMERTTL 1000; XGROUP CREATECONSUMER s g c')
  f.pass(2000)
  t.same(await f.run('XINFO CONSUMERS s g'), [])
  await f.replay()
  t.same(await f.run('XINFO CONSUMERS s g'), [])
})
