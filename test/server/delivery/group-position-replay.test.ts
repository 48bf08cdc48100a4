// The positions of groups and streams are journaled and stored, also when nothing else changes with them.

import t from 'tap'
import { unloadEverything } from '../../support/unload.js'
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

for (const packedMaxBytes of [0, 16_384]) {
  t.test(`a position that moves alone is stored, with packed-max-bytes ${packedMaxBytes}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.repeat(5, 'XADD s # n #')
    await f.run('XGROUP CREATE s g 0; XGROUP CREATECONSUMER s g c')
    const moves = ['XCLAIM s g c 0 1 LASTID 3', 'XGROUP SETID s g 1', 'XSETID s 9 ENTRIESADDED 7']
    for (const move of moves) {
      await unloadEverything(f.server)
      const before = await f.run('XINFO STREAM s FULL')
      await f.run(move)
      const after = await f.run('XINFO STREAM s FULL')
      t.notSame(after, before, move)
      await unloadEverything(f.server)
      t.same(await f.run('XINFO STREAM s FULL'), after, move)
    }
  })
}
