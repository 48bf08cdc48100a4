import t from 'tap'
import { WireCursor, WireFields } from '../../src/rdb/wire-fields.js'

t.test('bulk strings are collected and walked over again', async t => {
  const texts = ['a', '', '-12', '9223372036854775807', 'long '.repeat(900)]
  const wire = new WireFields()
  wire.copy(Buffer.from('..$1\r\nx\r\n..'), 2, 9)
  for (const text of texts) {
    const bulk = Buffer.from(`$${text.length}\r\n${text}\r\n`)
    wire.copy(bulk, 0, bulk.length)
  }
  const all = ['x', ...texts]
  const expected = all.map(text => `$${text.length}\r\n${text}\r\n`).join('')
  t.equal(wire.bytes.latin1Slice(0, wire.length), expected)
  const cursor = new WireCursor(Buffer.from('*12\r\n' + expected), 0)
  t.equal(cursor.header(), 12)
  for (const text of all) {
    cursor.bulk()
    t.equal(cursor.bytes.latin1Slice(cursor.from, cursor.to), text)
  }
  wire.clear()
  t.equal(wire.length, 0)
})
