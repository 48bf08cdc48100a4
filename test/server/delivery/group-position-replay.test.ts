// The effects of XGROUP that name the last ID in place of `$`.

import t from 'tap'
import { TimerFixture } from './timer-fixture.js'

t.test('a group that is created at $ or moved there keeps its ENTRIESREAD through a replay', async t => {
  const f = await TimerFixture.start(t)
  await f.repeat(5, 'XADD s # n #')
  await f.run('XGROUP CREATE s created $ ENTRIESREAD 2; XGROUP CREATE s moved 0; XGROUP SETID s moved $ ENTRIESREAD 3')
  await f.replay()
  const groups = (await f.run('XINFO GROUPS s')) as unknown[][]
  t.same(
    groups.map(fields => fields[fields.indexOf('entries-read') + 1]),
    [2, 3],
  )
})
