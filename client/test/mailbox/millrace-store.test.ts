// The store on the server's commands: against the memory store, beside the earlier layouts, and waiting for events.

import { Redis } from 'ioredis'
import t from 'tap'
import {
  CursorRebased,
  DAY_S,
  MailboxError,
  MailboxKeys,
  MemoryDispatchLog,
  memoryMailbox,
  millraceMailbox,
  rebuildUser,
  redisMailbox,
  streamsMailbox,
  systemClock,
} from '../../src/mailbox/index.js'
import { until } from '../../../test/server/replication/harness.js'
import { startLightServer } from '../../../test/support/light-server.js'
import { Seeded, SEED, sized } from '../../../test/support/seeded.js'
import '../../../test/support/slow-setup.js'
import { memoryBackend, serverBackend } from './contract/harness.js'
import type { World } from './contract/harness.js'
import { drain, serviceOf } from './contract/service.js'

const STEPS = Number(process.env.MODEL_OPS ?? sized(150, 250)) * 6
const USERS = ['a', 'b', 'c']

const server = await startLightServer()
const clients: Redis[] = []
const connect = (): Redis => clients[clients.push(new Redis(server.port, '127.0.0.1')) - 1]
const redis = connect()
t.teardown(async () => {
  for (const client of clients) client.disconnect()
  await server.stop()
})

/** The next call, the same for both stores. */
function randomCall(rng: Seeded, at: { offset: number; watermark?: number; today: number }) {
  const user = rng.pick(USERS)
  const recent = (): number => Math.max(at.offset - rng.below(rng.pick([5, 40])), 0)
  const given = () => ({
    day: at.today + rng.pick([0, 0, 0, 0, 0, 0, -1, -2, 1, -6, -7, 25, 31]),
    payloads: Array.from({ length: rng.pick([1, 1, 1, 2, 5]) }, () => rng.pick(['x', 'x', 'y'.repeat(900)])),
  })
  const die = rng.fraction()
  if (die < 0.45) {
    const [offset, group] = [rng.chance(0.65) ? ++at.offset : recent(), given()]
    if (rng.chance(0.1))
      return async (w: World) => [await w.append(user, offset, group), await w.append(user, offset, group)]
    return (w: World) => w.append(user, offset, group)
  }
  if (die < 0.6) {
    const records = Array.from({ length: rng.between(1, 6) }, () => {
      const record = { user: rng.pick(USERS), offset: ++at.offset, given: given(), id: `d${recent()}` }
      return { ...record, skips: rng.chance(0.05) }
    })
    return async (w: World) => {
      let previous = (await w.mailbox.watermarks.read(w.shard)).lanes[0]?.w
      const fresh = records.map(({ user: to, offset, given: group, id, skips }) => {
        const expectedPrevious = skips ? 0 : previous
        previous = offset
        return { group: w.group(to, offset, group), epoch: w.epoch, expectedPrevious, dispatchId: id }
      })
      const outcomes = await w.mailbox.store.materializeFresh(fresh)
      return [
        outcomes.map(one => (one instanceof MailboxError ? one.code : one)),
        await w.mailbox.watermarks.read(w.shard),
      ]
    }
  }
  if (die < 0.85) {
    const [after, upTo, limit] = [recent(), recent() + 20, rng.between(1, 8)]
    return (w: World) =>
      w.mailbox.store.rangeScan({ ...w.place(user), afterSeq: w.seq(after), upTo: w.seq(upTo), limit })
  }
  if (die < 0.92) return (w: World) => w.mailbox.store.promote(w.place(user))
  if (die < 0.95) {
    const before = recent()
    return (w: World) => w.mailbox.store.truncateBefore(w.place(user), w.seq(before))
  }
  if (die < 0.956) {
    return async (w: World) => [
      await w.mailbox.store.promote(w.place(user)),
      await (await w.mailbox.store.openRebuild(w.place(user), w.epoch)).finish(),
    ]
  }
  const [days, isLazy] = [rng.pick([1, 1, 1, 2, 40]), rng.chance(0.5)]
  at.today += days
  return (w: World) => w.advanceDays(days, isLazy)
}

const backend = serverBackend('commands', redis, 'commands')
for (const packedBytes of [32_768, 2000, 0]) {
  t.test(`random calls give what the memory store gives, with packed-max-bytes ${packedBytes}`, async t => {
    await redis.config('SET', 'packed-max-bytes', packedBytes)
    const worlds = [await memoryBackend().world(), await backend.world()]
    const rng = new Seeded(SEED + packedBytes)
    const at = { offset: 0, today: 0 }
    const seen = new Set<string>()
    const refusal = (error: MailboxError & { trimWatermark?: bigint }) => [error.code ?? error, error.trimWatermark]
    for (let step = 0; step < STEPS; step++) {
      const call: (w: World) => Promise<unknown> = randomCall(rng, at)
      const [expected, found] = await Promise.all(worlds.map(w => call(w).catch(refusal)))
      const [wanted, got] = [expected, found].map(one =>
        JSON.stringify(one, (_, v) => (typeof v === 'bigint' ? `${v}` : v)),
      )
      if (wanted !== got && !t.strictSame(found, expected, `step ${step}`)) return
      for (const word of [expected].flat(2)) if (typeof word === 'string') seen.add(word)
    }
    const outcomes = 'appended replayed replaced expired trimmed duplicate gap'
    const errors = 'CONFLICT CORRUPT_ENTRY CURSOR_EXPIRED DAY_SPAN FUTURE_WINDOW'
    t.same(
      `${outcomes} ${errors}`.split(' ').filter(word => !seen.has(word)),
      [],
      'every outcome came up',
    )
  })
}

let serial = 0
function services(keyPrefix = `p${++serial}:`) {
  const log = new MemoryDispatchLog()
  const options = { clock: systemClock, retentionS: 7 * DAY_S, keyPrefix }
  const on = (layout: typeof millraceMailbox) => serviceOf(layout(redis, options), log)
  return { on, keys: new MailboxKeys(keyPrefix) }
}

for (const earlier of [streamsMailbox, redisMailbox]) {
  t.test(`a shard moves over from ${earlier.name} at a new epoch`, async t => {
    const { on, keys } = services()
    const [before, after] = [on(earlier), on(millraceMailbox)]
    for (const id of 'abc') await before.send(id)
    await before.own()
    const { token } = await before.reader.pull('u', await before.reader.begin('u', 0), 1)
    t.equal(await after.sync('u', token), 'bc', 'a new reader reads for an earlier owner')
    for (const id of 'de') await after.send(id)
    const owner = await after.own()
    t.same([await after.sync('u', token), await after.sync()], ['bcde', 'abcde'])
    await t.rejects(before.sync('u', token), { code: 'UNKNOWN_FORMAT' }, 'an earlier reader passes over nothing')
    await rebuildUser(after, after.log, owner.ownership!, 'u', 1)
    t.equal(await after.sync(), 'abcde')
    t.same((await redis.keys(`${keys.prefix}mb*:1:*u`)).sort(), [keys.meta(0, 1, 'u'), keys.stream(0, 1, 'u')])
    await before.send('f')
    await before.own()
    t.equal(await after.sync(), 'abcdef', 'the owner can go back')
  })
}

for (const [writer, other] of [
  [millraceMailbox, streamsMailbox],
  [millraceMailbox, redisMailbox],
  [streamsMailbox, redisMailbox],
  [redisMailbox, streamsMailbox],
  [streamsMailbox, millraceMailbox],
  [redisMailbox, millraceMailbox],
]) {
  t.test(`${other.name} does not rebuild a mailbox that ${writer.name} keeps`, async t => {
    const { on } = services()
    const [s, stranger] = [on(writer), on(other)]
    for (const id of 'ab') await s.send(id)
    const owner = await s.own()
    const refusal = { code: 'UNKNOWN_FORMAT', next: /^keep the token and the mailbox/ }
    if (other !== millraceMailbox) await t.rejects(stranger.sync(), refusal)
    await t.rejects(rebuildUser(stranger, s.log, owner.ownership!, 'u'), refusal)
    await t.rejects(stranger.store.openRebuild({ shard: 0, user: 'u', epoch: 1 }, 1), refusal)
    s.log.trimBefore(0, 2)
    await t.rejects(rebuildUser(stranger, s.log, owner.ownership!, 'u'), { code: /UNKNOWN_FORMAT|LOG_LOST/ })
    await s.send('c')
    await drain(owner)
    t.equal(await s.sync(), 'abc')
  })
}

t.test('the advice for damaged watermarks loses no event', async t => {
  const { on, keys } = services()
  const s = on(millraceMailbox)
  await s.send('a')
  const owner = await s.own()
  const copy = await redis.dumpBuffer(keys.watermarks(0))
  await s.send('b')
  await drain(owner)
  await redis.hset(keys.watermarks(0), 'wm_blob', 'x')
  await t.rejects(s.sync(), { code: 'CORRUPT_WATERMARK', next: /restore .* from a copy, and take the shard over/ })
  await redis.restore(keys.watermarks(0), 0, copy, 'REPLACE')
  await s.own()
  t.equal(await s.sync(), 'ab')
})

t.test('a wait that times out moves the token to the watermark', async t => {
  const { on, keys } = services()
  const s = on(millraceMailbox)
  await s.send('a')
  const owner = await s.own()
  const first = await s.reader.pull('u', await s.reader.begin('u', 0), 9)
  await s.send('b', ['other'])
  await drain(owner)
  const { token } = await s.reader.pull('u', first.token, 9, { blockMs: 5, client: connect() })
  s.log.trimBefore(0, 2)
  await redis.del(keys.stream(0, 1, 'u'))
  await rebuildUser(s, s.log, owner.ownership!, 'u')
  t.equal(await s.sync('u', token), '')
})

t.test('a pull is one command, and so is a batch of records', async t => {
  const s = services().on(millraceMailbox)
  const owner = await s.own()
  const token = await s.reader.begin('u', 0)
  for (const id of 'abcde') await s.send(id, [id === 'c' ? 'other' : 'u'])
  const calls = async (work: () => Promise<unknown>) => {
    await redis.config('RESETSTAT')
    await work()
    const stats = (await redis.info('commandstats')).matchAll(/cmdstat_(\w+):calls=(\d+)/g)
    return Object.fromEntries(Array.from(stats, ([, name, count]) => [name, Number(count)]))
  }
  t.same(await calls(() => owner.step()), { mbmaterialize: 1 })
  t.same(await calls(async () => t.equal((await s.reader.pull('u', token, 9)).events.length, 4)), { mbread: 1 })
})

t.test('a waiting pull returns with its next event, from either path of the owner', async t => {
  const s = services().on(millraceMailbox)
  const owner = await s.own()
  const wait = { blockMs: 600_000, client: connect() }
  const isWaiting = () => until('it waits', async () => (await redis.info('clients')).includes('blocked_clients:1'))
  let token = await s.reader.begin('u', 0)
  for (const users of [['u'], ['u', 'v']]) {
    const pull = s.reader.pull('u', token, 9, wait)
    await isWaiting()
    await s.send(`other ${users}`, ['other'])
    await drain(owner)
    await s.send(String(users), users)
    await drain(owner)
    t.match(await pull, { events: [{ messageId: String(users) }], isCaughtUp: true })
    token = (await pull).token
  }
  t.same(await s.reader.pull('u', token, 9, { ...wait, blockMs: 5 }), { events: [], token, isCaughtUp: true })
  const overtaken = t.rejects(s.reader.pull('u', token, 9, wait), CursorRebased)
  await isWaiting()
  await s.own()
  await overtaken
  await t.rejects(s.reader.pull('u', token, 9, { ...wait, blockMs: 0 }), { code: 'MALFORMED' })
  t.equal(s.reader.mailboxSeqRegressionCount, 0)
})

t.test('on the other back ends a waiting pull polls', async t => {
  const memory = serviceOf(memoryMailbox({ clock: systemClock, retentionS: DAY_S * 7 }), new MemoryDispatchLog())
  for (const s of [memory, services().on(streamsMailbox)]) {
    const owner = await s.own()
    const pull = s.reader.pull('u', await s.reader.begin('u', 0), 9, { blockMs: 600_000, client: redis })
    await s.send('a')
    await drain(owner)
    t.match(await pull, { events: [{ messageId: 'a' }] })
  }
})
