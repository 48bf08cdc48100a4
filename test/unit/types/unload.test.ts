import t from 'tap'
import { InvariantError } from '../../../src/base/assert.js'
import { ID_MAX, ID_MIN, idOf } from '../../../src/base/stream-id.js'
import { PageMiss } from '../../../src/storage/cache/page-misses.js'
import { DirtyRows } from '../../../src/storage/checkpoint/dirty-rows.js'
import { Table } from '../../../src/storage/row.js'
import { HashValue } from '../../../src/types/hash/hash-value.js'
import type { KeyValue } from '../../../src/types/key-value.js'
import { ListValue } from '../../../src/types/list/list-value.js'
import { SetValue } from '../../../src/types/set/set-value.js'
import { dropReferences } from '../../../src/types/stream/groups/references.js'
import { digestOfId } from '../../../src/types/stream/idempotence.js'
import { Stream } from '../../../src/types/stream/stream.js'
import { ChunkedString } from '../../../src/types/string/chunked-string.js'
import { StringValue } from '../../../src/types/string/string-value.js'
import { specOf } from '../../../src/types/types.js'
import { ZsetValue } from '../../../src/types/zset/zset-value.js'
import { MemoryRows } from '../../support/memory-rows.js'
import { seeded } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { append } from './stream/stream-fixture.js'
import { deliver as deliverNext } from '../../support/deliver.js'

const LIMITS = { entriesMax: 128, valueBytesMax: 64, memberBytesMax: 64 }
const WINDOW = { durationS: 1, sizeMax: 3 }
const text = (i: number): string => String(i).padEnd(200, 'x')
const used = ({ cache }: MemoryRows): number => cache.heldBytes + cache.bytesUsed
const books = ({ cache }: MemoryRows): number[] => [
  cache.heldBytes,
  cache.bytesUsed,
  cache.count,
  cache.partHolders.size,
]
const NOTHING = [0, 0, 0, 0]

function filled<V>(value: V, count: number, add: (value: V, i: number) => unknown): V {
  for (let i = 1; i <= count; i++) add(value, i)
  return value
}

function visible(value: KeyValue): string {
  let all = value.encoding
  value.digest!(bytes => (all += ` ${Buffer.from(bytes).toString('latin1')}`))
  return all
}

function reloaded<V extends KeyValue>(rows: MemoryRows, value: V): V {
  rows.flush()
  if (!value.unload()) throw new Error('a clean value refused to unload')
  return specOf(value).load(rows, value.object.id, value.reloadHint) as V
}

function deliver(stream: Stream, name: string, consumer: string, nowMs = 5): void {
  const group = stream.group(name) ?? stream.createGroup(name, ID_MIN, 0)
  deliverNext(group, group.ensureConsumer(consumer, nowMs).consumer, 1, nowMs, false)
}

function produce(stream: Stream, name: string, nowMs: number): void {
  stream.idempotence.add(name, digestOfId(Buffer.from(`${nowMs}`)), idOf(nowMs), nowMs, WINDOW)
}

const streamOf = (rows: MemoryRows, n: number): Stream =>
  filled(Stream.create(rows), n, (s, i) => append(s, idOf(i), ['f', text(i)]))
const hashOf = (rows: MemoryRows, n: number): HashValue =>
  filled(HashValue.create(rows), n, (h, i) => h.set(`${i}`, text(i), LIMITS))

const PARTS: Record<string, (stream: Stream, i: number) => void> = {
  groups: (s, i) => deliver(s, `g${i}`, 'c'),
  consumers: (s, i) => deliver(s, 'g', `c${i}`),
  producers: (s, i) => produce(s, `p${i}`, 5),
}

const VALUES: Record<string, (rows: MemoryRows, n: number) => KeyValue> = {
  string: (rows, n) => filled(StringValue.create(rows, '1'), n, s => s.append(Buffer.from('2'))),
  'chunked string': (rows, n) => ChunkedString.of(rows, Buffer.alloc(n * 100, 1), 4096),
  hash: hashOf,
  'hash with expiries': (rows, n) => filled(hashOf(rows, n), n, (h, i) => h.setExpiry(`${i}`, i)),
  set: (rows, n) => filled(SetValue.create(rows), n, (s, i) => s.add(`${i}`, 512)),
  list: (rows, n) => filled(ListValue.create(rows), n, (l, i) => l.pushLast(Buffer.from(text(i)))),
  zset: (rows, n) => filled(ZsetValue.create(rows), n, (z, i) => z.set(text(i), i, undefined, LIMITS)),
  stream: streamOf,
}
for (const [kind, add] of Object.entries(PARTS)) VALUES[kind] = (rows, n) => filled(streamOf(rows, n), n, add)

for (const [name, make] of Object.entries(VALUES)) {
  t.test(`${name}: unloads when clean and unpinned, leaves nothing behind, and comes back the same`, SLOW, async t => {
    for (const size of [1, 1100]) {
      const rows = new MemoryRows()
      const value = make(rows, size)
      const before = visible(value)
      t.notOk(value.unload(), 'dirty')
      rows.flush()
      value.object.pin(false)
      t.notOk(value.unload(), 'pinned')
      value.object.unpin(false)
      t.ok(value.unload())
      t.same(books(rows), NOTHING)
      t.throws(() => visible(value), InvariantError)
      const again = specOf(value).load(rows, value.object.id, value.reloadHint)
      t.ok(visible(again) === before)
      reloaded(rows, again).drop()
      t.same(books(rows), NOTHING)
    }
  })
}

t.test('a stream that was never read unloads', SLOW, async t => {
  const rows = new MemoryRows()
  const stream = filled(Stream.create(rows), 40, (s, i) => {
    append(s, idOf(i), ['f', 'x'.repeat(9000)])
    rows.flushAndEvict()
  })
  t.equal(reloaded(rows, stream).unload(), true)
  t.same(books(rows), NOTHING)
})

t.test('a dirty consumer keeps its stream until a checkpoint with its last change has committed', SLOW, async t => {
  const rows = new MemoryRows()
  const stream = filled(streamOf(rows, 1), 2, PARTS.groups)
  rows.flush()
  const dirty = new DirtyRows()
  const [kept, dropped] = stream.groups().map(group => group.consumer('c')!)
  dirty.markDirty(kept)
  dirty.markDirty(dropped)
  dropped.owner.droppedEpoch = dirty.epoch
  dirty.giveBack(dirty.takeSnapshot())
  t.notOk(stream.object.unloadable, 'after a failure')
  const running = dirty.takeSnapshot()
  t.notOk(stream.object.unloadable, 'while it runs')
  dirty.markDirty(kept)
  running.cleanSome(Infinity)
  t.notOk(stream.object.unloadable, 'changed meanwhile')
  dirty.takeSnapshot().cleanSome(Infinity)
  t.ok(stream.object.unloadable)
})

t.test(
  'a stream created with its group opens without a scan, and keeps a position beyond its entries',
  SLOW,
  async t => {
    const rows = new MemoryRows()
    const stream = streamOf(rows, 2)
    stream.createGroup('g', idOf(1), 2)
    deliver(stream, 'g', 'c')
    const created = stream.group('g')!
    t.equal(created.position, 2, 'a delivery corrects a position that a client set too high')
    created.restoreCounters({ ...created.counters, position: 3 })
    rows.scan = () => {
      throw new Error('scanned')
    }
    const group = reloaded(rows, stream).group('g')!
    t.same([group.position, group.consumer('c')?.pendingCount], [3, 1])
  },
)

t.test('a long read outlives its value, and a pending load does nothing', SLOW, async t => {
  const rows = new MemoryRows()
  const hash = hashOf(rows, 300)
  const read = hash.longRead()!
  filled(reloaded(rows, hash), 300, (h, i) => h.set(`${i}`, 'new', LIMITS)).drop()
  let old = 0
  while (read.next((field, value) => (old += Number(value.toString() === text(Number(field))))));
  t.equal(old, 300)

  const stream = reloaded(rows, streamOf(rows, 300))
  rows.attempt.arm(undefined)
  const miss = missOf(() => stream.range(ID_MIN, ID_MAX, 300).first())
  rows.misses.disarm()
  t.ok(stream.unload())
  for (const row of miss!.rows) row.load!()
  t.same(books(rows), NOTHING)
})

function missOf(work: () => unknown): PageMiss | undefined {
  try {
    return void work()
  } catch (error) {
    if (error instanceof PageMiss) return error
    throw error
  }
}

for (const [kind, add] of Object.entries(PARTS)) {
  t.test(`a dirty stream sheds its clean ${kind}`, SLOW, async t => {
    const COUNT = 1200
    const rows = new MemoryRows()
    const stream = filled(streamOf(rows, 3), COUNT, add)
    rows.flush()
    add(stream, 7)
    stream.markDirty()
    const before = visible(stream)
    stream.object.pin()
    t.equal(rows.cache.unloadParts(Infinity), 0, 'unless pinned')
    stream.object.unpin()
    stream.object.pin(false)
    rows.cache.unloadParts(Infinity)
    stream.memoryUsage()
    t.ok(used(rows) < (kind === 'groups' ? 150 : 70) * COUNT, `${used(rows)} bytes`)
    t.ok(visible(stream) === before)
    rows.cache.unloadParts(Infinity)
    while (stream.dropSome(100)) rows.flush()
    rows.flush()
    t.same(books(rows), NOTHING)
    for (const table of [Table.Pages, Table.Parts, Table.Metadata]) t.equal(rows.rowCount(table), 0)
  })
}

t.test('deferred DELREF ranges do not pile up in a stream that is unloaded between commands', SLOW, async t => {
  const rows = new MemoryRows()
  let stream = filled(streamOf(rows, 100), 70, PARTS.groups)
  for (let i = 1; i <= 100; i++) {
    stream.delete(idOf(i))
    dropReferences(stream, [idOf(i)])
    stream = reloaded(rows, stream)
  }
  t.ok(stream.dropped.size <= 32)
})

t.test('random work gives the same stream with and without unloading', SLOW, async t => {
  const random = seeded()
  const rows = new MemoryRows()
  const make = (rows: MemoryRows): Stream => filled(streamOf(rows, 300), 90, PARTS.groups)
  const plain = make(new MemoryRows())
  let stream = make(rows)
  for (let step = 1; step <= 3000; step++) {
    const group = `g${random.between(1, random.pick([2, 90]))}`
    const name = `n${random.between(1, 60)}`
    const id = idOf(random.between(1, random.pick([10, 300])))
    const nowMs = step * 4 + random.between(0, 50)
    const work = random.pick<(s: Stream) => unknown>([
      s => deliver(s, group, name, nowMs),
      s => deliver(s, group, name, nowMs),
      s => produce(s, name, nowMs),
      s => s.group(group)?.ack(id),
      s => s.group(group)?.deleteConsumer(name),
      s => step % 4 === 0 && s.delete(id) && dropReferences(s, [id]),
      s => step % 30 === 0 && s.destroyGroup(group),
    ])
    if (work(stream) !== work(plain)) t.fail(`step ${step}`)
    if (step % 30 === 0 || random.chance(0.3)) rows.flush()
    rows.cache.unloadParts(random.pick([1, Infinity]))
    if (random.chance(0.005)) stream = reloaded(rows, stream)
    if (step % 500 === 0) t.ok(visible(stream) === visible(plain))
  }
  stream.drop()
  t.same(books(rows), NOTHING)
})
