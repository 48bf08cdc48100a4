// Adoption ends, and a queue drains, whatever else goes on.

import { randomBytes } from 'node:crypto'
import t from 'tap'
import { DiskLevel } from '../../../src/base/disk-headroom.js'
import { SLOW } from '../../support/slow.js'
import { assertPrefixesRight } from './invariants.js'
import { OVERDRAW, PrefixFixture } from './prefix-fixture.js'

t.setTimeout(600_000)

/** Too many to be adopted before a reply. */
const STREAMS = 1200

/** Runs one step of the background work at a time, and `change` in between. Returns whether `isDone` came true. */
async function adoptsBetween(f: PrefixFixture, change: string, isDone: () => Promise<boolean>): Promise<boolean> {
  const { timers } = f.server
  for (let step = 1; step <= STREAMS / 4; step++) {
    await f.run(change.replaceAll('#', String(step)))
    timers.runDue(() => true)
    if (await isDone()) return step > 1
  }
  return false
}

const CHANGES = {
  'another prefix': 'XPREFIXSET other: MAXLEN #',
  'prefixes that come and go': 'XPREFIXSET other#: GROUP g; XPREFIXDEL other#:',
  'another database': 'SELECT 1; XPREFIXSET h: MAXLEN #; SELECT 0',
}

for (const [name, change] of Object.entries(CHANGES)) {
  t.test(`adoption ends between the changes of ${name}`, SLOW, async t => {
    const f = await PrefixFixture.start(t)
    await f.run('SELECT 1; XPREFIXSET h: MAXAGE 9999999999999')
    await f.repeat(STREAMS, 'SET h:# 1')
    await f.run('SELECT 0')
    await f.repeat(STREAMS, 'XADD h:# 1 n 1')
    await f.run('XPREFIXSET h: GROUP g')
    t.ok(await adoptsBetween(f, change, async () => (await f.fields('XPREFIXGET h: GROUP g')).adopting === 0))
    t.same(await f.totals(), [STREAMS, STREAMS, STREAMS, 0])
    await f.replay()
  })
}

t.test('a prefix that keeps changing reaches all its streams, and they end with its last options', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.repeat(STREAMS, 'XADD h:# 1 n 1')
  const change = 'XPREFIXSET h: GROUP g MAXPENDING # DEADLETTER dead#'
  t.ok(await adoptsBetween(f, change, async () => (await f.totals())[0] === STREAMS))
  const { maxpending, adopting } = await f.fields('XPREFIXGET h: GROUP g')
  t.equal(adopting, 1)
  f.pass(0)
  const all = await Promise.all(Array.from({ length: STREAMS }, (_, i) => f.config(`h:${i + 1} GROUP g`)))
  t.same([...new Set(all.map(config => config.maxpending))], [maxpending])
  assertPrefixesRight(f.server.keyspace)
})

for (const streams of [20, STREAMS]) {
  t.test(`a paused prefix of ${streams} streams is resumed with the disk reserve used up`, SLOW, async t => {
    const f = await PrefixFixture.start(t)
    await f.run('XPREFIXSET h: GROUP g PAUSE 3600000; XADD idle:1 1 n 1')
    await f.repeat(streams, 'XADD h:# 1 n 1')
    f.pass(0)
    await f.run('XPREFIXSET idle: GROUP g; CONFIG SET max-disk-bytes 1')
    await f.client.eval(OVERDRAW, 1, 'filler', randomBytes(2 << 20))
    await f.run('SAVE')
    t.equal(f.server.durability.disk.headroom.level, DiskLevel.Spent)
    for (const line of ['XADD h:1 * n 2', 'XPREFIXSET h: GROUP new', 'XPREFIXSET new: MAXLEN 1']) {
      t.match(await f.error(line), /^MISCONF/, line)
    }
    await f.run('XPREFIXSET h: MAXLEN 0; XPREFIXSET h: GROUP g PAUSE NONE')
    f.pass(0)
    t.equal((await f.read('ann NOACK')).split(' ').length, streams)
    f.pass(1000)
    t.equal(await f.run(`XLEN h:${streams}`), 0)
    t.equal((await f.totals('idle:'))[0], streams === STREAMS ? 0 : 1, 'the background creates no group meanwhile')
    await f.run('CONFIG SET max-disk-bytes 0; SAVE')
    f.pass(0)
    t.hasStrict(await f.fields('XPREFIXGET idle: GROUP g'), { streams: 1, adopting: 0 })
    await f.replay()
  })
}
