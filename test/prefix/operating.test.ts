// Changing a prefix's options in place, IDLETTL and XREDRIVEPREFIX.

import t from 'tap'
import { PackedRecord } from '../../src/storage/packed/packed-record.js'
import type { Stream } from '../../src/types/stream/stream-api.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture } from './prefix-fixture.js'

const FILL = "for i = 1, ARGV[1] do redis.call('XADD', 'h:' .. i, 1, 'k', 'a') end"

for (const [form, packedMaxBytes] of Object.entries({ packed: 32_768, paged: 0 })) {
  t.test(`${form}: new values reach streams that wait under the old ones`, async t => {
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
    f.pass(200)
    t.equal(await f.run('XLEN h:1'), 2)
    t.has(await f.config('h:1 GROUP g'), { 'timed-out': 1, ackwait: 300, maxdeliver: 7 })
    assertPrefixesRight(f.server.keyspace)
  })

  t.test(`${form}: IDLETTL deletes a stream that has had nothing for so long`, async t => {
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

t.test('a pause or a new value takes effect at once in a large database, and writes no stream', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: MAXLEN 5; XPREFIXSET h: GROUP g MAXDELIVER 5')
  await f.client.eval(FILL, 0, 1100)
  await f.repeat(300, 'XADD h:1 * k a')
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

t.test('a stream that awaits adoption keeps its profile when another comes to equal it', async t => {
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

t.test('XREDRIVEPREFIX returns letters to their streams, also to those that are gone', async t => {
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

t.test('repeated calls of XREDRIVEPREFIX pass the letters that stay about twice', async t => {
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
