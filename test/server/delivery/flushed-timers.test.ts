// A flush empties the timer index at once, and frees the streams that had timers later.

import t from 'tap'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { TimerFixture } from './timer-fixture.js'

t.test('a flushed stream with a timer is freed in steps, and leaves no timer', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  await f.run('XADD s * n 1; XCFGSET s MAXLEN 0 MAXAGE 600000; XSCHEDULE s IN 600000 n 2')
  await f.repeat(10, 'XGROUP CREATE s g# 0')
  f.pass(1000)
  f.pass(1000)
  const { keyspace, executor } = f.server
  // The expire cycle would free it all in one slice, because the clock stands still.
  executor.runner.background(() => {
    keyspace.databases[0].flush()
    queuesOf(keyspace).dropPackedTimers()
    t.ok(keyspace.lazyFreeSome(1), 'one step does not free it')
  })
  executor.runner.background(() => t.notOk(keyspace.lazyFreeSome(10_000)))
  t.equal(queuesOf(keyspace).timers.timerCount, 0)
})
