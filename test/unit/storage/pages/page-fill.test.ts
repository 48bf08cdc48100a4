import t from 'tap'
import type { Compression } from '../../../../src/native/row-codec.js'
import {
  compressedBytesOf,
  FILLED_BYTES_MAX,
  PageFill,
  WIRE_BODY_BYTES_MAX,
} from '../../../../src/storage/pages/page-fill.js'
import { occupiedBytes } from '../../../../src/storage/row.js'
import { eventOf } from '../../../support/events.js'
import { seeded } from '../../../support/seeded.js'

const random = seeded()
/** The page's header and the checksum. */
const ROW_BYTES = 16
const event = (bytes: number) => (): Buffer => Buffer.from(eventOf(random, bytes))

/** Fills `pages` pages, and returns the longest one and the share of their space in the file that they use. */
function filled(fill: PageFill, pages: number, entry: () => Buffer): { longest: number; used: number } {
  const body = Buffer.alloc(FILLED_BYTES_MAX)
  const page = { bodyBytes: 0, peekBody: (): Buffer => body.subarray(0, page.bodyBytes) }
  let [longest, stored, occupied] = [0, 0, 0]
  for (let left = pages; left > 0;) {
    const bytes = entry()
    if (!fill.takes(page, bytes.length)) {
      const rowBytes = compressedBytesOf(page.peekBody(), fill.compression) + ROW_BYTES
      ;[longest, stored, occupied] = [
        Math.max(longest, page.bodyBytes),
        stored + rowBytes,
        occupied + occupiedBytes(rowBytes),
      ]
      page.bodyBytes = 0
      left--
    }
    page.bodyBytes += bytes.copy(body, page.bodyBytes)
  }
  return { longest, used: stored / occupied }
}

for (const compression of ['lz4', 'zstd'] satisfies Compression[]) {
  t.test(`${compression}: pages fill those of LMDB, also after the entries have changed`, async t => {
    const fill = new PageFill(compression)
    filled(fill, 20, event(1000))
    t.ok(filled(fill, 60, event(1000)).used > 0.85)
    const mixed = (): Buffer => Buffer.concat([event(100)(), random.bytes(60)])
    filled(fill, 150, mixed)
    t.ok(filled(fill, 30, mixed).used > 0.85)
  })
}

t.test('entries that do not compress, or that compress into a leaf, keep the usual size', async t => {
  for (const entry of [() => random.bytes(8), () => Buffer.alloc(8)]) {
    t.equal(filled(new PageFill('lz4'), 5, entry).longest, WIRE_BODY_BYTES_MAX)
  }
})
