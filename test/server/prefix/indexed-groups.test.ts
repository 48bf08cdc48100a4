// Under FAIRBY, PRIORITYBY and FILTER a small stream stays packed, and answers as one in pages does.

import t from 'tap'
import { seeded } from '../../support/seeded.js'
import type { Seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { PrefixFixture, textOf } from './prefix-fixture.js'
import type { ReadReply } from './prefix-fixture.js'

const SETTINGS = [
  [
    'FAIRBY k',
    'FAIRBY k WEIGHT a 3',
    'FAIRBY k MAXPENDINGPER 2',
    'FAIRBY k RATEPER 2 1000',
    'FAIRBY NONE MAXPENDINGPER NONE RATEPER NONE',
  ],
  ['PRIORITYBY p', 'PRIORITYBY NONE'],
  ['FILTER k 2 a b', 'FILTER p 1 1', 'FILTER NONE'],
  ['ORDERBY o', 'ORDERBY NONE', 'MAXPENDING 4', 'MAXPENDING NONE', 'ACKWAIT 3000', 'MAXDELIVER 3 DEADLETTER dead'],
]
const ROUNDS = process.env.LONG === undefined ? 3 : 60
const STATE = [
  'XINFO GROUPS h:s',
  'XPENDING h:s g - + 1000',
  'XPENDING h:s g IDLE 500 - + 1000',
  'XCFGGET h:s GROUP g',
  'XRANGE h:s - +',
  'XLEN dead',
]

function commandOf(random: Seeded, last: number, read: readonly string[]): string {
  const some = (): string =>
    read.length > 0 && random.chance(0.9) ? random.pick(read.slice(-6)) : `${random.below(last + 1)}-0`
  const roll = random.below(100)
  if (roll < 36)
    return `XADD h:s ${last + 1}-0 k ${random.pick(['a', 'a', 'b', 'c'])} p ${random.below(3)} o ${random.below(4)}`
  if (roll < 54) return `XREADPREFIX h: g ann COUNT ${random.between(1, 4)}${random.chance(0.1) ? ' NOACK' : ''}`
  if (roll < 56) return `XAUTOCLAIM h:s g bob ${random.pick([0, 500, 5000])} 0 COUNT 3`
  if (roll < 58) return 'XREADGROUP GROUP g bob COUNT 2 STREAMS h:s >'
  if (roll < 78) return `XACK h:s g ${some()} ${some()}`
  if (roll < 84) return `XNACK h:s g FAIL IDS 1 ${some()}`
  if (roll < 87)
    return random.pick([`XDEL h:s ${Math.max(last - random.below(5), 1)}-0`, `XCLAIM h:s g bob 0 ${some()}`])
  if (roll < 90) return `XTRIM h:s MAXLEN ${random.between(0, 20)}${random.pick(['', ' ACKED'])}`
  if (roll < 91) return `XGROUP SETID h:s g ${some()}`
  if (roll < 93) return `XPREFIXSET h: MAXLEN ${random.pick([0, 5])}`
  if (roll < 94) return 'XTENANTS h:s g'
  return `XPREFIXSET h: GROUP g ${random.pick(random.pick(SETTINGS))}`
}

t.test('both forms give the same replies, also after replay', SLOW, async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  const forms = [await PrefixFixture.start(t), await PrefixFixture.start(t, { packedMaxBytes: 0 })]
  const both = async (command: string): Promise<unknown> => {
    const [packed, paged] = await Promise.all(forms.map(f => f.error(command)))
    if (JSON.stringify(packed) !== JSON.stringify(paged)) t.same(packed, paged, command)
    return packed
  }
  let delivered = 0
  for (let round = 0; round < ROUNDS && t.passing(); round++) {
    await both('XPREFIXDEL h:; FLUSHALL')
    await both(
      `XPREFIXSET h: GROUP g BACKOFF NONE ${random.pick(SETTINGS[round % 3].slice(0, -1))}; XADD h:s 1-0 k a p 1`,
    )
    const read: string[] = []
    for (let step = 0, last = 1; step < 200 && t.passing(); step++) {
      const command = commandOf(random, last, read)
      const reply = await both(command)
      if (command.startsWith('XADD')) last++
      if (command.startsWith('XREAD')) for (const [id] of (reply as ReadReply)?.[0][1] ?? []) read.push(id)
      if (command.startsWith('XPREFIXSET h: MAXLEN')) {
        // Each form paces its retention in its own way.
        for (const ms of [1000, 1000, 200, 200, 200]) for (const f of forms) f.pass(ms)
        await both('XPREFIXSET h: MAXLEN NONE')
        for (const f of forms) f.pass(400)
      }
      if (random.chance(0.2)) for (const f of forms) f.pass(1000)
      if (random.chance(0.15)) for (const query of STATE) await both(query)
    }
    delivered += read.length
    t.same(
      forms.map(f => f.isPacked('h:s')),
      [true, false],
    )
    for (const f of forms) await f.replay()
    for (const query of STATE) await both(query)
  }
  t.ok(delivered > 50, `${delivered} entries were delivered`)
})

t.test('a packed stream keeps its index when it outgrows its record', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g FAIRBY k FILTER k 2 a b')
  for (const k of 'aaacb') await f.run(`XADD h:s * k ${k}`)
  t.same([await f.read('ann COUNT 2'), f.isPacked('h:s'), await f.totals()], ['h:s=a,b', true, [1, 1, 2, 2]])
  await f.repeat(400, 'XADD h:s * k c')
  await f.run('XADD h:s * k b')
  t.same([f.isPacked('h:s'), textOf(await f.run('XREADPREFIX h: g ann')), await f.read()], [false, 'h:s=a,b,a', ''])
  await f.replay()
})

t.test('XAUTOCLAIM takes a due retry of a packed stream, whatever the idle time', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g MAXDELIVER 5; XADD h:s 1-0 k a; XREADPREFIX h: g ann; XNACK h:s g FAIL IDS 1 1-0')
  t.same([await f.run('XAUTOCLAIM h:s g bob 3000 0 JUSTID'), f.isPacked('h:s')], [['0-0', ['1-0'], []], true])
})
