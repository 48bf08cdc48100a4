import { Command } from 'ioredis'
import t from 'tap'
import { encodeAsciiRequest } from '../../src/common/ascii-request.js'

t.test('a request has the bytes that ioredis gives it', async t => {
  const args = ['', 'key:{0}', '\0\r\n\x7f', 'x'.repeat(12_345), Buffer.alloc(0), Buffer.from([0, 128, 255])]
  t.same(encodeAsciiRequest(['NAME', ...args]), new Command('NAME', args).toWritable({}))
})

t.test('text beyond ASCII is left to ioredis', async t => {
  for (const text of ['\x80', 'aé', 'Ā', '😀', '\ud800']) t.equal(encodeAsciiRequest(['NAME', text]), undefined)
})
