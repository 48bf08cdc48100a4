// MAXAGE on streams whose IDs are no plausible times.

import t from 'tap'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { ageMarksOf } from '../../../src/types/queue/policy/aging.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { unloadEverything } from '../../support/unload.js'
import { until } from '../../support/until.js'
import { START_MS, TimerFixture } from './timer-fixture.js'

const FIRST_IDS = { counter: 1, seconds: START_MS / 1000, micros: START_MS * 1000 }
const YEAR_MS = 365 * 86_400_000

function markCount(f: TimerFixture, key: string): number {
  return ageMarksOf(policyOf(f.server.keyspace.database(0).findEvenExpired(key)!.value as StreamValue)!).length
}

for (const packedMaxBytes of [32_768, 0]) {
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  t.test(`entries go at most an eighth of MAXAGE late, with few marks, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    const keys = Object.keys(FIRST_IDS).map(name => `h:${name}`)
    await f.run('XPREFIXSET h: MAXAGE 16000')
    for (let second = 0; second < 40; second++) {
      for (const [name, id] of Object.entries(FIRST_IDS)) await f.run(`XADD h:${name} ${id + second} n ${second}`)
      f.pass(100)
      if (second === 10) await f.replay()
      if (second === 20) await unloadEverything(f.server)
      f.pass(900)
      for (const key of keys) {
        const age = second + 1 - parseInt(await f.contents(key))
        if (age < Math.min(second + 1, 16) || age > 18 || markCount(f, key) > 10) t.fail(`${key} at ${second}: ${age}`)
      }
    }
    f.pass(16_000)
    for (const key of keys) t.same([await f.contents(key), markCount(f, key)], ['', 0], key)
    t.equal(await f.info('timers'), 0)
  })

  t.test(`a limit that is set afterwards counts from then, and spares unread entries, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    f.clock.step(YEAR_MS)
    await f.run('XADD clock * n a')
    f.clock.step(-YEAR_MS)
    f.pass(5000)
    await f.run(`XADD clock * n b; XADD mixed 1 n a; XADD mixed ${START_MS - YEAR_MS} n b`)
    await f.run('XADD unread 1 n a; XADD unread 2 n b; XGROUP CREATE unread g 0')
    const keys = ['clock', 'mixed', 'unread']
    const left = () => Promise.all(keys.map(key => f.contents(key)))
    for (const key of keys) await f.run(`XCFGSET ${key} MAXAGE 1000`)
    for (const ms of [100, 1000]) f.pass(ms)
    t.same(await left(), ['a b', 'a b', 'a b'])
    f.pass(100)
    t.same(await left(), ['', '', 'a b'])
    await f.run('XREADGROUP GROUP g c STREAMS unread >; XACK unread g 1')
    t.equal(await f.contents('unread'), 'b', 'it has aged while it waited')
  })

  t.test(`IDs that XSETID gives out again are new, ${form}`, async t => {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    await f.run('XADD s 1 n a; XADD s 50 n b; XCFGSET s MAXAGE 8000')
    for (const ms of [100, 7000]) f.pass(ms)
    await unloadEverything(f.server)
    await f.run('XDEL s 50; XSETID s 50 MAXDELETEDID 1; XSETID s 1; XADD s 2 n c; XADD s 60 n d')
    await f.replay()
    f.pass(2000)
    t.equal(await f.contents('s'), 'c d')
  })
}

t.test('a promoted replica knows when the entries arrived', async t => {
  const [f, replica] = [await TimerFixture.start(t, { shutdownTimeout: 0 }), await TimerFixture.start(t)]
  const isEqual = async () => (await f.run('DEBUG DIGEST')) === (await replica.run('DEBUG DIGEST'))
  await f.run('XADD s 1 n a; XCFGSET s MAXAGE 8000')
  f.pass(100)
  await replica.run(`REPLICAOF 127.0.0.1 ${f.server.tcpPort}`)
  await until('the replica has the copy', isEqual)
  for (const id of [2, 3]) {
    await f.run(`XADD s ${id} n ${id}`)
    f.pass(2000)
  }
  await until('the replica has the journal', isEqual)
  await replica.run('REPLICAOF NO ONE')
  replica.pass(10_200)
  t.equal(await replica.contents('s'), '3')
})
