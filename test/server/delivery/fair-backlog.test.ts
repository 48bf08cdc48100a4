// A long backlog of an indexed group gives the same deliveries whatever is cached, buffered or replayed.

import t from 'tap'
import { Window } from '../../../src/storage/cache/window.js'
import { RowReader } from '../../../src/storage/lmdb/row-reader.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { RespClient } from '../../support/resp-client.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { TimerFixture } from './timer-fixture.js'

const BODY = 'x'.repeat(1000)

async function fill(f: TimerFixture, options: string, count: number, tenants: number, skew = 0): Promise<void> {
  const rng = seeded()
  await f.run(`XGROUP CREATE s g 0 MKSTREAM; XCFGSET s GROUP g ${options}; XCFGSET s MAXLEN 0`)
  const writer = await RespClient.connect(f.server.tcpPort)
  const add = (id: number): string =>
    `XADD s ${id} t ${rng.chance(skew) ? 0 : rng.below(tenants)} p ${rng.below(3)} o ${rng.below(400)} b ${id}${BODY}`
  await writer.lines(Array.from({ length: count }, (_, i) => add(i + 1)))
  writer.close()
  f.pass(100)
}

async function read(f: TimerFixture, count: number): Promise<[string, string[]][]> {
  const reply = await f.run(`XREADGROUP GROUP g c COUNT ${count} STREAMS s >`)
  return (reply as [[string, [string, string[]][]]] | null)?.[0][1] ?? []
}

async function finish(f: TimerFixture, count: number): Promise<number> {
  const ids = (await read(f, count)).map(([id]) => id)
  return ids.length && f.client.xack('s', 'g', ...ids)
}

for (const [options, entries] of [
  ['FAIRBY t', 5000],
  ['ORDERBY o', sized(2000, 5000)],
  ['FAIRBY t PRIORITYBY p ORDERBY o MAXPENDINGPER 3', sized(2000, 5000)],
] as const) {
  t.test(`${options} delivers the same through checkpoints, cold caches and crashes`, SLOW, async t => {
    const [rng, both] = [seeded(), [await TimerFixture.start(t), await TimerFixture.start(t)]]
    const [calm, shaken] = both
    for (const f of both) await fill(f, options, entries, 150, 0.1)
    let finished = 0
    for (let step = 0; finished < entries; step++) {
      if (step % 25 === 0) await unloadEverything(shaken.server)
      else if (step === 12 || step === 40) await shaken.replay()
      else if (rng.chance(0.05)) await shaken.run('SAVE')
      const count = rng.between(1, 200)
      const [expected, found] = [await read(calm, count), await read(shaken, count)]
      if (expected.length === 0 || String(expected) !== String(found)) return t.fail(`step ${step}, SEED=${rng.seed}`)
      const ids = expected.map(([id]) => id)
      const released = ids.length > 1 ? ids.pop() : undefined
      for (const f of both) {
        await f.client.xack('s', 'g', ...ids)
        if (released !== undefined) await f.run(`XNACK s g FAIL IDS 1 ${released}`)
      }
      finished += ids.length
    }
    t.strictSame([finished, await read(shaken, 1)], [entries, []])
  })
}

t.test('a cold fair backlog reads each page about once', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 'FAIRBY t', 6000, 300)
  await unloadEverything(f.server)
  const reads = t.capture(RowReader.prototype, 'read', RowReader.prototype.read)
  const windows = t.capture(Window.prototype, 'begin', Window.prototype.begin)
  let finished = 0
  for (let count; (count = await finish(f, 20)) > 0;) finished += count
  const inWindows = windows().reduce((sum, { receiver }) => sum + (receiver as Window).bodyBytes, 0)
  const bytes = reads().reduce(
    (sum, { returned }) => sum + (Buffer.isBuffer(returned) ? returned.length : 0),
    inWindows,
  )
  t.equal(finished, 6000)
  t.ok(bytes > 6000 * BODY.length && bytes < 2 * 6000 * BODY.length, `${bytes} bytes`)
})

t.test('an entry that was read ahead is not delivered after its deletion, or in place of a new one', SLOW, async t => {
  for (const removal of ['XTRIM s MAXLEN 0', `XDEL s ${Array.from({ length: 1200 }, (_, i) => i + 1).join(' ')}`]) {
    const f = await TimerFixture.start(t)
    await fill(f, 'FAIRBY t', 1200, 1)
    await unloadEverything(f.server)
    await finish(f, 1)
    await f.run('XDEL s 2')
    t.equal((await read(f, 1))[0][0], '3-0')
    await f.run(removal)
    t.strictSame(await read(f, 10), [])
    if (removal.startsWith('XDEL')) continue
    await f.run('XSETID s 3; XGROUP SETID s g 3; XADD s 4 t new; XADD s 5 t new')
    t.strictSame(await read(f, 1), [['4-0', ['t', 'new']]])
  }
})

t.test('finished entries leave a moving backlog within a minute, and a still one at once', SLOW, async t => {
  const f = await TimerFixture.start(t)
  await fill(f, 'FAIRBY t', 12_000, 500, 0.5)
  let unread = 12_000
  for (let i = 0; i < 3; i++) unread -= await finish(f, 1000)
  // A sweep is delayed once the backlog has moved between two of its steps.
  f.clock.advance(100)
  const stream = f.server.keyspace.databases[0].peek('s')!.value as StreamValue
  f.server.timers.runDue(() => stream.length < 12_000)
  for (let i = 0; i < 650; i++) {
    unread -= await finish(f, 1)
    f.pass(100)
    if (i === 300) t.ok((await f.client.xlen('s')) > unread + 200, 'the sweep is delayed')
  }
  t.ok((await f.client.xlen('s')) <= 9000)
  for (let i = 0; i < 10; i++) f.pass(100)
  t.equal(await f.client.xlen('s'), unread)
})
