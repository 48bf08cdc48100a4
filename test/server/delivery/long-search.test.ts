// A blocked read that must pass many entries before it finds one lets other clients run between its steps.

import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'
import { TimerFixture } from './timer-fixture.js'

for (const [read, length, stepMax] of [
  ['XREADGROUP GROUP g d COUNT 9 BLOCK 0 TIMESLICE 2 STREAMS s >', 2000, 256],
  ['XREADGROUP GROUP g d COUNT 9 BLOCK 0 STREAMS s >', sized(22_000, 35_000), 20_000],
  ['XREADPREFIX s g d COUNT 9 BLOCK 0 TIMESLICE 2', 2000, 256],
] as const) {
  t.test(`${read} reaches the entry behind a busy lane in steps`, SLOW, async t => {
    const f = await TimerFixture.start(t)
    await f.run('XPREFIXSET s GROUP g ORDERBY o; XADD s 1 o busy; XREADGROUP GROUP g c STREAMS s >')
    await f.client.eval(
      `for i = 2, ${length} do redis.call('XADD', 's', i, 'o', i < ${length} and 'busy' or 'free') end`,
      0,
    )
    const reader = f.client.duplicate()
    t.teardown(() => reader.disconnect())
    const [name, ...args] = read.split(' ')
    const reply = reader.call(name, args)
    const counts = [0]
    await until(async () => {
      f.pass(counts.at(-1) === 0 ? 0 : 1)
      counts.push((await f.config('s GROUP g'))['lookahead-used'] as number)
      return counts.at(-1) === length - 2
    })
    t.equal(String(await reply), `s,${length}-0,o,free`)
    const longest = Math.max(...counts.slice(1).map((count, i) => count - counts[i]))
    t.ok(longest <= stepMax, `${longest} entries in one step`)
  })
}

for (const read of ['XREADPREFIX p: g d #', 'XREADGROUP GROUP g d # STREAMS p:a p:b > >']) {
  for (const sliceMs of [2, 1000]) {
    t.test(`a last attempt behind a busy lane is delivered alone by ${read} in slices of ${sliceMs} ms`, async t => {
      const f = await TimerFixture.start(t)
      const options = `COUNT 1000 TIMESLICE ${sliceMs}`
      await f.run('XPREFIXSET p: GROUP g ORDERBY o; XADD p:b 1 o busy; XCFGSET p:b GROUP g MAXDELIVER 1')
      // Quick reads raise the connection's count.
      for (let i = 0; i < 12; i++) await f.run(`XADD p:c * n 1; XREADPREFIX p: g c ${options}`)
      await f.run('XADD p:a 1 o x')
      for (let i = 2; i <= 200; i++) await f.run(`XADD p:b ${i} o ${i < 200 ? 'busy' : 'free'}`)
      const replies: string[] = []
      for (let i = 0; i < 4; i++, f.pass(1)) replies.push(String(await f.run(read.replace('#', options))))
      t.same(replies.toSorted(), ['null', 'null', 'p:a,1-0,o,x', 'p:b,200-0,o,free'])
    })
  }
}
