// The age of a group's oldest unfinished entry, which no delivery, claim or retry restarts.

import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { metric } from './fixture.js'
import { startLinked } from './linked.js'

const STEP_MS = 30_000
const SERIES = 'group_oldest_unfinished_age_seconds{db="0",stream="s",group="g"}'
const READ = 'XREADGROUP GROUP g w COUNT 1 STREAMS s >'
/** What a worker does again and again with the first entry, whose ID is `#`. */
const HOLDERS = {
  'retried under ORDERBY': ['XCFGSET s GROUP g ORDERBY order', `XNACK s g FAIL IDS 1 #;${READ}`],
  'retried in a group with an index': ['XCFGSET s GROUP g FILTER order 1 17', `XNACK s g FAIL IDS 1 #;${READ}`],
  'retried in a prefix group': ['XPREFIXSET s GROUP g ORDERBY order', `XNACK s g FAIL IDS 1 #;${READ}`],
  claimed: ['PING', 'XAUTOCLAIM s g w 0 0'],
  reread: ['PING', 'XREADGROUP GROUP g w STREAMS s 0'],
}

for (const [i, [how, [setUp, again]]] of Object.entries(HOLDERS).entries()) {
  for (const ids of ['times', 'counters']) {
    t.test(`an entry that is ${how} for ever keeps its age, with IDs that are ${ids}`, i ? SLOW : {}, async t => {
      const clock = new FakeClock(Date.UTC(2030, 0))
      const { http, redis, run } = await startLinked(t, {}, tempDir(t), { clock })
      const group = () => http.get('/api/group', { db: 0, stream: 's', group: 'g' })
      const first = ids === 'times' ? clock.nowMs() : 1
      await run('XGROUP CREATE s g 0 MKSTREAM', setUp, `XADD s ${first} order 17`, `XADD s ${first}-1 order 17`)
      await run('XREADGROUP GROUP g w STREAMS s >')
      await redis.xack('s', 'g', setUp.includes('ORDERBY') ? 0 : `${first}-1`)
      t.has(await group(), { severity: 'ok', oldestUnfinishedMs: 0 })
      for (let step = 0; step < 3; step++) {
        clock.advance(STEP_MS)
        await run(...again.replace('#', String(first)).split(';'))
        await group()
      }
      t.has(await group(), {
        lag: 0,
        oldestPendingMs: 0,
        oldestUnfinishedMs: 3 * STEP_MS,
        severity: 'warning',
        reasons: ['the oldest unfinished entry has waited 90 seconds'],
      })
      t.equal(metric(await http.text('/metrics'), SERIES), 90)
      await run(`XACK s g ${first} ${first}-1`)
      t.has(await group(), { severity: 'ok', oldestUnfinishedMs: null })
    })
  }
}
