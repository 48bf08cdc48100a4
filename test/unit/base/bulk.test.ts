import t from 'tap'
import { bulkBytesMax, putBulk } from '../../../src/base/bulk.js'

t.test('each kind of value is written as its text, within the room that was asked for', async t => {
  const numbers = [0, -0, 9, 10, 1e9, 1_700_000_000_000, 2 ** 53 - 1, 2 ** 53, -1, 0.5, -1.2345678901234567e-6]
  const texts = ['', 'caf\xe9', '\xff'.repeat(25), 'x'.repeat(1000)]
  for (const value of [...numbers, -(2n ** 63n), 2n ** 64n - 1n, ...texts, Buffer.from('\xff\r\n', 'latin1')]) {
    const target = Buffer.alloc(3 + bulkBytesMax(value))
    const text = typeof value === 'object' ? value.latin1Slice() : String(value)
    t.equal(target.latin1Slice(3, putBulk(target, 3, value)), `$${text.length}\r\n${text}\r\n`)
  }
})
