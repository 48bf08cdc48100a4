// Cases of the contract: erased users, expired records and the mailboxes of earlier epochs leave nothing behind.

import {
  DAY_S,
  endOfEpoch,
  laneOf,
  mailboxSeq,
  Materializer,
  MemoryDispatchLog,
  rebuildUser,
  StreamDispatchLog,
  sweepIdleUsers,
} from '../../../src/mailbox/index.js'
import type { DispatchLog } from '../../../src/mailbox/index.js'
import { until } from '../../../../test/support/until.js'
import { proves } from './case.js'
import type { World } from './harness.js'
import { drain, serviceOf } from './service.js'

const USER = { shard: 0, user: 'u' }
const DAY_MS = DAY_S * 1000
const EXPIRED = { code: 'CURSOR_EXPIRED' }

function setUp(w: World, given?: DispatchLog) {
  const log = given ?? (w.client ? new StreamDispatchLog(w.client, w.keys.prefix) : new MemoryDispatchLog())
  const clock = { nowMs: w.nowMs, nowUs: () => 0, monotonicUs: () => 0 }
  const s = serviceOf(w.mailbox, log, clock)
  return {
    ...s,
    clock,
    /** Each record's dispatch id and recipients. */
    logged: async () =>
      (await log.read(0, undefined, 99)).map(r => `${r.dispatchId}:${r.recipients.map(({ user }) => user).join('')}`),
    /** The epochs in which a user has a stored mailbox. */
    async epochsOf(user: string): Promise<number[]> {
      const epochs = new Set<number>()
      for await (const places of w.mailbox.store.upkeep!.places(0)) {
        for (const place of places) if (place.user === user) epochs.add(place.epoch)
      }
      return [...epochs].sort((a, b) => a - b)
    },
    /** One owner for each id, which copies one dispatch. */
    async inEpochs(ids: string, users = ['u', 'v']): Promise<Materializer> {
      let owner: Materializer | undefined
      for (const id of ids) owner = await s.send(id, users).then(() => s.own())
      return owner!
    },
    tokenAtEnd: async (user = 'u') =>
      (await s.reader.pull(user, await s.reader.resume(user, 0, endOfEpoch(0)), 99)).token,
  }
}

const erasureCases = [
  proves(
    'an erasure empties all epochs and the log, spares the other recipients, and outlasts rebuilds',
    async (t, w) => {
      const s = setUp(w)
      await s.send('x')
      const owner = await s.inEpochs('abc')
      t.same(await s.store.eraseUser(USER), { isLogErased: true })
      t.same(await s.epochsOf('u'), [3], 'only the trim watermark stays')
      t.same(await s.logged(), ['x:', 'a:v', 'b:v', 'c:v'])
      for (const epoch of [1, 2, 3]) {
        t.same(await rebuildUser(s, s.log, owner.ownership!, 'u', epoch), { groups: 0, events: 0 })
        t.same(await rebuildUser(s, s.log, owner.ownership!, 'v', epoch), { groups: 1, events: 1 })
      }
      t.same([await s.sync(), await s.sync('v')], ['', 'abc'])
      for (const id of 'xd') await s.send(id)
      await drain(owner)
      t.equal(await s.sync(), 'd', 'a repeated dispatch is still a duplicate')
    },
  ),
  proves('an erasure expires only the cursors that had events left to read', async (t, w) => {
    const s = setUp(w)
    await s.inEpochs('a')
    const behind = await s.tokenAtEnd()
    await s.inEpochs('b')
    const current = await s.tokenAtEnd()
    const owner = await s.inEpochs('y', ['v'])
    await s.store.eraseUser(USER)
    await s.send('c')
    await drain(owner)
    await t.rejects(s.sync('u', behind), EXPIRED)
    t.equal(await s.sync('u', current), 'c')
  }),
  proves('records that no owner has copied are erased too, also for the next owner', async (t, w) => {
    const s = setUp(w)
    const owner = await s.inEpochs('a')
    for (const [id, users] of Object.entries({ b: 'u', c: 'uv', d: 'v', e: 'vuw' })) await s.send(id, [...users])
    await Promise.all(['u', 'w'].map(user => s.store.eraseUser({ shard: 0, user })))
    const token = await s.reader.begin('u', 0)
    t.match(await s.reader.resolve('u', token), { cursor: { lastApplied: mailboxSeq(1, owner.position) } })
    const next = await s.own()
    t.equal(next.position, owner.position + 4)
    await s.send('f', ['u', 'w'])
    await drain(next)
    t.same([await s.sync('u', token), await s.sync('v'), await s.sync('w')], ['f', 'acde', 'f'])
  }),
  proves('an owner that has read a record before the erasure does not deliver it', async (t, w) => {
    const s = setUp(w)
    await s.send('a')
    await s.send('b', ['u', 'v'])
    let erased: Promise<unknown> | undefined
    await s.own({ isHome: () => true, onStep: async () => void (await (erased ??= s.store.eraseUser(USER))) })
    t.same([await s.sync(), await s.sync('v')], ['', 'b'])
  }),
  proves('a rebuild that has read the log before the erasure brings nothing back', async (t, w) => {
    const s = setUp(w)
    const { ownership } = await s.inEpochs('ab')
    const { store } = w.mailbox
    const appendAll = store.appendAll.bind(store)
    store.appendAll = async (...call) => {
      store.appendAll = appendAll
      await store.eraseUser(USER)
      return appendAll(...call)
    }
    t.same(await rebuildUser(s, s.log, ownership!, 'u', 1), { groups: 0, events: 0 })
    t.same((await store.promote({ ...USER, epoch: 1 })).activeDays, [])
  }),
  proves('a log that cannot erase is reported, and rebuilds from it bring nothing back', async (t, w) => {
    const s = setUp(w, Object.assign(new MemoryDispatchLog(), { eraseUser: undefined }))
    const owner = await s.inEpochs('ab')
    await w.plantFormat({ ...USER, epoch: 2 }, 3)
    t.same(await s.store.eraseUser(USER), { isLogErased: false })
    for (const epoch of [1, 2]) t.match(await rebuildUser(s, s.log, owner.ownership!, 'u', epoch), { events: 0 })
    await s.send('c')
    await drain(owner)
    t.equal(await s.sync(), 'c')
  }),
  proves('an erasure reaches the epochs of an earlier log, and needs neither an owner nor a mailbox', async (t, w) => {
    const [s, next] = [setUp(w), setUp(w, new MemoryDispatchLog())]
    await s.send('x')
    t.same(await s.store.eraseUser({ ...USER, log: s.log }), { isLogErased: true })
    await s.inEpochs('ab')
    await s.registry.raise(0, 'E3')
    await s.store.eraseUser(USER)
    await s.store.eraseUser({ shard: 0, user: 'nobody' })
    t.same(await s.epochsOf('nobody'), [])
    await next.inEpochs('c')
    t.same([await s.sync(), await s.sync('v')], ['c', 'abc'])
    for (const bad of [{ user: '' }, { user: 7 }, { shard: -1 }, { shard: undefined }, { epoch: 1 }, { log: {} }]) {
      await t.rejects(s.store.eraseUser({ ...USER, ...bad } as never), { code: 'MALFORMED' })
    }
  }),
]

const expiryCases = [
  proves('an owner trims the records that it has copied and that have expired, and no others', async (t, w) => {
    const s = setUp(w)
    const nowMs = w.nowMs()
    for (const [id, days] of Object.entries({ a: -3, b: -3, c: 0, d: -3 })) {
      await s.send(id, [id === 'a' ? 'v' : 'u', 'w'], nowMs + days * DAY_MS)
    }
    const owner = await s.own()
    await s.store.eraseUser(USER)
    await s.send('e', ['w'], nowMs)
    await w.advanceDays(3)
    await drain(owner)
    t.equal((await s.logged()).length, 5, 'their last day has not ended')
    await w.advanceDays(1)
    await drain(owner)
    t.same(await s.logged(), ['c:w', 'd:w', 'e:w'])
    await w.advanceDays(3)
    await s.own({ trimLog: false })
    t.equal((await s.logged()).length, 3)
    await s.send('f', ['w'], nowMs)
    const [next, stop] = [new Materializer(s, s.log, { shard: 0, owner: 'o', clock: s.clock }), new AbortController()]
    await next.open()
    t.equal(await s.log.trimExpired!(0, next.position, w.nowMs()), 'end')
    t.same(await s.logged(), ['f:w'], 'a record that is not copied stays')
    const running = next.run(stop.signal)
    await until('run() has trimmed the log', async () => (await s.logged()).length === 0)
    stop.abort()
    await running
  }),
  proves('after their events have expired, a user keeps one mailbox of all epochs', async (t, w) => {
    const s = setUp(w)
    await s.inEpochs('ab')
    const behind = await s.tokenAtEnd()
    await s.inEpochs('cd', ['u'])
    const [current, idle] = [await s.tokenAtEnd(), await s.tokenAtEnd('v')]
    await w.advanceDays(4)
    const owner = await s.inEpochs('ef', ['u'])
    await w.advanceDays(4)
    await drain(owner)
    t.same([await s.epochsOf('u'), await s.epochsOf('v')], [[4, 5, 6], [2]])
    await t.rejects(s.sync('u', behind), EXPIRED)
    t.same([await s.sync('u', current), await s.sync('v', idle)], ['ef', ''])
    t.equal(await s.sync(), 'ef', 'a new device starts at the oldest kept event')
    await w.advanceDays(4)
    await sweepIdleUsers(w.mailbox, { stepPauseMs: 0 })
    t.same([await s.epochsOf('u'), await s.epochsOf('v')], [[6], [2]], 'a sweep does it without an owner')
    await t.rejects(s.sync('u', current), EXPIRED)
  }),
  proves('a new device starts at the oldest kept event, also before an expired one and after a split', async (t, w) => {
    const s = setUp(w)
    for (const [id, days] of Object.entries({ a: -5, b: 0, c: -5, d: 0 }))
      await s.send(id, ['u'], w.nowMs() + days * DAY_MS)
    const owner = await s.own()
    await w.advanceDays(3)
    t.equal(await s.sync(), 'bd')
    await s.registry.split({ oldShard: 0, newShard: 1, lanes: [laneOf('u')], splitAtOffset: owner.position + 1 })
    for (const [dispatchId, days] of Object.entries({ e: -1, f: 1 })) {
      const recipients = [{ user: 'u', events: [{ ordinal: 0, messageId: dispatchId, payload: Buffer.alloc(0) }] }]
      await s.log.append({ partition: 1 }, { dispatchId, committedAtMs: w.nowMs() + days * DAY_MS, recipients })
    }
    await s.own({ shard: 1 })
    t.equal(await s.sync(), 'bdef')
    await w.advanceDays(6)
    t.equal(await s.sync(), 'f')
  }),
]

export const removalCases = [...erasureCases, ...expiryCases]
