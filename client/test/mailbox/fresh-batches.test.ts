// Records have the same outcomes and leave the same keys, whether they are sent together or one at a time.

import type { Redis } from 'ioredis'
import t from 'tap'
import {
  DAY_S,
  dayOf,
  MailboxKeys,
  mailboxSeq,
  redisMailbox,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import type { FreshRecord } from '../../src/mailbox/mailbox-store.js'
import { onEachDeployment } from '../../../test/support/deployments.js'

const NOW_MS = Date.now()
const OPTIONS = { clock: systemClock, retentionS: 7 * DAY_S, durability: 'trusted' } as const

function record(
  offset: number,
  { shard = 0, epoch = 1, user = 'ann', id = '', days = 0, bytes = 1 } = {},
): FreshRecord {
  const createdAtMs = NOW_MS + days * DAY_S * 1000
  const payload = Buffer.alloc(bytes, offset)
  const events = Array.from({ length: 1 + (offset % 3) }, (_, ordinal) => ({
    ordinal,
    createdAtMs,
    messageId: `m${offset}`,
    payload,
  }))
  const group = { shard, user, seq: mailboxSeq(epoch, offset), events }
  return { group, epoch, expectedPrevious: offset > 1 ? offset - 1 : undefined, dispatchId: id || `d${offset}` }
}

const CASES: readonly (readonly [FreshRecord, string])[] = [
  [record(1, { days: -20 }), 'expired'],
  [record(2), 'replayed'],
  [record(2), 'past'],
  [record(3, { id: 'd2' }), 'duplicate'],
  [record(4, { id: 'earlier' }), 'duplicate'],
  [record(5, { user: 'string' }), 'CorruptEntry'],
  [record(6), 'gap'],
  [record(5, { user: 'old' }), 'UnknownFormat'],
  [record(5), 'appended'],
  [record(1, { shard: 1 }), 'appended'],
  [record(6, { epoch: 2 }), 'ShardNotOpen'],
  [record(7, { epoch: 2 }), 'ShardNotOpen'],
  [record(6, { bytes: 300_000 }), 'appended'],
  ...Array.from({ length: 70 }, (_, i) => [record(7 + i, { days: -(i % 2) }), 'appended'] as const),
  [record(77, { id: 'd7' }), 'duplicate'],
]

async function materialize(redis: Redis, create: typeof redisMailbox | typeof streamsMailbox, size: number) {
  const keys = new MailboxKeys(`${create.name}${size}:`)
  const { registry, store, watermarks } = create(redis, { ...OPTIONS, keyPrefix: keys.prefix })
  for (const shard of [0, 1]) await registry.takeOver(shard, 'owner')
  await redis.set(keys.meta(0, 1, 'string'), 'x')
  await redis.hset(keys.meta(0, 1, 'old'), 'retention_format_version', 3)
  await redis.zadd(keys.earlierDispatches(0), 1, 'earlier')
  await store.append(record(2).group, 1)
  const outcomes: string[] = []
  for (let from = 0; from < CASES.length; from += size) {
    const found = await store.materializeFresh(CASES.slice(from, from + size).map(([fresh]) => fresh))
    for (const outcome of found) outcomes.push(typeof outcome === 'string' ? outcome : outcome.name)
  }
  const range = { shard: 0, user: 'ann', epoch: 1, afterSeq: mailboxSeq(1, 1), upTo: mailboxSeq(1, 99), limit: 999 }
  return {
    outcomes,
    watermarks: await watermarks.read(0),
    dispatches: await redis.call('ZRANGE', keys.dispatches(0), 0, -1, 'WITHSCORES'),
    meta: await redis.hgetall(keys.meta(0, 1, 'ann')),
    events: (await store.rangeScan(range)).events.map(event => ({ ...event, payload: event.payload.toString('hex') })),
  }
}

await onEachDeployment(t, 'batches', async (t, deployment) => {
  const redis = await deployment.connect()
  for (const create of [redisMailbox, streamsMailbox]) {
    const together = await materialize(redis, create, CASES.length)
    t.same(
      together.outcomes,
      CASES.map(([, outcome]) => outcome),
    )
    t.same(together, await materialize(redis, create, 1))
  }

  await t.test('a key of events that has lost its expiry gets it back', async t => {
    for (const create of [redisMailbox, streamsMailbox]) {
      const keys = new MailboxKeys(`expiry-${create.name}:`)
      const { registry, store } = create(redis, { ...OPTIONS, keyPrefix: keys.prefix })
      const key = create === redisMailbox ? keys.bucket(0, 1, dayOf(NOW_MS), 'ann') : keys.stream(0, 1, 'ann')
      await registry.takeOver(0, 'owner')
      await store.materializeFresh([record(1)])
      t.equal(await redis.persist(key), 1)
      await store.materializeFresh([record(2), record(3)])
      t.equal(await redis.expiretime(key), (dayOf(NOW_MS) + 7) * DAY_S)
    }
  })

  await t.test('a right that only some mailboxes have is checked for each', async t => {
    const rules = ['~*', '+@all', '-expireat', '(+expireat ~*:ann)']
    await deployment.onEveryNode('ACL', 'SETUSER', 'partial', 'on', '>secret', ...rules)
    const partial = await deployment.connect({ username: 'partial', password: 'secret' })
    const { registry, store } = streamsMailbox(partial, { ...OPTIONS, keyPrefix: 'partial:' })
    await registry.takeOver(0, 'owner')
    await t.rejects(store.materializeFresh([record(1), record(2, { user: 'bob' })]), /^NOPERM/)
    const keys = new MailboxKeys('partial:')
    t.same([await redis.xlen(keys.stream(0, 1, 'ann')), await redis.xlen(keys.stream(0, 1, 'bob'))], [2, 0])
  })

  await t.test('a missing right rejects the call, and the records before it stay complete', async t => {
    await deployment.onEveryNode('ACL', 'SETUSER', 'limited', 'on', '>secret', '~*', '+@all', '-expireat')
    const limited = await deployment.connect({ username: 'limited', password: 'secret' })
    const { registry, store, watermarks } = redisMailbox(limited, OPTIONS)
    await registry.takeOver(0, 'owner')
    await t.rejects(store.materializeFresh([record(1, { days: -20 }), record(2)]), /^NOPERM/)
    t.same((await watermarks.read(0)).lanes[0], { w: 1, floor: 1 })
    t.equal(await watermarks.claim(0, 1, 2, 'd1'), 'duplicate')
  })
})
