import assert from 'node:assert/strict'
import t from 'tap'
import { StreamIdList } from '../../../../src/base/stream-id-list.js'
import { formatId, ID_MAX, ID_MIN, idOf } from '../../../../src/base/stream-id.js'
import { WRITE_BUFFERS_MAX, WriteBuffers } from '../../../../src/storage/checkpoint/write-buffers.js'
import { Table } from '../../../../src/storage/row.js'
import type { Row } from '../../../../src/storage/row.js'
import type { ConsumerGroup } from '../../../../src/types/stream/groups/group.js'
import { Stream } from '../../../../src/types/stream/stream.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { SEED, Seeded } from '../../../support/seeded.js'
import { append, reopened, textOf } from '../stream-fixture.js'

class BufferingRows extends MemoryRows {
  readonly writeBuffers = new WriteBuffers()
  pageTouches = 0

  override touch(row: Row): void {
    if (row.table === Table.Pages) this.pageTouches++
    super.touch(row)
  }

  override flush(): void {
    this.writeBuffers.closeAll()
    super.flush()
  }
}

function filled(rows: MemoryRows, entries: number): Stream {
  const stream = Stream.create(rows)
  for (let ms = 1; ms <= entries; ms++) append(stream, idOf(ms))
  return stream
}

function deliver(group: ConsumerGroup, name: string, count: number, nowMs: number): string {
  return textOf(group.deliver(group.ensureConsumer(name, nowMs).consumer, count, nowMs, false))
}

function ack(group: ConsumerGroup, times: readonly number[]): number {
  const ids = new StreamIdList()
  for (const ms of times) ids.push(idOf(ms))
  return group.ackAll(ids)
}

function pending(group: ConsumerGroup, name = ''): string[] {
  const rows = group.pendingRange(ID_MIN, ID_MAX, group.consumer(name))
  return Array.from(rows, row => `${formatId(row.id)} ${row.owner?.name} ${row.deliveredMs} ${row.deliveries}`)
}

t.test('entries that are acknowledged promptly change no page', async t => {
  const rows = new BufferingRows()
  const group = filled(rows, 5).createGroup('g', ID_MIN, 0)
  rows.pageTouches = 0
  deliver(group, 'a', 2, 7)
  deliver(group, 'b', 3, 8)
  t.equal(ack(group, [4, 1, 4, 9]), 2)
  t.same([group.pendingCount, group.consumer('a')!.pendingCount, group.consumer('b')!.pendingCount], [3, 1, 2])
  t.equal(ack(group, [2, 3, 5]), 3)
  rows.flush()
  t.equal(rows.pageTouches, 0)
})

t.test('a command that reads buffered entries can still be retried', async t => {
  const rows = new BufferingRows()
  const group = filled(rows, 1).createGroup('g', ID_MIN, 0)
  deliver(group, 'a', 1, 7)
  rows.misses.arm(undefined)
  t.same(pending(group), ['1-0 a 7 1'])
  t.ok(rows.misses.armed)
})

t.test('the number of buffers is bounded, and a checkpoint stores all of them', async t => {
  const rows = new BufferingRows()
  const stream = filled(rows, 1)
  const count = WRITE_BUFFERS_MAX + 10
  for (let i = 0; i < count; i++) deliver(stream.createGroup(`g${i}`, ID_MIN, 0), 'a', 1, 7)
  t.equal(stream.groups().filter(group => group.hasPendingPages).length, 10)
  const stored = reopened(rows, stream).groups()
  t.same(
    stored.flatMap(group => pending(group, 'a')),
    Array(count).fill('1-0 a 7 1'),
  )
})

/** Everything that a random history shows, and in how many of its steps entries were buffered. */
function history(rows: MemoryRows, seed: number): { seen: unknown[]; buffered: number } {
  const random = new Seeded(seed)
  const seen: unknown[] = []
  let buffered = 0
  let stream = filled(rows, 200)
  for (let nowMs = 1; nowMs <= 100; nowMs++) {
    const group = stream.group('g') ?? stream.createGroup('g', ID_MIN, 0)
    const name = random.pick(['a', 'b', 'c'])
    const last = group.lastDeliveredId.msLo
    const recent = (): number => Math.max(last - random.between(0, 5), 1)
    const all = Array.from({ length: last }, (_, i) => i + 1)
    const common = [
      () => deliver(group, name, random.pick([1, 1, 2, 5, 30]), nowMs),
      () => ack(group, random.chance(0.5) ? all : [recent(), recent()]),
    ]
    const rare = [
      () => pending(group, name),
      () => group.consumer(name)?.owned().count,
      () => group.deleteConsumer(name),
      () => group.setId(idOf(recent()), undefined),
      () => group.release(idOf(recent()), 2),
      () => group.dropPending(idOf(recent()), ID_MAX),
      () => pending(stream.copy().group('g')!, name),
      () => stream.destroyGroup('g'),
      () => rows.flush(),
      () => void (stream = reopened(rows, stream)),
    ]
    if (group.pendingCount > 0 && !group.hasPendingPages) buffered++
    seen.push(group.pendingCount, group.consumer(name)?.pendingCount)
    seen.push(random.pick<() => unknown>(random.chance(0.8) ? common : rare)())
  }
  for (const group of reopened(rows, stream).groups()) seen.push(pending(group))
  return { seen, buffered }
}

t.test('a group behaves the same with and without a buffer', async t => {
  let buffered = 0
  for (let seed = SEED; seed < SEED + 60; seed++) {
    const result = history(new BufferingRows(), seed)
    assert.deepEqual(result.seen, history(new MemoryRows(), seed).seen, `seed ${seed}`)
    buffered += result.buffered
  }
  t.ok(buffered > 500, `${buffered} steps met buffered entries`)
})
