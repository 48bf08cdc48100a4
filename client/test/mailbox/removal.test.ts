// Erasure and upkeep where they meet a server: the stored bytes, long logs, missing rights and corrupt data.

import { once } from 'node:events'
import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import {
  DAY_S,
  dayOf,
  millraceMailbox,
  rebuildUser,
  redisMailbox,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import type { DispatchRecord, MailboxError } from '../../src/mailbox/index.js'
import { caughtUp, Proxy, startNode, until } from '../../../test/server/replication/harness.js'
import { SLOW } from '../../../test/support/slow.js'
import { drain, serviceOf } from './contract/service.js'

const node = await startNode(t)
const BACK_ENDS = [millraceMailbox, redisMailbox, streamsMailbox]
const USER = { shard: 0, user: 'erased' }
const SECRET = Buffer.from('a secret')
let serial = 0

function setUp(t: Test, backEnd = millraceMailbox, { keyPrefix = `p${++serial}:`, port = node.port, ...rest } = {}) {
  const redis = new Redis(port, '127.0.0.1', { keyPrefix: 'app:', ...rest })
  t.teardown(() => redis.disconnect())
  const mailbox = backEnd(redis, { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix, durability: 'trusted' })
  const keys = async () => (await redis.keys(`app:${keyPrefix}*`)).map(key => key.slice('app:'.length)).sort()
  return { ...serviceOf(mailbox, new StreamDispatchLog(redis, keyPrefix)), redis, keyPrefix, keys }
}

for (const backEnd of BACK_ENDS) {
  t.test(`an erasure by another process and back end leaves no payload in a key of ${backEnd.name}`, async t => {
    const s = setUp(t, backEnd)
    await s.send('a', ['erased'], Date.now(), SECRET)
    await s.own()
    await s.send('b', ['erased'], Date.now() - DAY_S * 1000, SECRET)
    const owner = await s.own()
    await s.send('c', ['erased'], Date.now(), SECRET)
    const values = async () => {
      const read = { stream: ['XRANGE', '-', '+'], zset: ['ZRANGE', '0', '-1'], hash: ['HGETALL'], string: ['GET'] }
      const found = []
      for (const key of await s.keys()) {
        const [command, ...args] = read[(await s.redis.type(key)) as keyof typeof read]
        found.push(await s.redis.call(command, key, ...args))
      }
      return String(found)
    }
    t.match(await values(), `${SECRET}`)
    const other = setUp(t, backEnd === millraceMailbox ? redisMailbox : millraceMailbox, { keyPrefix: s.keyPrefix })
    t.same(await other.store.eraseUser(USER), { isLogErased: true })
    t.notMatch(await values(), `${SECRET}`)
    t.same(
      (await s.keys()).filter(key => key.includes('erased')),
      [`${s.keyPrefix}mbmeta:{0}:2:erased`],
    )
    await s.send('d', ['erased'])
    await drain(owner)
    t.equal(await s.sync('erased'), 'd')
  })
}

t.test('a follower that has caught up goes on after an erasure', async t => {
  const s = setUp(t)
  await s.send('a', ['erased'])
  const [owner, gateway] = [await s.own(), s.reader.gateway()]
  t.teardown(() => gateway.close())
  let seen = ''
  gateway.follow('erased', await s.reader.begin('erased', 0), {
    onEvents: events => (seen += events.map(({ messageId }) => messageId).join('')),
    onError: error => (seen += error),
  })
  await until('it has the first event', () => seen === 'a')
  await s.store.eraseUser(USER)
  await s.send('b', ['erased'])
  await drain(owner)
  await until('it has more', () => seen !== 'a')
  t.equal(seen, 'ab')
})

t.test('a long log is erased and trimmed in steps, and its bounds count the redacted records', async t => {
  const { log, redis, send, store } = setUp(t)
  const usersOf = (n: number) => (n < 5 || n % 3 === 0 ? ['erased', 'v'] : ['erased2'])
  await Promise.all(Array.from({ length: 1200 }, (_, n) => send(`id ${n} é`, usersOf(n), Date.now(), SECRET)))
  const before = await log.read(0, undefined, 2000)
  await store.eraseUser(USER)
  const expected = before.map(r => ({ ...r, recipients: r.recipients.filter(({ user }) => user !== 'erased') }))
  t.equal(JSON.stringify(await log.read(0, undefined, 2000)), JSON.stringify(expected))
  t.same(await log.readWaiting(0, 1, 2, 1), expected.slice(1, 3))
  t.same(await log.bounds(0), { origin: 1, oldest: 1, next: 1201 })
  t.equal(await log.trimBefore(0, 3), 2)
  t.match(await log.bounds(0), { oldest: 3 })
  await redis.xtrim(log.streamKey(0), 'MINID', 11)
  t.match(await log.bounds(0), { oldest: 10 }, 'a plain XTRIM shows as a loss')
  const stops = [await log.trimExpired(0, 1199, Date.now() + 1), await log.trimExpired(0, 1199, Date.now() + 1)]
  t.same([stops, await log.read(0, undefined, 9)], [['more', 'end'], expected.slice(-1)])
  t.equal(await redis.exists(`${log.streamKey(0)}:redacted`), 0)
})

t.test('a new log has none of the redacted records of the one before', async t => {
  const s = setUp(t)
  for (const id of 'ab') await s.send(id, ['erased', 'v'])
  await s.store.eraseUser(USER)
  await s.redis.del(s.log.streamKey(0), `${s.log.streamKey(0)}:end`)
  await s.send('c')
  t.same(await s.keys(), [s.log.streamKey(0), `${s.log.streamKey(0)}:end`])
})

t.test('a redacted record has the documented bytes, and counts if its entry could not be written again', async t => {
  const s = setUp(t)
  const [key, nowMs] = [s.log.streamKey(0), Date.now()]
  for (const id of ['a é', 'b']) await s.send(id, ['erased', 'v'], nowMs, Buffer.from('x'))
  const owner = await s.own()
  await s.store.eraseUser(USER)
  const bodyOf = (id: string) =>
    `\0\0\0\x01\0\x01v\0\x01\0\0\0\0${String.fromCharCode(Buffer.byteLength(id))}${id}\0\0\0\x01x`
  t.same(await s.redis.call('ZRANGE', `${key}:redacted`, 0, -1), [`1 ${nowMs} 4 a é${bodyOf('a é')}`])
  // What a full disk leaves when it refuses the XADD of the last record.
  await s.redis.zadd(`${key}:redacted`, 2, `2 ${nowMs} 1 b${bodyOf('b')}`)
  await s.redis.xdel(key, '2-0')
  await s.redis.xsetid(key, '2-0', 'MAXDELETEDID', '0-1')
  await s.redis.xsetid(key, '1-1')
  t.same([await s.log.bounds(0), await owner.step()], [{ origin: 1, oldest: 1, next: 3 }, 0])
  await s.send('c', ['v'])
  t.match(await s.log.read(0, undefined, 9), [{ dispatchId: 'a é' }, { dispatchId: 'b' }, { dispatchId: 'c' }])
})

t.test('no record is redacted before an owner of release 1.5.0 has copied it', async t => {
  const s = setUp(t)
  await s.send('a', ['erased', 'v'])
  await s.own()
  await s.redis.hdel(`${s.keyPrefix}mbregistry:{0}`, 'id:1')
  for (const id of 'bc') await s.send(id, ['erased', 'v'])
  await t.rejects(s.store.eraseUser(USER), { code: 'NOT_DRAINED', message: /upgrade the owner/ })
  t.equal(await s.redis.xlen(s.log.streamKey(0)), 3)
  await s.own()
  await s.redis.hdel(`${s.keyPrefix}mbregistry:{0}`, 'id:2')
  t.same(await s.store.eraseUser(USER), { isLogErased: true })
  t.same([await s.sync('erased'), await s.sync('v')], ['', 'abc'])
})

t.test('an erasure outlasts a restart and a failover, and the other recipients lose nothing', SLOW, async t => {
  let [primary, replica] = [await startNode(t), await startNode(t)]
  await replica.follow(primary)
  const proxy = await Proxy.start(t, primary.port)
  const services = BACK_ENDS.map(backEnd => setUp(t, backEnd, { port: proxy.port }))
  for (const s of services) {
    s.redis.on('error', () => {})
    for (const id of 'ab') await s.send(id, ['erased', 'v']).then(() => s.own())
    for (const id of 'cd') await s.send(id, ['erased', 'v'])
    await s.store.eraseUser(USER)
  }
  await caughtUp(primary.client, replica.client)
  await replica.say('REPLICAOF NO ONE')
  await primary.server.close({ save: false })
  primary = await startNode(t, {}, primary.dir)
  for (const { port } of [primary, replica]) {
    proxy.cut(port)
    for (const s of services) {
      await until('it has reconnected', async () => (await s.redis.info('server')).includes(`tcp_port:${port}\r`))
      await s.send('e', ['erased'])
      const { ownership } = await s.own()
      for (const user of ['erased', 'v'])
        for (const epoch of [1, 2, 3]) await rebuildUser(s, s.log, ownership!, user, epoch)
      t.same([await s.sync('erased'), await s.sync('v')], ['e', 'abcd'])
    }
  }
})

t.test("an owner removes the streams that only a device's group has made in earlier epochs", async t => {
  const s = setUp(t, streamsMailbox)
  const { store } = streamsMailbox(s.redis, { clock: systemClock, retentionS: DAY_S, keyPrefix: s.keyPrefix })
  for (let i = 0; i < 3; i++) await store.readDevice({ ...(await s.own()).ownership!, user: 'u' }, 'phone', 1)
  t.same(
    (await s.keys()).filter(key => key.endsWith(':u')),
    [`${s.keyPrefix}mbstream:{0}:3:u`],
  )
})

t.test('an owner removes what earlier releases and other back ends have left of expired events', async t => {
  const s = setUp(t)
  const clock = { ...systemClock, nowMs: () => Date.now() - 20 * DAY_S * 1000 }
  const options = { clock, retentionS: 7 * DAY_S, keyPrefix: s.keyPrefix, clockAheadS: () => -20 * DAY_S }
  for (const [i, backEnd] of [streamsMailbox, streamsMailbox, streamsMailbox, redisMailbox].entries()) {
    const old = serviceOf(backEnd(s.redis, options), s.log, { ...clock, monotonicUs: () => 0 })
    await old.send(`${i}`, ['u', 'v'])
    await old.own()
    // Release 1.5.0 had none of these fields.
    await s.redis.hdel(`${s.keyPrefix}mbregistry:{0}`, `id:${i + 1}`, 'commands_epoch', 'retention_s')
  }
  const token = await serviceOf(redisMailbox(s.redis, options), s.log).reader.begin('u', 0)
  await s.own()
  const left = (await s.keys()).filter(key => /mb(meta|days|stream|seqbucket)/.test(key))
  t.same(
    left,
    ['u', 'v'].map(user => `${s.keyPrefix}mbmeta:{0}:4:${user}`),
  )
  t.same(await s.log.read(0, undefined, 9), [])
  await t.rejects(s.sync('u', token), { code: 'CURSOR_EXPIRED' })
})

t.test('an owner without the right to scan warns, and goes on copying', async t => {
  await node.say('ACL SETUSER blind on nopass ~* +@all -scan')
  const s = setUp(t, millraceMailbox, { username: 'blind', password: 'any' } as object)
  await s.own()
  const [[warning], owner] = await Promise.all([once(process, 'warning'), s.own()])
  t.match(warning, { message: /grant the user \+scan/, detail: /cannot remove the keys of earlier epochs/ })
  await s.send('a')
  await drain(owner)
  t.equal(await s.sync(), 'a')
})

function skipping(refused: string[]) {
  const onRefused = ({ dispatchId }: DispatchRecord, { code }: MailboxError) => {
    refused.push(`${dispatchId} ${code}`)
    return 'skip' as const
  }
  return { onRefused }
}

const DAMAGES: Record<string, (redis: Redis, key: string) => unknown> = {
  'has another type': (redis, key) => redis.set(key, 'text'),
  'has foreign data': (redis, key) =>
    redis
      .exists(key.replace('meta', 'stream'))
      .then(isStream =>
        isStream
          ? redis.xadd(key.replace('meta', 'stream'), `${2n ** 60n}-0`, 'a', 'b')
          : redis.hset(
              key,
              `bucket_expires_at:${dayOf(Date.now())}`,
              '9'.repeat(20),
              'active_day_count',
              '9'.repeat(20),
            ),
      ),
  'is quarantined': (_, key) => node.server.keyspace.database(0).quarantine(`app:${key}`),
}

for (const backEnd of BACK_ENDS) {
  for (const [name, damage] of Object.entries(DAMAGES)) {
    t.test(`${backEnd.name} skips only the records of a mailbox whose key ${name}, and erases it`, async t => {
      const [s, refused] = [setUp(t, backEnd), [] as string[]]
      await s.send('x', ['bad'])
      const owner = await s.own(skipping(refused))
      await damage(s.redis, `${s.keyPrefix}mbmeta:{0}:1:bad`)
      for (const [id, users] of Object.entries({ a: 'u', b: 'bad', c: 'v', d: 'u bad v', e: 'u' })) {
        await s.send(id, users.split(' '))
      }
      await drain(owner)
      t.same([await s.sync('u'), await s.sync('v')], ['ade', 'cd'])
      t.same(refused, ['b CORRUPT_ENTRY', 'd CORRUPT_ENTRY'])
      await s.store.eraseUser({ shard: 0, user: 'bad' })
      await s.send('f', ['bad'])
      await drain(owner)
      t.same([await s.sync('bad'), owner.ownership!.epoch], ['f', 1])
    })
  }
}

t.test("damage to the shard's own keys is not skipped", async t => {
  for (const backEnd of BACK_ENDS) {
    const [s, refused] = [setUp(t, backEnd), [] as string[]]
    const owner = await s.own(skipping(refused))
    await s.redis.set(`${s.keyPrefix}mbdispatches:{0}`, 'text')
    for (const id of 'ab') await s.send(id)
    await t.rejects(drain(owner), { code: /^CORRUPT_/ })
    t.same(refused, [], backEnd.name)
  }
})
