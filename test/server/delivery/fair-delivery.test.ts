// FAIRBY, WEIGHT, PRIORITYBY, MAXPENDINGPER, RATE, RATEPER, FILTER and PAUSE, on a controlled clock.

import t from 'tap'
import { pairsOf } from '../../../client/src/common/replies.js'
import { SLOW } from '../../support/slow.js'
import { groupRig, numbersOf } from './group-rig.js'

type Rig = Awaited<ReturnType<typeof groupRig>>

const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i)
const ack = ({ call }: Rig, ...numbers: number[]) => call(`XACK s g ${numbers.map(n => `${n}-0`).join(' ')}`)
const mapOf = (reply: unknown) => Object.fromEntries(pairsOf(reply as string[]))
const progress = async ({ call }: Rig) => mapOf(((await call('XINFO GROUPS s')) as unknown[])[0])
const tenants = async ({ call }: Rig, options = '') =>
  ((await call(`XTENANTS s g ${options}`.trim())) as unknown[]).map(mapOf)

async function oneByOne({ read }: Rig): Promise<number[]> {
  const all: number[] = []
  for (let one; (one = await read('ann COUNT 1')).length > 0;) all.push(...one)
  return all
}

t.test('tenants take turns, whatever the size of the reads', async t => {
  const order = [1, 5, 7, 2, 6, 3, 4]
  t.same(await (await groupRig(t, 'FAIRBY k', 'aaaabbc')).read(), order)
  t.same(await oneByOne(await groupRig(t, 'FAIRBY k', 'aaaabbc')), order)
  const { read } = await groupRig(t, 'FAIRBY k', 'aaaabbc')
  t.same([...(await read('ann COUNT 4')), ...(await read('bob COUNT 4'))], order)
})

t.test('entries without the field are one tenant, apart from the empty value and from long values', async t => {
  const long = 'x'.repeat(300)
  const rig = await groupRig(t, 'FAIRBY k', [`${long}1`, `${long}1`, `${long}2`, '', ''])
  for (const n of [6, 7]) await rig.call(`XADD s ${n}-0 other ${n}`)
  t.same(await rig.read('ann COUNT 4'), [1, 3, 4, 6])
  t.same(
    (await tenants(rig, 'BY AGE')).map(({ value }) => value),
    [long.slice(0, 256), '', null],
  )
})

t.test('a quiet tenant is served next behind a backlog that was indexed in the background', SLOW, async t => {
  const rig = await groupRig(t, '', Array(20_000).fill('noisy'))
  const { call, info, read } = rig
  rig.server.timers.manual = true
  await call('XCFGSET s GROUP g FAIRBY k')
  t.has(await info(), { indexed: 4096, unindexed: 15_904, reindexing: 1 })
  rig.pass(1)
  t.has(await info(), { indexed: 20_000, unindexed: 0, reindexing: 0, tenants: 1 })
  t.same(await read('ann COUNT 2'), [1, 2])
  await call('XADD s 30000-0 k quiet')
  t.same(await read('ann COUNT 2'), [30_000, 3])
  t.has(await progress(rig), { lag: 19_997, pending: 4, 'entries-read': 4, 'last-delivered-id': '3-0' })
  t.same(await tenants(rig), [
    { value: 'noisy', waiting: 19_997, 'in-flight': null, weight: 1, 'oldest-id': '4-0', 'limited-by': null },
  ])
})

t.test('XADD keeps the index up to date without readers or timers', async t => {
  const { server, call, info } = await groupRig(t, 'FAIRBY k', '')
  server.timers.manual = true
  await call.redis.pipeline(range(1, 3000).map(n => ['xadd', 's', `${n}-0`, 'k', n % 7])).exec()
  t.ok(Number((await info()).unindexed) < 256)
})

t.test('WEIGHT gives turns, and is cleared by value, as a whole, or with FAIRBY', async t => {
  const rig = await groupRig(t, 'FAIRBY k WEIGHT a 3 WEIGHT NONE 2', 'aaaaaaabbb')
  const { call, info } = rig
  t.same((await info()).weights, ['a', 3, 'NONE', 2])
  t.same(await oneByOne(rig), [1, 2, 3, 8, 4, 5, 6, 9, 7, 10])
  t.same(await (await groupRig(t, 'FAIRBY k WEIGHT a 3', 'aaaaaaabbb')).read(), [1, 2, 3, 8, 4, 5, 6, 9, 7, 10])
  await call('XCFGSET s GROUP g WEIGHT NONE NONE')
  t.same((await info()).weights, ['a', 3])
  await call('XCFGSET s GROUP g WEIGHT NONE WEIGHT b 2')
  t.same((await info()).weights, ['b', 2])
  await call('XCFGSET s GROUP g FAIRBY NONE')
  t.has(await info(), { weights: null, 'weighted-tenants': 0 })
})

t.test('PRIORITYBY: highest first, anything else is 0, and tenants take turns within a level', async t => {
  const values = ['x', '256', '-1', '1.5', '007', '0', '255', '9', '10']
  t.same(await oneByOne(await groupRig(t, 'PRIORITYBY k', values)), [7, 9, 8, 1, 2, 3, 4, 5, 6])
  const { call, read } = await groupRig(t, 'PRIORITYBY p FAIRBY k', '')
  for (const [i, [k, p]] of ['a0', 'a1', 'a1', 'b0', 'b1', 'a0'].entries())
    await call(`XADD s ${i + 1}-0 k ${k} p ${p}`)
  t.same(await read('ann COUNT 5'), [2, 5, 3, 1, 4])
})

t.test('MAXPENDINGPER holds for first deliveries, retries and claims, and XACK wakes a reader', async t => {
  const rig = await groupRig(t, 'FAIRBY k MAXPENDINGPER 2', 'aaaaab')
  const { call, read, info, block } = rig
  t.same(await read(), [1, 6, 2])
  t.has(await info(), { 'limited-by': 'maxpendingper', 'tenants-at-maxpendingper': 1 })
  await call('XNACK s g FAIL IDS 1 1-0 DELAY 100')
  t.same(await read(), [3])
  rig.pass(100)
  t.same([await read(), await call('XCLAIM s g bob 0 1-0 JUSTID')], [[], []])
  const { reply } = await block('bob')
  await ack(rig, 2)
  t.same(await reply, [1])
  await call('XCFGSET s GROUP g MAXPENDINGPER 3')
  t.same(await read(), [4])
  await call('XGROUP DELCONSUMER s g ann')
  t.same(await read(), [6, 3, 4])
})

t.test('MAXPENDINGPER counts what was in flight before it was set', async t => {
  const rig = await groupRig(t, 'FAIRBY k', 'aaaa')
  await rig.read('ann COUNT 2')
  await rig.call('XCFGSET s GROUP g MAXPENDINGPER 3')
  t.same(await rig.read(), [3])
})

t.test('RATE: a burst, then evenly; retries and claims count, and a blocked reader wakes', async t => {
  const rig = await groupRig(t, 'RATE 3 300', 'aaaaaaaaaa')
  const { call, read, info } = rig
  t.same([await read(), await read(), (await info())['limited-by']], [[1, 2, 3], [], 'rate'])
  await call('XNACK s g FAIL IDS 1 1-0')
  rig.pass(99)
  t.same([await read(), await call('XCLAIM s g bob 0 2-0')], [[], []])
  rig.pass(1)
  t.same(await read(), [1])
  rig.pass(100)
  t.same([numbersOf([['', await call('XCLAIM s g bob 0 2-0 3-0')]]), await read()], [[2], []])
  const { reply } = await rig.block('bob')
  rig.pass(100)
  t.same(await reply, [4])
  rig.pass(60_000)
  t.same(await read('ann NOACK'), [5, 6, 7])
})

t.test('RATEPER limits each tenant, and forgets those that are idle', async t => {
  const rig = await groupRig(t, 'FAIRBY k RATEPER 2 1000', 'aaaab')
  const { read, info } = rig
  t.same(await read(), [1, 5, 2])
  t.has(await info(), { 'limited-by': 'rateper', 'tenants-at-rateper': 1 })
  const { reply } = await rig.block('bob')
  rig.pass(499)
  t.same(await read(), [])
  rig.pass(1)
  t.same(await reply, [3])
  await rig.call('XCFGSET s GROUP g RATEPER 5 1000')
  t.same(await read(), [4])
  await ack(rig, 1, 2, 3, 4, 5)
  for (let i = 0; i < 2; i++) rig.pass(1000)
  t.has(await info(), { tenants: 0, 'limited-by': null })
})

t.test('retries of a limited tenant hold up no other, and pass a full MAXPENDING', async t => {
  const rig = await groupRig(t, 'FAIRBY k MAXPENDING 3', 'aaa')
  const { call, read } = rig
  await read()
  await call('XADD s 4-0 k b')
  await call('XNACK s g FAIL IDS 3 1-0 2-0 3-0')
  t.same(await read('ann COUNT 1'), [1])
  await ack(rig, 1)
  t.same(await read('ann COUNT 2'), [4, 2])
})

t.test('retries that pass a full MAXPENDING keep their priorities', async t => {
  const { call, read, pass } = await groupRig(t, 'PRIORITYBY k MAXPENDING 2', '15')
  t.same(await read(), [2, 1])
  await call('XNACK s g FAIL IDS 1 1')
  pass(1)
  await call('XNACK s g FAIL IDS 1 2')
  await call('XADD s 3 k 9')
  t.same(await read(), [2, 1])
})

t.test('FILTER: the others count as done for lag, back-pressure, retention and XACKDEL', async t => {
  const rig = await groupRig(t, 'FILTER k 2 a b', 'xaxbx')
  const { call, read, info } = rig
  t.equal((await progress(rig)).lag, 2)
  await call('XCFGSET s MAXBACKLOG 3')
  for (const n of range(6, 20)) t.equal(await call(`XADD s ${n}-0 other a`), `${n}-0`)
  t.same(await call('XDELEX s ACKED IDS 2 2-0 20-0'), [2, 1])
  await call('XCFGSET s MAXLEN 0')
  for (let i = 0; i < 3; i++) rig.pass(100)
  t.same(numbersOf([['', await call('XRANGE s - +')]]), [2, 4])
  t.same(await read(), [2, 4])
  t.has(await info(), { filter: 'k', 'filter-values': ['a', 'b'], filtered: 17 })
})

t.test('a wider FILTER does not bring back what counted as done', async t => {
  const { server, call, read } = await groupRig(t, 'FILTER k 1 a', '')
  server.timers.manual = true
  await call('XADD s 1-0 k b')
  await call('XCFGSET s GROUP g FILTER k 2 a b')
  await call('XADD s 2-0 k b')
  t.same(await read(), [2])
})

t.test('PAUSE stops deliveries until it ends or is cleared, and leaves no policy behind', async t => {
  const rig = await groupRig(t, 'PAUSE 1000', 'ab')
  const { call, read, info } = rig
  rig.pass(400)
  await call('DEBUG LOADAOF')
  t.same(await read(), [])
  t.has(await info(), { pause: 600, 'limited-by': 'pause' })
  const first = await rig.block('ann COUNT 1')
  rig.pass(600)
  t.same(await first.reply, [1])
  await call('XCFGSET s GROUP g PAUSE 100000')
  t.same(await call('XAUTOCLAIM s g bob 0 0'), ['0-0', [], []])
  const second = await rig.block('ann')
  await call('XCFGSET s GROUP g PAUSE NONE')
  t.same(await second.reply, [2])
})

t.test('ORDERBY combines with priorities and tenants: only the first of a value competes', async t => {
  const rig = await groupRig(t, 'FAIRBY k PRIORITYBY p ORDERBY o', '')
  const entries = ['a0x', 'b9x', 'a0y', 'a0z', 'b0y']
  for (const [i, [k, p, o]] of entries.entries()) await rig.call(`XADD s ${i + 1}-0 k ${k} p ${p} o ${o}`)
  t.same(await rig.read(), [1, 3, 4])
  await ack(rig, 3, 1)
  t.same(await rig.read(), [2, 5])
  t.equal((await progress(rig)).pending, 3)
})

t.test('safe trims remove what is finished and spare what waits; other deletions leave the lag true', async t => {
  const rig = await groupRig(t, 'FAIRBY k', 'aaaaabb')
  const { call, read } = rig
  await ack(rig, ...(await read('ann COUNT 2')))
  t.same(await read('ann COUNT 2'), [2, 7])
  t.equal(await call('XTRIM s MAXLEN 0 ACKED'), 2)
  t.same(await call('XACKDEL s g ACKED IDS 1 7-0'), [1])
  await call('XDEL s 4-0')
  t.equal((await progress(rig)).lag, 2)
  await call('XTRIM s MAXLEN 1')
  t.equal((await progress(rig)).lag, 1)
  t.same(await read(), [5])
  t.has(await rig.info(), { indexed: 0, tenants: 0 })
})

t.test('retention reaches finished entries behind a long backlog', SLOW, async t => {
  const rig = await groupRig(t, 'FAIRBY k MAXPENDINGPER 1', [
    ...Array(5000).fill('a'),
    'b',
    ...Array(3000).fill('a'),
    'c',
  ])
  rig.pass(100)
  t.same(await rig.read(), [1, 5001, 8002])
  await ack(rig, 5001, 8002)
  await rig.call('XCFGSET s MAXLEN 0')
  rig.pass(100)
  t.equal(await rig.call('XLEN s'), 8000)
})

t.test('changing or clearing the options delivers every entry once; SETID starts over', async t => {
  const rig = await groupRig(t, 'FAIRBY k', 'aaabbbccc')
  const { call, read } = rig
  await ack(rig, ...(await read('ann COUNT 3')))
  await call('XCFGSET s GROUP g FAIRBY NONE FILTER k 2 a c')
  t.same(await read('ann COUNT 1'), [2])
  await call('XCFGSET s GROUP g FILTER NONE')
  await call('XADD s 10-0 k b')
  t.same(await oneByOne(rig), [3, 8, 9, 10])
  await call('XCFGSET s GROUP g FAIRBY k')
  await call('XGROUP SETID s g 0')
  t.same(await read('ann COUNT 2'), [1, 4])
  await call('XGROUP SETID s g 5-0')
  t.same(await oneByOne(rig), [6, 7])
})

t.test('a read directly after SETID delivers, also when the options were cleared under a backlog', async t => {
  const { call, read } = await groupRig(t, 'FAIRBY k', 'aab')
  t.same(await read('ann COUNT 1'), [1])
  await call('XCFGSET s GROUP g FAIRBY NONE')
  const replies = await call.redis
    .multi()
    .xgroup('SETID', 's', 'g', 1)
    .xreadgroup('GROUP', 'g', 'bob', 'STREAMS', 's', '>')
    .exec()
  t.same(numbersOf(replies![1][1]), [2, 3])
})

t.test('a change of options does not wait for a long trim to leave the index', SLOW, async t => {
  const rig = await groupRig(t, 'FAIRBY k', Array(15_000).fill('a'))
  rig.server.timers.manual = true
  rig.pass(100)
  await rig.call('XTRIM s MAXLEN 2')
  await rig.call('XCFGSET s GROUP g FAIRBY NONE')
  t.has(await rig.info(), { indexed: 2, unindexed: 0 })
  await rig.call('DEBUG LOADAOF')
  t.same(await rig.read(), [14_999, 15_000])
})

t.test('dead letters are redriven to their tenant', async t => {
  const rig = await groupRig(t, 'FAIRBY k DEADLETTER dead', 'aaa')
  const { call, read } = rig
  await read()
  await call('XNACK s g FATAL IDS 3 1-0 2-0 3-0')
  await call('XREDRIVE s g')
  await call('XADD s 4-0 k b')
  t.same(await read(), [1, 4, 2, 3])
})

t.test('a letter is redriven right after a trim has removed its entry, which a rewind had made unread', async t => {
  const rig = await groupRig(t, 'FAIRBY k DEADLETTER dead', 'aab')
  const { call, read } = rig
  await read()
  await call('XNACK s g FATAL IDS 1 1-0')
  await call('XACK s g 2-0 3-0')
  await call('XGROUP SETID s g 0')
  rig.pass(100)
  t.equal(await call('XREDRIVE s g'), 0, 'its entry is waiting')
  // No timer runs in between, so the index still has the entry.
  const replies = await call.redis.multi().xtrim('s', 'MAXLEN', 1).call('XREDRIVE', 's', 'g').exec()
  t.same(replies.at(-1), [null, 1])
  rig.pass(100)
  t.same((await read()).sort(), [1, 3])
})

t.test('the largest and the oldest among thousands of tenants', async t => {
  const rig = await groupRig(
    t,
    'FAIRBY k',
    range(1, 3000).map(n => (n > 1500 && n % 10 === 0 ? 'zz' : `t${n}`)),
  )
  rig.pass(100)
  t.has(await tenants(rig, 'COUNT 1'), [{ value: 'zz', waiting: 150, 'oldest-id': '1510-0' }])
  t.has(await tenants(rig, 'BY AGE COUNT 2'), [{ value: 't1' }, { value: 't2' }])
})

t.test('an option that is wrong, or does not combine, changes nothing', async t => {
  const { call, info } = await groupRig(t, 'ORDERBY k LOOKAHEAD 5', 'ab')
  const before = await info()
  const refusals = {
    'WEIGHT a 2': /WEIGHT needs FAIRBY/,
    'MAXPENDINGPER 1': /MAXPENDINGPER needs FAIRBY/,
    'RATEPER 1 1': /RATEPER needs FAIRBY/,
    'FAIRBY k': /need LOOKAHEAD NONE/,
    'WEIGHT a 0': /from 1 to 1000000/,
    'WEIGHT a': /needs a value and a number/,
    'RATE 1': /needs a count and a period/,
    'RATE 0 1': /RATE count must be/,
    'RATE 1 0': /RATE period must be/,
    'FILTER k 2 a': /fewer values/,
    'FILTER k 0': /FILTER count must be/,
    'FILTER k 1 a b': /unknown group option 'b'/,
    [`FILTER k 1 ${'v'.repeat(70_000)}`]: /at most 65536 bytes/,
    'PAUSE -1': /PAUSE must be/,
    'PAUSE 1 PAUSE 2': /given twice/,
  }
  for (const [options, error] of Object.entries(refusals)) {
    t.match(await call(`XCFGSET s GROUP g ACKWAIT 5 ${options}`), error, options.slice(0, 20))
  }
  t.same(await info(), before)
  t.match(await call('XCFGSET s RATE 1 1'), /RATE is a group option/)
  t.match(await call('XTENANTS s g BY NAME'), /SIZE or AGE/)
  t.same(await call('XTENANTS s g'), [])
})
