// What streams inherit is stored once, and follows the prefix through every change.

import { join } from 'node:path'
import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { Table } from '../../../src/storage/row.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { QUIET } from '../delivery/timer-fixture.js'
import { tempDir } from '../../support/temp-dir.js'
import { PrefixFixture } from './prefix-fixture.js'

/** Only a paged stream can have this option. */
/** No packed record has room for this producer. */
const paged = (key: string) => `XIDMPRECORD ${key} ${'p'.repeat(50_000)} i 1`
const WEIGHTS = Array.from({ length: 1000 }, (_, i) => `WEIGHT tenant-number-${i} ${2 + (i % 7)}`).join(' ')

/** Stops the server. */
async function tablesWith(f: PrefixFixture, text: string | Buffer): Promise<Table[]> {
  await f.close(true)
  const environment = new Environment(join(f.dir, 'store'))
  const found = [Table.Server, Table.Metadata, Table.Parts, Table.Pages].filter(table =>
    Array.from(environment.keys(table), key => Buffer.from(key)).some(key =>
      environment.read(table, key)!.includes(text),
    ),
  )
  await environment.close()
  return found
}

async function weights(f: PrefixFixture, key: string): Promise<Record<string, unknown>> {
  const { weights: flat, 'weighted-tenants': count } = await f.config(`${key} GROUP g`)
  const words = (flat ?? []) as string[]
  const pairs = words.flatMap((word, i) => (i % 2 === 0 ? [[word, words[i + 1]]] : []))
  f.t.equal(count, pairs.length)
  return Object.fromEntries(pairs)
}

t.test('streams in pages store no inherited setting, however they got there', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run(
    `XADD h:before 1 k v; XCFGSET h:before MAXLEN 9; ${paged('h:before')}; XADD outside 1 k v; ${paged('outside')}`,
  )
  await f.run(
    `XPREFIXSET h: MAXBACKLOG 99; XPREFIXSET h: GROUP g DEADLETTER graveyard MAXDELIVER 3 FAIRBY k ${WEIGHTS}`,
  )
  await f.run(`XADD h:small 1 k v; XADD h:own 1 k v; XCFGSET h:own GROUP g MAXDELIVER 5; ${paged('h:own')}`)
  await f.run(`XADD h:large 1 k ${'x'.repeat(100_000)}; COPY h:own h:copy; SAVE; RENAME outside h:renamed`)
  await f.run('XPREFIXSET h: GROUP g ACKWAIT 1000; RENAME h:before h:after')
  const keys = ['h:small', 'h:after', 'h:own', 'h:large', 'h:copy', 'h:renamed']
  t.same(
    keys.filter(key => f.isPacked(key)),
    ['h:small'],
    'weights take no room in a packed stream',
  )
  await f.replay()
  for (const text of ['graveyard', 'tenant-number-999', 'maxbacklog']) {
    t.same(await tablesWith(f, text), [Table.Server], text)
    await f.open()
  }
  for (const key of keys) {
    const maxdeliver = ['h:own', 'h:copy'].includes(key) ? 5 : 3
    const expected = { deadletter: 'graveyard', ackwait: 1000, maxdeliver, 'weighted-tenants': 1000 }
    t.hasStrict(
      { ...(await f.config(key)), ...(await f.config(`${key} GROUP g`)) },
      { maxbacklog: 99, ...expected },
      key,
    )
  }
  await f.run('MOVE h:own 1; XPREFIXDEL h:')
  t.same(await tablesWith(f, 'profile'), [])
  await f.open()
  await f.run('SELECT 1')
  t.hasStrict(await f.config('h:own GROUP g'), { deadletter: 'h:own:dead', maxdeliver: 5, 'weighted-tenants': 0 })
})

t.test("a stream's own weight wins, also when it equals the inherited one", SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g FAIRBY k WEIGHT a 2 WEIGHT b 3; XADD h:1 1 k a; XADD h:2 1 k a')
  await f.run('XCFGSET h:1 GROUP g WEIGHT a 2 WEIGHT c 1; SAVE; XPREFIXSET h: GROUP g WEIGHT a 5 WEIGHT c 6')
  await f.replay()
  t.same(await weights(f, 'h:1'), { a: 2, b: 3, c: 1 })
  t.same(await weights(f, 'h:2'), { a: 5, b: 3, c: 6 })
  for (const key of ['h:1', 'h:2']) for (const k of 'aaaaacc') await f.run(`XADD ${key} * k ${k}`)
  const turns = async (key: string) =>
    String(await f.run(`XREADGROUP GROUP g ann STREAMS ${key} >`))
      .match(/(?<=k,)\w/g)!
      .join('')
  t.same([await turns('h:1'), await turns('h:2')], ['aacaacaa', 'aaaaacca'])
  await f.run('XCFGSET h:1 GROUP g WEIGHT a NONE')
  t.same(await weights(f, 'h:1'), { a: 5, b: 3, c: 1 })
  await f.run('XPREFIXSET h: GROUP g FAIRBY NONE')
  t.same([await weights(f, 'h:1'), await weights(f, 'h:2')], [{}, {}])
})

t.test('own options outlast the inherited ones that they depend on', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  const shown = async () => {
    const { maxpendingper, lookahead } = await f.config('h:1 GROUP g')
    return [maxpendingper, lookahead, await weights(f, 'h:1')]
  }
  await f.run('XPREFIXSET h: GROUP g ORDERBY o; XADD h:1 1 k a; XCFGSET h:1 GROUP g LOOKAHEAD 5')
  await f.run('XPREFIXSET h: GROUP g FAIRBY k; XCFGSET h:1 GROUP g WEIGHT a 7 MAXPENDINGPER 2')
  await f.run('XCFGSET h:1 GROUP g FAIRBY NONE; RENAME h:1 out; XCFGSET out GROUP g MAXDELIVER 3; SAVE; RENAME out h:1')
  await f.replay()
  t.same(await shown(), [2, null, { a: 7 }])
  await f.run('XPREFIXSET h: GROUP g FAIRBY NONE; SAVE')
  await f.replay()
  t.same(await shown(), [null, 5, {}])
  await f.run('XCFGSET h:1 GROUP g MAXPENDINGPER NONE; XPREFIXSET h: GROUP g FAIRBY k')
  t.same(await shown(), [null, null, { a: 7 }])
})

t.test('a nested prefix builds on the options and weights of the shorter ones', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  t.match(await f.error('XPREFIXSET h:x: GROUP g WEIGHT c 9'), /WEIGHT needs FAIRBY/)
  await f.run('XPREFIXSET h: GROUP g FAIRBY k WEIGHT a 3 WEIGHT b 2; XADD h:x:1 1 k a')
  await f.run('XPREFIXSET h:x: GROUP g MAXPENDINGPER 1 WEIGHT b 4 WEIGHT c 9')
  t.same(await weights(f, 'h:x:1'), { a: 3, b: 4, c: 9 })
  await f.run('XPREFIXSET h: GROUP g FAIRBY NONE; XPREFIXSET h:x: GROUP g MAXDELIVER 2')
  t.hasStrict(await f.config('h:x:1 GROUP g'), { maxpendingper: null, weights: null })
  await f.run('XPREFIXSET h: GROUP g FAIRBY k')
  await f.replay()
  t.same([(await f.config('h:x:1 GROUP g')).maxpendingper, await weights(f, 'h:x:1')], [1, { b: 4, c: 9 }])
})

t.test('nested prefixes cannot multiply a large definition without bound', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run(`XPREFIXSET h: GROUP g FAIRBY k ${WEIGHTS.replaceAll('tenant', 't'.repeat(500))}`)
  const replies = []
  for (let i = 0; i < 40; i++) replies.push(await f.error(`XPREFIXSET h:${i}: MAXLEN 1`))
  t.equal(replies[0], 'OK')
  t.match(replies.at(-1), /^ERR with what nested prefixes inherit, the definitions take at most 16777216 bytes/)
})

for (const packedMaxBytes of [32 << 10, 0]) {
  t.test(`a timer does not apply options that the prefix has lost, packing up to ${packedMaxBytes}`, SLOW, async t => {
    const f = await PrefixFixture.start(t, { packedMaxBytes })
    await f.run('XPREFIXSET h: MAXAGE 5000 DROP ANY')
    const streams = sized(1500, 3000)
    await f.repeat(streams, 'XADD h:# * k v')
    f.pass(1000)
    await f.run('XPREFIXSET h: MAXAGE NONE')
    t.equal((await f.fields('XPREFIXGET h:')).adopting, 1)
    f.clock.step(10_000)
    f.pass(1000)
    const sum = `local n = 0 for _, k in ipairs(redis.call('KEYS', '*')) do n = n + redis.call('XLEN', k) end return n`
    t.same([await f.client.eval(sum, 0), (await f.fields('XPREFIXGET h:')).adopting], [streams, 0])
  })
}

t.test('a stream that was corrupt while its prefix changed is adopted after its repair', SLOW, async t => {
  const f = await PrefixFixture.start(t)
  await f.run('XPREFIXSET h: GROUP g ACKWAIT 1000; XADD h:1 1 k v; XCFGSET h:1 GROUP g MAXPENDING 1')
  await f.run(`XGROUP CREATE h:1 unreadable 0; ${paged('h:1')}`)
  await f.close(true)
  const environment = new Environment(join(f.dir, 'store'))
  const keys = Array.from(environment.keys(Table.Parts), key => Buffer.from(key))
  const found = keys.find(key => environment.read(Table.Parts, key)!.includes('unreadable'))!
  environment.tables[Table.Parts].putSync(found, Buffer.from('overwritten'))
  await environment.close()
  await f.open()
  await f.run('XPREFIXDEL h:; XPREFIXSET h: GROUP g ACKWAIT 2000')
  t.equal((await f.fields('XPREFIXGET h:')).adopting, 1)
  await f.close(true)
  const repaired = join(tempDir(t), 'repaired')
  await checkTool([f.dir, '--repair', repaired], QUIET)
  f.dir = repaired
  await f.open()
  f.pass(0)
  t.equal(await f.read(), 'h:1=v')
  t.hasStrict(await f.config('h:1 GROUP g'), { ackwait: 2000, maxpending: 1 })
})
