// An owner whose log lies on its server, against an owner that takes each record itself.

import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { encodeRecipients } from '../../src/mailbox/dispatch-record.js'
import { DAY_S, laneOf, MailboxKeys, millraceMailbox, StreamDispatchLog, systemClock } from '../../src/mailbox/index.js'
import type { MaterializerOptions } from '../../src/mailbox/index.js'
import { ColdAccess } from '../../../src/storage/cache/cold-access.js'
import { caughtUp, startNode, until } from '../../../test/server/replication/harness.js'
import { SEED, Seeded } from '../../../test/support/seeded.js'
import { SLOW } from '../../../test/support/slow.js'
import { unloadEverything } from '../../../test/support/unload.js'
import { callsDuring, drain, serviceOf } from './contract/service.js'

const USERS = ['u', 'v', 'w', 'é', '😀', '{x}']
const node = await startNode(t)
let serial = 0

function connect(t: Test, options: { keyPrefix?: string } = {}, port = node.port): Redis {
  const redis = new Redis(port, '127.0.0.1', options)
  t.teardown(() => redis.disconnect())
  return redis
}

function setUp(redis: Redis, logClient = redis, keyPrefix = `p${++serial}:`) {
  const mailbox = millraceMailbox(redis, {
    clock: systemClock,
    retentionS: 7 * DAY_S,
    keyPrefix,
    durability: 'trusted',
  })
  return { ...serviceOf(mailbox, new StreamDispatchLog(logClient, keyPrefix)), keys: new MailboxKeys(keyPrefix) }
}

/** The fields of a log entry. About a third of them are not what a producer writes. */
function randomEntry(rng: Seeded, nowMs: number): (string | Buffer)[] {
  const recipients = Array.from({ length: rng.pick([0, 1, 1, 1, 1, 2, 3]) }, () => ({
    user: rng.chance(0.01) ? '' : rng.pick(USERS),
    events: Array.from({ length: rng.chance(0.02) ? 0 : rng.pick([1, 1, 1, 3]) }, () => ({
      ordinal: rng.pick([rng.below(9), 2 ** 32 - 1 - rng.below(9)]),
      messageId: rng.pick(['', 'm', 'ü'.repeat(127)]),
      payload: Buffer.alloc(rng.pick([0, 5, 700]), rng.below(256)),
    })),
  }))
  let body = encodeRecipients(recipients)
  if (rng.chance(0.05)) body = body.subarray(0, rng.below(body.length))
  else if (rng.chance(0.03)) body = Buffer.concat([body, Buffer.of(0)])
  else if (rng.chance(0.12)) body[rng.below(Math.min(body.length, 20))] = rng.pick([0, 1, 0xc3, 0xff])
  const id = rng.chance(0.05) ? rng.pick(['', 'x'.repeat(256), Buffer.of(0xff), 'ö']) : `d${rng.below(900)}`
  const at = nowMs + rng.pick([0, 0, 0, 0, 0, 0, 0, -1, 1, -9, 29, 40]) * DAY_S * 1000
  const time = rng.chance(0.05) ? rng.pick(['', '-1', `${at}.5`, ` ${at}`, '1e3', String(2 ** 47 + 1)]) : String(at)
  return ['d', id, 't', time, 'b', body, ...(rng.chance(0.01) ? ['more', ''] : [])]
}

for (const packedBytes of [32_768, 0]) {
  t.test(
    `the server stores what the owner would, with packed-max-bytes ${packedBytes}`,
    packedBytes ? {} : SLOW,
    async t => {
      const [redis, other] = [connect(t), connect(t)]
      await redis.config('SET', 'packed-max-bytes', packedBytes)
      const rng = new Seeded(SEED + packedBytes)
      const entries = Array.from({ length: 300 }, () => randomEntry(rng, Date.now()))
      const outcomeWith = async (logClient: Redis) => {
        const s = setUp(redis, logClient)
        const { prefix } = s.keys
        await s.own()
        await s.registry.split({ oldShard: 0, newShard: 1, lanes: [laneOf('😀')], splitAtOffset: 0 })
        await redis.set(s.keys.meta(0, 2, 'w'), 'another type')
        await Promise.all(entries.map((fields, i) => redis.xadd(s.log.streamKey(0), `${i + 1}-0`, ...fields)))
        const refused: string[] = []
        const onRefused: MaterializerOptions['onRefused'] = ({ logOffset }, { code }) => {
          refused.push(`${logOffset} ${code}`)
          return 'skip'
        }
        const { position, counts } = await s.own({ batch: 2, onRefused })
        const keys = (await redis.keys(`${prefix}mb[ms][et][tr]*`)).sort()
        const stored = await Promise.all(keys.map(key => redis.call('DEBUG', 'DIGEST-VALUE', key)))
        const marks = await s.watermarks.read(0)
        const names = keys.map(key => key.slice(prefix.length))
        // The owner replays what the server has written of a record before it met a refusal.
        const groups = counts.groups + counts.replayed
        return { position, refused, names, stored, marks, counts: { ...counts, groups, replayed: 0 } }
      }
      const expected = await outcomeWith(other)
      const calls = await callsDuring(redis, async () => t.same(await outcomeWith(redis), expected))
      t.ok(calls.mbdrain > 100 && expected.refused.length > 30 && expected.counts.duplicates > 0, 'it was eventful')
    },
  )
}

t.test('a batch of records is one command, and no event passes through the owner', async t => {
  const redis = connect(t, { keyPrefix: 'client:' })
  const s = setUp(redis)
  const owner = await s.own()
  await Promise.all([s.send('a'), s.send('b', ['u', 'v']), s.send('a'), s.send('c', []), s.send('d')])
  t.same(await callsDuring(redis, () => owner.step()), { mbdrain: 1 })
  t.same(owner.counts, { records: 5, groups: 4, duplicates: 1, expired: 0, skipped: 0, replayed: 0 })
  t.same([await s.sync(), await s.sync('v'), owner.position], ['abd', 'b', 5])
})

t.test('a record that is too large for the server goes through the owner', SLOW, async t => {
  const s = setUp(connect(t))
  const owner = await s.own()
  await s.send('a', ['u', ...Array.from({ length: 128 }, (_, i) => `user ${i}`)])
  await drain(owner)
  await s.send('b', ['u'], Date.now(), Buffer.alloc(1_100_000))
  await drain(owner)
  for (const id of 'cdef') await s.send(id, ['u'], Date.now(), Buffer.alloc(150_000))
  t.equal(await owner.step(), 2, 'a step has a limit in bytes')
  await drain(owner)
  t.same([await s.sync(), await s.sync('user 127')], ['abcdef', 'a'])
})

t.test('a fenced owner writes nothing, and a hole in the log stops the watermark', async t => {
  const redis = connect(t)
  const s = setUp(redis)
  const [old, owner] = [await s.own(), await s.own()]
  await t.rejects(old.step(), { code: 'FENCED' })
  for (const id of 'abc') await s.send(id)
  await t.rejects(old.step(), { code: 'FENCED' })
  t.equal(await redis.exists(s.keys.stream(0, 1, 'u')), 0)
  await s.log.trimBefore(0, 2)
  await t.rejects(owner.step(), { code: 'LOG_LOST' })
  t.equal(await s.sync(), '')
})

t.test('an owner waits in the server, and leaves no connection behind', async t => {
  const redis = connect(t)
  const s = setUp(redis)
  const owner = await s.own()
  const stop = new AbortController()
  // A poll would come too late for this test.
  const running = owner.run(stop.signal, 2 ** 30)
  const waiting = async () => /^id=(\d+) .*flags=b .*cmd=mbwait/m.exec(String(await redis.client('LIST')))?.[1]
  for (const id of 'ab') {
    await until('it waits', waiting)
    const offset = await s.send(id)
    await until('it has the record', () => owner.position === offset)
  }
  stop.abort()
  await running
  await until('the connection is closed', async () => !String(await redis.client('LIST')).includes('cmd=mbwait'))
  t.equal(await s.sync(), 'ab')
})

t.test('a waiting owner notices a fence', SLOW, async t => {
  const s = setUp(connect(t))
  const fenced = t.rejects((await s.own()).run(new AbortController().signal), { code: 'FENCED' })
  await s.own()
  await fenced
})

t.test('an idle owner outlasts a lack of memory, and a busy one loses nothing', async t => {
  const redis = connect(t)
  const s = setUp(redis)
  const owner = await s.own()
  await redis.config('SET', 'maxmemory', 1)
  t.equal(await owner.step(), 0)
  await redis.config('SET', 'maxmemory', 0)
  await s.send('a')
  await redis.config('SET', 'maxmemory', 1)
  await t.rejects(owner.step(), { message: /^OOM/ })
  await redis.config('SET', 'maxmemory', 0)
  t.same([await owner.step(), await s.sync()], [1, 'a'])
})

for (const way of ['MBDRAIN', 'MBMATERIALIZE']) {
  t.test(`${way} lets other clients run after every eight promotions`, async t => {
    const redis = connect(t)
    const s = setUp(redis, way === 'MBDRAIN' ? redis : connect(t))
    const users = Array.from({ length: 100 }, (_, i) => `user ${i}`)
    const sendAll = (id: string) => Promise.all(users.map(user => s.send(`${id}${user}`, [user])))
    await redis.config('SET', 'packed-max-bytes', 32_768)
    await sendAll('a')
    const owner = await s.own()
    await sendAll('b')
    await redis.config('SET', 'packed-max-bytes', 0)
    const db = node.server.keyspace.database(0)
    const packed = () => users.filter(user => db.info(s.keys.stream(0, 1, user))!.isPacked).length
    const yields = t.capture(ColdAccess.prototype, 'yield', ColdAccess.prototype.yield)
    t.same([packed(), await owner.step(), packed(), yields().length], [100, 100, 0, 12])
    t.equal(await s.sync('user 99'), 'auser 99buser 99')
  })
}

t.test('cold keys, the journal and a replica end with the same mailboxes', SLOW, async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  await replica.follow(primary)
  const s = setUp(connect(t, {}, primary.port))
  const owner = await s.own()
  for (const ids of ['abc', 'cde']) {
    for (const id of ids) await s.send(id, ['u', id])
    await unloadEverything(primary.server)
    await drain(owner)
  }
  await caughtUp(primary.client, replica.client)
  const digest = await primary.say('DEBUG DIGEST')
  t.same(
    [await replica.say('DEBUG DIGEST'), await primary.say('DEBUG LOADAOF', 'DEBUG DIGEST')],
    [digest, `OK ${digest}`],
  )
  t.equal(await s.sync(), 'abcde')
})

t.test('MBDRAIN and MBWAIT refuse bad arguments', async t => {
  const drainWith = (rest: string) => node.say(`MBDRAIN wm claims earlier periods ids0 ids1 log ${rest}`)
  for (const prefixes of ['w b:', 's: l', 's: s:', '"" b:'])
    t.match(await drainWith(`${prefixes} 1 -1 9`), /^-MBXMALFORMED/)
  for (const options of ['COUNT 0', 'COUNT 1025', 'MOVED 2 1', 'MOVED 1 64', 'MOVED 65', 'MOVED', 'OTHER']) {
    t.match(await drainWith(`s: b: 1 -1 9 ${options}`), /^-ERR/, options)
  }
  t.match(await drainWith('s: b: 1 -1 9'), /^-MBXNOTOPEN/)
  t.match(await node.say('MBWAIT log -2 1', 'MBWAIT log 0 -1'), /^-ERR after .* -ERR timeout/)
  t.equal(await node.say('MBWAIT log -1 1', 'XADD log 1-0 a b', 'MBWAIT log -1 0', 'MBWAIT log 1 1'), '0 1-0 1 0')
  t.equal(await node.say('MULTI', `MBWAIT log ${2 ** 48 - 1} 0`, 'EXEC'), 'OK QUEUED 0')
})
