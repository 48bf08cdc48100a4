// Changes of a group while the entries of a purge are still being removed.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'
import { numbersOf } from './group-rig.js'
import { QUIET } from './timer-fixture.js'

const ENTRIES = 10_000
const OWN = 'XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g FAIRBY k'
const KEPT = [2500, 5000, 7500, 10_000, 10_001]

/** Tenant `a` is purged, and then adds one more entry. All entries have the region `x`. */
async function purged(t: Test, setUp: string, before = 'PING') {
  const f = await PrefixFixture.start(t)
  await f.run(setUp)
  const add = "redis.call('XADD', 's', i, 'k', i % 2500 == 0 and 'b' or 'a', 'region', 'x', 'job', i)"
  await f.client.eval(`for i = 1, ${ENTRIES} do ${add} end`, 0)
  // A restart then replays only the purge and what follows it.
  await f.run(`${before}; SAVE`)
  const count = await f.run('XTENANT PURGE s g a')
  await f.run(`XADD s ${ENTRIES + 1} k a region x job last`)
  return { f, count }
}

/** Reads before and after the timer has run. */
async function delivered(f: PrefixFixture): Promise<number[]> {
  const numbers: number[] = []
  for (let round = 0; round < 7; round++) {
    const read = numbersOf(await f.run('XREADGROUP GROUP g c COUNT 100 STREAMS s >'))
    if (read.length > 0) await f.run(`XACK s g ${read.join(' ')}`)
    numbers.push(...read)
    f.pass(100)
  }
  return numbers.sort((a, b) => a - b)
}

for (const [setUp, change] of [
  [OWN, 'XCFGSET s GROUP g FAIRBY region'],
  [OWN, 'XCFGSET s GROUP g FAIRBY NONE'],
  [OWN, 'XCFGSET s GROUP g FAIRBY region; XCFGSET s GROUP g FAIRBY k'],
  ['XPREFIXSET s GROUP g FAIRBY k', 'XPREFIXSET s GROUP g FAIRBY region'],
  ['XPREFIXSET s GROUP g FAIRBY k', 'XPREFIXDEL s'],
]) {
  t.test(
    `purged entries stay purged after ${change}`,
    change.endsWith('GROUP g FAIRBY region') ? {} : SLOW,
    async t => {
      const { f, count } = await purged(t, setUp)
      t.equal(count, ENTRIES - 4)
      await f.run(change)
      await f.replay()
      t.same(await delivered(f), KEPT)
      t.match(await f.run('XINFO GROUPS s'), [{ 11: 0 }], 'no lag remains')
      t.equal(await f.run('XGROUP SETID s g 0'), 'OK', 'the purge has ended')
      await f.replay()
    },
  )
}

t.test('purged entries that ORDERBY has set aside stay purged under another field', SLOW, async t => {
  const setAside = 'XREADGROUP GROUP g c STREAMS s >; XCFGSET s GROUP g FAIRBY k'
  const { f } = await purged(t, 'XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ORDERBY region', setAside)
  await f.run('XCFGSET s GROUP g FAIRBY region; XACK s g 1')
  t.same(await delivered(f), KEPT)
})

t.test('under another field, purged entries count for no tenant, and a further purge waits', async t => {
  const { f } = await purged(t, OWN)
  await f.run('XCFGSET s GROUP g FAIRBY region')
  t.has(await f.fields('XTENANT GET s g x'), { backlog: KEPT.length })
  t.match(await f.error('XTENANT PURGE s g x'), /^TRYAGAIN/)
  f.pass(100)
  t.equal(await f.run('XTENANT PURGE s g x'), KEPT.length)
})

t.test('the records of purged jobs are cancelled under another field', SLOW, async t => {
  const { f } = await purged(t, 'XCFGSET s QUEUE GROUP g; XCFGSET s GROUP g FAIRBY k')
  await f.run('XCFGSET s GROUP g FAIRBY region')
  t.match(await f.run('XJOBGET s 9999').then(String), /state,cancelled/)
  f.pass(100)
  t.has(await f.fields('XJOBCOUNTS s'), { waiting: KEPT.length, cancelled: ENTRIES - 4 })
})

t.test('a group is not rewound before its purge has ended', async t => {
  const { f } = await purged(t, OWN)
  t.match(await f.error('XGROUP SETID s g 0'), /^TRYAGAIN/)
  t.equal(await f.run(`XGROUP SETID s g ${ENTRIES}`), 'OK')
  t.same(await delivered(f), [ENTRIES + 1])
})

t.test('a stream file keeps a purge by a former field', SLOW, async t => {
  const { f } = await purged(t, OWN)
  const file = join(tempDir(t), 'stream')
  await f.run('XCFGSET s GROUP g FAIRBY region; SAVE')
  await dumpStreamTool([f.dir, 's', file], QUIET)
  await loadStreamTool([file, '--port', String(f.server.tcpPort), '--replace'], QUIET)
  t.same(await delivered(f), KEPT)
})
