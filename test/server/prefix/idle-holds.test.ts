// Pauses, used rate limits, idempotent IDs and waiting dead letters outlast IDLETTL.

import t from 'tap'
import type { Test } from 'tap'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { halfOf } from '../matrix.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture } from './prefix-fixture.js'

const PAUSES = { group: 'XCFGSET h:1 GROUP g PAUSE', tenant: 'XTENANT SET h:1 g a PAUSE' }

async function start(t: Test, packedMaxBytes = 32_768): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t, { packedMaxBytes })
  await f.run('XPREFIXSET h: MAXLEN 0 IDLETTL 1000; XPREFIXSET h: GROUP g FAIRBY who DEADLETTER dead')
  return f
}

/** Whether the key exists after so many seconds. */
async function existsAfter(f: PrefixFixture, seconds: number, key = 'h:1'): Promise<boolean> {
  for (let i = 0; i < 2 * seconds; i++) f.pass(500)
  return (await f.run(`EXISTS ${key}`)) === 1
}

for (const packedMaxBytes of [32_768, 0]) {
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  for (const [whose, pause] of halfOf(Object.entries(PAUSES), packedMaxBytes === 0)) {
    t.test(`the pause of a ${whose} creates its stream, and keeps it until the pause ends, ${form}`, SLOW, async t => {
      const f = await start(t, packedMaxBytes)
      await f.run(`${pause} 20000`)
      t.ok(await existsAfter(f, 5))
      await f.replay()
      await unloadEverything(f.server)
      t.ok(await existsAfter(f, 5))
      await f.run('XADD h:1 1 who a')
      t.equal(await f.read(), '')
      await f.run('XDEL h:1 1')
      t.same([await existsAfter(f, 9), await existsAfter(f, 2)], [true, false])
      await f.run(`${pause} 3600000`)
      t.ok(await existsAfter(f, 3))
      await f.run(`${pause} NONE`)
      t.notOk(await existsAfter(f, 1), 'a resume lets it go')
      await f.replay()
      assertPrefixesRight(f.server.keyspace)
    })

    t.test(`the pause of a ${whose} keeps its stream when the clock steps past its end, ${form}`, async t => {
      const f = await start(t, packedMaxBytes)
      await f.run(`${pause} 20000`)
      await existsAfter(f, 5)
      f.clock.step(3_600_000)
      t.same([await existsAfter(f, 10), await existsAfter(f, 10)], [true, false])
    })
  }

  t.test(`a stream stays while it can detect a resend, or a rate limit is in use, ${form}`, async t => {
    const f = await start(t, packedMaxBytes)
    await f.run('CONFIG SET stream-idmp-duration 20')
    await f.run('XPREFIXSET h:rate GROUP g RATE 1 20000; XPREFIXSET h:per GROUP g RATEPER 1 20000')
    const resends = ['XADD h:add IDMP p 1 * who a', 'XSCHEDULE h:later IDMP p 1 IN 0 who a']
    const send = () => Promise.all(resends.map(line => f.run(line)))
    const replies = await send()
    await f.run('XADD h:rate 1 who a; XADD h:per 1 who a')
    f.pass(0)
    await f.read('ann NOACK')
    await existsAfter(f, 5)
    await f.replay()
    await unloadEverything(f.server)
    await existsAfter(f, 10)
    t.same([await send(), await f.run('DBSIZE')], [replies, 4])
    f.pass(120_000)
    await existsAfter(f, 3)
    t.equal(await f.run('DBSIZE'), 0)
  })

  t.test(`a stream stays while only it knows where its letters are, ${form}`, async t => {
    const f = await start(t, packedMaxBytes)
    await f.run('XGROUP CREATE alone g 0 MKSTREAM; XCFGSET alone MAXLEN 0 IDLETTL 1000')
    for (const key of ['h:1', 'alone']) {
      await f.run(`XADD ${key} 1 who a; XREADGROUP GROUP g ann STREAMS ${key} >`)
      await f.run(`XCFGSET ${key} GROUP g DEADLETTER of-${key}`)
      await f.run(`XNACK ${key} g FATAL IDS 1 1`)
    }
    await existsAfter(f, 3)
    await f.replay()
    await unloadEverything(f.server)
    await existsAfter(f, 3)
    t.equal(await f.run('EXISTS h:1 alone'), 2)
    t.equal(await f.run('XREDRIVE h:1 g'), 1)
    await f.run('XACK h:1 g 1; XTRIM of-alone MAXLEN 0')
    await existsAfter(f, 3)
    t.equal(await f.run('EXISTS h:1 alone'), 0)
  })
}

t.test('the pause of a prefix keeps no stream, and holds for the next one', async t => {
  const f = await start(t)
  await f.run('XPREFIXSET h: GROUP g PAUSE 60000; XADD h:1 1 who a; XDEL h:1 1')
  t.notOk(await existsAfter(f, 3))
  await f.run('XADD h:1 2 who a')
  t.equal(await f.read(), '')
})

t.test('a pause that is refused creates no stream', async t => {
  const f = await start(t)
  await f.run('XPREFIXSET i: GROUP g')
  const errors = {
    'XCFGSET h:1 GROUP other PAUSE 1': /^NOGROUP/,
    'XCFGSET outside GROUP g PAUSE 1': /^NOGROUP/,
    'XCFGSET h:1 GROUP g MAXPENDING 1': /^NOGROUP/,
    'XCFGSET h:1 GROUP g PAUSE 1 DEADLETTER h:1': /another stream/,
    'XCFGSET i:1 GROUP g PAUSE 1 MAXPENDINGPER 1': /needs FAIRBY/,
    'XTENANT SET i:1 g a PAUSE 1': /needs a group with FAIRBY/,
    'XTENANT SET h:1 g a WEIGHT 2': /^NOGROUP/,
  }
  for (const [command, error] of Object.entries(errors)) t.match(await f.error(command), error, command)
  t.equal(await f.run('XTENANT PURGE h:1 g a RETRIES'), 0)
  await f.run('CONFIG SET max-disk-bytes 1')
  for (const pause of Object.values(PAUSES)) t.match(await f.error(`${pause} 1000`), /^MISCONF/)
  t.equal(await f.run('DBSIZE'), 0)
  await f.run('CONFIG SET max-disk-bytes 0')
})
