// An entry that is deleted while a policy holds it.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { groupRig } from './group-rig.js'
import { TimerFixture } from './timer-fixture.js'

for (const line of [
  'XDEL s 1-0',
  'XDELEX s KEEPREF IDS 1 1-0',
  'XDELEX s DELREF IDS 1 1-0',
  'XACKDEL s other IDS 1 1-0',
  'XTRIM s MAXLEN 1',
  'XTRIM s MINID 2',
  'XADD s MAXLEN 2 3-0 k a',
  'XCFGSET s MAXLEN 1 DROP ANY',
]) {
  t.test(`${line} frees what a retry held`, async t => {
    const { call, read, pass, block, info } = await groupRig(t, 'ORDERBY k MAXPENDING 1 BACKOFF 600000 600000', 'aa')
    await read()
    await call('XNACK s g FAIL IDS 1 1-0')
    await call('XGROUP CREATE s other 0')
    await call('XREADGROUP GROUP other ann COUNT 1 STREAMS s >')
    const { reply } = await block('bob')
    await call(line)
    if (line.startsWith('XCFGSET')) pass(100)
    t.same(await reply, [2])
    t.hasStrict(await info(), { retrying: 0, 'in-flight': 1 })
  })
}

t.test('set-aside entries and refused letters go too, in every group, but redriven copies stay', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XGROUP CREATE s h 0; SET taken 1')
  await f.run('XCFGSET s GROUP g ORDERBY k DEADLETTER taken; XCFGSET s GROUP h DEADLETTER dead')
  await f.repeat(4, 'XADD s #-0 k a')
  await f.run('XREADGROUP GROUP g ann STREAMS s >; XNACK s g FATAL IDS 1 1-0')
  await f.run('XREADGROUP GROUP h ann STREAMS s >; XNACK s h FATAL IDS 1 1-0; XREDRIVE s h')
  await f.run('XNACK s h FAIL IDS 1 2-0 DELAY 1000; XTRIM s MINID 3; XDEL s 4-0')
  t.hasStrict(await f.config('s GROUP g'), { deleted: 3, ready: 1, 'dead-letters-waiting': 0, 'lookahead-used': 0 })
  t.hasStrict(await f.config('s GROUP h'), { deleted: 1, ready: 1, retrying: 0, 'in-flight': 2 })
  await f.replay()
})

t.test('the timer finishes a long trim, also after a restart', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g BACKOFF 600000 600000')
  await f.repeat(1000, 'XADD s #-0 k a')
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  await f.repeat(1000, 'XNACK s g FAIL IDS 1 #-0')
  f.pass(0)
  await f.run('SAVE; XTRIM s MAXLEN 300; XTRIM s MAXLEN 10')
  await f.replay()
  f.pass(0)
  t.hasStrict(await f.config('s GROUP g'), { deleted: 990, retrying: 10 })
  await f.replay()
})
