import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { digestOfAll } from '../../../src/commands/server/debug-digest.js'
import { Keyspace } from '../../../src/keyspace/keyspace.js'
import { dumpOf } from '../../../src/rdb/dump-payload.js'
import { StringValue } from '../../../src/types/string/string-value.js'
import { MemoryRows } from '../../support/memory-rows.js'

const NOW_MS = 1_700_000_000_000

function setUp(keys: number, rows = Object.assign(new MemoryRows(), { cleanedCheckpoints: 0 })) {
  const keyspace = new Keyspace({ rows, databases: 100, clock: new FakeClock(NOW_MS) })
  Array.from(keyspace.loading())
  const db = keyspace.database(0)
  for (let i = 0; i < keys; i++) db.put(`k${i}`, StringValue.create(rows, `v${i}`))
  const checkpoint = (): void => {
    rows.flush()
    rows.cleanedCheckpoints++
  }
  return { rows, keyspace, db, checkpoint }
}

t.test('dirty keys stay open, and are not visited again before a checkpoint', async t => {
  const { rows, keyspace, db, checkpoint } = setUp(5000)
  const { generation } = db.findEvenExpired('k0')!
  const close = generation.close.bind(generation)
  let attempts = 0
  generation.close = entry => (attempts++, close(entry))
  t.same(
    [1, 2, 3].map(() => keyspace.unloadSome(1e9)),
    [1, 0, 0],
  )
  t.same([keyspace.openKeys, attempts], [5000, 5000])
  db.remove('k7')
  checkpoint()
  while (keyspace.unloadSome(1e9) > 0);
  t.same([keyspace.openKeys, rows.cache.heldBytes, rows.cache.bytesUsed, db.size], [0, 0, 0, 4999])
})

t.test('keys in use are closed last', async t => {
  const { keyspace, db, checkpoint } = setUp(1000)
  checkpoint()
  const hot = ['k0', 'k500', 'k999'].map(name => db.findEvenExpired(name)!)
  while (keyspace.openKeys > 50) {
    for (const { name } of hot) db.findToRead(name)
    keyspace.unloadSome(2000)
  }
  t.ok(hot.every(entry => entry.isOpen))
})

t.test('a key reopens with its stamp and expiry, and its old entry cannot be used', async t => {
  const { keyspace, db, checkpoint } = setUp(1)
  keyspace.nowMs += 5000
  const old = db.findToRead('k0')!
  db.setExpiry(old, NOW_MS + 9000)
  checkpoint()
  keyspace.unloadAll()
  t.throws(() => old.value, /closed/)
  t.throws(() => old.dropValue(), /closed/)
  t.throws(() => db.setExpiry(old, 0), /open/)
  const { accessMs, expireAtMs, value } = db.peek('k0')!
  t.same([accessMs, expireAtMs, (value as StringValue).content()], [NOW_MS + 5000, NOW_MS + 9000, 'v0'])
})

t.test('withheld and quarantined keys stay open', async t => {
  const { rows, keyspace, db, checkpoint } = setUp(3)
  db.quarantine('k0')
  db.findEvenExpired('k1')!.defer(entry => entry.release())
  checkpoint()
  keyspace.unloadAll()
  t.equal(keyspace.openKeys, 2)
  const restarted = setUp(0, rows)
  restarted.keyspace.unloadAll()
  t.ok(restarted.db.findEvenExpired('k0')!.quarantined)
})

t.test('startup, walks and lazy free leave no key open', async t => {
  const before = setUp(3000)
  const deadlines = [-5, 1, NOW_MS + 1, 2 ** 53 + 2, 2 ** 63]
  deadlines.forEach((atMs, i) => before.db.setExpiry(before.db.peek(`k${i}`)!, atMs))
  before.checkpoint()
  const { keyspace, db } = setUp(0, before.rows)
  t.same(
    deadlines.map((_, i) => db.info(`k${i}`)!.expireAtMs),
    deadlines,
  )
  t.equal(digestOfAll(keyspace), digestOfAll(before.keyspace))
  t.ok(Array.from({ length: 3000 }, (_, i) => db.info(`k${i}`)).every(Boolean))
  t.ok(Array.from(db.scanner.keys(), key => dumpOf(key.value, 1e9)).some(dump => dump.includes('v2999')))
  t.equal(db.scanner.scan(0n, 1e6).entries.length, 2998)
  t.ok(db.scanner.random(() => 0.5))
  t.equal(keyspace.openKeys, 0)
  db.flush()
  while (keyspace.lazyFreeSome(1000)) t.equal(keyspace.openKeys, 0)
  t.equal(keyspace.directoryBytes, 0)
})
