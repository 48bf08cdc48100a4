// XREDRIVE both reads and deletes dead letters, so it needs both rights to each stream that holds them.

import t from 'tap'
import { TimerFixture } from './timer-fixture.js'

t.test("a user who may only read the letters of a stream's former name cannot redrive them", async t => {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g MAXDELIVER 1; XADD s 1 n 1')
  await f.run('XREADGROUP GROUP g c STREAMS s >; XNACK s g FAIL IDS 1 1; RENAME s next')
  await f.run('ACL SETUSER u on nopass +@all ~next* %R~s:dead; AUTH u x')
  await t.rejects(f.run('XREDRIVE next g'), /NOPERM/)
  t.equal(await f.run('XLEN s:dead'), 1)
  t.equal(await f.run('ACL SETUSER u %W~s:dead; XREDRIVE next g'), 1)
})
