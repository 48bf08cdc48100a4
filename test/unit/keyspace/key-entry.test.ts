import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { MemoryRows } from '../../support/memory-rows.js'
import { Table } from '../../../src/storage/row.js'
import { decodeDirectoryRow } from '../../../src/keyspace/directory-row.js'
import { Generation, GenerationContext } from '../../../src/keyspace/generation.js'
import { StringValue, stringType } from '../../../src/types/string/string-value.js'

function setUp(text = 'content') {
  const rows = new MemoryRows()
  const value = StringValue.create(rows, text)
  const entry = new Generation(2, new GenerationContext(rows, new FakeClock(0))).create('name', value)
  return { rows, value, entry }
}

t.test('its row says name, type, object and expiry', async t => {
  const { value, entry } = setUp()
  t.equal(entry.row!.table, Table.Directory)
  const plain = { name: 'name', typeCode: stringType.code, objectId: value.object!.id, expireAtMs: 0 }
  t.match(decodeDirectoryRow(entry.row!.rowKey(), entry.row!.encodeRow()), plain)
  entry.generation.setDeadline(entry, 1_700_000_000_123)
  t.match(decodeDirectoryRow(entry.row!.rowKey(), entry.row!.encodeRow()), { ...plain, expireAtMs: 1_700_000_000_123 })
})

t.test('a value is loaded at its first use, and only then', async t => {
  const { rows, value, entry } = setUp()
  rows.flush()
  t.ok(entry.unloadValue())
  t.same([entry.objectId, entry.type, entry.loaded], [value.object!.id, 'string', false])
  t.equal((entry.value as StringValue).content(), 'content')
  t.equal(entry.value, entry.value)
})

t.test('dropping does not load what its type can drop unloaded', async t => {
  const { rows, entry } = setUp()
  rows.flush()
  entry.unloadValue()
  entry.dropValue()
  t.equal(entry.loaded, false)
  rows.flush()
  t.equal(rows.rowCount(Table.Metadata), 0)
})

t.test('access times are whole seconds', async t => {
  const { entry } = setUp()
  entry.accessMs = 1_700_000_000_999
  t.equal(entry.accessMs, 1_700_000_000_000)
})

t.test('another value may come behind the same key', async t => {
  const { rows, entry } = setUp()
  const next = StringValue.create(rows, 'other')
  entry.replace(stringType, next)
  t.equal(entry.value, next)
  t.equal(entry.objectId, next.object!.id)
})
