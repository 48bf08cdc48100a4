// What becomes of the entries that a group without DEADLETTER gives up on.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { conversionObstacle } from '../../../src/cluster/conversion.js'
import { letterTargetOf } from '../../../src/types/queue/prefix/resolve.js'
import { assertPrefixesRight } from '../prefix/invariants.js'
import { PrefixFixture } from '../prefix/prefix-fixture.js'

const QUEUE = 'XGROUP CREATE s g 0 MKSTREAM; XCFGSET s MAXLEN 0'

function fail(key: string, id: number): string {
  return `XADD ${key} ${id} n ${id}; XREADGROUP GROUP g c STREAMS ${key} >; XNACK ${key} g FAIL IDS 1 ${id}`
}

for (const packedMaxBytes of [32_768, 0]) {
  const form = packedMaxBytes === 0 ? 'in pages' : 'packed'

  t.test(`they go to KEY:dead unless the group asks to discard them, ${form}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run(`${QUEUE}; XCFGSET s GROUP g MAXDELIVER 1; ${fail('s', 1)}`)
    await f.replay()
    t.has(await f.config('s GROUP g'), { deadletter: 's:dead', exhausted: null, 'dead-lettered': 1, discarded: 0 })
    t.match(
      conversionObstacle(f.server.keyspace.database(0), () => undefined),
      /has dead letters in "s:dead"/,
    )
    t.equal(await f.run('XREDRIVE s g'), 1)
    await f.run(`XACK s g 1; XCFGSET s GROUP g EXHAUSTED DISCARD; ${fail('s', 2)}`)
    await f.run(`XCFGSET s GROUP g DEADLETTER other; ${fail('s', 3)}`)
    await f.replay()
    t.has(await f.config('s GROUP g'), { exhausted: 'discard', 'dead-lettered': 1, discarded: 2 })
    t.match(await f.error('XCFGSET s GROUP g EXHAUSTED maybe'), /EXHAUSTED must be KEEP, DISCARD or NONE/)
  })

  t.test(`under a prefix they escape its groups and limits, and outlast their streams, ${form}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: GROUP g MAXDELIVER 1; XPREFIXSET h: MAXLEN 0 IDLETTL 1000')
    await f.run('XPREFIXSET h:x GROUP g EXHAUSTED DISCARD; XPREFIXSET h:xy GROUP g EXHAUSTED KEEP')
    for (const key of ['h:1', 'h:x', 'h:xy']) await f.run(fail(key, 1))
    for (let i = 0; i < 4; i++) f.pass(1000)
    await f.replay()
    t.same([((await f.run('KEYS *')) as string[]).sort(), await f.read()], [['h:1:dead', 'h:xy:dead'], ''])
    t.equal(await f.run('XREDRIVEPREFIX h: g'), 2)
    t.same([await f.read(), await f.read()].sort(), ['h:1=1', 'h:xy=1'])
    assertPrefixesRight(f.server.keyspace)
  })
}

t.test('a queue that has the default name by chance keeps its entries and its group', async t => {
  const f = await PrefixFixture.start(t)
  await f.run(`XPREFIXSET h: GROUP g MAXDELIVER 1; XADD h:bob:dead 1 n own; ${fail('h:bob', 1)}`)
  t.match(await f.config('h:bob GROUP g'), { 'dead-letters-waiting': 1, 'dead-letter-error': /set DEADLETTER/ })
  t.equal(await f.read(), 'h:bob:dead=own')
  await f.run('XCFGSET h:bob GROUP g DEADLETTER letters')
  f.pass(1000)
  t.same([await f.run('XLEN letters'), await f.run('XLEN h:bob:dead')], [1, 1])
})

t.test('a default dead-letter stream takes only letters', async t => {
  const f = await PrefixFixture.start(t)
  await f.run(`XPREFIXSET h: GROUP g MAXDELIVER 1; ${QUEUE}; XCFGSET s GROUP g MAXDELIVER 1`)
  await f.run(`XCFGSET q QUEUE MAXDELIVER 1 GROUP g; ${['h:bob', 's', 'q'].map(key => fail(key, 1)).join(';')}`)
  await f.replay()
  for (const key of ['h:bob', 's', 'q']) {
    const digest = await f.run('DEBUG DIGEST')
    for (const line of [
      'XADD # * n own',
      'XSCHEDULE # IN 5 n own',
      'XSCHEDULE # NAME a IN 5 n own',
      'XCFGSET # QUEUE',
    ]) {
      t.match(await f.error(line.replace('#', `${key}:dead`)), `is the dead-letter stream of '${key}'`, line)
    }
    t.equal(await f.run('DEBUG DIGEST'), digest)
    const [[, letter]] = await f.client.xrange(`${key}:dead`, '-', '+')
    await f.client.xadd(`${key}:dead`, '*', ...letter)
    await f.run(fail(key, 2))
    t.equal(await f.run(`XLEN ${key}:dead`), 3)
  }
  await f.run('XTRIM h:bob:dead MAXLEN 0')
  t.match(await f.error('XADD h:bob:dead * n own'), /dead-letter stream/, 'no group would read it')
  await f.run('DEL h:bob:dead; XADD h:bob:dead * n own; XCFGSET s GROUP g DEADLETTER s:dead; XADD s:dead * n own')
  t.same([await f.read(), await f.run('XLEN s:dead')], ['h:bob:dead=own', 4])
})

t.test('a letter waits while the default name is in use for something else', async t => {
  const f = await PrefixFixture.start(t)
  const reader = 'XGROUP CREATE s:dead r 0 MKSTREAM'
  for (const use of [
    'XADD s:dead 1 n own',
    'XSCHEDULE s:dead IN 99999 n own',
    'XCFGSET s:dead QUEUE',
    `${reader}; XADD s:dead 1 n own; XDEL s:dead 1`,
    'SET s:dead own',
  ]) {
    await f.run(`FLUSHALL; ${QUEUE}; XCFGSET s GROUP g MAXDELIVER 1; ${use}`)
    const digest = await f.run('DEBUG DIGEST-VALUE s:dead')
    await f.run(fail('s', 1))
    t.match(await f.config('s GROUP g'), { 'dead-letters-waiting': 1, 'dead-letter-error': /in use|WRONGTYPE/ }, use)
    t.same(await f.run('DEBUG DIGEST-VALUE s:dead'), digest)
    await f.run(`RENAME s:dead mine; ${reader}`)
    f.pass(1000)
    t.equal(await f.run('XTRIM s:dead MAXLEN 0'), 1)
    t.equal(await f.run(`${fail('s', 2)}; XLEN s:dead`), 1, 'a reader of letters may drain them')
  }
})

t.test('a renamed stream redrives the letters of both names', async t => {
  const f = await PrefixFixture.start(t)
  await f.run(`${QUEUE}; XCFGSET s GROUP g MAXDELIVER 1; ${fail('s', 1)}; RENAME s next; ${fail('next', 2)}`)
  for (const count of [1, 1, 0]) t.equal(await f.run('XREDRIVE next g'), count)
  t.same([await f.run('XLEN s:dead'), await f.run('XLEN next:dead')], [0, 0])
})

t.test("a job's own limit discards nothing either", async t => {
  const f = await PrefixFixture.start(t)
  await f.run(`${QUEUE}; XJOBSET s g job; XJOBADD s JOBS MAXDELIVER 1 0 1 job a; XCFGSET s GROUP g ACKWAIT 100`)
  await f.run('XREADGROUP GROUP g c STREAMS s >')
  for (const ms of [200, 200]) f.pass(ms)
  t.has(await f.config('s GROUP g'), { 'dead-letters-waiting': 1, discarded: 0 })
  await f.run('XCFGSET s GROUP g MAXDELIVER 5')
  f.pass(1000)
  t.equal(await f.run('XLEN s:dead'), 1)
})

t.test('in a cluster the default stream is in the slot of its source', async t => {
  for (const key of ['jobs', '{a}jobs', 'a{b', 'a{}b', '', '\xff}']) {
    t.equal(hashSlot(letterTargetOf({ isCluster: true, prefixes: undefined }, key, { maxDeliver: 1 })!), hashSlot(key))
  }
})

t.test('no command makes a group write to a default stream that the user may not write to', async t => {
  const f = await PrefixFixture.start(t)
  await f.run(`${QUEUE}; ACL SETUSER u on nopass +@all ~s ~q ~copy; ACL SETUSER more on nopass +@all ~s*`)
  const digest = await f.run('DEBUG DIGEST')
  await f.run('AUTH u x')
  for (const line of ['XCFGSET s GROUP g MAXDELIVER 3', 'XCFGSET q QUEUE DEADLETTER NONE']) {
    t.match(await f.error(line), /^NOPERM/, line)
  }
  t.equal(await f.run('DEBUG DIGEST'), digest)
  t.equal(await f.run('XCFGSET s GROUP g MAXDELIVER 3 EXHAUSTED DISCARD'), 'OK')
  await f.run('AUTH more x; XCFGSET s GROUP g EXHAUSTED NONE; AUTH u x; XCFGSET s GROUP g MAXDELIVER 4')
  for (const command of ['COPY', 'RENAME', 'RENAMENX']) t.match(await f.error(`${command} s copy`), /^NOPERM/, command)
  t.equal(await f.run('AUTH more x; RENAME s s2'), 'OK')
})
