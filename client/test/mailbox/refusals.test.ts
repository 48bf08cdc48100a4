// Options and dispatches that would lose or mix events are refused, and the selected database applies.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import {
  convertWatermarks,
  DAY_S,
  Materializer,
  MemoryDispatchLog,
  memoryMailbox,
  millraceMailbox,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  sweepIdleUsers,
  systemClock,
} from '../../src/mailbox/index.js'
import { startNode, until } from '../../../test/server/replication/harness.js'
import { serviceOf } from './contract/service.js'

const node = await startNode(t)
const OPTIONS = { clock: systemClock, retentionS: 7 * DAY_S, durability: 'trusted' } as const
const BACK_ENDS = [millraceMailbox, redisMailbox, streamsMailbox]
let serial = 0

function setUp(t: Test, backEnd = millraceMailbox, keyPrefix = `p${++serial}:`) {
  const redis = new Redis(node.port, '127.0.0.1')
  t.teardown(() => redis.disconnect())
  return { ...serviceOf(backEnd(redis, { ...OPTIONS, keyPrefix }), new StreamDispatchLog(redis, keyPrefix)), redis }
}

t.test('an unknown option is an error that changes nothing', async t => {
  const s = setUp(t)
  await s.own()
  const token = await s.reader.begin('u', 0)
  const odd = { odd: 1 } as object
  const split = { oldShard: 0, newShard: 1, lanes: [1], splitAtOffset: 0 }
  const calls = [
    ...BACK_ENDS.map(backEnd => () => backEnd(s.redis, { ...OPTIONS, ...odd })),
    () => memoryMailbox({ ...OPTIONS, ...odd }),
    () => new StreamDispatchLog(s.redis, '', odd),
    () => new Materializer(s, s.log, { shard: 0, owner: 'o', clock: systemClock, ...odd }),
    () => s.log.append({ partition: 0, ...odd }, { dispatchId: 'd', committedAtMs: Date.now(), recipients: [] }),
    () => s.reader.gateway(odd),
    () => s.reader.pull('u', token, 1, { blockMs: 1, client: s.redis, ...odd }),
    () => sweepIdleUsers(s, odd),
    () => convertWatermarks(s.redis, 0, 'packed-v1', { dryRun: false, ...odd }),
    ...[s.registry, memoryMailbox(OPTIONS).registry].flatMap(registry => [
      () => registry.takeOver(0, 'o', odd),
      () => registry.raise(0, 'E3', odd),
      () => registry.split(split, odd),
      () => registry.split({ ...split, ...odd }),
    ]),
  ]
  for (const call of calls) await t.rejects(async () => call(), { code: 'MALFORMED', message: /unknown option 'odd'/ })
  await t.rejects(s.registry.takeOver(0, 'o', { expectedEpoch: undefined }), { code: 'MALFORMED' })
  t.throws(() => new StreamDispatchLog(s.redis, { batchAppends: true } as never), { code: 'MALFORMED' })
  t.equal((await s.registry.state(0)).epoch, 1)
})

t.test('a retention below a day is refused', async t => {
  const { redis } = setUp(t)
  const options = { ...OPTIONS, retentionS: DAY_S - 1 }
  for (const backEnd of BACK_ENDS) t.throws(() => backEnd(redis, options), { code: 'MALFORMED' })
  t.throws(() => memoryMailbox(options), { code: 'MALFORMED' })
  const reply = await node.say(`MBAPPEND 2 state box 1 60 GROUPS 1 1 0 ${Math.floor(Date.now() / 1000 / DAY_S)} a`)
  t.match(reply, /ERR retention must be at least 86400/)
  t.equal(await redis.exists('state'), 0)
})

for (const backEnd of [...BACK_ENDS, undefined]) {
  t.test(`${backEnd?.name ?? 'memoryMailbox'}: a retention of one day keeps an event of almost a day ago`, async t => {
    const [{ redis }, keyPrefix] = [setUp(t), `day${serial}:`]
    const s = backEnd
      ? serviceOf(backEnd(redis, { ...OPTIONS, retentionS: DAY_S, keyPrefix }), new StreamDispatchLog(redis, keyPrefix))
      : serviceOf(memoryMailbox({ clock: systemClock, retentionS: DAY_S }), new MemoryDispatchLog())
    await s.own()
    await s.send('a', ['u'], Date.now() - DAY_S * 1000 + 60_000)
    await s.own()
    t.equal(await s.sync(), 'a')
  })
}

for (const backEnd of BACK_ENDS) {
  t.test(`${backEnd.name}: the log refuses a dispatch that has expired`, async t => {
    const s = setUp(t, backEnd)
    await s.own()
    await s.send('a')
    for (const atMs of [0, Date.now() - 7 * DAY_S * 1000])
      await t.rejects(s.send('x', ['u'], atMs), { code: 'TOO_OLD' })
    await s.send('b', ['u'], Date.now() - 5 * DAY_S * 1000)
    await s.own()
    t.equal(await s.sync(), 'ab')
  })
}

t.test('owners, gateways and waiting pulls stay in the selected database', async t => {
  const [stranger, s] = [setUp(t, millraceMailbox, 'same:'), setUp(t, millraceMailbox, 'same:')]
  await s.redis.select(3)
  await stranger.send('x')
  await stranger.own()
  const [owner, stop, gateway] = [await s.own(), new AbortController(), s.reader.gateway()]
  t.teardown(() => gateway.close())
  const token = await s.reader.begin('u', 0)
  const running = owner.run(stop.signal)
  let ids = ''
  gateway.follow('u', token, { onEvents: ([{ messageId }]) => (ids += messageId), onError: error => (ids += error) })
  for (const command of ['mbwait', 'xreadfollowed']) {
    await until(command, async () => new RegExp(` db=3 [^\n]*cmd=${command}`).test(await node.say('CLIENT LIST')))
  }
  await s.send('a')
  await until('it has the event', () => ids !== '')
  stop.abort()
  await running
  // Without ids, only the database tells the two shards apart.
  for (const { redis } of [stranger, s]) await redis.hdel('same:mbregistry:{0}', 'id:1')
  const { events } = await s.reader.pull('u', await s.reader.begin('u', 0), 9, { blockMs: 1, client: stranger.redis })
  t.same([ids, events.map(({ messageId }) => messageId)], ['a', ['a']])
})
