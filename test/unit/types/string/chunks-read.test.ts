import t from 'tap'
import { CorruptionError } from '../../../../src/base/errors.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { ChunkedString } from '../../../../src/types/string/chunked-string.js'
import type { ChunksRead } from '../../../../src/types/string/chunks-read.js'
import { seeded } from '../../../support/seeded.js'

const CHUNK_BYTES = 64

async function readOf(read: ChunksRead): Promise<Buffer> {
  const parts: Buffer[] = []
  let more = true
  while (more) {
    await read.fetch()
    more = read.next(bytes => parts.push(Buffer.from(bytes)))
  }
  read.close()
  return Buffer.concat(parts)
}

t.test('a read gives the string as it was when it began, whatever becomes of it meanwhile', async t => {
  const random = seeded()
  t.comment(`SEED=${random.seed}`)
  for (let round = 0; round < 200; round++) {
    const rows = new MemoryRows()
    const model = random.bytes(random.between(100, 3000))
    const value = ChunkedString.of(rows, model, CHUNK_BYTES)
    rows.flushAndEvict()
    // Some pieces are in memory, some of these changed; all the others are not.
    for (let i = 0; i < 3; i++) {
      const at = random.below(model.length)
      if (random.chance(0.5)) value.byteAt(at)
      else {
        value.overwrite(at, Buffer.of(i))
        model[at] = i
      }
    }
    const from = random.below(model.length)
    const to = random.between(from + 1, model.length)
    const read = value.longRead(from, to)
    for (let steps = random.below(4); steps > 0; steps--) {
      for (let i = random.pick([0, 1, 5]); i > 0; i--) value.overwrite(random.below(model.length), random.bytes(100))
      if (random.chance(0.5)) rows.flushAndEvict()
      if (random.chance(0.7)) read.renew(random.pick([0, 300, Infinity]))
    }
    if (random.chance(0.3)) value.drop()
    if (random.chance(0.5)) rows.flushAndEvict()
    if (random.chance(0.5)) read.renew(random.pick([0, Infinity]))
    t.ok((await readOf(read)).equals(model.subarray(from, to)), `bytes ${from} to ${to} of ${model.length}`)
    t.equal(read.cost.ownBytes, 0)
  }
})

t.test('a read keeps only the chunks that neither the string nor the store has', async t => {
  const rows = new MemoryRows()
  const value = ChunkedString.of(rows, Buffer.alloc(1000), CHUNK_BYTES)
  t.ok(value.isResident(0, 1000))
  rows.flushAndEvict()
  value.byteAt(130)
  t.same([value.isResident(128, 192), value.isResident(128, 193)], [true, false])
  value.overwrite(192, Buffer.from('a'))
  const read = value.longRead(128, 193)
  t.same([read.cost.ownBytes, read.cost.pinnedBytes], [0, CHUNK_BYTES], 'the string has the same chunk')
  rows.flushAndEvict()
  t.equal(read.cost.ownBytes, CHUNK_BYTES)
  read.renew(0)
  t.equal(read.cost.ownBytes, 0, 'a later view has the chunk')
  t.ok(value.unload())
  t.equal((await readOf(read)).toString(), 'a'.padStart(65, '\0'))
})

t.test('after the string is dropped, a read keeps only the chunks that were not stored', async t => {
  const rows = new MemoryRows()
  const value = ChunkedString.of(rows, Buffer.alloc(1000, 'a'), CHUNK_BYTES)
  rows.flushAndEvict()
  value.bytes()
  value.overwrite(0, Buffer.from('b'))
  const read = value.longRead(0, 1000)
  value.drop()
  read.renew(0)
  t.equal(read.cost.ownBytes, CHUNK_BYTES)
  t.equal((await readOf(read)).toString(), 'b'.padEnd(1000, 'a'))
})

t.test('a piece that is missing ends the read', async t => {
  const rows = new MemoryRows()
  const value = ChunkedString.of(rows, Buffer.alloc(100), CHUNK_BYTES)
  rows.flushAndEvict()
  const view = rows.view(0)
  rows.view = () => ({ ...view, read: () => undefined })
  const read = value.longRead(0, 100)
  t.throws(() => read.next(() => undefined), CorruptionError)
})
