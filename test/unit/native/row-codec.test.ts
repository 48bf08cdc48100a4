import { zstdDecompressSync } from 'node:zlib'
import t from 'tap'
import { compressedBytesMax, compressionOf, compressRow } from '../../../src/native/row-codec.js'
import type { Compression } from '../../../src/native/row-codec.js'
import { decompressed } from '../../../src/storage/lmdb/stored-page.js'
import { eventOf } from '../../support/events.js'
import { seeded } from '../../support/seeded.js'

const random = seeded()
const text = Buffer.from(eventOf(random, 3000))

function stored(row: Buffer, compression: Compression): Buffer {
  const target = Buffer.allocUnsafe(compressedBytesMax(row.length))
  return target.subarray(0, compressRow(row, compression, target))
}

for (const compression of ['lz4', 'zstd'] satisfies Compression[]) {
  t.test(`${compression}: rows of any size come back`, async t => {
    for (const row of [Buffer.of(255), text, random.bytes(70_000), Buffer.alloc(2 ** 24 + 1, 'ab')]) {
      const bytes = stored(row, compression)
      t.equal(compressionOf(bytes), compression)
      t.ok(decompressed(bytes).equals(row), `${row.length} bytes`)
    }
    t.equal(compressRow(text, compression, Buffer.alloc(100)), 0, 'unless the target is too small')
  })

  t.test(
    `${compression}: a row that is cut short is refused, and a corrupt one keeps its length or is refused`,
    async t => {
      const bytes = stored(text, compression)
      const lengths = new Set<number>()
      for (let at = 1; at < bytes.length; at++) {
        lengths.add(decompressed(bytes.subarray(0, at)).length)
      }
      t.same([...lengths], [0])
      for (let at = 1; at < bytes.length; at++) {
        const other = Buffer.from(bytes)
        other[at] ^= 1 << random.below(8)
        lengths.add(decompressed(other).length)
      }
      t.same([...lengths], [0, text.length])
      t.ok(decompressed(bytes).equals(text), 'the decoder is not harmed')
    },
  )
}

t.test('a zstd row is its mark, its length and a standard frame', async t => {
  const bytes = stored(text, 'zstd')
  t.same([bytes[0], bytes.readUInt32BE(1)], [253, text.length])
  t.ok(zstdDecompressSync(bytes.subarray(5)).equals(text))
})
