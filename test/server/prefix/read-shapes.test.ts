// The options QUANTUM and TIMESLICE: how much one stream, and one read, delivers.

import t from 'tap'
import { RowStatus } from '../../../src/native/row-file.js'
import type { Store } from '../../../src/storage/store.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { until } from '../../support/until.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture } from './prefix-fixture.js'
import type { ReadReply } from './prefix-fixture.js'

const sizeOf = (reply: unknown): number => ((reply as ReadReply) ?? []).flatMap(([, entries]) => entries).length

for (const packedMaxBytes of [32_768, 0]) {
  t.test(`a stream waits for one quantum of each other stream, with packed-max-bytes ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: GROUP g')
    await f.repeat(30, 'XADD h:a # n #; XADD h:b # n #; XADD h:c # n #')
    t.equal(await f.read('ann COUNT 3'), 'h:a=1 h:b=1 h:c=1')
    await f.run('XADD h:quiet 1 n 1')
    t.equal(await f.read('ann COUNT 7 QUANTUM 3'), 'h:a=2,3,4 h:b=2,3,4', 'no turn is cut short')
    t.equal(await f.read('ann COUNT 4 QUANTUM 3'), 'h:c=2,3,4 h:quiet=1')
    t.equal(await f.read('ann COUNT 2 QUANTUM 3'), 'h:a=5,6')
    await f.run('XNACK h:b g FAIL IDS 1 2; XCFGSET h:c GROUP g MAXPENDING 5; XCFGSET h:a GROUP g RATE 2 1000')
    t.equal(await f.read('ann COUNT 8 QUANTUM 3'), 'h:b=2,5,6 h:c=5 h:a=7,8', 'retries come first, and limits hold')
    await f.replay()
    assertPrefixesRight(f.server.keyspace)
  })
}

t.test('streams that have few entries to deliver fill the reply', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g')
  for (let n = 0; n < 20; n++) await f.repeat(30, 'XADD h:# * n old')
  await f.run('XREADPREFIX h: g ann NOACK')
  await f.repeat(30, 'XADD h:# * n new')
  t.equal(sizeOf(await f.run('XREADPREFIX h: g ann COUNT 20 QUANTUM 16')), 20)
})

for (const policy of ['ACKWAIT 60000', 'MAXPENDING 1']) {
  t.test(`a cold backlog of skewed streams under ${policy} is read once, and off the main thread`, async t => {
    const f = await PrefixFixture.start(t)
    await f.run(`XPREFIXSET h: GROUP g ${policy}`)
    const lengths = Array.from({ length: 40 }, (_, i) => (i < 4 || i % 8 === 0 ? 40 : 1))
    for (const [i, length] of lengths.entries()) await f.repeat(length, `XADD h:${i} # n ${'x'.repeat(1000)}`)
    await f.close(true)
    const device = emptyKernelCache(t)
    await f.open()
    device.clear()
    const seen = lengths.map((): number[] => [])
    for (let reply; (reply = (await f.run('XREADPREFIX h: g ann COUNT 32 QUANTUM 8')) as ReadReply);) {
      for (const [key, entries] of reply) {
        seen[Number(key.slice(2))].push(...entries.map(([id]) => parseInt(id)))
        await f.client.xack(key, 'g', ...entries.map(([id]) => id))
      }
    }
    t.same(
      seen,
      lengths.map(length => Array.from({ length }, (_, i) => i + 1)),
    )
    t.same([device.blocking, device.fetched.length], [[], new Set(device.fetched).size])
    t.ok(device.inFlightMax > 8)
  })
}

t.test('a cold read fetches the coming turns, whose deletion or unreadable data harm no other turn', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g')
  for (let i = 0; i < 12; i++) await f.repeat(40, `XADD h:${i} # n # body ${'x'.repeat(1000)}`)
  await f.close(true)
  const device = emptyKernelCache(t)
  await f.open()
  const store = f.server.keyspace.rows as Store
  const waits = t.capture(store, 'fetch', store.fetch)
  const read = async (): Promise<string> => {
    await until(() => store.reader.stats.inFlight === 0)
    return f.read('ann COUNT 2 QUANTUM 2')
  }
  for (let i = 0; i < 4; i++) t.equal(await read(), `h:${i}=1,2`)
  t.ok(waits().length > 0)
  t.same([await read(), waits().length], ['h:4=1,2', 0], 'the read waits for no fetch')
  await until(() => store.reader.stats.inFlight === 0)
  device.holdsAll = true
  device.failure = () => RowStatus.BadChecksum
  t.equal(await read(), 'h:5=1,2')
  device.failure = () => undefined
  await f.run('XDEL h:6 2; DEL h:7')
  t.same([await read(), await read(), await read()], ['h:6=1,3', 'h:8=1,2', 'h:9=1,2'])
  assertPrefixesRight(f.server.keyspace)
})

for (const read of ['XREADPREFIX h: g ann #', 'XREADGROUP GROUP g ann # STREAMS h:a >']) {
  t.test(`TIMESLICE follows the duration of the connection's reads: ${read}`, async t => {
    const f = await PrefixFixture.start(t)
    await f.run('XPREFIXSET h: GROUP g')
    await f.repeat(1200, 'XADD h:a # n #')
    const sizes = async (length: number, options = 'COUNT 100 TIMESLICE 2'): Promise<number[]> =>
      (await Promise.all(Array.from({ length }, () => f.run(read.replace('#', options))))).map(sizeOf)
    t.same(await sizes(4), [64, 80, 100, 100])
    t.same(await sizes(1, 'COUNT 3 TIMESLICE 2'), [3])
    let us = f.clock.monotonicUs()
    f.clock.monotonicUs = () => (us += 5000)
    t.same(await sizes(8), [100, 80, 64, 51, 41, 33, 32, 32])
    t.same(await sizes(1, 'COUNT 100'), [100])
    t.match(await f.error(read.replace('#', 'TIMESLICE 0')), /TIMESLICE must be/)
    await f.replay()
  })
}
