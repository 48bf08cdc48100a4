// Changing a prefix's options in place, IDLETTL and XREDRIVEPREFIX.

import t from 'tap'
import { PackedRecord } from '../../../src/storage/packed/packed-record.js'
import type { Stream } from '../../../src/types/stream/stream-api.js'
import { queuesOf } from '../../../src/commands/queue/queues-of.js'
import { SLOW } from '../../support/slow.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture } from './prefix-fixture.js'

const FILL = "for i = 1, ARGV[1] do redis.call('XADD', 'h:' .. i, 1, 'k', 'a') end"

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  t.test(`${form}: new values reach streams that wait under the old ones`, SLOW, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: MAXLEN 9; XPREFIXSET h: GROUP g MAXPENDING 1 ACKWAIT 9000 FAIRBY k MAXPENDINGPER 2')
    await f.repeat(4, 'XADD h:1 # k a')
    await f.run('XCFGSET h:1 GROUP g MAXDELIVER 7')
    t.same([await f.read(), await f.read()], ['h:1=a', ''])
    const { reply } = await f.block()
    await f.run('XPREFIXSET h: GROUP g MAXPENDING 5')
    t.same([await reply, await f.read()], ['h:1=a', ''])
    await f.run('XPREFIXSET h: GROUP g MAXPENDINGPER 3')
    t.equal(await f.read(), 'h:1=a')
    await f.run('XACK h:1 g 1 2; SAVE')
    f.pass(200)
    await f.run('XPREFIXSET h: MAXLEN 0; XPREFIXSET h: GROUP g ACKWAIT 300')
    await f.replay()
    f.pass(300)
    t.equal(await f.run('XLEN h:1'), 2)
    t.has(await f.config('h:1 GROUP g'), { 'timed-out': 1, ackwait: 300, maxdeliver: 7 })
    assertPrefixesRight(f.server.keyspace)
  })

  t.test(`${form}: IDLETTL deletes a stream that has had nothing for so long`, SLOW, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    const left = async (ms: number) => (f.pass(ms), ((await f.run('KEYS h:*')) as string[]).sort().join(' '))
    await f.run('XPREFIXSET h: MAXLEN 0 IDLETTL 1000; XPREFIXSET h: GROUP g')
    for (const key of ['done', 'again', 'pending']) await f.run(`XADD h:${key} 1 k a`)
    await f.run('XREADPREFIX h: g c; XACK h:done g 1; XACK h:again g 1; XDEL h:pending 1; XADD h:unread 1 k a')
    await f.run('XGROUP CREATE h:later g 0 MKSTREAM; XSCHEDULE h:later IN 99000 k a')
    f.pass(100)
    await f.replay()
    t.equal(await left(999), 'h:again h:done h:later h:pending h:unread')
    await f.run('XADD h:again 2 k a; XDEL h:again 2; XACK h:pending g 1')
    t.equal(await left(1), 'h:again h:later h:pending h:unread')
    await f.run('XPREFIXSET h: IDLETTL 500')
    t.equal(await left(100), 'h:again h:later h:pending h:unread')
    t.equal(await left(500), 'h:later h:unread')
    await f.replay()
    assertPrefixesRight(f.server.keyspace)
    await t.rejects(f.run('XPREFIXSET h: IDLETTL 0'), /IDLETTL must be an integer from 1/)
  })
}

t.test('a pause or a new value takes effect at once in a large database, and writes no stream', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: MAXLEN 5; XPREFIXSET h: GROUP g MAXDELIVER 5')
  await f.client.eval(FILL, 0, 1100)
  await f.repeat(1000, 'XADD h:1 * k a')
  f.pass(100)
  await f.run('XTRIM h:1 MAXLEN 2; SAVE')
  const packedWrites = t.capture(PackedRecord.prototype, 'willChange', PackedRecord.prototype.willChange)
  await f.run('XPREFIXSET h: MAXLEN 6; XPREFIXSET h: GROUP g MAXDELIVER 6 PAUSE 5000')
  for (const key of ['h:1', 'h:2']) t.has(await f.config(`${key} GROUP g`), { maxdeliver: 6, pause: 5000 }, key)
  t.has(await f.fields('XPREFIXGET h: GROUP g'), { adopting: 0, 'ready-streams': 0, 'waiting-streams': 1100 })
  t.equal(await f.read(), '')
  f.server.timers.runDue()
  await f.run('XPREFIXSET h: GROUP g PAUSE NONE')
  t.same(await f.totals(), [1100, 1100, 1101, 0])
  f.server.timers.runDue()
  t.equal(packedWrites().length, 0)
  t.equal((f.server.keyspace.database(0).findEvenExpired('h:1')!.value as Stream).dirtyEpoch, 0)
  await f.replay()
  t.match(await f.read('ann COUNT 1'), /^h:\d+=a$/)
})

const CHECKED_CHANGES = [
  { before: 'ORDERBY k', after: 'ORDERBY j', shown: { orderby: 'j' }, adoptsBusy: true },
  { before: 'FAIRBY k', after: 'FAIRBY j', shown: { fairby: 'j' }, adoptsBusy: true },
  { before: 'PRIORITYBY k', after: 'PRIORITYBY j', shown: { priorityby: 'j' }, adoptsBusy: true },
  { before: 'FILTER k 1 a', after: 'FILTER j 1 b', shown: { filter: 'j' }, adoptsBusy: true },
  {
    before: 'FAIRBY k WEIGHT a 2',
    after: 'WEIGHT a 3 WEIGHT b 4',
    shown: { 'weighted-tenants': 2 },
    adoptsBusy: false,
  },
  { before: 'DEADLETTER dead', after: 'DEADLETTER 5:dead', shown: { deadletter: '5:dead' }, adoptsBusy: false },
]

t.test(
  'a new index field, weight or target shows at once, and is written only where entries need new routes',
  SLOW,
  async t => {
    const f = await PrefixFixture.start(t)
    await f.client.eval("for i = 1, 1000 do redis.call('SET', i, '') end", 0)
    const packedWrites = t.capture(PackedRecord.prototype, 'willChange', PackedRecord.prototype.willChange)
    for (const [i, { before, after, shown, adoptsBusy }] of CHECKED_CHANGES.entries()) {
      const keys = [`${i}:idle`, `${i}:busy`]
      await f.run(`XPREFIXSET ${i}: GROUP g ${before}; XADD ${i}:idle MAXLEN 0 1 k a; XADD ${i}:busy 1 k a j b`)
      t.equal(await f.read('ann', `${i}:`), `${i}:busy=a`)
      f.pass(1000)
      packedWrites()
      const number = f.profileNumber(keys[0])
      await f.run(`XPREFIXSET ${i}: GROUP g ${after}`)
      for (const key of keys) t.has(await f.config(`${key} GROUP g`), shown, key)
      f.pass(0)
      t.has(await f.fields(`XPREFIXGET ${i}: GROUP g`), { adopting: 0, streams: 2, pending: 1 })
      t.equal(packedWrites().length > 0, adoptsBusy, after)
      t.same(
        keys.map(key => f.profileNumber(key) === number),
        [true, !adoptsBusy],
      )
    }
    await f.replay()
    for (const [i, { shown }] of CHECKED_CHANGES.entries()) {
      for (const key of [`${i}:idle`, `${i}:busy`]) t.has(await f.config(`${key} GROUP g`), shown, key)
      await f.run(`XADD ${i}:idle 2 k z j b`)
      t.equal(await f.read('ann', `${i}:`), `${i}:idle=z`)
    }
    assertPrefixesRight(f.server.keyspace)
  },
)

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  t.test(
    `${form}: a new ORDERBY or FILTER holds for streams that were left alone, and for the others`,
    SLOW,
    async t => {
      const f = await PrefixFixture.start(t, { packedMaxBytes })
      await f.run('XPREFIXSET h: GROUP g ORDERBY k; XADD h:busy 1 k a j x; XREADPREFIX h: g c')
      await f.run('XADD h:busy 2 k b j x; XADD h:new 1 k a j x; XADD h:new 2 k b j x; XPREFIXSET h: GROUP g ORDERBY j')
      f.pass(0)
      await f.replay()
      t.same([await f.read(), await f.read()], ['h:new=a', ''])
      await f.run('XPREFIXSET i: GROUP g FILTER k 1 a; XADD i:1 1 k b; XADD i:1 2 k b')
      t.same(await f.totals('i:'), [1, 0, 0, 0])
      await f.run('XPREFIXSET i: GROUP g FILTER k 1 b')
      t.same(await f.totals('i:'), [1, 1, 2, 0])
      t.equal(await f.read('ann', 'i:'), 'i:1=b,b')
    },
  )
}

t.test('a read without COUNT gets entries that are not indexed yet', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  for (const [i, option] of ['FAIRBY k', 'PRIORITYBY k', 'FILTER k 1 b'].entries()) {
    await f.run(`XPREFIXSET ${i}: GROUP g ${option}; XADD ${i}:x 1 k b; XADD ${i}:x 2 k b`)
    t.equal(await f.read('ann', `${i}:`), `${i}:x=b,b`, option)
  }
})

t.test('repeated changes leave a bounded number of profiles, and the largest untouched', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g ORDERBY k; XADD h:a 1 k a; XADD h:b 1 k a; XREADPREFIX h: g c NOACK')
  const number = f.profileNumber('h:a')
  for (let i = 1; i <= 40; i++) {
    await f.run(`XADD h:${i} 1 k a; XREADPREFIX h: g c; XPREFIXSET h: GROUP g ORDERBY k${i}; XACK h:${i} g 1`)
    f.pass(0)
    if (i === 10) t.equal(f.profileNumber('h:a'), number)
  }
  t.ok(queuesOf(f.server.keyspace).prefixes.profiles.size <= 18)
  await f.replay()
  for (const key of ['h:a', 'h:1', 'h:39']) t.has(await f.config(`${key} GROUP g`), { orderby: 'k40' }, key)
  assertPrefixesRight(f.server.keyspace)
})

t.test('a stream that awaits adoption keeps its profile when another comes to equal it', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g MAXDELIVER 1 ORDERBY k')
  await f.client.eval(FILL, 0, 1100)
  await f.run('XPREFIXSET h: GROUP g MAXDELIVER 2 ORDERBY NONE; XPREFIXSET h: GROUP g ORDERBY k; XADD h:1 2 k a')
  await f.run('XPREFIXSET h: GROUP g MAXDELIVER 1; XPREFIXSET h: GROUP g MAXDELIVER 3; SAVE')
  await f.replay()
  f.pass(0)
  for (const key of ['h:1', 'h:2']) t.has(await f.config(`${key} GROUP g`), { maxdeliver: 3 }, key)
  t.has(await f.fields('XPREFIXGET h:'), { streams: 1100, adopting: 0 })
})

t.test('XREDRIVEPREFIX returns letters to their streams, also to those that are gone', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g DEADLETTER dead; XPREFIXSET h:eu: GROUP g DEADLETTER h:eu:dead')
  const keys = ['h:1', 'h:eu:1', 'h:gone', 'h:string']
  for (const key of keys) await f.run(`XADD ${key} 1 k a; XADD ${key} 2 k b`)
  await f.read()
  for (const key of keys) await f.run(`XNACK ${key} g FATAL IDS 2 1 2`)
  await f.run('DEL h:gone; SET h:string x; ACL SETUSER u on nopass ~h:* +@all')
  const user = f.connect()
  await user.auth('u', '')
  await t.rejects(user.call('XREDRIVEPREFIX', 'h:', 'g'), /NOPERM/)
  t.equal(await user.call('XREDRIVEPREFIX', 'h:eu:', 'g', 'COUNT', 1), 1)
  t.same([await f.run('XREDRIVEPREFIX h: g'), await f.run('XREDRIVEPREFIX h: g'), await f.run('XLEN dead')], [5, 0, 2])
  await f.replay()
  assertPrefixesRight(f.server.keyspace)
  t.same((await f.read()).split(' ').sort(), ['h:1=a,b', 'h:eu:1=a,b', 'h:gone=a,b'])
  t.match(await f.error('XREDRIVEPREFIX h: none'), /^NOGROUP/)
  t.match(await f.error('XREDRIVEPREFIX h: g COUNT 0'), /COUNT must be/)
  t.match(await f.error('XPREFIXSET i: GROUP g; XREDRIVEPREFIX i: g'), /no DEADLETTER/)
})

t.test('repeated calls of XREDRIVEPREFIX pass the letters that stay about twice', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g DEADLETTER dead; SET h:string x')
  const letter = (key: string) =>
    `redis.call('XADD', 'dead', '*', 'dead.stream', ${key}, 'dead.id', i .. '-0', 'dead.group', 'g', ` +
    "'dead.consumer', '', 'dead.deliveries', 1, 'dead.reason', 'fatal', 'dead.job', i, 'k', 'a')"
  await f.client.eval(`for i = 1, 1500 do ${letter("'h:string'")} end for i = 1, 20 do ${letter("'h:' .. i")} end`, 0)
  const db = f.server.keyspace.database(0)
  const lookups = t.capture(Object.getPrototypeOf(db), 'mayChange', db.mayChange)
  let moved = 0
  while ((await f.run('XREDRIVEPREFIX h: g COUNT 1')) === 1) moved++
  t.equal(moved, 20)
  const looks = lookups().filter(({ args }) => args[0] === 'h:string').length
  t.ok(looks >= 1500 && looks <= 4 * 1500, `${looks} looks at 1,500 letters`)
})
