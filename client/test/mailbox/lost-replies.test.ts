// An owner whose connection breaks during a step, with and without a failover that loses the step's records.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import {
  DAY_S,
  millraceMailbox,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import type { MaterializerOptions } from '../../src/mailbox/index.js'
import { Proxy, startNode, until } from '../../../test/server/replication/harness.js'
import { drain, serviceOf } from './contract/service.js'

const node = await startNode(t)
const OPTIONS = { clock: systemClock, retentionS: 7 * DAY_S, durability: 'trusted' } as const
/** With `isHome`, the owner copies every record itself. `reply` is that of the write which moves the watermark. */
const WAYS = [
  { name: 'MBDRAIN', backEnd: millraceMailbox, users: ['u'], reply: /\bend\r/ },
  ...[millraceMailbox, redisMailbox, streamsMailbox].flatMap(backEnd => [
    { name: `${backEnd.name}, one recipient`, backEnd, users: ['u'], reply: /appended/, isHome: () => true },
    { name: `${backEnd.name}, two recipients`, backEnd, users: ['u', 'v'], reply: /advanced/, isHome: () => true },
  ]),
]

/** The owner has copied the record `a`, and a replica has all up to there. Only the owner uses the proxy. */
async function setUp(t: Test, way: (typeof WAYS)[number], options: Partial<MaterializerOptions> = {}, resends = true) {
  await node.say('FLUSHALL')
  const proxy = await Proxy.start(t, node.port)
  const redis = new Redis(node.port, '127.0.0.1')
  const owning = new Redis(proxy.port, '127.0.0.1', { retryStrategy: () => 1, autoResendUnfulfilledCommands: resends })
  t.teardown(() => [redis, owning].forEach(client => client.disconnect()))
  const [s, remote] = [redis, owning.on('error', () => undefined)].map(client =>
    serviceOf(way.backEnd(client, OPTIONS), new StreamDispatchLog(client)),
  )
  const send = (ids: string) => Promise.all([...ids].map(id => s.send(id, way.users)))
  await send('a')
  const owner = await remote.own({ ...('isHome' in way && { isHome: way.isHome }), ...options })
  for (const key of await redis.keys('*')) await redis.copy(key, key, 'DB', 1)
  return {
    ...s,
    owner,
    send,
    cut: () => proxy.cut(node.port),
    latest: async () => (await s.reader.pull('u', await s.reader.begin('u', 0), 9)).token,
    async failOver(laterIds: string) {
      await node.say('SWAPDB 0 1')
      await send(laterIds)
    },
    /** Resolves once the next such reply has been dropped. */
    async drop(reply: RegExp) {
      let isDropped = false
      proxy.filter = bytes => (isDropped || !(isDropped = reply.test(`${bytes}`)) ? bytes : Buffer.alloc(0))
      await until('the reply is dropped', () => isDropped)
    },
  }
}

for (const way of WAYS) {
  for (const resends of [true, false]) {
    const client = resends ? 'a client that resends' : 'a client that gives up'
    t.test(`${way.name}: a token skips nothing after an unanswered write is lost, with ${client}`, async t => {
      const s = await setUp(t, way, {}, resends)
      await s.send('b')
      // A script that has to be loaded again must not be resent either.
      await node.say('SCRIPT FLUSH')
      const [dropped, step] = [s.drop(way.reply), s.owner.step().catch(() => 0)]
      await dropped
      const token = await s.latest()
      await s.failOver('cb')
      s.cut()
      await step
      await drain(s.owner)
      t.same([await s.sync('u', token), await s.sync(), s.owner.ownership!.epoch], ['cb', 'acb', 2])
    })
  }

  t.test(`${way.name}: an unanswered write that the server has kept costs no epoch, and no error`, async t => {
    const s = await setUp(t, way)
    await s.send('b')
    const [dropped, step] = [s.drop(way.reply), s.owner.step()]
    await dropped
    await s.send('c')
    s.cut()
    await step
    t.same([await s.sync(), s.owner.ownership!.epoch], ['abc', 1])
  })

  if (!('isHome' in way)) continue
  t.test(`${way.name}: a record that was read before a failover does not take the place of another`, async t => {
    let onRead: (() => Promise<void>) | undefined
    const s = await setUp(t, way, { onStep: step => (step === 'read' ? onRead?.() : undefined) })
    await s.send('b')
    onRead = async () => {
      onRead = undefined
      await s.failOver('c')
      s.cut()
    }
    await drain(s.owner)
    t.equal(await s.sync(), 'ac')
  })
}

t.test('an owner goes on although the reply to its new epoch is lost as well', async t => {
  const s = await setUp(t, WAYS[0])
  await s.send('b')
  await drain(s.owner)
  const token = await s.latest()
  await s.failOver('cd')
  const [dropped, drained] = [s.drop(/0002000000000002/), drain(s.owner)]
  await dropped
  s.cut()
  await drained
  await drain(s.owner)
  t.same([await s.sync('u', token), s.owner.ownership!.epoch], ['cd', 3])
})

t.test('a skip does not pass the record that a failover has put at its offset', async t => {
  const s = await setUp(t, WAYS[0], { onRefused: (): Promise<'skip'> => s.failOver('c').then(() => 'skip') })
  await node.say('XADD mblog:{0} 2-0 no record')
  await drain(s.owner)
  await drain(s.owner)
  t.same([await s.sync(), s.owner.counts.skipped], ['ac', 0])
})

t.test('a write that the server has refused costs no epoch', async t => {
  const s = await setUp(t, WAYS[0])
  await s.send('b')
  await node.say('CONFIG SET maxmemory 1')
  await t.rejects(s.owner.step(), { message: /^OOM/ })
  await node.say('CONFIG SET maxmemory 0')
  t.same([await s.owner.step(), s.owner.ownership!.epoch], [1, 1])
})
