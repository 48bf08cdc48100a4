import t from 'tap'
import { WireCursor } from '../../../../src/storage/pages/wire-cursor.js'

t.test('a cursor walks over a header and bulk strings', async t => {
  const texts = ['a', '', '-12', '9223372036854775807', 'long '.repeat(900)]
  const cursor = new WireCursor(
    Buffer.from(`*12\r\n${texts.map(text => `$${text.length}\r\n${text}\r\n`).join('')}`),
    0,
  )
  t.equal(cursor.header(), 12)
  for (const text of texts) {
    cursor.bulk()
    t.equal(cursor.bytes.latin1Slice(cursor.from, cursor.to), text)
  }
})
