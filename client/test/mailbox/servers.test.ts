// What only a server can show: client options, ACL rights, and scripts that fail without writing.

import type { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import {
  DAY_S,
  dayOf,
  laneOf,
  MailboxKeys,
  mailboxSeq,
  millraceMailbox,
  rebuildUser,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import type { Materializer, StreamsMailboxStore } from '../../src/mailbox/index.js'
import { onEachDeployment } from '../../../test/support/deployments.js'
import type { Deployment } from '../../../test/support/deployments.js'
import { documentedRights, restrictedClient } from '../../../test/support/restricted-client.js'
import { until } from '../../../test/support/until.js'
import { COVERING_VARIANTS } from '../common/client-variants.js'
import { BYTES, drain, serviceOf } from './contract/service.js'

const PLACE = { shard: 0, user: 'u', epoch: 1 }
const NOW_MS = systemClock.nowMs()
const LAYOUTS = [redisMailbox, streamsMailbox, millraceMailbox]
let serial = 0

function open(client: Redis, layout = LAYOUTS[1], keyPrefix = `mail:${++serial}:`) {
  const clock = new FakeClock(NOW_MS)
  const mailbox = layout(client, { clock, retentionS: 7 * DAY_S, keyPrefix, durability: 'trusted' })
  const put = (offset: number, messageId: string) => {
    const events = [{ ordinal: 0, messageId, createdAtMs: NOW_MS, payload: BYTES }]
    return mailbox.store.append({ ...PLACE, seq: mailboxSeq(1, offset), events }, 1)
  }
  const log = new StreamDispatchLog(client, keyPrefix)
  return { ...serviceOf(mailbox, log, clock), clock, put, keys: new MailboxKeys(keyPrefix) }
}

/** What a gateway gives `v`, while the owner runs. */
async function followed(s: ReturnType<typeof open>, owner: Materializer): Promise<string> {
  const [gateway, stop] = [s.reader.gateway({ onRetry: error => (ids += error) }), new AbortController()]
  const running = owner.run(stop.signal)
  let ids = ''
  gateway.follow('v', await s.reader.begin('v', 0), {
    onEvents: events => (ids += events.map(({ messageId }) => messageId).join('')),
    onError: error => (ids += error),
  })
  await until('it has caught up', () => ids !== '')
  await s.send('w', ['v'])
  await until('it has the new event', () => ids.length > 1 && owner.position === 4)
  gateway.close()
  stop.abort()
  await running
  return ids
}

async function useEverything(t: Test, { name }: Deployment, client: Redis, admin = client): Promise<void> {
  for (const layout of LAYOUTS) {
    if (layout === millraceMailbox && !name.startsWith('millrace')) continue
    const s = open(client, layout)
    for (const id of 'abc') await s.send(id, id === 'b' ? ['u', 'v'] : ['u'])
    const owner = await s.own()
    await s.put(1, 'A')
    const seen: unknown[] = [await s.sync(), (await s.log.readWaiting(0, 2, 9, 1))[0].logOffset]
    t.equal(await followed(s, owner), 'bw', 'a gateway gets an earlier event and a new one')
    await rebuildUser(s, s.log, owner.ownership!, 'u')
    seen.push(await s.sync(), await s.store.truncateBefore(PLACE, mailboxSeq(1, 3)))
    const devices = s.store as StreamsMailboxStore
    if (layout === redisMailbox) seen.push(Number(await admin.zcard(s.keys.bucket(0, 1, dayOf(NOW_MS), 'u'))))
    else if (layout === millraceMailbox) seen.push(Number(await admin.xlen(s.keys.stream(0, 1, 'u'))))
    else seen.push(await devices.ackDevice(PLACE, 'phone', await devices.readDevice(PLACE, 'phone', 9)))
    await s.registry.split({ oldShard: 0, newShard: 1, lanes: [laneOf('v')], splitAtOffset: 5 })
    seen.push(await s.sync('v'), await s.log.trimBefore(0, 3), await s.registry.raise(0, 'E3'))
    t.strictSame(seen, ['Abc', 3, 'abc', mailboxSeq(1, 2), 1, 'bw', 2, 3], layout.name)
  }
}

type Step = (s: ReturnType<typeof open>) => Promise<unknown>
const STEPS: readonly (readonly [missingRights: string, step: Step])[] = [
  ['xadd set', s => s.send('d')],
  ['xadd zadd hset expireat', s => s.put(4, 'd')],
  ['xdel xsetid xadd zrange expireat', s => s.put(1, 'A')],
  ['xtrim zrem hdel hset', s => s.store.truncateBefore(PLACE, mailboxSeq(1, 9))],
  ['del hset', s => s.store.openRebuild(PLACE, 1)],
  ['hset zremrangebyscore zunionstore expire del', s => s.registry.raise(0, 'E3')],
]

async function failsWithoutWriting(t: Test, deployment: Deployment, admin: Redis): Promise<void> {
  const s = open(admin)
  for (const id of 'abc') await s.send(id)
  await s.own()
  const { keys, log } = s
  const names = (['meta', 'days', 'index', 'stream', 'registry', 'watermarks', 'dispatches'] as const)
    .map(name => keys[name](0, 1, 'u'))
    .concat(log.streamKey(0), `${log.streamKey(0)}:end`)
  const snapshot = async () =>
    (await Promise.all(names.map(name => admin.dumpBuffer(name)))).map(dump => dump?.toString('hex')).join()
  const before = await snapshot()
  for (const [rights, step] of STEPS) {
    for (const right of rights.split(' ')) {
      const client = await restrictedClient(deployment, ['~*', '+@all', `-${right}`])
      await t.rejects(step(open(client, streamsMailbox, keys.prefix)), /NOPERM|ACL|can't run/)
      t.equal(await snapshot(), before, `nothing is written without ${right}`)
    }
  }
  await admin.set(keys.earlierDispatches(0), 'text')
  await t.rejects(s.registry.raise(0, 'E3'), { code: 'CORRUPT_WATERMARK' })
  t.equal(await snapshot(), before, 'nor with a key of another type')
}

await onEachDeployment(t, 'mailboxes', async (t, deployment) => {
  const admin = await deployment.connect()
  for (const variant of COVERING_VARIANTS) {
    await deployment.onEveryNode('SCRIPT', 'FLUSH')
    await t.test(JSON.stringify(variant), async t => useEverything(t, deployment, await deployment.connect(variant)))
  }
  await t.test('the documented rights suffice', async t => {
    await deployment.onEveryNode('SCRIPT', 'FLUSH')
    const rights = documentedRights('docs/reference/mailbox-api.md')
    const known = rights.filter(right => deployment.name.startsWith('millrace') || !/^\+mb|follow/.test(right))
    await useEverything(t, deployment, await restrictedClient(deployment, known), admin)
  })
  await t.test('a refused script writes nothing', t => failsWithoutWriting(t, deployment, admin))
  await t.test('a replace keeps the other events and the devices, in a stream that can be restored', async t => {
    const s = open(admin)
    const devices = s.store as StreamsMailboxStore
    for (const id of 'abc') await s.send(id)
    await s.own()
    await devices.readDevice(PLACE, 'phone', 9)
    for (const offset of [3, 1, 2]) await s.put(offset, String(offset))
    const key = s.keys.stream(0, 1, 'u')
    await admin.restore(key, 0, await admin.dumpBuffer(key), 'REPLACE')
    t.equal(await s.sync(), '123')
    t.equal((await devices.readDevice(PLACE, 'phone', 9, true)).length, 3)
  })
  await t.test('a deleted record is LogLost, an offset that was never used is not', async t => {
    const s = open(admin)
    await s.send('a')
    await admin.incr(`${s.log.streamKey(0)}:end`)
    await s.send('b')
    const owner = await s.own()
    for (const id of 'cde') await s.send(id)
    await admin.xdel(s.log.streamKey(0), '5-0')
    await t.rejects(drain(owner), { code: 'LOG_LOST' })
    t.equal(await s.sync(), 'ab')
  })
  await t.test('a paged read does not pass a day bucket that vanished', async t => {
    const s = open(admin, redisMailbox)
    await s.send('a', ['u'], NOW_MS - DAY_S * 1000)
    for (const id of 'bcde') await s.send(id)
    await s.own()
    await admin.del(s.keys.bucket(0, 1, dayOf(NOW_MS) - 1, 'u'))
    await t.rejects(s.sync(), { code: 'CORRUPT_ENTRY' })
  })
  await t.test('dispatch ids are forgotten although the owner restarts twice a day', async t => {
    const s = open(admin)
    for (const id of 'abcdefgh') {
      await s.send(id)
      await s.own()
      s.clock.advance(DAY_S * 500)
    }
    t.same(await admin.zrange(s.keys.dispatches(0), '0', '-1'), ['f', 'g', 'h'])
  })
})
