// A blocked read that must pass many entries before it finds one lets other clients run between its steps.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'
import { TimerFixture } from './timer-fixture.js'

for (const [read, length, stepMax] of [
  ['XREADGROUP GROUP g d COUNT 9 BLOCK 0 TIMESLICE 2 STREAMS s >', 2000, 256],
  ['XREADGROUP GROUP g d COUNT 9 BLOCK 0 STREAMS s >', 35_000, 20_000],
  ['XREADPREFIX s g d COUNT 9 BLOCK 0 TIMESLICE 2', 2000, 256],
] as const) {
  t.test(`${read} reaches the entry behind a busy lane in steps`, SLOW, async t => {
    const f = await TimerFixture.start(t)
    await f.run('XPREFIXSET s GROUP g ORDERBY o; XADD s 1 o busy; XREADGROUP GROUP g c STREAMS s >')
    const pipeline = f.client.pipeline()
    for (let i = 2; i <= length; i++) pipeline.xadd('s', i, 'o', i < length ? 'busy' : 'free')
    await pipeline.exec()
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
