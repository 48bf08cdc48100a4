// Redriving and deleting chosen dead letters, also of a stream that is gone.

import t from 'tap'
import type { Test } from 'tap'
import { deleteLetters, redrive, redrivePrefix } from '../../../client/src/delivery/index.js'
import { SLOW } from '../../support/slow.js'
import { halfOf } from '../matrix.js'
import { caughtUp, startNode } from '../replication/harness.js'
import { noise } from '../../support/seeded.js'
import { unloadEverything } from '../../support/unload.js'
import { assertPrefixesRight } from './invariants.js'
import { OVERDRAW, PrefixFixture } from './prefix-fixture.js'

const DEFINITION = 'XPREFIXSET h: MAXLEN 0 IDLETTL 1000; XPREFIXSET h: GROUP g FAIRBY who DEADLETTER dead'

/** The letters 1 to 4 of `h:1` and then of `h:2`, in `dead`. The odd ones belong to the tenant `a`. */
async function withLetters(t: Test, packedMaxBytes = 32_768): Promise<PrefixFixture> {
  const f = await PrefixFixture.start(t, { packedMaxBytes })
  await f.run(DEFINITION)
  for (const key of ['h:1', 'h:2']) {
    for (const n of [1, 2, 3, 4]) await f.run(`XADD ${key} ${n} n ${n} who ${n % 2 === 1 ? 'a' : 'ab'}`)
    await f.run(`XREADGROUP GROUP g ann STREAMS ${key} >`)
    await f.repeat(4, `XNACK ${key} g FATAL IDS 1 #`)
  }
  return f
}

async function waiting(f: PrefixFixture): Promise<string> {
  return (await f.client.xrange('dead', '-', '+')).map(([, words]) => `${words[1]}/${words[3][0]}`).join(' ')
}

async function letterIds(f: PrefixFixture): Promise<string[]> {
  return (await f.client.xrange('dead', '-', '+')).map(([id]) => id)
}

async function letStreamsGo(f: PrefixFixture): Promise<void> {
  for (let i = 0; i < 5; i++) f.pass(1000)
  f.t.equal(await f.run('EXISTS h:1 h:2'), 0)
}

for (const packedMaxBytes of [32_768, 0]) {
  for (const isGone of halfOf([false, true], packedMaxBytes > 0)) {
    const form = `${packedMaxBytes === 0 ? 'in pages' : 'packed'}, ${isGone ? 'deleted by IDLETTL' : 'present'}`

    t.test(`only the chosen letters leave, and the others can follow: ${form}`, SLOW, async t => {
      const f = await withLetters(t, packedMaxBytes)
      const ids = await letterIds(f)
      if (isGone) await letStreamsGo(f)
      await unloadEverything(f.server)
      t.same([await f.run('XREDRIVE h:1 g IDS 1 9'), await f.run('EXISTS h:1')], [0, Number(!isGone)])
      t.equal(await f.run(`XDELLETTERS h:1 g LETTERS 3 ${ids[3]} ${ids[3]} ${ids[4]}`), 1, 'not that of h:2')
      await unloadEverything(f.server)
      t.equal(await f.run('XREDRIVE h:1 g TENANT a IDS 3 3-0 2 3'), 1)
      t.equal(await f.run(`XREDRIVE h:2 g LETTERS 2 ${ids[5]} ${ids[0]}`), 1)
      t.equal(await waiting(f), 'h:1/1 h:1/2 h:2/1 h:2/3 h:2/4')
      await f.replay()
      t.same((await f.read()).split(' ').sort(), ['h:1=3', 'h:2=2'])
      t.equal(await f.run('XREDRIVEPREFIX h: g TENANT a COUNT 2'), 2)
      t.equal(await f.run('XREDRIVEPREFIX h: g IDS 1 4'), 1)
      t.equal(await waiting(f), 'h:1/2 h:2/3')
      t.same([await f.run('XREDRIVE h:1 g'), await f.run('XREDRIVEPREFIX h: g'), await waiting(f)], [1, 1, ''])
      await f.replay()
      assertPrefixesRight(f.server.keyspace)
    })
  }
}

t.test('a search among many letters finds a late one, and leaves the order of the next search alone', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run(DEFINITION)
  const header = 'dead.stream h:1 dead.id # dead.group g dead.consumer c dead.deliveries 1 dead.reason nack dead.job j'
  await f.repeat(3000, `XADD dead # ${header} n # who t#`)
  await unloadEverything(f.server)
  t.equal(await f.run('XREDRIVE h:1 g TENANT t2999'), 1)
  t.equal(await f.run('XREDRIVEPREFIX h: g IDS 1 2000 COUNT 1'), 1)
  t.equal(await f.run('XREDRIVEPREFIX h: g COUNT 1'), 1)
  t.same((await f.read()).slice('h:1='.length).split(',').sort(), ['1', '2000', '2999'])
})

t.test('bad options change nothing', async t => {
  const f = await withLetters(t)
  await f.run('XPREFIXSET i: GROUP g DEADLETTER dead; SET h:text x; ACL SETUSER bob on nopass ~h:* +@all')
  const errors = {
    'XREDRIVE h:1 g IDS': /IDS needs a number/,
    'XREDRIVE h:1 g IDS 0': /IDS needs a number/,
    'XREDRIVE h:1 g IDS 2 1': /IDS needs a number/,
    [`XREDRIVE h:1 g LETTERS 10001${' 1'.repeat(10_001)}`]: /from 1 to 10000/,
    'XREDRIVE h:1 g IDS 1 x': /Invalid stream ID/,
    'XREDRIVE h:1 g IDS 1 1 2': /syntax/,
    'XREDRIVE h:1 g TENANT': /syntax/,
    'XREDRIVE h:1 g TENANT a TENANT b': /syntax/,
    'XREDRIVE i:1 g TENANT a': /needs a group with FAIRBY/,
    'XREDRIVE h:9 other': /^NOGROUP/,
    'XREDRIVE outside g': /^NOGROUP/,
    'XREDRIVE h:text g': /^WRONGTYPE/,
    'XREDRIVEPREFIX i: g TENANT a': /needs a group with FAIRBY/,
    'XREDRIVEPREFIX h: g LETTERS 1 1': /syntax/,
    'XDELLETTERS h:1 g IDS 1 1': /syntax/,
    'XDELLETTERS h:1 g LETTERS 1 1 1': /syntax/,
  }
  for (const [command, error] of Object.entries(errors)) t.match(await f.error(command), error, command.slice(0, 40))
  const bob = f.connect()
  await bob.call('AUTH', 'bob', 'x')
  await t.rejects(bob.call('XDELLETTERS', 'h:1', 'g', 'LETTERS', 1, (await letterIds(f))[0]), /NOPERM/)
  await t.rejects(bob.call('XREDRIVE', 'h:9', 'g'), /NOPERM/)
  t.equal(await f.run('XLEN dead'), 8)
})

t.test('a full disk keeps the letters that it cannot move, and lets them be deleted', async t => {
  const f = await withLetters(t)
  await letStreamsGo(f)
  await f.run('CONFIG SET max-disk-bytes 1')
  await f.client.eval(OVERDRAW, 1, 'filler', noise(2 << 20))
  await f.run('SAVE')
  t.match(await f.error('XREDRIVE h:1 g IDS 1 1'), /^MISCONF/)
  t.same([await f.run(`XDELLETTERS h:1 g LETTERS 1 ${(await letterIds(f))[0]}`), await f.run('EXISTS h:1')], [1, 0])
  await f.run('CONFIG SET max-disk-bytes 0')
  t.equal(await f.run('XLEN dead'), 7)
})

t.test('a replica follows', SLOW, async t => {
  const [primary, replica] = await Promise.all([startNode(t), startNode(t)])
  await replica.follow(primary)
  await primary.say(...DEFINITION.split('; '), 'XADD h:1 1 who a', 'XADD h:1 2 who a', 'XADD h:1 3 who b')
  await primary.say('XREADPREFIX h: g ann', 'XNACK h:1 g FATAL IDS 3 1 2 3')
  const [id] = /\d+-\d+/.exec(await primary.say('XRANGE dead - + COUNT 1'))!
  t.equal(await primary.say(`XDELLETTERS h:1 g LETTERS 1 ${id}`), '1')
  await primary.say('DEL h:1', 'XREDRIVE h:1 g TENANT b')
  await caughtUp(primary.client, replica.client)
  t.same([await replica.say('XLEN dead'), await replica.say('DEBUG DIGEST')], ['1', await primary.say('DEBUG DIGEST')])
})

t.test('the library chooses letters, and refuses what it does not know', async t => {
  const f = await withLetters(t)
  const { client } = f
  const ids = await letterIds(f)
  await t.rejects(redrive(client, 'h:1', 'g', { tennant: 'a' } as never), /unknown option 'tennant'/)
  await t.rejects(redrivePrefix(client, 'h:', 'g', { letterIds: ids } as never), /unknown option 'letterIds'/)
  await t.rejects(redrive(client, 'h:1', 'g', { ids: null } as never), /ids must be/)
  await t.rejects(redrive(client, 'h:1', 'g', { tenant: null } as never), /tenant must be/)
  const counts = [
    await redrive(client, 'h:1', 'g', { ids: [] }),
    await redrivePrefix(client, 'h:', 'g', { ids: [] }),
    await redrive(client, 'h:1', 'g', { ids: '2-0' }),
    await redrive(client, 'h:1', 'g', { letterIds: [ids[3]] }),
    await deleteLetters(client, 'h:2', 'g', ids[5]),
    await redrivePrefix(client, 'h:', 'g', { tenant: 'a', count: 3 }),
  ]
  t.same([counts, await waiting(f)], [[0, 0, 1, 1, 1, 3], 'h:2/3 h:2/4'])
})
