// What the metrics and the console's routes say about retention that a group holds back.

import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { START_MS } from '../delivery/timer-fixture.js'
import { addAt, idAt, range } from '../prefix/total-fixture.js'
import { metric } from './fixture.js'
import { startLinked } from './linked.js'

const heldBy = (stream: string, group: string): string =>
  `retention_held_bytes{db="0",stream="${stream}",group="${group}"}`

t.test('a group that holds a prefix over its total is named', async t => {
  const clock = new FakeClock(START_MS)
  const { http, run, server } = await startLinked(t, {}, tempDir(t), { clock })
  const settle = () => range(0, 40).forEach(() => (clock.advance(100), server.timers.runDue()))
  await run(...range(0, 60).map(n => addAt(n < 40 ? 't:a' : 't:b', n)), 'XPREFIXSET t: MAXAGE 30d')
  await run('XGROUP CREATE t:a forgotten 0', `XGROUP CREATE t:a slow ${idAt(34)}`, `XGROUP CREATE t:b new ${idAt(50)}`)
  await run('XREADGROUP GROUP slow c COUNT 2 STREAMS t:a >')
  await http.post('/api/prefix-policy', { db: 0, prefix: 't:', policy: { maxTotalBytes: 1500 } })
  settle()
  const text = await http.text('/metrics')
  const series = [
    'prefix_bytes{db="0",prefix="t:"}',
    heldBy('t:a', 'forgotten'),
    heldBy('t:a', 'slow'),
    heldBy('t:b', 'new'),
  ]
  t.same(
    series.map(name => metric(text, name)),
    [5500, 4000, 500, 0],
  )
  const { totalBytes, holders } = await http.get('/api/prefix', { db: 0, prefix: 't:' })
  t.same([totalBytes, holders.map(({ group }) => group)], [5500, ['forgotten', 'slow']])
  t.ok(holders[0].reasons.includes('the group keeps retention from removing 4 KiB'))
  await run('XPREFIXSET t: MAXTOTALBYTES 1gb')
  settle()
  t.equal(metric(await http.text('/metrics'), heldBy('t:a', 'forgotten')), 0)
  await t.rejects(http.post('/api/prefix-policy', { db: 0, prefix: 'none:', policy: { maxLen: 1 } }), /no such prefix/)
})

t.test(
  'so is one that holds back MAXAGE in an idle stream, but not a work queue, DROP ANY or HOLD NO',
  SLOW,
  async t => {
    const clock = new FakeClock(START_MS)
    const { http, run } = await startLinked(t, {}, tempDir(t), { clock })
    const limits = { aged: 'MAXAGE 25h', queue: 'MAXLEN 0', any: 'MAXAGE 99d DROP ANY', replay: 'MAXAGE 25h' }
    for (const [key, limit] of Object.entries(limits))
      await run(addAt(key, 0), addAt(key, 7200), `XGROUP CREATE ${key} g 0`, `XCFGSET ${key} ${limit}`)
    await run('XCFGSET replay GROUP g HOLD NO')
    for (const bytes of [0, 100, 200]) {
      const text = await http.text('/metrics')
      t.same(
        Object.keys(limits).map(key => metric(text, heldBy(key, 'g'))),
        [bytes, 0, 0, 0],
      )
      clock.advance(7_200_000)
    }
  },
)
