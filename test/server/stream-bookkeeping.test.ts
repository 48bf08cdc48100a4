// Bookkeeping is exact although it reads no large entry, and costs what it touches.

import t from 'tap'
import { BlockedClients } from '../../src/exec/clients/blocked-clients.js'
import { Waiter } from '../../src/exec/clients/wait-queue.js'
import { Meter } from '../fault/stream-costs/meter.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { TimerFixture } from './delivery/timer-fixture.js'

const LARGE = 'v'.repeat(20_000)
const mapOf = (words: any): any =>
  Object.fromEntries(words.flatMap((word: string, i: number) => (i % 2 ? [] : [[word, words[i + 1]]])))

t.test('a cold stream of large entries knows which of them are gone, also after DUMP and XSETID', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  const meter = new Meter(t)
  // The first two entries share a logical node, whose first ID outlives the deletion and the dump.
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; XADD s 1-0 f v; XADD s 2-0 f ${'v'.repeat(3000)}`)
  await f.repeat(4, `XADD s 1#-0 f ${LARGE}`)
  await f.run('XREADGROUP GROUP g ann STREAMS s >; XDEL s 1-0 12-0')
  await f.client.restore('copy', 0, await f.client.dumpBuffer('s'))
  await f.run('XSETID copy 14-0 MAXDELETEDID 0-1')
  for (const key of ['s', 'copy']) {
    await unloadEverything(f.server)
    const { reply, work } = await meter.measure(() => f.run(`XAUTOCLAIM ${key} g bob 0 0 JUSTID`))
    t.same(reply, ['0-0', ['2-0', '11-0', '13-0', '14-0'], ['1-0', '12-0']])
    t.ok(work.entryBytes < LARGE.length, `${work.entryBytes} bytes of entries`)
  }
  await unloadEverything(f.server)
  t.equal((await meter.measure(() => f.run('XDEL s 13-0 12-0'))).work.entryBytes, 0)
  t.same(await f.run('XCLAIM s g ann 0 13-0 14-0 JUSTID'), ['14-0'])
  await f.replay()
})

t.test('CLAIM opens few pages after acknowledgements have left their bounds too low', SLOW, async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  const meter = new Meter(t)
  const ids = Array.from({ length: 10_000 }, (_, i) => i + 1)
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  await f.repeat(ids.length, 'XADD s #-0 f v')
  await f.run('XREADGROUP GROUP g ann STREAMS s >')
  f.clock.advance(20)
  await f.run(`XCLAIM s g ann 0 ${ids.filter(n => n % 50 > 0).join(' ')} JUSTID`)
  await f.run(`XACK s g ${ids.filter(n => n % 50 === 0).join(' ')}`)
  f.clock.advance(50)
  const { reply, work } = await meter.measure<any>(() => f.run('XREADGROUP GROUP g bob COUNT 10 CLAIM 10 STREAMS s >'))
  t.same(
    reply[0][1].map(([id]: string[]) => Number.parseInt(id)),
    ids.slice(0, 10),
  )
  t.ok(work.pages < 10, `${work.pages} pages`)
})

t.test('XINFO STREAM counts the IDs of unloaded producers as they expire, and after the clock steps back', async t => {
  const f = await TimerFixture.start(t, { packedMaxBytes: 0 })
  const meter = new Meter(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM; XCFGSET s IDMP-DURATION 100')
  await f.repeat(40, 'XADD s IDMP p# a * f v')
  f.clock.advance(60_000)
  await f.repeat(15, 'XADD s IDMP p# b * f v')
  await f.run('SAVE')
  const usage = await f.run('MEMORY USAGE s')
  t.ok(f.server.keyspace.rows.cache.unloadParts(Infinity) > 0)
  const tracked = async (): Promise<number[]> => {
    const { reply, work } = await meter.measure(() => f.run('XINFO STREAM s'))
    return [mapOf(reply)['pids-tracked'], mapOf(reply)['iids-tracked'], Number(work.parts > 0)]
  }
  t.equal(await f.run('MEMORY USAGE s'), usage)
  t.same(await tracked(), [40, 55, 0])
  f.clock.advance(60_000)
  t.same(
    [await tracked(), await tracked()],
    [
      [15, 15, 1],
      [15, 15, 0],
    ],
  )
  f.clock.advance(-60_000)
  t.same(await tracked(), [40, 55, 1])
})

t.test('entries-read is exact from the first delivery after a wrong ENTRIESREAD', async t => {
  for (const packedMaxBytes of [0, 8192]) {
    const f = await TimerFixture.start(t, { packedMaxBytes })
    const read = async (count: number): Promise<number> =>
      mapOf(((await f.run(`XREADGROUP GROUP g ann COUNT ${count} STREAMS s >; XINFO GROUPS s`)) as any)[0])[
        'entries-read'
      ]
    await f.repeat(10, 'XADD s #-0 f v')
    await f.run('XGROUP CREATE s g 2-0 ENTRIESREAD 7')
    t.same([await read(2), await read(1)], [4, 5])
    await f.run('XGROUP SETID s g 6-0 ENTRIESREAD 1')
    t.equal(await read(1), 7)
    await f.run('XCLAIM s g ann 0 3-0 LASTID 9-0')
    t.equal(await read(5), 10)
    await f.replay()
  }
})

t.test('a key that is modified many times becomes ready once, without a search of the ready keys', async t => {
  const blocked = new BlockedClients<null>({ cancel() {} } as any, () => undefined)
  const keys = Array.from({ length: 200_000 }, (_, i) => `key-${i}`)
  blocked.add(new Waiter(null, { kind: 'stream', keys, timeoutMs: 0 } as any, 0, {} as any), () => undefined)
  for (let round = 0; round < 2; round++) {
    for (const key of [...keys, ...keys]) blocked.signalModified(0, key)
    let served = 0
    blocked.serveReady(() => (served++, false))
    t.equal(served, keys.length)
  }
})
