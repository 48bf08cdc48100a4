import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import {
  CODE_BITS_MAX,
  CODE_BYTES,
  ENCODING_SLACK_BYTES,
  huffmanDecode,
  huffmanEncode,
} from '../../../../src/native/huffman.js'
import { BlockBuilder, bytesFilling, ListedKey, NO_ROOM } from '../../../../src/storage/packed/block-builder.js'
import { codeLengths } from '../../../../src/storage/packed/block-code.js'
import { decodeRecord, KeyListReader } from '../../../../src/storage/packed/block-format.js'
import { seeded } from '../../../support/seeded.js'

const rng = seeded()
const BYTES_MAX = bytesFilling(8)
const CONTENTS: Record<string, (length: number) => Buffer> = {
  noise: length => rng.bytes(length),
  base64: length => Buffer.from(rng.bytes(length).toString('base64').slice(0, length)),
  zeros: length => Buffer.alloc(length),
  phrases: length => Buffer.alloc(length, rng.bytes(100)),
  skewed: length => Buffer.from(Array.from({ length }, () => Math.floor(256 * rng.fraction() ** 8))),
}

function fillBlock(builder: BlockBuilder, serial: number, next: () => Buffer) {
  const added = []
  builder.begin(1, serial)
  for (;;) {
    const record = next()
    const name = Buffer.from(`key:${added.length}`)
    const facts = { generation: rng.pick([0, 0, 7]), typeCode: rng.between(1, 6), expireAtMs: rng.pick([0, 1.8e12]) }
    const key = Object.assign(new ListedKey(), facts, { bytes: name, nameBytes: name.length })
    if (builder.add(key, record, 0, record.length, BYTES_MAX) === NO_ROOM) break
    added.push({ ...facts, name: String(name), record })
  }
  const { records, list } = builder.end()
  return { added, records: records.whole(), list: list.whole() }
}

function readBlock({ records, list }: { records: Buffer; list: Buffer }, serial: number) {
  const found = []
  for (const keys = new KeyListReader(1, list); keys.next();) {
    const { generation, typeCode, expireAtMs, name } = keys
    const record = decodeRecord(records, serial, keys.place, keys.storedBytes)
    found.push({ generation, typeCode, expireAtMs, name, record: record && Buffer.from(record) })
  }
  return found
}

t.test('keys and records come back, also when the code was made for other contents', async t => {
  const builder = new BlockBuilder()
  const wrong = []
  for (let serial = 1; serial <= 120; serial++) {
    const usual = Object.values(CONTENTS)[Math.floor(serial / 15) % 5]
    const next = () => (rng.chance(0.05) ? CONTENTS.noise : usual)(rng.below(rng.pick([3, 40, 700, 700, 60_000])))
    const block = fillBlock(builder, serial, next)
    const isSame = isDeepStrictEqual(readBlock(block, serial), block.added)
    if (!isSame || (block.added.length > 1 && block.records.length > BYTES_MAX)) wrong.push(serial)
  }
  t.same(wrong, [])
  const block = fillBlock(builder, 7, () => CONTENTS.base64(900))
  t.same(readBlock(block, 7), block.added)
})

for (const [name, shareMax] of Object.entries({ noise: 1.02, base64: 0.8, zeros: 0.16, phrases: 0.3 })) {
  t.test(`records of ${name} take at most ${shareMax} of their size`, async t => {
    const builder = new BlockBuilder()
    const blocks = Array.from({ length: 12 }, (_, serial) => fillBlock(builder, serial, () => CONTENTS[name](500)))
    const { records, added } = blocks.at(-1)!
    t.ok(records.length <= added.length * 500 * shareMax, `${records.length} bytes for ${added.length} records`)
  })
}

t.test('a damaged record is never given out, and no record passes for one of another block', async t => {
  const builder = new BlockBuilder()
  const [block] = Array.from({ length: 4 }, () => fillBlock(builder, 5, () => CONTENTS.base64(2000))).slice(-1)
  t.ok(readBlock(block, 6).every(({ record }) => record === undefined))
  let [lost, wrong] = [0, 0]
  for (let i = 0; i < 500; i++) {
    const records = Buffer.from(
      block.records.subarray(0, rng.chance(0.1) ? rng.below(block.records.length) : undefined),
    )
    records[rng.below(rng.pick([CODE_BYTES, records.length]))] ^= rng.between(1, 255)
    for (const [k, { record }] of readBlock({ ...block, records }, 5).entries()) {
      if (record === undefined) lost++
      else if (!record.equals(block.added[k].record)) wrong++
    }
  }
  t.equal(wrong, 0)
  t.ok(lost >= 450)
})

t.test('every code is complete and within the length limit', async t => {
  const fibonacci = Uint32Array.from({ length: 256 }, (_, i) => (i < 30 ? 1.618 ** i : 0))
  const random = Array.from({ length: 20 }, () => Uint32Array.from({ length: 256 }, () => 1e4 * rng.fraction() ** 30))
  for (const counts of [new Uint32Array(256), new Uint32Array(256).fill(9, 0, 1), fibonacci, ...random]) {
    const lengths = codeLengths(
      counts,
      counts.reduce((sum, count) => sum + count),
    )
    t.ok(Math.max(...lengths) <= CODE_BITS_MAX && lengths.reduce((sum, length) => sum + 2 ** -length, 0) === 1)
  }
})

t.test('every length comes back under codes of short and long words, and no byte beyond it is written', async t => {
  const wrong = []
  let encodedCount = 0
  for (const skew of [2, 8, 40]) {
    const source = Buffer.from(Array.from({ length: 1400 }, () => Math.floor(256 * rng.fraction() ** skew)))
    const counts = new Uint32Array(256)
    for (const byte of source) counts[byte]++
    const lengths = codeLengths(counts, source.length)
    const code = Buffer.from(Array.from({ length: CODE_BYTES }, (_, i) => (lengths[2 * i] << 4) | lengths[2 * i + 1]))
    for (let length = 1; length <= source.length; length++) {
      const end = CODE_BYTES + length + ENCODING_SLACK_BYTES
      const [block, decoded] = [Buffer.alloc(end + 1, 7), Buffer.alloc(length + 1, 7)]
      code.copy(block)
      const bytes = huffmanEncode(source, 0, length, block, CODE_BYTES)
      if (block[end] !== 7) wrong.push({ skew, length, is: 'overrun' })
      if (bytes <= 0) continue
      encodedCount++
      const status = huffmanDecode(block, CODE_BYTES, CODE_BYTES + bytes, code, decoded, length)
      const isSame = status === 0 && source.compare(decoded, 0, length, 0, length) === 0
      rng.bytes(bytes).copy(block, CODE_BYTES + 6)
      huffmanDecode(block, CODE_BYTES, CODE_BYTES + bytes, code, decoded, length)
      if (!isSame || decoded[length] !== 7) wrong.push({ skew, length })
    }
  }
  t.same(wrong, [])
  t.ok(encodedCount > 3500, `${encodedCount} were encoded`)
})
