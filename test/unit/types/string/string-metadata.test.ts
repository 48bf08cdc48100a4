import { readFileSync } from 'node:fs'
import t from 'tap'
import { CorruptionError } from '../../../../src/base/errors.js'
import {
  checkedChunk,
  decodeStringMetadata,
  encodeStringMetadata,
  STRING_METADATA,
} from '../../../../src/types/string/string-metadata.js'

const SHAPE = { length: 1_000_000, chunkBytes: 65_472, treeId: 258 }
const document = readFileSync(new URL('../../../../docs/format/string.md', import.meta.url), 'utf8')

t.test('the head is as its drawing says', async t => {
  const drawn = Array.from(document.matchAll(/^\| (\d+) \| \S+ \| ([A-Z_]+) \|/gm), ([, at, name]) => [
    name,
    Number(at),
  ])
  t.same(Object.fromEntries(drawn), STRING_METADATA)
  const example = /```\n([0-9a-f ]+)\n```/.exec(document)![1].replaceAll(' ', '')
  t.equal(encodeStringMetadata(SHAPE).toString('hex'), example)
  t.same(decodeStringMetadata(Buffer.from(example, 'hex'), 1), SHAPE)
})

t.test('a head that is missing, of another length or version, or of nothing is refused', async t => {
  const changed = (at: number, value: number, bytes = 1) => {
    const row = encodeStringMetadata(SHAPE)
    row.writeUIntBE(value, at, bytes)
    return row
  }
  const bad = [
    undefined,
    encodeStringMetadata(SHAPE).subarray(1),
    Buffer.concat([encodeStringMetadata(SHAPE), Buffer.alloc(1)]),
    changed(STRING_METADATA.VERSION, 2),
    changed(STRING_METADATA.CHUNK_BYTES, 0, 4),
    changed(STRING_METADATA.LENGTH, 0, 6),
  ]
  for (const row of bad) t.throws(() => decodeStringMetadata(row, 7), CorruptionError)
  t.throws(() => decodeStringMetadata(undefined, 7), { message: 'head of string 7 is missing' })
})

t.test('a piece has the length that its number gives it', async t => {
  const last = Math.floor(SHAPE.length / SHAPE.chunkBytes)
  for (const [number, length] of [
    [0, SHAPE.chunkBytes],
    [last, SHAPE.length % SHAPE.chunkBytes],
  ]) {
    const row = Buffer.alloc(length)
    t.equal(checkedChunk(row, SHAPE, number), row)
    t.throws(() => checkedChunk(Buffer.alloc(length - 1), SHAPE, number), CorruptionError)
    t.throws(() => checkedChunk(Buffer.alloc(length + 1), SHAPE, number), CorruptionError)
    t.throws(() => checkedChunk(undefined, SHAPE, number), CorruptionError)
  }
})
