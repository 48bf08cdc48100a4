// Cases of the contract: no cursor or watermark passes what was not delivered, and one bad record spares the others.

import {
  CursorExpired,
  DAY_S,
  endOfEpoch,
  laneOf,
  mailboxSeq,
  MemoryDispatchLog,
  rebuildUser,
  StreamDispatchLog,
} from '../../../src/mailbox/index.js'
import { proves } from './case.js'
import type { World } from './harness.js'
import { BYTES, drain, serviceOf } from './service.js'

const PLACE = { shard: 0, user: 'u', epoch: 1 }

/** The user `u` has the events a, b and c, after one record for somebody else. */
async function filled(w: World, options = {}) {
  const log = w.client ? new StreamDispatchLog(w.client, w.keys.prefix) : new MemoryDispatchLog()
  const s = serviceOf(w.mailbox, log, { nowMs: w.nowMs, nowUs: () => 0, monotonicUs: () => 0 })
  const offsetOfA = (await s.send('x', ['other'])) + 1
  for (const id of 'abc') await s.send(id)
  const owner = await s.own(options)
  return { ...s, owner, offsetOfA, rebuild: () => rebuildUser(w.mailbox, log, owner.ownership!, 'u') }
}

/** Runs `action` once, before the next batch of appends. */
function beforeAppends({ mailbox: { store } }: World, action: () => Promise<unknown>): void {
  const appendAll = store.appendAll.bind(store)
  store.appendAll = async (groups, epoch) => {
    store.appendAll = appendAll
    await action()
    return appendAll(groups, epoch)
  }
}

export const safetyCases = [
  proves('a log trimmed ahead of a running owner, partly or wholly, is LogLost', async (t, w) => {
    const s = await filled(w)
    await s.send('d')
    const last = await s.send('e')
    for (const offset of [last, last + 1]) {
      await s.log.trimBefore(0, offset)
      await t.rejects(s.owner.step(), { code: 'LOG_LOST' })
    }
    t.equal(await s.sync(), 'abc')
  }),
  proves('an interrupted rebuild holds readers off until it is repeated', async (t, w) => {
    const s = await filled(w)
    beforeAppends(w, () => Promise.reject(new Error('crash')))
    await t.rejects(s.rebuild(), { message: 'crash' })
    await t.rejects(s.sync(), { code: 'REBUILDING' })
    await s.send('d', ['u', 'other'])
    await drain(s.owner)
    await t.rejects(s.sync(), { code: 'REBUILDING' })
    t.equal(await s.sync('other'), 'xd')
    await s.rebuild()
    t.equal(await s.sync(), 'abcd')
  }),
  proves('a rebuild that begins during a pull does not advance the cursor', async (t, w) => {
    const s = await filled(w)
    w.between = async () => void (await s.store.openRebuild(PLACE, 1))
    await t.rejects(s.sync(), { code: 'REBUILDING' })
  }),
  proves('a rebuild includes what the owner writes meanwhile', async (t, w) => {
    const s = await filled(w)
    beforeAppends(w, () => s.send('d').then(() => drain(s.owner)))
    t.same(await s.rebuild(), { groups: 4, events: 4 })
    t.equal(await s.sync(), 'abcd')
  }),
  proves('a rebuild replays a trimmed log, and expires cursors if events may be lost', async (t, w) => {
    const s = await filled(w)
    await s.log.trimBefore(0, s.offsetOfA)
    await s.rebuild()
    t.equal(await s.sync(), 'abc')
    await s.log.trimBefore(0, s.offsetOfA + 1)
    const token = await s.reader.begin('u', 0)
    await w.plantFormat(PLACE, 3)
    await s.rebuild()
    const resumeAfter = mailboxSeq(1, s.offsetOfA)
    await t.rejects(s.sync('u', token), { code: 'CURSOR_EXPIRED', resumeAfter })
    t.equal(await s.sync('u', await s.reader.resume('u', 0, resumeAfter)), 'bc')
  }),
  proves('a split at a materialized offset is refused and changes neither shard', async (t, w) => {
    const s = await filled(w)
    const split = (splitAtOffset: number) =>
      s.registry.split({ oldShard: 0, newShard: 1, lanes: [laneOf('u')], splitAtOffset })
    await t.rejects(split(s.owner.position), { code: 'MALFORMED' })
    t.same([(await s.registry.state(0)).epoch, (await s.registry.state(1)).epoch], [1, 0])
    await split(s.owner.position + 1)
    t.equal(await s.sync(), 'abc')
  }),
  proves('an idle shard can be trimmed and split, and a missing offset trims nothing', async (t, w) => {
    const s = serviceOf(w.mailbox, w.client ? new StreamDispatchLog(w.client, w.keys.prefix) : new MemoryDispatchLog())
    const { position } = await s.own()
    await s.log.trimBefore(0, position + 1)
    await s.registry.split({ oldShard: 0, newShard: 1, lanes: [laneOf('v')], splitAtOffset: position + 1 })
    await s.send('a', ['u'], w.nowMs())
    for (const bad of [undefined, NaN]) await t.rejects(async () => s.log.trimBefore(0, bad!), { code: 'MALFORMED' })
    await s.own()
    t.equal(await s.sync(), 'a')
  }),
  proves('the events before one that expires early are read after the loss is reported', async (t, w) => {
    const s = await filled(w)
    const token = await s.reader.begin('u', 0)
    await s.send('d')
    await s.send('expired', ['u'], w.nowMs() - 9 * DAY_S * 1000)
    await s.send('e')
    await s.send('expires', ['u'], w.nowMs() - 6 * DAY_S * 1000)
    await s.send('f')
    await s.own()
    await w.advanceDays(1)
    const error = (await s.sync('u', token).catch((found: unknown) => found)) as CursorExpired
    t.type(error, CursorExpired)
    t.same([error.resumeAfter, error.trimWatermark], [mailboxSeq(1, s.offsetOfA - 1), mailboxSeq(2, s.offsetOfA + 6)])
    const resumed = await s.reader.resume('u', 0, error.resumeAfter)
    t.equal(await s.sync('u', resumed), 'abcdef')
    await w.advanceDays(6)
    await t.rejects(s.sync('u', resumed), CursorExpired, 'a later loss is reported again')
  }),
  proves('a truncation removes the events of earlier epochs, and of no other user', async (t, w) => {
    const s = await filled(w)
    await s.own()
    await s.send('d')
    await s.send('e')
    await s.own()
    const left = async (epoch: number) => (await s.store.promote({ ...PLACE, epoch })).activeDays.length
    await t.rejects(s.store.truncateBefore({ ...PLACE, user: undefined! }, endOfEpoch(1)), { code: 'MALFORMED' })
    const lastOfA = mailboxSeq(1, s.offsetOfA + 2)
    t.equal(await s.store.truncateBefore({ ...PLACE, epoch: 2 }, mailboxSeq(2, 0)), lastOfA)
    t.same([await left(1), await left(3), await s.sync('other')], [0, 1, 'x'])
    t.equal(await s.sync('u', await s.reader.resume('u', 0, lastOfA)), 'de')
  }),
  proves('a shard that never had an owner gives no token', async (t, w) => {
    const { reader } = serviceOf(w.mailbox, new MemoryDispatchLog())
    await t.rejects(reader.begin('u', 0), { code: 'SHARD_NOT_OPEN' })
    await t.rejects(reader.resume('u', 0, w.seq(1)), { code: 'SHARD_NOT_OPEN' })
  }),
  proves('the producer is refused a record that would stop the shard', async (t, w) => {
    const s = await filled(w)
    await t.rejects(s.send('x', ['u'], w.nowMs() * 1000), { code: 'BAD_GROUP' })
    await t.rejects(s.send('s', ['u'], Math.floor(w.nowMs() / 1000)), { code: 'TOO_OLD' })
    await t.rejects(s.send('y', ['u'], w.nowMs(), 'text' as never), { code: 'BAD_GROUP' })
    if (w.client) await t.rejects(s.send('z', ['u'], w.nowMs() * 2), { code: 'FUTURE_WINDOW' })
    await s.send('d')
    await drain(s.owner)
    t.equal(await s.sync(), 'abcd')
  }),
  proves('skipping a record for one recipient delivers it to the others', async (t, w) => {
    const s = await filled(w, { chunk: 1, onRefused: () => 'skip', isHome: (user: string) => user !== 'moved' })
    const [damaged, ...others] = ['p', 'q', 'r'].sort((a, b) => laneOf(a) - laneOf(b))
    await w.plantFormat({ ...PLACE, user: damaged }, 3)
    await s.send('d', [damaged, ...others])
    await s.send('e', ['moved', ...others])
    await drain(s.owner)
    t.same(await Promise.all([...others, 'moved'].map(user => s.sync(user))), ['de', 'de', ''])
  }),
  proves('a payload may be a Uint8Array, and neither side can change it afterwards', async (t, w) => {
    const s = await filled(w)
    const payload = new Uint8Array(BYTES)
    await s.send('d', ['v'], w.nowMs(), payload as Buffer)
    payload.fill(0)
    await drain(s.owner)
    for (let i = 0; i < 2; i++) {
      const { events } = await s.reader.pull('v', await s.reader.begin('v', 0), 1)
      t.same(events[0].payload, BYTES)
      events[0].payload.fill(0)
    }
  }),
]
