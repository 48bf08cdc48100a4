// The fixtures of the command tests hold values in the form that a case names.

import { commandTable } from '../../../src/commands/all-commands.js'
import t from '../../support/both-forms.js'
import { FakeContext } from '../../support/fake-context.js'

const WRITES = ['SET string v', 'HSET hash f v', 'RPUSH list v', 'SADD set v', 'ZADD zset 1 v', 'XADD stream 1 f v']

t.test('a small value of each type has that form, and comes back from the store', async t => {
  const ctx = new FakeContext(commandTable().commands)
  const keys = WRITES.map(line => line.split(' ')[1])
  for (const line of WRITES) ctx.ask(...line.split(' '))
  for (const key of keys) t.equal(ctx.db.info(key)?.isPacked, t.name.endsWith('(packed)'), key)
  const dumps = () => keys.map(key => ctx.ask('DUMP', key))
  const before = dumps()
  ctx.rows.flush()
  ctx.keyspace.unloadAll()
  t.same([ctx.keyspace.openKeys, ctx.rows.packed?.arena.usedBytes ?? 0], [0, 0])
  t.same(dumps(), before)
})
