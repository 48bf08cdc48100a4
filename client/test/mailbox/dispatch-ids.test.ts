// The periods in which millraceMailbox keeps dispatch ids: against the memory back end, beside the sorted set of the
// other back ends and of earlier releases, and after watermarks were restored.

import { Redis } from 'ioredis'
import t from 'tap'
import { FakeClock, systemClock } from 'millrace-shared/clock'
import {
  DAY_S,
  MailboxKeys,
  MemoryDispatchLog,
  memoryMailbox,
  millraceMailbox,
  streamsMailbox,
} from '../../src/mailbox/index.js'
import { startLightServer } from '../../../test/support/light-server.js'
import { Seeded, SEED } from '../../../test/support/seeded.js'
import { SLOW } from '../../../test/support/slow.js'
import { drain, serviceOf } from './contract/service.js'

const WINDOW = { dedupWindowMs: 1000 }
const BYTE = Buffer.alloc(1)

const server = await startLightServer()
const redis = new Redis(server.port, '127.0.0.1')
t.teardown(async () => {
  redis.disconnect()
  await server.stop()
})

let serial = 0
function setUp() {
  const keyPrefix = `p${++serial}:`
  const clock = new FakeClock(systemClock.nowMs())
  const log = new MemoryDispatchLog()
  const options = { clock, retentionS: 7 * DAY_S, keyPrefix, durability: 'trusted' } as const
  const keys = new MailboxKeys(keyPrefix)
  const [, ...hashes] = keys.dispatchPeriods(0)
  return {
    clock,
    log,
    keys,
    memory: serviceOf(memoryMailbox(options), log, clock),
    commands: serviceOf(millraceMailbox(redis, options), log, clock),
    streams: serviceOf(streamsMailbox(redis, options), log, clock),
    inPeriods: async () => (await Promise.all(hashes.map(key => redis.hkeys(key)))).flat().sort().join(''),
  }
}

for (const packedBytes of [32_768, 0]) {
  t.test(
    `random owners drop what the memory back end drops, packed-max-bytes ${packedBytes} (SEED=${SEED})`,
    SLOW,
    async t => {
      await redis.config('SET', 'packed-max-bytes', packedBytes)
      const { clock, log, memory, commands, streams } = setUp()
      const rng = new Seeded(SEED + packedBytes)
      let owners = [await memory.own(WINDOW), await commands.own(WINDOW)]
      let [newest, duplicates] = [0, 0]
      for (let step = 0; step < 150; step++) {
        for (let i = rng.below(5); i >= 0; i--) {
          const id = rng.chance(0.5) ? ++newest : Math.max(newest - rng.below(30), 0)
          await memory.send(`${id},`, rng.chance(0.15) ? ['u', 'v'] : ['u'], clock.nowMs(), Buffer.alloc(1))
        }
        for (const owner of owners) await drain(owner)
        const [expected, found] = owners.map(({ counts }) => counts.duplicates)
        if (found !== expected) return t.equal(found, expected, `step ${step}`)
        clock.advance(rng.below(rng.chance(0.03) ? 3000 : 250))
        for (const owner of owners) await owner.collect()
        if (!rng.chance(0.08)) continue
        duplicates += found
        if (rng.chance(0.15)) {
          log.recreate(0)
          for (const { registry } of [memory, commands]) await registry.raise(0, 'E3')
        } else if (rng.chance(0.3)) for (const { registry } of [memory, streams]) await registry.fence(0)
        owners = [await memory.own(WINDOW), await rng.pick([commands, commands, commands, streams]).own(WINDOW)]
      }
      t.ok(duplicates > 0)
    },
  )
}

t.test('collect() counts the ids of a small shard as they leave the window', async t => {
  const { clock, commands: s, inPeriods } = setUp()
  const owner = await s.own(WINDOW)
  const states: string[] = []
  for (const id of 'abcdef') {
    await s.send(id)
    await owner.step()
    states.push(`${await owner.collect()} ${await inPeriods()}`)
    clock.advance(500)
  }
  t.same(states, ['0 a', '0 ab', '1 bc', '1 cd', '1 de', '1 ef'])
})

t.test('ids of large periods leave the window one by one, and are deleted a period at a time', async t => {
  const { clock, keys, commands: s, inPeriods } = setUp()
  const owner = await s.own({ ...WINDOW, batch: 1000 })
  const states: string[] = []
  for (const id of 'abcdefgh') {
    await s.send(id)
    for (let n = 1; n < 600; n++) await s.send(`${states.length},${n}`, ['v'], undefined, BYTE)
    await owner.step()
    states.push(`${await owner.collect()} ${(await inPeriods()).replace(/[\d,]/g, '')}`)
    clock.advance(500)
  }
  t.same(states, ['0 a', '0 ab', '0 abc', '0 abcd', '1800 de', '0 def', '1200 fg', '0 fgh'])
  for (const id of 'fg') await s.send(id)
  await drain(owner)
  t.equal(await s.sync(), 'abcdefghf', 'f is still stored, but has left the window')
  clock.advance(1000)
  await owner.step()
  clock.advance(1000)
  await owner.step()
  t.equal(await redis.exists(keys.dispatches(0), ...keys.dispatchPeriods(0)), 0, 'an idle shard keeps none')
})

t.test('the ids of another back end stay known until they leave the window', async t => {
  const { clock, keys, commands, streams, inPeriods } = setUp()
  for (const id of 'ab') await streams.send(id)
  await streams.own(WINDOW)
  for (const id of 'bcc') await streams.send(id)
  const owner = await commands.own(WINDOW)
  t.same([await commands.sync(), await redis.zrange(keys.dispatches(0), '0', '-1')], ['abc', ['a', 'b']])
  t.equal(await inPeriods(), 'c')
  clock.advance(1000)
  t.equal(await owner.collect(), 2)
})

t.test('a takeover by another back end moves the ids to the sorted set', async t => {
  const { keys, commands, streams, inPeriods } = setUp()
  const ids = Array.from({ length: 1100 }, (_, n) => `d${n}`)
  for (const id of ids) await commands.send(id, ['u'], undefined, Buffer.alloc(1))
  await commands.own()
  await streams.registry.takeOver(0, 'rollback')
  t.equal((await redis.zrange(keys.dispatches(0), '0', '-1')).join(), ids.join())
  t.equal(await inPeriods(), '')
})

t.test('the ids of a large period stay known in a new log', async t => {
  const { log, keys, commands } = setUp()
  for (let n = 0; n < 1100; n++) await commands.send(`d${n}`, ['v'], undefined, BYTE)
  await commands.own()
  log.recreate(0)
  await commands.registry.raise(0, 'E3')
  t.equal(await redis.zcard(keys.earlierDispatches(0)), 1100)
})

for (const kind of ['E3', 'E4'] as const) {
  t.test(`the ids stay known after an earlier release has raised an epoch with ${kind}`, async t => {
    const { log, keys, commands: s } = setUp()
    for (const id of 'abc') await s.send(id)
    await s.own()
    // That release does not touch the periods.
    const hashes = keys.dispatchPeriods(0).slice(0, 2)
    for (const key of hashes) await redis.rename(key, `${key}:aside`)
    log.recreate(0)
    await s.registry.raise(0, kind)
    await s.registry.fence(0)
    for (const key of hashes) await redis.rename(`${key}:aside`, key)
    for (const id of 'cbd') await s.send(id)
    await s.own()
    t.equal(await s.sync(), 'abcd')
    t.ok((await redis.ttl(keys.earlierDispatches(0))) > 0)
    await s.own()
    t.same(await redis.hkeys(hashes[1]), ['d'], 'the periods of the new log stay')
  })
}

t.test('after the watermarks are restored from a copy, each dispatch is materialized once', async t => {
  const { clock, keys, commands: s } = setUp()
  await s.send('a')
  const owner = await s.own(WINDOW)
  const copy = await redis.dumpBuffer(keys.watermarks(0))
  for (const ids of ['bcb', 'd', 'e']) {
    clock.advance(600)
    for (const id of ids) await s.send(id)
    await owner.step()
  }
  await owner.collect()
  await redis.restore(keys.watermarks(0), 0, copy, 'REPLACE')
  await s.own({ ...WINDOW, batch: 1, dedupWindowMs: 60_000 })
  t.equal(await s.sync(), 'abcde')
})
