// Windows of more IDs than a producer's own row takes.

import t from 'tap'
import { CorruptionError } from '../../../../src/base/errors.js'
import { idOf } from '../../../../src/base/stream-id.js'
import { Table } from '../../../../src/storage/row.js'
import { digestOfId } from '../../../../src/types/stream/idempotence.js'
import { KnownIds, IDEMPOTENT_ENTRY } from '../../../../src/types/stream/known-ids.js'
import { PART, partKey } from '../../../../src/types/stream/part-key.js'
import { Producer } from '../../../../src/types/stream/producer.js'
import { joinSections } from '../../../../src/types/stream/row-sections.js'
import { Stream } from '../../../../src/types/stream/stream.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { seeded, sized } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { reopened } from './stream-fixture.js'

const LIMITS = { durationS: 100, sizeMax: 10_000 }
const digestOf = (n: number): string => digestOfId(Buffer.from(String(n)))
const rowCount = (rows: MemoryRows): number => [...rows.scan(Table.Parts, Buffer.alloc(0))].length

function filled(rows: MemoryRows, count: number): Stream {
  const stream = Stream.create(rows)
  for (let n = 1; n <= count; n++) stream.idempotence.add('p', digestOf(n), idOf(n), 1000, LIMITS)
  return reopened(rows, stream)
}

t.test('a large window knows what a plain list does, over reopening, eviction and copying', SLOW, async t => {
  const [random, rows] = [seeded(), new MemoryRows()]
  t.comment(`SEED=${random.seed}`)
  const limits = { durationS: 2, sizeMax: random.between(200, 900) }
  let stream = Stream.create(rows)
  let known: { n: number; id: number; ms: number }[] = []
  let [nowMs, wrong] = [5000, 0]
  for (let id = 1; id <= sized(12_000, 200_000); id++) {
    // Bursts fill the window, and in between it expires.
    nowMs += id % 4000 < 3000 ? random.below(2) : random.below(20)
    known = known.filter(({ ms }) => ms > nowMs - limits.durationS * 1000)
    const n = random.below(3000)
    const was = known.find(one => one.n === n)
    if (stream.idempotence.find('p', digestOf(n), nowMs)?.msLo !== was?.id) wrong++
    if (was === undefined) {
      stream.idempotence.add('p', digestOf(n), idOf(id), nowMs, limits)
      known = [...known, { n, id, ms: nowMs }].slice(-limits.sizeMax)
    }
    if (id % 500 !== 0) continue
    if (random.chance(0.7)) stream = reopened(rows, stream)
    if (random.chance(0.3)) stream = stream.copy()
    t.equal(stream.idempotence.figures(nowMs, limits).ids, known.length)
    const ids = stream.idempotence.producers()[0].contents()
    t.equal(
      ids
        .slice(-known.length)
        .map(one => one.id.msLo)
        .join(),
      known.map(one => one.id).join(),
    )
    rows.cache.shed(Infinity)
  }
  t.equal(wrong, 0)
})

t.test('an add to a cold window reads and writes a few small rows, whatever its size', SLOW, async t => {
  for (const count of [500, 12_000]) {
    const rows = new MemoryRows()
    let stream = filled(rows, count)
    const [read, markDirty] = [rows.read.bind(rows), rows.markDirty.bind(rows)]
    let [bytes, most] = [0, 0]
    rows.read = (table, key) => ((bytes += read(table, key)?.length ?? 0), read(table, key))
    rows.markDirty = row => ((bytes += row.dirtyEpoch === 0 ? row.rowBytes() : 0), markDirty(row))
    for (let n = count + 1; n <= count + 50; n++) {
      bytes = 0
      stream.idempotence.find('p', digestOf(n), 1000)
      stream.idempotence.add('p', digestOf(n), idOf(n), 1000, LIMITS)
      most = Math.max(most, bytes)
      stream = reopened(rows, stream)
    }
    t.ok(most > 1000 && most < 24_000, `${most} bytes with ${count} IDs`)
  }
})

t.test('the buckets go with their producer, and give their memory back', async t => {
  for (const isLoaded of [false, true]) {
    for (const end of ['expiry', 'other limits']) {
      const rows = new MemoryRows()
      const stream = filled(rows, 300)
      t.ok(rowCount(rows) > 4)
      if (isLoaded) stream.idempotence.add('p', digestOf(0), idOf(301), 1000, LIMITS)
      if (end === 'expiry') stream.idempotence.expire(101_000)
      else stream.idempotence.configure({ sizeMax: 5 }, LIMITS)
      t.equal(rows.cache.bytesUsed, 0)
      t.same([reopened(rows, stream).idempotence.producerCount, rowCount(rows)], [0, 0], end)
    }
  }
})

t.test('a missing or cut bucket is corrupt', async t => {
  const rows = new MemoryRows()
  const { idempotence } = filled(rows, 300)
  idempotence.hasProducer('p')
  const read = rows.read.bind(rows)
  for (const damage of [() => undefined, (row: Buffer) => row.subarray(0, -1), (row: Buffer) => row.subarray(0, 0)]) {
    rows.read = (table, key) => damage(read(table, key)!)
    t.throws(() => idempotence.find('p', digestOf(1), 1000), CorruptionError)
  }
})

t.test('the long row of an earlier release moves to buckets at the next add', async t => {
  const rows = new MemoryRows()
  const { object } = Stream.create(rows)
  const ids = new KnownIds(IDEMPOTENT_ENTRY.BYTES)
  for (let n = 1; n <= 1000; n++) ids.push({ digest: digestOf(n), id: idOf(n), addedMs: n })
  const row = joinSections(Buffer.of(1), [Buffer.from('p'), ids.stored])
  const producer = Producer.decode(rows, object, partKey(object, PART.producer, 1), row)
  const before = producer.contents()
  producer.add(digestOf(0), idOf(1001), 1001, 0, 1000)
  t.ok(producer.bucketCount > 0 && producer.encodeRow().length < 100)
  t.same(producer.contents().slice(0, -1), before.slice(1))
  t.ok(before.slice(1).every(({ digest }) => producer.find(digest, 0) !== undefined))
})
