// Commands whose work grows with a stream's pending entries or producers let other clients run. The cases count the
// work of the longest run, with default settings.

import t from 'tap'
import type { Test } from 'tap'
import { Producer } from '../../src/types/stream/producer.js'
import { EXPIRED_AT_ONCE, READ_AT_ONCE } from '../../src/types/stream/producers.js'
import { ConsumerGroup } from '../../src/types/stream/groups/group.js'
import type { Stream } from '../../src/types/stream/stream.js'
import { longestRun } from '../support/longest-run.js'
import { SLOW } from '../support/slow.js'
import { unloadEverything } from '../support/unload.js'
import { until } from '../support/until.js'
import { TimerFixture } from './delivery/timer-fixture.js'

const ENTRIES = 20_000
const PRODUCERS = 5000

function repeat(f: TimerFixture, count: number, args: string): Promise<unknown> {
  return f.client.eval(`for i = 1, ${count} do redis.call(${args}) end`, 0)
}

async function allPending(t: Test): Promise<TimerFixture> {
  const f = await TimerFixture.start(t)
  await f.run('XGROUP CREATE s g 0 MKSTREAM')
  await repeat(f, ENTRIES, `'XADD', 's', i .. '-0', 'f', 'v'`)
  await repeat(f, ENTRIES / 1000, `'XREADGROUP', 'GROUP', 'g', 'ann', 'COUNT', 1000, 'STREAMS', 's', '>'`)
  return f
}

t.test('an ACKED trim passes pending entries in short runs', SLOW, async t => {
  const f = await allPending(t)
  const asked = longestRun(t, ConsumerGroup.prototype, 'pendingAmong', ids => ids.length)
  const check = async (line: string, removed: number): Promise<void> => {
    const before = (await f.client.xlen('s')) + Number(line.startsWith('XADD'))
    const { most } = await asked(() => f.run(line))
    t.ok(most > 0 && most <= 4096, `${line}: ${most} entries in one run`)
    t.equal(before - (await f.client.xlen('s')), removed)
  }
  await check(`XTRIM s MAXLEN ${ENTRIES - 10} ACKED`, 0)
  await f.run(`XACK s g ${ENTRIES - 5}-0`)
  await check('XADD s MAXLEN 10 ACKED * f v', 1)
  await repeat(f, 1000, `'XACK', 's', 'g', i .. '-0'`)
  await check(`XTRIM s MINID ${ENTRIES} ACKED`, 1000)
  await f.replay()
})

t.test('a long history is read in steps, and a shorter one at once', SLOW, async t => {
  const f = await allPending(t)
  const changed = longestRun(t, ConsumerGroup.prototype, 'setAllPending', claims => claims.length)
  const read = (count: number) => changed(() => f.run(`XREADGROUP GROUP g ann COUNT ${count} STREAMS s 0`))
  const [whole, plain] = [await read(4096), await read(17_000)]
  t.same([whole.most, whole.steps, plain.most], [4096, 0, 1024])
  await f.run('XCFGSET s GROUP g MAXDELIVER 9')
  const { most, reply } = await read(17_000)
  t.equal(most, 1024)
  t.equal(JSON.stringify(reply), JSON.stringify(plain.reply))
  const counts = ((await f.run('XPENDING s g 17000 17001 2')) as number[][]).map(row => row[3])
  t.same(counts, [3, 1])
})

async function withProducers(t: Test): Promise<TimerFixture> {
  const f = await TimerFixture.start(t)
  await repeat(f, PRODUCERS, `'XADD', 's', 'IDMP', 'p' .. i, 'a', '*', 'f', 'v'`)
  return f
}

const streamOf = (f: TimerFixture): Stream => f.server.keyspace.database(0).peek('s')!.value as Stream

async function unloadProducers(f: TimerFixture): Promise<void> {
  await f.run('SAVE')
  await unloadEverything(f.server)
  streamOf(f).idempotence.hasProducer('p1')
  f.server.keyspace.rows.cache.unloadParts(Infinity)
}

t.test('a change of the idempotence limits reads no producer', SLOW, async t => {
  const f = await withProducers(t)
  const reads = longestRun(t, Producer, 'decode')
  await unloadProducers(f)
  // One producer is loaded and clean, one has changed, and one is new.
  const old = await f.run('XADD s IDMP p1 a * f v')
  await f.run('XADD s IDMP p2 b * f v; XADD s IDMP new a * f v')
  t.equal((await reads(() => f.run('XCFGSET s IDMP-MAXSIZE 7'))).most, 0)
  t.not(await f.run('XADD s IDMP p1 a * f v'), old)
  await f.replay()
  await f.run('SAVE')
  await f.replay()
  const names = streamOf(f)
    .idempotence.producers()
    .map(({ name }) => name)
  t.same(names, ['p1'], 'no other is stored')
})

t.test('producers that expire together are counted in short runs, and go a few at a time', SLOW, async t => {
  const f = await withProducers(t)
  const reads = longestRun(t, Producer, 'decode')
  await unloadProducers(f)
  f.clock.advance(1000)
  // This outdates the order of expiry in memory, which a restart reads from the rows.
  await repeat(f, PRODUCERS, `'XADD', 's', 'IDMP', 'p' .. (${PRODUCERS + 1} - i), 'b', '*', 'f', 'v'`)
  await f.run('SAVE')
  await until('the producers are unloaded', () => {
    f.server.keyspace.rows.cache.unloadParts(Infinity)
    return !f.server.keyspace.rows.cache.partHolders.size
  })
  f.clock.advance(200_000)
  for (const line of ['XADD s IDMP p9 a * f v', 'XINFO STREAM s']) {
    const { most } = await reads(() => f.run(line))
    t.ok(most > 1000 && most <= READ_AT_ONCE + 2 * EXPIRED_AT_ONCE, `${line}: ${most} producers in one run`)
  }
  t.equal(streamOf(f).idempotence.producerCount, PRODUCERS - EXPIRED_AT_ONCE)
  const info = (await f.run('XINFO STREAM s')) as unknown[]
  t.same(
    ['pids-tracked', 'iids-tracked'].map(name => info[info.indexOf(name) + 1]),
    [1, 1],
  )
  await f.replay()
  await repeat(f, Math.ceil(PRODUCERS / EXPIRED_AT_ONCE), `'XADD', 's', 'IDMP', 'p9', i, '*', 'f', 'v'`)
  t.equal(streamOf(f).idempotence.producerCount, 1)
})
