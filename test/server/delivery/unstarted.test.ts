// XNACK SILENT UNSTARTED returns the tokens that the deliveries took.

import t from 'tap'
import { TimerFixture } from './timer-fixture.js'

const LIMITS = {
  RATE: 'XCFGSET q GROUP g RATE 3 60000',
  RATEPER: 'XCFGSET q GROUP g FAIRBY user RATEPER 3 60000',
  "a tenant's rate": 'XCFGSET q GROUP g FAIRBY user; XTENANT SET q g ann RATE 3 60000',
}

for (const [name, limit] of Object.entries(LIMITS)) {
  for (const values of [{}, { packedMaxBytes: 0 }]) {
    t.test(`${name} ${JSON.stringify(values)}`, async t => {
      const f = await TimerFixture.start(t, values)
      const read = async () => (await f.run('XREADGROUP GROUP g c STREAMS q >'))?.[0][1].length ?? 0
      await f.run(`XGROUP CREATE q g 0 MKSTREAM; ${limit}`)
      await f.repeat(10, 'XADD q #-0 user ann')
      t.equal(await read(), 3)
      await f.run('XNACK q g SILENT IDS 1 1-0')
      t.equal(await read(), 0, 'SILENT alone returns no token')
      await f.run('XNACK q g SILENT IDS 4 1-0 2-0 2-0 9-0 UNSTARTED')
      await f.replay()
      t.equal(await read(), 1, 'only a delivery in flight returns its token')
      f.pass(60_000)
      await f.run('XNACK q g SILENT IDS 1 3-0 UNSTARTED')
      t.equal(await read(), 3, 'a full bucket does not overflow')
    })
  }
}

t.test('UNSTARTED needs SILENT, and no policy', async t => {
  const f = await TimerFixture.start(t)
  await f.run('XADD q 1-0 n 1; XGROUP CREATE q g 0; XREADGROUP GROUP g c STREAMS q >')
  await t.rejects(f.run('XNACK q g FAIL IDS 1 1-0 UNSTARTED'), /UNSTARTED needs the mode SILENT/)
  t.equal(await f.run('XNACK q g SILENT IDS 1 1-0 UNSTARTED'), 1)
  await f.replay()
})
