// START, XPREFIXSETID and XPREFIXDEL DESTROY: each reaches every stream once, whatever interrupts it.

import t from 'tap'
import type { Test } from 'tap'
import { pairsOf } from '../../../client/src/common/replies.js'
import { SLOW } from '../../support/slow.js'
import { caughtUp, startNode, until } from '../replication/harness.js'
import { assertPrefixesRight } from './invariants.js'
import { PrefixFixture, textOf } from './prefix-fixture.js'

/** A larger database is adopted in the background after a transaction. */
const FILLER = `MSET ${Array.from({ length: 1001 }, (_, i) => `filler${i} 1`).join(' ')}`
const sorted = (text: string): string => text.split(' ').sort().join(' ')

/** As `name@last-delivered-id`. */
async function groupsOf(f: PrefixFixture, key: string): Promise<string> {
  const groups = ((await f.run(`XINFO GROUPS ${key}`)) as string[][]).map(one => Object.fromEntries(pairsOf(one)))
  return groups.map(group => `${group.name}@${group['last-delivered-id']}`).join(' ')
}

async function started(t: Test, form: 'packed' | 'paged'): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t, form === 'paged' ? { packedMaxBytes: 0 } : {})
  await f.run('XADD h:a 1 n a1; XADD h:a 2 n a2; XADD h:b 1 n b1; XADD h:b 5 n b5; XADD x 1 n x1')
  return f
}

for (const form of ['packed', 'paged'] as const) {
  t.test(
    `START places the group in the ${form} streams that exist, and in no later one`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      await f.run('XADD h:own 1 n o1; XGROUP CREATE h:own g 0; XPREFIXSET h: GROUP g START $ ACKWAIT 9000')
      await f.run('XPREFIXSET h: GROUP k MAXPENDING 5 START 1; XADD h:new 1 n n1; XADD h:a 3 n a3')
      t.same(await Promise.all(['h:a', 'h:b', 'h:new', 'h:own', 'x'].map(key => groupsOf(f, key))), [
        'g@2-0 k@1-0',
        'g@5-0 k@1-0',
        'g@0-0 k@0-0',
        'g@0-0 k@1-0',
        '',
      ])
      await f.run('XPREFIXSET h: GROUP g START $')
      await f.replay()
      t.equal(sorted(await f.read()), 'h:a=a3 h:new=n1 h:own=o1', 'a repeated START skips nothing')
      assertPrefixesRight(f.server.keyspace)
    },
  )

  t.test(
    `XPREFIXSETID moves the group in ${form} streams, and wakes its readers`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      await f.run('XPREFIXSET h: GROUP g; XPREFIXSET h: GROUP k; XGROUP CREATE x g 1; XPREFIXSETID h: g $')
      t.same(await f.totals(), [2, 0, 0, 0])
      const pool = await f.block()
      t.equal(await f.run('XPREFIXSETID h: g 2'), 'OK')
      t.equal(await pool.reply, 'h:b=b5')
      const single = await f.block('XREADGROUP GROUP g cy BLOCK 0 STREAMS h:a >')
      await f.run('XPREFIXSETID h: g 1')
      t.equal(await single.reply, 'h:a=a2')
      t.same([await groupsOf(f, 'h:b'), await groupsOf(f, 'x')], ['g@1-0 k@0-0', 'g@1-0'])
      await f.replay()
      assertPrefixesRight(f.server.keyspace)
    },
  )

  t.test(`a rewind keeps ORDERBY in ${form} streams`, form === 'packed' ? {} : SLOW, async t => {
    const f = await PrefixFixture.start(t, form === 'paged' ? { packedMaxBytes: 0 } : {})
    await f.run('XPREFIXSET h: GROUP g ORDERBY o')
    await f.repeat(3, 'XADD h:a # n # o 17')
    await f.run('XREADPREFIX h: g ann; XACK h:a g 1; XREADPREFIX h: g ann; XPREFIXSETID h: g 0; XACK h:a g 2')
    await f.replay()
    const seen = []
    for (let id = 1; id <= 3; id++) {
      seen.push(await f.read())
      await f.run(`XACK h:a g ${id}`)
    }
    t.same(seen, ['h:a=1', 'h:a=2', 'h:a=3'])
  })

  t.test(
    `DESTROY removes the group from ${form} streams, and refuses its readers`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      await f.run('XPREFIXSET h: GROUP g; XPREFIXSET h:b GROUP g; XPREFIXSET h: GROUP k; XGROUP CREATE x g 0')
      await f.read()
      const readers = [await f.block(), await f.block('XREADGROUP GROUP g cy BLOCK 0 STREAMS h:a >')]
      t.equal(await f.run('XPREFIXDEL h: GROUP g DESTROY'), 1)
      for (const { reply } of readers) t.match(await reply, /^NOGROUP/)
      const groups = (): Promise<string[]> => Promise.all(['h:a', 'h:b', 'x'].map(key => groupsOf(f, key)))
      t.same(await groups(), ['k@0-0', 'g@5-0 k@0-0', 'g@0-0'], 'another prefix keeps its group')
      await f.run('XPREFIXDEL h:; XPREFIXDEL h:b')
      t.equal(await f.run('XPREFIXDEL h: GROUP k DESTROY'), 0)
      t.same(await groups(), ['', 'g@5-0', 'g@0-0'], 'a group that XPREFIXDEL has left behind')
      await f.run('XGROUP CREATE h:a k 1; XADD h:a 3 n a3')
      await f.replay()
      t.equal(await groupsOf(f, 'h:a'), 'k@1-0')
    },
  )

  t.test(
    `a ${form} stream that is used before the pass goes through each order once`,
    form === 'packed' ? {} : SLOW,
    async t => {
      const f = await started(t, form)
      await f.run(`${FILLER}; MULTI; XPREFIXSET h: GROUP g START $; EXEC; XADD h:a 3 n a3; XADD h:c 1 n c1`)
      await f.run('RENAME h:b h:d; XADD h:d 6 n d6')
      await f.replay()
      f.pass(0)
      t.equal(sorted(await f.read()), 'h:a=a3 h:c=c1 h:d=d6')
      await f.run('XACK h:a g 3; MULTI; XPREFIXSETID h: g 1; EXEC; XREADGROUP GROUP g ann NOACK STREAMS h:a >; SAVE')
      await f.replay()
      f.pass(0)
      t.same([await groupsOf(f, 'h:a'), await groupsOf(f, 'h:d')], ['g@3-0', 'g@1-0'])
      await f.run('MULTI; XPREFIXDEL h: GROUP g DESTROY; EXEC')
      t.match(await f.error('XGROUP CREATE h:a g 0'), /^TRYAGAIN/)
      await f.run('MULTI; XPREFIXSET h: GROUP g START 5; EXEC; XREADGROUP GROUP g ann STREAMS h:d >')
      await f.replay()
      f.pass(0)
      t.same(await Promise.all(['h:a', 'h:c', 'h:d'].map(key => groupsOf(f, key))), ['g@5-0', 'g@5-0', 'g@6-0'])
      t.same(await f.totals(), [3, 0, 0, 1], 'the new group has none of the old pending entries')
      assertPrefixesRight(f.server.keyspace)
    },
  )
}

t.test('retention waits for a rewind that has not reached its stream', async t => {
  const f = await started(t, 'packed')
  await f.run(`${FILLER}; XPREFIXSET h: GROUP g START $`)
  await f.run(
    'XPREFIXSET h: MAXAGE 1000; XADD h:a * n a3; XREADPREFIX h: g ann NOACK; MULTI; XPREFIXSETID h: g 0; EXEC',
  )
  f.pass(5000)
  t.match(await f.contents('h:a'), /a3$/)
})

t.test('a dead-letter stream under the prefix keeps its own group of that name', async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g MAXDELIVER 1 DEADLETTER h:dead; XADD h:a 1 n 1; XREADPREFIX h: g ann')
  await f.run('XNACK h:a g FAIL IDS 1 1; XGROUP CREATE h:dead g 0; XPREFIXSETID h: g $; XPREFIXDEL h: GROUP g DESTROY')
  t.same([await groupsOf(f, 'h:a'), await groupsOf(f, 'h:dead')], ['', 'g@0-0'])
})

t.test('a rewind waits for a purge of a tenant', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g FAIRBY t')
  await f.run('XADD h:a 1 n 1 t ann')
  await f.client.eval("for i = 2, 10000 do redis.call('XADD', 'h:a', i, 'n', i, 't', 'ann') end", 0)
  await f.run('XTENANT PURGE h:a g ann')
  t.match(await f.error('XGROUP SETID h:a g 9998'), /^TRYAGAIN/)
  await f.run('XPREFIXSETID h: g 9998')
  await f.replay()
  t.equal(await f.read(), 'h:a=9999,10000')
})

t.test('in a small database, a transaction and a script see the change at once', async t => {
  const f = await started(t, 'packed')
  await f.run('XPREFIXSET h: GROUP g START $')
  const script = "redis.call('XPREFIXSETID', 'h:', 'g', 2) return redis.call('XREADPREFIX', 'h:', 'g', 'ann')"
  t.equal(textOf(await f.client.eval(script, 0)), 'h:b=b5')
  t.same(await f.run('MULTI; XPREFIXDEL h: GROUP g DESTROY; XINFO GROUPS h:b; EXEC'), [1, []])
  await f.replay()
})

t.test('bad arguments change nothing', async t => {
  const f = await started(t, 'packed')
  const refused = {
    'XPREFIXSET h: GROUP g START': /START needs an ID/,
    'XPREFIXSET h: GROUP g START soon': /Invalid stream ID/,
    'XPREFIXSET h: GROUP g START 1 START 2': /twice/,
    'XPREFIXSET h: START $': /syntax/,
    'XPREFIXSETID h: g 0': /^NOGROUP/,
    'XPREFIXSETID h: g >': /Invalid stream ID/,
    'XPREFIXDEL h: DESTROY': /DESTROY needs GROUP/,
    'XPREFIXGET h: GROUP g DESTROY': /syntax/,
  }
  for (const [command, error] of Object.entries(refused)) t.match(await f.error(command), error, command)
  t.same(await f.run('XPREFIXLIST'), [])
})

t.test('other clients are served while the command goes through many streams', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.repeat(1500, 'XADD h:# 1 n 1')
  await f.run('XPREFIXSET h: GROUP g START $')
  const moving = f.connect().call('XPREFIXSETID', 'h:', 'g', 0)
  const lags = new Set()
  await until('all have moved', async () => lags.add((await f.totals())[2]).has(1500))
  t.equal(await moving, 'OK')
  t.ok(lags.difference(new Set([0, 1500])).size > 0)
})

t.test('a replica that is promoted in the middle does the rest', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  await replica.follow(primary)
  await primary.say(FILLER, ...['h:a', 'h:b', 'x:a', 'y:a'].map(key => `XADD ${key} 1 n ${key}`))
  await primary.say('XPREFIXSET h: GROUP g START $', 'XPREFIXSET x: GROUP g START 0')
  primary.server.timers.manual = true
  await primary.say(
    'MULTI',
    'XPREFIXSETID h: g 0',
    'XPREFIXDEL x: GROUP g DESTROY',
    'XPREFIXSET y: GROUP g START $',
    'EXEC',
  )
  await primary.say('XREADGROUP GROUP g ann NOACK STREAMS h:a >')
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('DEBUG DIGEST'), await primary.say('DEBUG DIGEST'))
  t.match(await replica.say('XPREFIXSETID h: g 0'), /READONLY/)
  await replica.say('REPLICAOF NO ONE', 'XADD y:a 2 n later')
  await until('adoption has ended', async () => (await replica.say('XPREFIXGET h:')).includes('adopting 0'))
  t.equal(await replica.say('XREADPREFIX h: g bob'), 'h:b 1-0 n h:b')
  t.equal(await replica.say('XREADPREFIX y: g bob'), 'y:a 2-0 n later')
  t.equal(await replica.say('XINFO GROUPS x:a'), '')
  assertPrefixesRight(replica.server.keyspace)
})
