import t from 'tap'
import type { Test } from 'tap'
import { crc32c, jsCrc32c } from '../../../src/native/crc32c.js'
import type { Crc32c } from '../../../src/native/crc32c.js'

function laws(t: Test, crc: Crc32c): void {
  // Check values of RFC 3720 (iSCSI), appendix B.4, and of the digits 1 to 9.
  const rising = Buffer.from(Array.from({ length: 32 }, (_, i) => i))
  t.equal(crc(Buffer.from('123456789'), 0, 9), 0xe3069283)
  t.equal(crc(Buffer.alloc(32), 0, 32), 0x8a9136aa)
  t.equal(crc(Buffer.alloc(32, 0xff), 0, 32), 0x62a8ab43)
  t.equal(crc(rising, 0, 32), 0x46dd794e)
  t.equal(crc(Buffer.from(rising).reverse(), 0, 32), 0x113fdb5c)
  t.equal(crc(rising, 7, 7), 0)
}

t.test('the TypeScript version gives the known values', async t => laws(t, jsCrc32c))

t.test('the addon gives the known values', async t => laws(t, crc32c))

t.test('both agree on every range of a buffer', async t => {
  const mismatches: string[] = []
  const bytes = Buffer.from(Array.from({ length: 70 }, (_, i) => (i * 151 + 7) & 255))
  for (let from = 0; from < 20; from++) {
    for (let to = from; to <= bytes.length; to++) {
      if (jsCrc32c(bytes, from, to) !== crc32c(bytes, from, to)) mismatches.push(`range ${from}..${to}`)
    }
  }
  t.same(mismatches, [])
})

t.test('both agree on ranges that the addon takes in three lanes, and on their rests', async t => {
  const bytes = Buffer.from(Array.from({ length: 70_000 }, (_, i) => Math.imul(i * i, 0x9e3779b1) >>> 24))
  const ends = [...Array.from({ length: 2400 }, (_, i) => 3 + i), bytes.length]
  const differing = ends.filter(to => jsCrc32c(bytes, 3, to) !== crc32c(bytes, 3, to))
  t.same(differing, [])
})

t.test('the addon answers a wrong range with an error number', async t => {
  const bytes = Buffer.alloc(4)
  t.equal(crc32c(bytes, 0, 5), -22)
  t.equal(crc32c(bytes, 3, 2), -22)
  t.equal(crc32c(bytes, -1, 2), -22)
})
