// XMACK and XMNACK do what the XACKs and XNACKs do that they stand for.

import { deepStrictEqual } from 'node:assert'
import t from 'tap'
import { emptyKernelCache } from '../../support/cold-device.js'
import { noise, seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { caughtUp, startNode } from '../replication/harness.js'
import { assertPrefixesRight } from './invariants.js'
import { OVERDRAW, PrefixFixture } from './prefix-fixture.js'
import type { ReadReply } from './prefix-fixture.js'

const ROUNDS = sized(4, 8)
const KEYS = ['h:a', 'h:b', 'h:jobs', 'own', 'bare', 'dead']
const POLICY = 'MAXDELIVER 2 BACKOFF 10 100 DEADLETTER dead'
const SETUP = `XPREFIXSET h: GROUP g ${POLICY}; XPREFIXSET h: MAXLEN 0
  ${KEYS.map(key => `; XGROUP CREATE ${key} g 0 MKSTREAM`).join('')}
  ; XCFGSET own GROUP g ${POLICY} ORDERBY job; XCFGSET dead GROUP g BACKOFF 5 5; XJOBSET h:jobs g job`

for (const packedMaxBytes of [32_768, 2048, 0]) {
  t.test(`both leave the same data as single commands, with packed-max-bytes ${packedMaxBytes}`, async t => {
    const [many, single] = [
      await PrefixFixture.start(t, { packedMaxBytes }),
      await PrefixFixture.start(t, { packedMaxBytes }),
    ]
    const random = seeded()
    const both = async (commands: string): Promise<unknown> => {
      const [found, wanted] = await Promise.all([many.run(commands), single.run(commands)])
      deepStrictEqual(found, wanted)
      return found
    }
    const sumOf = async (commands: string[]): Promise<number> =>
      (await Promise.all(commands.map(one => single.run(one)))).reduce<number>((sum, n) => sum + Number(n), 0)
    await both(SETUP)
    for (let round = 0; round < ROUNDS; round++) {
      const [acks, failures]: string[][][] = [[['missing', '1']], [['missing', '1', '1', '-1', 'gone']]]
      for (const key of KEYS.toReversed()) {
        await both(Array.from({ length: 8 }, (_, i) => `XADD ${key} * job ${round}.${i}`).join(';'))
        const [[, entries]] = (await both(`XREADGROUP GROUP g ann WITHDELIVERY STREAMS ${key} >`)) as [
          string,
          string[][],
        ][]
        for (const [id, , number] of [...entries, entries[0]]) {
          const reason = id.repeat(random.pick([1, 20]))
          if (random.pick([true, false, false])) acks.push([key, id])
          else
            failures.push([key, id, random.pick([number, number, '9']), random.pick(['-1', '-1', '0', '70']), reason])
        }
      }
      t.equal(await many.run(`XMNACK g bob ${failures.flat().join(' ')}`), 0)
      const nacks = failures.slice(1).map(([key, id, number, delay, reason]) => {
        const options = `OWNER ann DELIVERY ${number} REASON ${reason}${delay === '-1' ? '' : ` DELAY ${delay}`}`
        return `XNACK ${key} g FAIL IDS 1 ${id} ${options}`
      })
      t.equal(await many.run(`XMNACK g ann ${failures.flat().join(' ')}`), await sumOf(nacks))
      const words = [acks.length, ...acks.map(([key]) => key), 'g', ...acks.map(([, id]) => `IDS 2 ${id} 7`)]
      t.equal(await many.run(`XMACK ${words.join(' ')}`), await sumOf(acks.map(([key, id]) => `XACK ${key} g ${id}`)))
      for (const f of [many, single]) f.pass(100)
      await both('DEBUG DIGEST')
      if (round === ROUNDS / 2 - 1) await both('SAVE')
    }
    t.ok((await many.info('dead_lettered')) > 0)
    await many.replay()
    assertPrefixesRight(many.server.keyspace)
  })
}

t.test('a bad request changes nothing, and every key needs its permission', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g; XADD h:a 1 n 1; SET h:text v; XREADPREFIX h: g ann')
  t.same(await f.run('COMMAND GETKEYS XMACK 2 a b g IDS 1 1 IDS 1 1'), ['a', 'b'])
  t.same(await f.run('COMMAND GETKEYS XMNACK g ann a 1 1 0 r b 1 1 0 r'), ['a', 'b'])
  const digest = await f.run('ACL SETUSER default resetkeys ~h:* %R~other; DEBUG DIGEST')
  const nack = 'XMNACK g ann h:a 1 1 0 r'
  for (const [command, error] of [
    ['XMACK 0 h:a g IDS 1 1', /numkeys/],
    ['XMACK 2 h:a h:b g IDS 1 1', /each key needs/],
    ['XMACK 1 h:a g IDS 2 1', /numids/],
    ['XMACK 1 h:a g IDS 1 1 2', /syntax/],
    ['XMACK 2 h:a h:b g IDS 1 1 IDS 1 x', /Invalid stream ID/],
    ['XMACK 2 h:a h:text g IDS 1 1 IDS 1 1', /^WRONGTYPE/],
    ['XMACK 2 h:a other g IDS 1 1 IDS 1 1', /^NOPERM/],
    [`${nack} h:b`, /wrong number/],
    [`${nack} h:b 1 0 0 r`, /DELIVERY/],
    [`${nack} h:b 1 1 -2 r`, /the delay/],
    [`${nack} h:text 1 1 0 r`, /^WRONGTYPE/],
    [`${nack} other 1 1 0 r`, /^NOPERM/],
    [nack + ' h:b 1 1 0 r'.repeat(1000), /at most 1000/],
  ] as const) {
    t.match(await f.error(command), error)
  }
  t.equal(await f.run('DEBUG DIGEST'), digest)
})

t.test('both wake blocked readers, and run on a full disk', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g MAXPENDING 1')
  await f.repeat(2, 'XADD h:a # n #; XADD h:b # n #')
  await f.run('XREADPREFIX h: g ann; CONFIG SET max-disk-bytes 1')
  await f.client.eval(OVERDRAW, 1, 'ballast', noise(1 << 20))
  await f.run('SAVE')
  t.match(await f.error('XADD h:a 3 n 3'), /^MISCONF/)
  for (const command of ['XMACK 2 h:a h:b g IDS 1 1 IDS 1 1', 'XMNACK g bob h:a 2 1 0 r h:b 2 1 0 r']) {
    const { reply } = await f.block()
    t.same([await f.run(command), await reply], [2, 'h:a=2 h:b=2'])
  }
})

for (const packedMaxBytes of [32_768, 0]) {
  t.test(`cold streams are fetched together, with packed-max-bytes ${packedMaxBytes}`, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: GROUP g ACKWAIT 60000')
    await f.repeat(20, [1, 2, 3, 4, 5].map(id => `XADD h:# ${id} n ${'x'.repeat(8000)}`).join(';'))
    const keys = ((await f.run('XREADPREFIX h: g ann')) as ReadReply)!.map(([key]) => key)
    const device = emptyKernelCache(t)
    for (const command of [
      `XMACK 20 ${keys.join(' ')} g${' IDS 1 1'.repeat(20)}`,
      `XMNACK g ann ${keys.map(key => `${key} 2 1 -1 r`).join(' ')}`,
    ]) {
      await f.close(true)
      await f.open()
      device.clear()
      t.equal(await f.run(command), 20)
      t.ok(device.inFlightMax >= 20)
      t.ok(device.blocking.length <= 1, `only a page of the timer index blocks: ${device.blocking}`)
    }
  })
}

t.test('a replica follows, also from inside a transaction', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  await replica.follow(primary)
  await primary.say(`XPREFIXSET h: GROUP g ${POLICY}`, 'XPREFIXSET h: MAXLEN 0')
  await primary.say(...[1, 2].flatMap(n => [`XADD h:a ${n} n a${n}`, `XADD h:b ${n} n b${n}`]), 'XREADPREFIX h: g ann')
  t.equal(await primary.say('XMACK 2 h:a h:b g IDS 1 1 IDS 1 1'), '2')
  await primary.say('MULTI', 'XMNACK g ann h:a 2 1 0 r h:b 2 1 600000 r', 'EXEC')
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('DEBUG DIGEST'), await primary.say('DEBUG DIGEST'))
  await replica.say('REPLICAOF NO ONE')
  t.equal(await replica.say('XREADPREFIX h: g bob'), 'h:a 2-0 n a2')
  assertPrefixesRight(replica.server.keyspace)
})
