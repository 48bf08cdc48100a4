import t from 'tap'
import { FakeClock } from '../../src/base/clock.js'
import { MemoryRows } from '../support/memory-rows.js'
import { entryBytes } from '../../src/keyspace/key-entry.js'
import { Keyspace } from '../../src/keyspace/keyspace.js'
import { PackedKeys } from '../../src/keyspace/packed-keys.js'
import { Slot } from '../../src/keyspace/slot.js'
import { streamType } from '../../src/types/stream/stream.js'
import { stringType, StringValue } from '../../src/types/string/string-value.js'
import { seeded } from '../support/seeded.js'

const KEYS = 20_000
const NOW_MS = 1_700_000_000_000
const nameOf = (i: number) => (i === 0 ? '' : `\xff\0${i}`.padEnd(i % 50 === 0 ? 480 : 0, 'x'))

function filled(): Slot {
  const slot = new Slot(1, new MemoryRows())
  const packed = new PackedKeys(slot)
  packed.stamp = 77
  for (let i = 0; i < KEYS; i++) {
    const name = Buffer.from(`(${nameOf(i)})`, 'latin1')
    packed.add(name, 1, name.length - 1, (i % 2 === 0 ? stringType : streamType).code, 2 ** 40 + i)
  }
  Array.from(packed.entering())
  return slot
}

t.test('a key has one entry with what was packed, however it is come upon first', async t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const { keys, rows } = filled()
  const names = Array.from({ length: KEYS }, (_, i) => nameOf(i))
  const heldBytes = names.reduce((sum, name) => sum + entryBytes(name.length), 0)
  t.equal(rows.cache.heldBytes, heldBytes)
  const picked = Array.from({ length: 500 }, () => keys.random(() => rng.below(1 << 30) / (1 << 30))!)
  keys.scan(0, 500, picked)
  const byBytes = names.slice(0, 500).map(name => keys.nameOf(Buffer.from(name, 'latin1'), 0, name.length))
  t.same(byBytes, names.slice(0, 500))
  t.ok(picked.every(entry => keys.find(entry.name) === entry))
  for (let i = 0; i < KEYS; i++) if (i % 10 > 1) keys.remove(keys.find(names[i])!)
  const left = Array.from(keys.entries()).sort((a, b) => a.objectId - b.objectId)
  t.same(
    left.map(({ name, type, objectId, stamp }) => `${name} ${type} ${objectId} ${stamp}`),
    names.flatMap((name, i) => (i % 10 > 1 ? [] : `${name} ${i % 2 === 0 ? 'string' : 'stream'} ${2 ** 40 + i} 77`)),
  )
  t.equal(rows.cache.heldBytes, heldBytes, 'unpacking changes nothing in the count of memory')
})

t.test('a start makes hardly any entry but those that expire, and keys are idle since the start', async t => {
  const rows = new MemoryRows()
  const open = () => new Keyspace({ rows, databases: 1, clock: new FakeClock(NOW_MS) })
  const before = open()
  before.load()
  for (let i = 0; i < 1000; i++) before.database(0).put(`key ${i}`, StringValue.create(rows, `value ${i}`))
  before.database(0).setExpiry(before.database(0).peek('key 7')!, NOW_MS + 50)
  rows.flush()
  const names = t.capture(Buffer.prototype, 'latin1Slice', Buffer.prototype.latin1Slice)
  const after = open()
  after.load()
  t.ok(names().length < 150, 'those that find no room in their group are made too')
  const db = after.database(0)
  t.match(db, { size: 1000, expiringCount: 1 })
  after.nowMs += 5000
  t.equal(db.peek('key 500')!.accessMs, NOW_MS)
  t.equal(db.typed<StringValue>('key 500', 'string')!.content(), 'value 500')
})
