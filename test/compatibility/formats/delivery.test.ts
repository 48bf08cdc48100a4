// A journal from before tenants kept their turns and dead-letter streams stored their origins.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { assertPrefixesRight } from '../../server/prefix/invariants.js'
import { PrefixFixture, textOf } from '../../server/prefix/prefix-fixture.js'
import type { ReadReply } from '../../server/prefix/prefix-fixture.js'
import { unpack } from './archive.js'

t.test('it replays to what its clients saw, and the present rules apply from then on', async t => {
  const f = new PrefixFixture(t, {}, {})
  unpack('delivery-8.tar.br', f.dir)
  const { digest, nowMs } = JSON.parse(readFileSync(join(f.dir, 'expected.json'), 'utf8'))
  f.dir = join(f.dir, 'data')
  f.clock.advance(nowMs - f.clock.nowMs())
  await f.open()
  t.equal(await f.run('DEBUG DIGEST'), digest)

  await f.run('XACK fair g 2 9')
  let order = ''
  for (let i = 0; i < 8; i++) {
    const [[, [[id, [, tenant]]]]] = ((await f.run('XREADGROUP GROUP g c COUNT 1 STREAMS fair >')) as ReadReply)!
    await f.run(`XACK fair g ${id}`)
    order += tenant
  }
  t.equal(order, 'aaabaaab')

  await f.run('XPREFIXSET changed: GROUP g DEADLETTER NONE')
  for (const read of ['kept: audit', 'changed: audit', 'changed: g']) {
    t.equal(textOf(await f.run(`XREADPREFIX ${read} c`)), '', read)
  }
  f.pass(2 * 3_600_000)
  t.same([await f.run('XLEN kept:dead'), await f.run('XLEN changed:dead')], [2, 2])
  assertPrefixesRight(f.server.keyspace)
  await f.replay()
})
