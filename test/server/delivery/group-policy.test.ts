// Group policies as a client sees them. The model in test/fault/simulation covers their combinations and crashes.

import t from 'tap'
import { idOf } from '../../../src/base/stream-id.js'
import { backoffMs } from '../../../src/types/queue/delivery/group-policy.js'
import { SLOW } from '../../support/slow.js'
import { groupRig, numbersOf } from './group-rig.js'

t.setTimeout(600_000)

t.test('a bad setting says why and changes nothing', async t => {
  const { call, info } = await groupRig(t, 'ACKWAIT 5 BACKOFF 1 2', '')
  const before = await info()
  for (const [options, error] of [
    ['ACKWAIT 0', /ACKWAIT must be an integer from 1/],
    ['MAXDELIVER 9223372036854775807', /MAXDELIVER must be/],
    ['CONSUMERTTL 1.5', /CONSUMERTTL must be/],
    ['BACKOFF 9 1', /minimum is greater/],
    ['BACKOFF 9', /needs a minimum and a maximum/],
    ['DEADLETTER s', /another stream/],
    ['MAXPENDING NONE', /given twice/],
    ['ORDERBY', /needs a value/],
    [`ORDERBY ${'x'.repeat(4097)}`, /at most 4096 bytes/],
    ['LOOKAHEAD 5', /needs ORDERBY/],
    ['MAXLEN 5', /unknown group option 'MAXLEN'/],
  ] as const) {
    t.match(await call(`XCFGSET s GROUP g MAXPENDING 7 ${options}`), error)
  }
  t.match(await call('XCFGSET s GROUP other ACKWAIT 1'), /^NOGROUP/)
  t.match(await call('XNACK s g FATAL IDS 1 1-0 DELAY 5'), /contradicts FATAL/)
  t.match(await call('XREDRIVE s g'), /no DEADLETTER/)
  t.match(await call('XREDRIVE s g COUNT 0'), /positive/)
  t.strictSame(await info(), before)
  await call('XCFGSET s GROUP g backoff none')
  t.hasStrict(await info(), { ackwait: 5, 'backoff-min': null, 'backoff-max': null })
})

t.test('backoff doubles, stays within its bounds and has jitter at both', async t => {
  for (const [deliveries, low, high] of [
    [1, 100, 150],
    [2, 200, 300],
    [3, 400, 600],
    [5000, 600, 900],
  ]) {
    const policy = { backoffMin: 100, backoffMax: 900 }
    const delays = Array.from({ length: 200 }, (_, i) => backoffMs(policy, idOf(5, i), deliveries, 1e12))
    t.ok(delays.every(ms => ms >= low && ms <= high))
    t.ok(new Set(delays).size > 40)
  }
})

t.test('a poison message ends as a dead letter without its batch', async t => {
  const { call, read, pass, letters, info } = await groupRig(t, 'ACKWAIT 100 MAXDELIVER 2 DEADLETTER dead', 'abcd')
  t.same(await read('ann COUNT 3'), [1, 2, 3])
  pass(100)
  t.same([await read(), await read('bob'), await read(), await read()], [[1], [2], [3], [4]])
  await call('XACK s g 1-0 3-0 4-0')
  pass(99)
  t.same(await letters(), [])
  pass(1)
  const header = { stream: 's', id: '2-0', group: 'g', consumer: 'bob', deliveries: '2', reason: 'timeout', job: '2-0' }
  t.same(Object.entries((await letters())[0]), [
    ...Object.entries(header).map(([k, v]) => [`dead.${k}`, v]),
    ['k', 'b'],
  ])
  t.hasStrict(await info(), { 'in-flight': 0, 'timed-out': 4, redelivered: 3, 'dead-lettered': 1 })
})

t.test('a last attempt is alone among several streams, and starves none', async t => {
  const { call, pass } = await groupRig(t, 'MAXDELIVER 1', 'abc')
  for (const line of ['XGROUP CREATE u g 0 MKSTREAM', 'XADD u 8-0 k v', 'XADD u 9-0 k v']) await call(line)
  for (const expected of [1, 8, 2, 9, 3]) {
    t.same(numbersOf(await call('XREADGROUP GROUP g ann COUNT 1 STREAMS s u s > > >')), [expected])
    pass(1)
  }
})

t.test('blocked readers wake for timeouts, delays, and whatever frees a limit', async t => {
  const { call, read, pass, block } = await groupRig(t, 'ACKWAIT 10 BACKOFF 5 5 MAXPENDING 1', 'aaaaaaa')
  await read()
  for (const [line, ms, expected] of [
    ['PING', 15, 1],
    ['XNACK s g FAIL IDS 1 1-0 DELAY 3', 3, 1],
    ['XACK s g 1-0', 0, 2],
    ['XCFGSET s GROUP g MAXPENDING NONE ORDERBY k', 15, 2],
    ['XACKDEL s g IDS 1 2-0', 0, 3],
    ['XGROUP DELCONSUMER s g bob', 0, 3],
    ['XDELEX s DELREF IDS 1 3-0', 0, 4],
    ['XTRIM s MINID 5 DELREF', 0, 5],
    ['XNACK s g FATAL IDS 1 5-0', 0, 6],
    ['XCFGSET s GROUP g ORDERBY NONE', 0, 7],
  ] as const) {
    const { reply } = await block('bob')
    await call(line)
    pass(ms)
    t.same(await reply, [expected], line)
  }
})

t.test('XNACK DELAY needs no policy, and no claim shortens it', async t => {
  const { call, read, pass } = await groupRig(t, '', 'abc')
  await read()
  t.equal(await call('XNACK s g FAIL IDS 2 1-0 2-0 DELAY 50'), 2)
  await call('XNACK s g FAIL IDS 1 3-0')
  pass(49)
  t.same(await read(), [], 'a plain XNACK is still left to claims')
  t.same(await call('XCLAIM s g bob 0 1-0'), [])
  t.same(await call('XAUTOCLAIM s g bob 0 0 JUSTID'), ['0-0', ['3-0'], []])
  t.same(await read('bob CLAIM 0'), [3])
  pass(1)
  t.same(await call('XAUTOCLAIM s g bob 9 0 COUNT 1 JUSTID'), ['2-0', ['1-0'], []])
  t.same(await read(), [2])
})

t.test('claims and history reads respect MAXDELIVER', async t => {
  const { call, read, letters } = await groupRig(t, 'MAXDELIVER 1 DEADLETTER dead', 'abcd')
  for (const [line, reply] of [
    ['XCLAIM s g bob 0 1-0 1-0', []],
    ['XAUTOCLAIM s g bob 0 0', ['0-0', [], []]],
    ['XREADGROUP GROUP g ann STREAMS s 0', [['s', []]]],
    ['XREADGROUP GROUP g ann CLAIM 0 STREAMS s >', null],
  ] as const) {
    await read()
    t.same(await call(line), reply, line)
  }
  t.same(
    (await letters()).map(letter => letter.k),
    ['a', 'b', 'c', 'd'],
  )
})

t.test('XCLAIM counts a repeated ID once only while the group has a policy', async t => {
  for (const [policy, setup, claims] of [
    ['ACKWAIT 500', [], 1],
    ['', [], 2],
    ['', ['XCFGSET s GROUP g ACKWAIT NONE'], 2],
    ['ACKWAIT 500', ['XCFGSET s GROUP g ACKWAIT NONE'], 2],
    ['', ['XNACK s g FAIL IDS 1 2-0 DELAY 500'], 2],
  ] as const) {
    const { call, read } = await groupRig(t, policy, 'ab')
    await read()
    for (const line of setup) t.notMatch(String(await call(line)), /^ERR/, line)
    const title = `${policy} ${setup}`
    t.equal((await call('XCLAIM s g bob 0 1-0 1-0')).length, claims, title)
    t.same(await call('XPENDING s g 1-0 1-0 1'), [['1-0', 'bob', 0, 1 + claims]], title)
  }
})

t.test('history reads and XAUTOCLAIM deliver a last attempt alone', async t => {
  const { call, read } = await groupRig(t, 'MAXDELIVER 2', 'abc')
  await read()
  t.same(numbersOf(await call('XREADGROUP GROUP g ann STREAMS s 0')), [1])
  t.same(await call('XAUTOCLAIM s g bob 0 2-0'), ['3-0', [['2-0', ['k', 'b']]], []])
})

t.test('a target that refuses keeps the entry pending and does not stall the group', async t => {
  for (const [setup, error] of [
    [['SET dead x'], /^WRONGTYPE/],
    [['XADD dead 18446744073709551615-18446744073709551615 a b'], /exhausted/],
    [['XADD dead 1-0 a b', 'XGROUP CREATE dead slow 0', 'XCFGSET dead MAXBACKLOG 1'], /^BACKLOG/],
  ] as const) {
    const { call, read, pass, letters, info } = await groupRig(t, 'DEADLETTER dead MAXPENDING 1 ORDERBY k', 'aa')
    for (const line of setup) await call(line)
    await read()
    await call('XNACK s g FATAL IDS 1 1-0')
    pass(5000)
    t.match(await info(), { 'dead-letters-waiting': 1, 'dead-letter-failures': 1, 'dead-letter-error': error })
    t.same(await call('XPENDING s g - + 9'), [['1-0', '', -1, 1]])
    t.same(await read(), [2])
    await call('DEL dead')
    pass(1000)
    t.match(await letters(), [{ 'dead.id': '1-0', 'dead.consumer': 'ann', 'dead.reason': 'fatal' }])
    t.hasStrict(await info(), { 'dead-letters-waiting': 0, 'dead-letter-error': null })
  }
})

t.test('redrive reaches only the group that failed, after a trim and a rename', async t => {
  const { call, read, letters } = await groupRig(t, 'DEADLETTER dead', 'ab')
  for (const line of ['XGROUP CREATE s h 0', 'XCFGSET s GROUP h DEADLETTER dead', 'XADD dead * a b']) await call(line)
  for (const group of 'hg') await call(`XNACK s ${group} FATAL IDS 2 1-0 2-0 FORCE`)
  for (const line of ['XTRIM s MAXLEN 0', 'COPY s copy']) await call(line)
  t.equal(await call('XREDRIVE copy g'), 0)
  await call('RENAME s u')
  t.same([await call('XREDRIVE u g COUNT 1'), await call('XREDRIVE u g'), await call('XREDRIVE u g')], [1, 1, 0])
  t.same(
    (await letters()).map(letter => letter['dead.group']),
    [undefined, 'h', 'h'],
  )
  t.equal(await call('XREADGROUP GROUP h ann STREAMS u >'), null)
  t.same(await read('ann', 'u'), [1, 2])
  const entries = [
    ['1-0', ['k', 'a']],
    ['2-0', ['k', 'b']],
  ]
  t.same(await call('XREADGROUP GROUP g ann STREAMS u 0'), [['u', entries]])
  t.same(await call('XCLAIM u g bob 0 1-0 2-0'), entries)
  t.same(await call('XAUTOCLAIM u g ann 0 0'), ['0-0', entries, []])
})

t.test('the dead-letter stream is subject to ACLs and WATCH', async t => {
  const { call, connect, read } = await groupRig(t, '', 'a')
  const user = connect()
  await call('ACL SETUSER u on nopass +@all ~s %W~dead %R~other')
  await user('AUTH u x')
  t.match(await user('XCFGSET s GROUP g ORDERBY DEADLETTER DEADLETTER other'), /^NOPERM/)
  t.equal(await user('XCFGSET s GROUP g ORDERBY DEADLETTER DEADLETTER NONE'), 'OK')
  t.equal(await user('XCFGSET s GROUP g DEADLETTER dead'), 'OK')
  t.match(await user('XREDRIVE s g'), /^NOPERM/)
  t.match(await user(`EVAL return(redis.call('XREDRIVE','s','g')) 0`), /NOPERM/)
  await read()
  await call('WATCH dead')
  await user('XNACK s g FATAL IDS 1 1-0')
  t.equal(await call.redis.multi().ping().exec(), null)
})

t.test('CONSUMERTTL releases the entries of an idle consumer and spares a blocked one', async t => {
  const { call, read, pass, block, info } = await groupRig(t, 'CONSUMERTTL 100', 'a'.repeat(600))
  await read('bob COUNT 1')
  await read()
  const { reply } = await block('bob')
  pass(99)
  t.hasStrict(await info(), { 'consumers-expired': 0 })
  pass(1)
  t.equal((await reply).length + (await read('bob')).length, 599)
  t.same(await call('XPENDING s g'), [600, '1-0', '600-0', [['bob', '600']]])
  t.hasStrict(await info(), { 'consumers-expired': 1 })
})

t.test('a hot value blocks others only at the look-ahead', SLOW, async t => {
  const { call, read, info, block, pass } = await groupRig(t, 'ORDERBY k LOOKAHEAD 2', `${'a'.repeat(10_100)}b`)
  t.same([await read(), await read()], [[1], []])
  t.hasStrict(await info(), { lookahead: 2, 'lookahead-used': 2 })
  const { reply } = await block('bob')
  await call('XCFGSET s GROUP g LOOKAHEAD NONE')
  pass(1)
  t.same(await reply, [10_101])
})

t.test('an entry that is deleted in flight keeps its value until it times out', async t => {
  const long = 'x'.repeat(100)
  const { call, read, pass, info } = await groupRig(t, 'ORDERBY k ACKWAIT 1000', [long, long, long, `${long}y`])
  t.same(await read(), [1, 4])
  for (const line of ['XACK s g 4-0', 'XCFGSET s MAXLEN 2 DROP ANY']) await call(line)
  pass(999)
  t.equal(await call('XLEN s'), 2)
  t.same(await call('XCLAIM s g ann 0 1-0 JUSTID'), ['1-0'])
  await call('XAUTOCLAIM s g bob 50 0 COUNT 1')
  pass(999)
  t.same(await read(), [])
  pass(1)
  t.same(await read(), [3])
  t.hasStrict(await info(), { deleted: 1 })
})

t.test('a policy takes over a large PEL, and clearing it loses nothing', SLOW, async t => {
  const { call, read, pass, info } = await groupRig(t, '', 'ab'.repeat(1500))
  await read()
  await call('XNACK s g FAIL IDS 1 2999-0')
  await call('XCFGSET s GROUP g ACKWAIT 10 ORDERBY k')
  t.same(await read(), [])
  pass(10)
  t.same(await read(), [1, 2])
  t.hasStrict(await info(), { 'lookahead-used': 2998, reindexing: 0 })
  await call.redis.restore('restored', 0, await call.redis.dumpBuffer('s'))
  const pending = async (key: string) =>
    ((await call(`XPENDING ${key} g - + 3000`)) as unknown[][]).map(([id, owner, , count]) => [id, owner, count])
  t.same(await pending('restored'), await pending('s'))
  await call('XCFGSET s GROUP g ACKWAIT NONE ORDERBY NONE')
  pass(10)
  t.equal((await read()).length, 2998)
  pass(1000)
  t.same(await read(), [])
})
