// XPREFIXSET, XPREFIXGET, XPREFIXDEL, XPREFIXLIST and XREADPREFIX on one server.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { PrefixFixture, textOf } from './prefix-fixture.js'

t.setTimeout(600_000)

for (const packedMaxBytes of [32_768, 0]) {
  const start = (t: Parameters<typeof PrefixFixture.start>[0]) => PrefixFixture.start(t, { packedMaxBytes })
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  t.test(`streams take turns, ${form}`, async t => {
    const f = await start(t)
    await f.repeat(6, 'XADD h:a #-0 n a#')
    await f.run('XPREFIXSET h: GROUP g; XADD other 1-0 n x; SET h:text 1')
    await f.repeat(6, 'XADD h:b #-0 n b#')
    await f.run('XADD h:c 1-0 n c1')
    t.same(await f.totals(), [3, 3, 13, 0])
    t.equal(await f.read('ann COUNT 2'), 'h:a=a1 h:b=b1')
    t.equal(await f.read('ann COUNT 7'), 'h:c=c1 h:a=a2,a3,a4 h:b=b2,b3,b4')
    t.equal(await f.run('XACK h:a g 1-0 2-0'), 2)
    t.same(await f.totals(), [3, 2, 4, 7])
    await f.replay()
    t.same(await f.totals(), [3, 2, 4, 7])
    t.equal(textOf(await f.run('XREADGROUP GROUP g bob STREAMS h:a >')), 'h:a=a5,a6')
    t.equal(await f.read('ann NOACK'), 'h:b=b5,b6')
    t.same([await f.run('XREADPREFIX h: g ann'), await f.totals()], [null, [3, 0, 0, 9]])
    await f.run('XNACK h:c g FAIL IDS 1 1-0')
    t.equal(await f.read(), 'h:c=c1', 'a group without options retries too')
  })

  t.test(`webhooks: order, backoff and dead letters, ${form}`, SLOW, async t => {
    const f = await start(t)
    await f.run('XPREFIXSET h: GROUP g MAXPENDING 1 ACKWAIT 1000 BACKOFF 500 500 MAXDELIVER 3 DEADLETTER h:dead')
    await f.run('XPREFIXSET h: MAXLEN 0; XADD h:down 1-0 n d1; XADD h:down 2-0 n d2')
    await f.run('XADD h:up 1-0 n u1; XADD h:up 2-0 n u2')
    t.equal(await f.read(), 'h:down=d1 h:up=u1')
    t.equal(await f.read(), '')
    await f.run('XACK h:up g 1-0')
    t.equal(await f.read(), 'h:up=u2')
    await f.run('XACK h:up g 2-0; SAVE')
    f.pass(1000)
    t.equal(await f.read(), '', 'the backoff holds the stream')
    t.hasStrict(await f.fields('XPREFIXGET h: GROUP g'), { 'waiting-streams': 1, backlog: 2, maxpending: 1 })
    await f.replay()
    f.pass(500)
    t.equal(await f.read(), 'h:down=d1')
    await f.run('XNACK h:down g FAIL IDS 1 1-0; SAVE')
    await f.replay()
    f.pass(500)
    await f.run('XADD h:up 3-0 n u3')
    t.equal(await f.read(), 'h:down=d1', 'a last attempt comes alone')
    t.equal(await f.read('ann NOACK'), 'h:up=u3')
    f.pass(1000)
    t.equal(await f.read(), 'h:down=d2', 'the target does not feed the group')
    f.pass(100)
    t.same(await Promise.all(['h:dead', 'h:down', 'h:up'].map(key => f.run(`XLEN ${key}`))), [1, 1, 0])
    t.same(await f.run('XINFO GROUPS h:dead'), [])
    t.hasStrict(await f.config('h:down GROUP g'), { 'timed-out': 2, nacked: 1, 'dead-lettered': 1, ackwait: 1000 })
    await f.replay()
    t.same([f.isPacked('h:down'), f.isPacked('h:up')], [packedMaxBytes > 0, packedMaxBytes > 0])
    await f.run('XACK h:down g 2-0; XREDRIVE h:down g')
    t.equal(await f.read(), 'h:down=d1')
  })

  t.test(`a stream's own setting wins, then the longest prefix, ${form}`, async t => {
    const f = await start(t)
    await f.run('XADD h:eu:1 1-0 n 1; XADD h:1 1-0 n 2; XPREFIXSET h: MAXLEN 9 MAXAGE 7000 DROP ANY')
    await f.run('XPREFIXSET h:eu: MAXLEN 5; XPREFIXSET h: GROUP g ACKWAIT 100 MAXPENDING 4')
    await f.run('XPREFIXSET h:eu: GROUP g ACKWAIT 200')
    t.hasStrict(await f.config('h:eu:1'), { maxlen: 5, maxage: 7000, drop: 'any' })
    t.hasStrict(await f.config('h:1 GROUP g'), { ackwait: 100, maxpending: 4 })
    await f.run('XCFGSET h:eu:1 MAXLEN 2 DROP ACKED; XCFGSET h:eu:1 GROUP g MAXPENDING 1')
    await f.run('XPREFIXSET h: MAXAGE 8000 MAXLEN 3; XPREFIXSET h: GROUP g MAXPENDING 3 MAXDELIVER 9')
    await f.replay()
    t.hasStrict(await f.config('h:eu:1'), { maxlen: 2, maxage: 8000, drop: 'acked' })
    t.hasStrict(await f.config('h:eu:1 GROUP g'), { ackwait: 200, maxpending: 1, maxdeliver: 9 })
    await f.run('XCFGSET h:eu:1 MAXLEN NONE; XCFGSET h:eu:1 GROUP g MAXPENDING NONE')
    t.same([(await f.config('h:eu:1')).maxlen, (await f.config('h:eu:1 GROUP g')).maxpending], [5, 3])
    t.same([await f.totals(), await f.totals('h:eu:')].flat(), [2, 2, 2, 0, 1, 1, 1, 0])
    t.same([await f.read('ann', 'h:eu:'), await f.read()], ['h:eu:1=1', 'h:1=2'])
    t.same(await f.run('XPREFIXLIST'), [
      ['prefix', 'h:', 'groups', ['g']],
      ['prefix', 'h:eu:', 'groups', ['g']],
    ])
    t.hasStrict(await f.fields('XPREFIXGET h:'), { maxlen: 3, maxbytes: null, streams: 2, adopting: 0 })
    t.same([await f.run('XPREFIXDEL h:'), await f.run('XPREFIXDEL h:')], [1, 0])
    t.hasStrict(await f.config('h:eu:1 GROUP g'), { ackwait: 200, maxpending: null, 'in-flight': 1 })
    t.hasStrict(await f.config('h:1 GROUP g'), { ackwait: null, 'in-flight': 1 })
    t.equal(await f.run('XPREFIXDEL h:eu: GROUP g'), 1)
    await f.replay()
    t.hasStrict(await f.config('h:eu:1'), { maxlen: 5, maxage: null, drop: 'acked' })
  })

  t.test(`keys come, go and move, ${form}`, async t => {
    const f = await start(t)
    await f.run('XPREFIXSET h: GROUP g ACKWAIT 1000')
    for (const key of ['h:del', 'h:old', 'h:set', 'h:ttl', 'h:out', 'h:db', 'in']) await f.run(`XADD ${key} 1-0 n 1`)
    await f.run('SAVE; DEL h:del; RENAME h:old h:new; SET h:set x; PEXPIRE h:ttl 5; RENAME h:out out; MOVE h:db 1')
    await f.client.restore('h:restored', 0, await f.client.dumpBuffer('in'))
    await f.run('RENAME in h:in; COPY h:new h:copy')
    f.pass(10)
    t.equal(await f.read(), 'h:new=1 h:restored=1 h:in=1 h:copy=1')
    t.equal((await f.config('out GROUP g')).ackwait, null)
    await f.run('RENAME h:in h:moved; XGROUP DESTROY h:new g; XACK h:copy g 1-0; XGROUP SETID h:copy g 0')
    await f.replay()
    t.same(await f.totals(), [4, 2, 2, 2])
    t.equal(await f.read('ann NOACK'), 'h:new=1 h:copy=1')
    await f.run('SWAPDB 0 2')
    t.match(await f.error('XREADPREFIX h: g ann'), /^NOGROUP/)
    f.pass(1000)
    await f.run('SELECT 2')
    t.same((await f.read()).split(' ').sort(), ['h:moved=1', 'h:restored=1'])
    await f.run('XADD h:x 1-0 n 1; FLUSHALL; XADD h:y 1-0 n 2')
    await f.replay()
    await f.run('SELECT 2')
    t.same([await f.totals(), await f.read()], [[1, 1, 1, 0], 'h:y=2'])
  })

  t.test(`blocked readers, ${form}`, async t => {
    const f = await start(t)
    await f.run('XPREFIXSET h: GROUP g MAXPENDING 1 ACKWAIT 1000')
    const [first, second] = [await f.block(), await f.block()]
    await f.run('MULTI; XADD h:a 1-0 n 1; XADD h:a 2-0 n 2; EXEC')
    t.equal(await first.reply, 'h:a=1', 'for a stream that did not exist')
    await f.run('XACK h:a g 1-0')
    t.equal(await second.reply, 'h:a=2', 'for room under MAXPENDING')
    const third = await f.block()
    f.pass(1000)
    t.equal(await third.reply, 'h:a=2', 'for a timeout')
    const fourth = await f.block()
    await f.run('XSCHEDULE h:b IN 10 n 3')
    f.pass(10)
    t.equal(await fourth.reply, 'h:b=3', 'for a scheduled entry')
    t.same(await f.run('MULTI; XREADPREFIX h: g ann BLOCK 0; EXEC'), [null])
    const last = await f.block()
    await f.run('XPREFIXDEL h: GROUP g')
    t.match(await last.reply, /^NOGROUP No group 'g' is defined for prefix 'h:'/)
    t.same(await f.run('XPREFIXLIST'), [])
  })

  t.test(`every option applies to each stream, ${form}`, async t => {
    const f = await start(t)
    await f.run('XPREFIXSET h: GROUP g ORDERBY k RATE 2 1000 CONSUMERTTL 5000; XPREFIXSET h: MAXBACKLOG 4')
    for (const [i, k] of [...'aabc'].entries()) await f.run(`XADD h:a ${i + 1}-0 k ${k}`)
    t.match(await f.error('XADD h:a * k d'), /^BACKLOG/)
    t.same([await f.read(), await f.read()], ['h:a=a,b', ''])
    await f.run('XACK h:a g 1-0; XPREFIXSET h: GROUP g PAUSE 2000')
    f.pass(1999)
    t.same([await f.read(), await f.run('XREADGROUP GROUP g ann STREAMS h:a >')], ['', null])
    f.pass(1)
    t.equal(await f.read(), 'h:a=a,c')
    f.pass(5000)
    t.equal(await f.read('bob'), 'h:a=a,b', 'ann has expired')
    t.equal(f.isPacked('h:a'), packedMaxBytes > 0)
    await f.run('XPREFIXSET h:fair: GROUP g FAIRBY k WEIGHT x 2 RATE 9 1 ORDERBY n; XPREFIXSET h:fair: MAXBACKLOG 9')
    for (const k of 'xxxyy') await f.run(`XADD h:fair:1 * k ${k}`)
    t.equal(await f.read('ann COUNT 3', 'h:fair:'), 'h:fair:1=x,x,y')
    t.equal(f.isPacked('h:fair:1'), packedMaxBytes > 0)
    await f.replay()
  })

  t.test(`a target that a stream has chosen does not feed the group either, ${form}`, async t => {
    const f = await start(t)
    await f.run('XPREFIXSET h: GROUP g; XADD h:a 1-0 n 1; XCFGSET h:a GROUP g DEADLETTER h:mine')
    await f.read()
    await f.run('XNACK h:a g FATAL IDS 1 1-0')
    t.same([await f.read(), await f.run('XLEN h:mine')], ['', 1])
    await f.replay()
    t.equal(await f.read(), '')
  })
}

t.test('present streams are adopted in the background, also across a crash', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.repeat(1500, 'XADD h:# 1-0 n #')
  await f.run('XGROUP CREATE h:1 g $; XPREFIXSET h: GROUP g; XADD h:2 2-0 n again; SAVE')
  t.hasStrict(await f.fields('XPREFIXGET h: GROUP g'), { adopting: 1, streams: 1 }, 'a write does not wait')
  await f.replay()
  f.pass(0)
  t.hasStrict(await f.fields('XPREFIXGET h: GROUP g'), { adopting: 0, streams: 1500, lag: 1500 })
  await f.replay()
  t.equal((await f.fields('XPREFIXGET h:')).adopting, 0)
  await f.run('XPREFIXSET h: GROUP g MAXPENDING 1')
  t.equal((await f.read('ann COUNT 1200')).split(' ').length, 1200, 'a read does not wait for a change of options')
  f.pass(0)
  await f.run('SAVE')
  await f.close(false)
  await f.open()
  f.pass(1000)
  t.same(await f.totals(), [1500, 299, 300, 1200])
  t.equal(f.server.keyspace.rows.packed!.arena.usedBytes, 0, 'a restart opens no stream')
  t.equal((await f.read()).split(' ').length, 299)
})

t.test('a reply is bounded, and a stream outgrows its record without losing its retries', SLOW, async t => {
  const f = await PrefixFixture.start(t, { packedMaxBytes: 4000 })
  await f.run('XPREFIXSET h: GROUP g ACKWAIT 1000')
  await f.repeat(30, 'XADD h:a #-0 n #')
  const all = await f.read()
  t.ok(f.isPacked('h:a'))
  f.pass(1000)
  t.notOk(f.isPacked('h:a'))
  await f.replay()
  t.equal(await f.read('ann NOACK'), all)
  const long = 'h:'.padEnd(1 << 20, 'k')
  await f.repeat(10, `XADD ${long}# 1-0 n #`)
  const sizes = [await f.read(), await f.read()].map(text => text.split(' ').length)
  t.same(sizes, [8, 2], 'keys count toward its 8 MiB')
})

t.test('adoption packs a small stream that was in pages', async t => {
  const f = await PrefixFixture.start(t, { packedMaxBytes: 0 })
  await f.run('XADD h:a 1-0 n 1; SAVE')
  await f.replay()
  await f.run('MULTI; CONFIG SET packed-max-bytes 32768; XPREFIXSET h: GROUP g; EXEC')
  t.same([f.isPacked('h:a'), await f.read()], [true, 'h:a=1'])
  await f.replay()
})

t.test('a user needs rights to the whole prefix', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g; XPREFIXSET other: GROUP g')
  const as = async (keys: string, command: string): Promise<string> => {
    await f.run(`ACL SETUSER u reset on nopass +@all ${keys}`)
    const client = f.connect()
    await client.auth('u', 'any')
    const [name, ...args] = command.split(' ')
    return client.call(name, args).then(String, (error: Error) => error.message.split(' ')[0])
  }
  for (const keys of ['~h:*', '~h*', '%R~*', '~?:*', '~[gh]:*', '~*:*']) {
    t.equal(await as(keys, 'XREADPREFIX h: g c'), 'null', keys)
  }
  for (const keys of ['~h:', '~h:?*', '~h:a*', '~h:*x', '~h[:*', '%W~h:*', '~*:', '~h:\\*']) {
    t.equal(await as(keys, 'XREADPREFIX h: g c'), 'NOPERM', keys)
  }
  t.equal(await as('~h\\*', 'XPREFIXGET h*'), 'NOPERM')
  for (const command of ['XPREFIXSET h: MAXLEN 1', 'XPREFIXDEL h:']) t.equal(await as('%R~h:*', command), 'NOPERM')
  t.equal(await as('~h:*', 'XPREFIXSET h: GROUP g DEADLETTER secret'), 'NOPERM')
  t.equal(await as('~h:*', 'XPREFIXSET h: GROUP g DEADLETTER h:dead'), 'OK')
  t.equal(await as('~h:*', 'XPREFIXLIST'), 'prefix,h:,groups,g')
})

t.test('bad input changes nothing', async t => {
  const f = await PrefixFixture.start(t)
  await f.repeat(16, 'XPREFIXSET h: GROUP g#')
  const list = await f.run('XPREFIXLIST')
  for (const [command, error] of [
    ['XPREFIXSET h:a GROUP more', /at most 16 prefix groups/],
    [`XPREFIXSET ${'x'.repeat(1025)}`, /a prefix has at most 1024 bytes/],
    [`XPREFIXSET a GROUP ${'x'.repeat(1025)}`, /at most 1024 bytes/],
    [`XREADPREFIX h: g1 ${'x'.repeat(1025)}`, /at most 1024 bytes/],
    ['XPREFIXSET a GROUP', /syntax/],
    ['XPREFIXSET a MAXLEN -1', /MAXLEN must be an integer/],
    ['XPREFIXSET a ACKWAIT 5', /ACKWAIT is a group option: use XPREFIXSET prefix GROUP/],
    ['XPREFIXSET a IDMP-MAXSIZE 5', /no IDMP limits/],
    ['XPREFIXSET a GROUP g LOOKAHEAD 5', /LOOKAHEAD needs ORDERBY/],
    ['XPREFIXGET a', /no such prefix/],
    ['XPREFIXGET h: GROUP g', /^NOGROUP/],
    ['XPREFIXDEL h: GROUP', /syntax/],
    ['XREADPREFIX h g1 c', /^NOGROUP/],
    ['XREADPREFIX h: g1 c BLOCK -1', /negative/],
    ['XREADPREFIX h: g1 c COUNT', /syntax/],
    ['XPREFIXAPPLY h:a', /unknown command/],
  ] as const) {
    t.match(await f.error(command), error, command.slice(0, 50))
  }
  t.same(await f.run('XPREFIXLIST'), list)
})
