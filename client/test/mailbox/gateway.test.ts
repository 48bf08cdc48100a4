// A gateway on Millrace's commands. servers.test.ts and model.test.ts run it on the other back ends and on clusters.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import {
  CursorExpired,
  CursorRebased,
  CursorSigner,
  DAY_S,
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
import { caughtUp, startNode, until } from '../../../test/server/replication/harness.js'
import { SLOW } from '../../../test/support/slow.js'
import { unloadEverything } from '../../../test/support/unload.js'
import { callsDuring, drain, serviceOf } from './contract/service.js'

const node = await startNode(t)
let serial = 0

function setUp(t: Test, { port = node.port, keyPrefix = `p${++serial}:` } = {}) {
  const redis = new Redis(port, '127.0.0.1')
  const mailbox = millraceMailbox(redis, {
    clock: systemClock,
    retentionS: 7 * DAY_S,
    keyPrefix,
    durability: 'trusted',
  })
  const s = serviceOf(mailbox, new StreamDispatchLog(redis, keyPrefix))
  const retries: unknown[] = []
  const gateway = s.reader.gateway({ onRetry: error => retries.push(error) })
  t.teardown(() => {
    gateway.close()
    redis.disconnect()
  })
  async function follow(user: string, token?: string, onEvents?: () => unknown) {
    const seen = { ids: '', calls: 0, token: (): string => '', errors: [] as unknown[] }
    const following = gateway.follow(user, token ?? (await s.reader.begin(user, 0)), {
      onEvents(events, next) {
        seen.ids += events.map(({ messageId }) => messageId).join('')
        seen.calls++
        seen.token = next
        return onEvents?.()
      },
      onError: error => seen.errors.push(error),
    })
    const gets = (ids: string) => until(`${user} gets ${ids}`, () => seen.ids === ids)
    const fails = () => until(`${user} fails`, () => seen.errors[0])
    return Object.assign(seen, following, { gets, fails })
  }
  return { ...s, redis, gateway, retries, follow, keys: new MailboxKeys(keyPrefix) }
}

const readers = async () => (await node.say('CLIENT LIST')).match(/id=\d+(?= [^\n]*cmd=xreadfollowed)/g) ?? []

t.test('one connection follows all users that have caught up, without a pull and without signing a token', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const users = Array.from({ length: 1200 }, (_, i) => `user:é:${i}`)
  const tokens = await Promise.all(users.map(user => s.reader.begin(user, 0)))
  const signs = t.capture(CursorSigner.prototype, 'sign', CursorSigner.prototype.sign)
  const followers = await Promise.all(users.map((user, i) => s.follow(user, tokens[i])))
  await until('all are followed, and their watermarks', () => node.server.followers.size === users.length + 1)
  const calls = await callsDuring(s.redis, async () => {
    await Promise.all([s.send('a', users), s.send('b', users.slice(0, 9))])
    await drain(owner)
    await until('all have their events', () => followers.every(({ ids }, i) => ids === (i < 9 ? 'ab' : 'a')))
  })
  t.same([calls.mbread, calls.mbrange, signs().length], [undefined, undefined, 0])
  t.equal((await until('it reads', async () => (await readers()).length)) as number, 1)
  await s.send('c', [users[0]])
  await drain(owner)
  await followers[0].gets('abc')
  t.equal(await s.sync(users[0], followers[0].token()), '')
  for (const follower of followers) follower.close()
  await until('the connection ends with its last user', async () => (await readers()).length === 0)
})

t.test('an event above the watermark stays invisible, also when its epoch ends', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const [u, v] = [await s.follow('u'), await s.follow('v')]
  const put = (user: string, offset: number, messageId: string) => {
    const events = [{ ordinal: 0, messageId, createdAtMs: Date.now(), payload: Buffer.alloc(0) }]
    return s.store.append({ shard: 0, user, seq: mailboxSeq(1, offset), events }, owner.ownership!.epoch)
  }
  await Promise.all([put('u', 1, 'a'), put('u', 3, 'never'), put('v', 1, 'a')])
  await s.watermarks.advance(0, 1, { lane: laneOf('v'), expectedPrevious: undefined }, 1)
  await v.gets('a')
  t.equal(u.ids, '')
  await s.watermarks.advance(0, 1, { lane: laneOf('u'), expectedPrevious: undefined }, 2)
  await u.gets('a')
  await s.registry.takeOver(0, 'next')
  t.type(await u.fails(), CursorRebased)
  t.equal(u.ids, 'a')
})

t.test('an expired cursor is reported for its user and device alone', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const [u, v, unread] = [await s.follow('u'), await s.follow('v'), await s.reader.begin('v', 0)]
  await s.send('a', ['u', 'v'])
  await drain(owner)
  await Promise.all([u.gets('a'), v.gets('a')])
  await s.store.truncateBefore({ shard: 0, user: 'v', epoch: 1 }, mailboxSeq(1, 2))
  t.type(await (await s.follow('v', unread)).fails(), CursorExpired)
  await s.redis.hdel(s.keys.registry(0), 'retention_s')
  await s.send('old', ['u'], Date.now() - 9 * DAY_S * 1000)
  await drain(owner)
  const { resumeAfter } = (await u.fails()) as CursorExpired
  const resumed = await s.follow('u', await s.reader.resume('u', 0, resumeAfter))
  await s.send('b', ['u', 'v'])
  await drain(owner)
  await Promise.all([resumed.gets('b'), v.gets('ab')])
  t.same([u.ids, v.errors, resumed.errors], ['a', [], []])
})

t.test('devices of one user keep their own positions, and a group is never cut', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const phone = await s.follow('u')
  const events = Array.from({ length: 700 }, (_, ordinal) => ({ ordinal, messageId: '.', payload: Buffer.alloc(0) }))
  for (const dispatchId of 'xyz') {
    await s.log.append({ partition: 0 }, { dispatchId, committedAtMs: Date.now(), recipients: [{ user: 'u', events }] })
  }
  await drain(owner)
  const all = '.'.repeat(2100)
  await phone.gets(all)
  const laptop = await s.follow('u')
  await laptop.gets(all)
  t.equal(laptop.calls, 3)
  laptop.close()
  await s.send('a')
  await drain(owner)
  await phone.gets(`${all}a`)
  t.equal(laptop.ids, all)
})

t.test('a current device does not wait for a late one', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const events = Array.from({ length: 700 }, (_, ordinal) => ({ ordinal, messageId: '.', payload: Buffer.alloc(0) }))
  for (const dispatchId of 'stuvwxyz') {
    await s.log.append({ partition: 0 }, { dispatchId, committedAtMs: Date.now(), recipients: [{ user: 'u', events }] })
  }
  await drain(owner)
  const current = await s.follow('u', await s.reader.resume('u', 0, mailboxSeq(1, owner.position)))
  const readLane = s.store.readLane!.bind(s.store)
  let release!: () => void
  const stalled = new Promise<void>(resolve => (release = resolve))
  const { position } = owner
  // The old events are slow to read.
  s.store.readLane = async request => {
    if (request.afterSeq < mailboxSeq(1, position)) await stalled
    return readLane(request)
  }
  const late = await s.follow('u')
  await s.send('a')
  await drain(owner)
  await current.gets('a')
  t.equal(late.ids, '')
  release()
  await late.gets(`${'.'.repeat(5600)}a`)
})

t.test('a busy listener gets its events later, and one that throws ends only its own following', async t => {
  const s = setUp(t)
  const owner = await s.own()
  let release!: () => void
  const busy = new Promise<void>(resolve => (release = resolve))
  const failure = new Error('the socket is gone')
  const [slow, fast] = [await s.follow('u', undefined, () => busy), await s.follow('u')]
  const broken = await s.follow('u', undefined, () => Promise.reject(failure))
  for (const ids of ['a', 'ab', 'abc']) {
    await s.send(ids.at(-1)!)
    await drain(owner)
    await fast.gets(ids)
  }
  t.same([slow.ids, broken.ids, broken.errors], ['a', 'a', [failure]])
  release()
  await slow.gets('abc')
  t.throws(() => s.gateway.follow('v', slow.token(), { onEvents() {}, onError() {} }), { code: 'BAD_TOKEN' })
  s.gateway.close()
  await t.rejects(s.follow('u'), { code: 'MALFORMED' })
})

t.test('a broken connection and a rebuild lose nothing', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const u = await s.follow('u')
  await s.send('a')
  await drain(owner)
  await u.gets('a')
  await until('its connection is killed', async () => {
    for (const id of await readers()) await node.say(`CLIENT KILL ID ${id.slice('id='.length)}`)
    return s.retries.length > 0
  })
  await s.send('b')
  await drain(owner)
  await u.gets('ab')
  await s.store.openRebuild({ shard: 0, user: 'u', epoch: 1 }, 1, undefined)
  await s.send('c')
  await drain(owner)
  await until('it waits for the rebuild', () => s.retries.some(error => (error as Error).name === 'Rebuilding'))
  await rebuildUser(s, s.log, owner.ownership!, 'u')
  await u.gets('abc')
  t.same(u.errors, [])
})

for (const isHeldOpen of [false, true]) {
  t.test(
    `a follower who missed nothing outlasts ${isHeldOpen ? 'a slow' : 'a'} rebuild from a trimmed log`,
    async t => {
      const s = setUp(t)
      const owner = await s.own()
      const [u, v, offline] = [await s.follow('u'), await s.follow('v'), await s.reader.begin('u', 0)]
      for (const ids of isHeldOpen ? ['a', 'ab', 'abc'] : ['a', 'ab']) {
        await s.send(ids.at(-1)!, isHeldOpen && ids === 'a' ? ['u', 'v'] : ['v'])
        await drain(owner)
        await v.gets(ids)
      }
      await s.log.trimBefore(0, owner.position + 1)
      if (isHeldOpen) await s.store.openRebuild({ shard: 0, user: 'u', epoch: 1 }, 1, mailboxSeq(1, owner.position))
      else await rebuildUser(s, s.log, owner.ownership!, 'u')
      await s.send('z')
      await drain(owner)
      if (isHeldOpen) {
        await until('it waits for the rebuild', () => s.retries.length + u.errors.length > 0)
        await rebuildUser(s, s.log, owner.ownership!, 'u')
      }
      await until('it has the event or an error', () => u.ids.endsWith('z') || u.errors.length > 0)
      t.same([u.ids, u.errors], [isHeldOpen ? 'az' : 'z', []])
      await t.rejects(s.sync('u', offline), CursorExpired, 'a device that was away may have missed something')
    },
  )
}

for (const earlier of [redisMailbox, streamsMailbox]) {
  t.test(`a gateway hears of the events of an owner with ${earlier.name}`, async t => {
    const s = setUp(t)
    const options = {
      clock: systemClock,
      retentionS: 7 * DAY_S,
      keyPrefix: s.keys.prefix,
      durability: 'trusted',
    } as const
    await s.send('x', ['other'])
    await s.own()
    const owner = await serviceOf(earlier(s.redis, options), s.log).own()
    await s.redis.config('RESETSTAT')
    const u = await s.follow('u', await s.reader.resume('u', 0, mailboxSeq(2, 1)))
    await until('it has offered the user', async () => /cmdstat_mbfollow/.test(await s.redis.info('commandstats')))
    for (const ids of ['a', 'ab']) {
      await s.send(ids.at(-1)!)
      await drain(owner)
      await u.gets(ids)
    }
    t.same([u.errors, s.retries], [[], []])
  })
}

t.test('bad arguments are refused at once, and not when the first event comes', async t => {
  const s = setUp(t)
  await s.own()
  const token = await s.reader.begin('u', 0)
  const follow = s.gateway.follow.bind(s.gateway) as (...args: unknown[]) => unknown
  const listener = { onEvents() {}, onError() {} }
  for (const bad of [undefined, () => {}, { onEvents() {} }, { onError() {} }]) {
    t.throws(() => follow('u', token, bad), { code: 'MALFORMED', message: /a listener needs/ })
  }
  for (const bad of [null, Promise.resolve(token)]) t.throws(() => follow('u', bad, listener), { code: 'BAD_TOKEN' })
  t.throws(() => follow(5, token, listener), { code: 'MALFORMED' })
  t.throws(() => s.reader.gateway({ onRetry: 5 as never }), { code: 'MALFORMED' })
})

t.test('a gateway counts a regression below the events that it was fed', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const copy = await s.redis.dumpBuffer(s.keys.watermarks(0))
  const u = await s.follow('u')
  await s.send('a')
  await drain(owner)
  await u.gets('a')
  t.equal(s.reader.mailboxSeqRegressionCount, 0)
  // As when the server comes back from an old copy.
  await s.redis.restore(s.keys.watermarks(0), 0, copy, 'REPLACE')
  await until('it counts the regression', async () => {
    for (const id of await readers()) await node.say(`CLIENT KILL ID ${id.slice('id='.length)}`)
    return s.reader.mailboxSeqRegressionCount > 0
  })
  t.same([u.ids, u.errors], ['a', []])
})

t.test('a gateway reads cold mailboxes, and on a replica', SLOW, async t => {
  const replica = await startNode(t)
  await node.say('FLUSHALL')
  await replica.follow(node)
  const s = setUp(t)
  const owner = await s.own()
  await s.send('a', ['u', 'v'])
  await drain(owner)
  await caughtUp(node.client, replica.client)
  await unloadEverything(replica.server)
  const u = await setUp(t, { port: replica.port, keyPrefix: s.keys.prefix }).follow('u')
  await u.gets('a')
  await until('it is followed', () => replica.server.followers.size === 2)
  await unloadEverything(replica.server)
  const calls = await callsDuring(setUp(t, { port: replica.port }).redis, async () => {
    await s.send('b')
    await drain(owner)
    await u.gets('ab')
  })
  t.equal(calls.mbread, undefined)
})

t.test('a followed mailbox stays in its database after SELECT', async t => {
  const s = setUp(t)
  const owner = await s.own()
  const client = await node.connect()
  const [marks, state, stream] = [s.keys.watermarks(0), s.keys.meta(0, 1, 'u'), s.keys.stream(0, 1, 'u')]
  await client.command('MBFOLLOW', 3, marks, state, stream, 1, 'POSITIONS', laneOf('u'), -1)
  await client.command('SELECT', 1)
  const reply = client.command('XREADFOLLOWED', 'BLOCK', 0)
  await s.send('heard')
  await drain(owner)
  t.match(String(await reply), 'heard')
})

t.test('MBFOLLOW refuses bad arguments, and reports why it drops a mailbox', async t => {
  const { say } = node
  const follow = (rest: string) => say(`MBFOLLOW 3 wm state box ${rest}`)
  for (const rest of [
    '1 POSITIONS 64 0',
    '1 POSITIONS 0 -2',
    '1 POSITIONS 0 0 0',
    '0 POSITIONS 0 0',
    '1 CLIENT 0 POSITIONS 0 0',
  ]) {
    t.match(await follow(rest), /^-ERR/, rest)
  }
  t.match(await say('MBFOLLOW 4 wm a b c 1 POSITIONS 0 0', 'MBFOLLOW 3 wm wm b 1 POSITIONS 0 0'), /odd.* -MBXMALFORMED/)
  t.match(await follow('1 POSITIONS 0 -1'), /^-MBXNOTOPEN/)
  await node.client.text('HSET', 'wm', 'wm_layout', 'packed-v2', 'wm_epoch', 1, 'wm_blob', Buffer.alloc(19))
  const dropped = async (change: string[], undo: string) => {
    t.equal(await say('XUNFOLLOW STREAMS wm box', 'MBFOLLOW 3 wm state box 1 POSITIONS 0 -1').then(s => s.at(-1)), '2')
    return (await say(...change, 'XREADFOLLOWED', undo)).replace(/^\S+ /, '')
  }
  t.match(await dropped(['SET box text'], 'DEL box'), /^box 1 WRONGTYPE/)
  t.match(await dropped(['XUNFOLLOW STREAMS wm'], 'PING'), /^box 1 MBXNOTOPEN/)
  t.equal(await dropped(['SELECT 1'], 'SELECT 0'), 'nil OK', 'a set stays in its database')
  t.match(await dropped(['HSET wm wm_epoch 2'], 'HSET wm wm_epoch 1'), /^box 1 MBXFENCED .* wm 1 MBXFENCED/)
})
