import t from 'tap'
import { ID_MIN, idOf } from '../../../src/base/stream-id.js'
import { Stream } from '../../../src/types/stream/stream.js'
import type { StreamValue } from '../../../src/types/stream/stream-value.js'
import { MemoryRows } from '../../support/memory-rows.js'
import { dumped, restored } from './rdb-fixture.js'

// The larger number is beyond what the reader collects in memory.
for (const count of [100, 50_100]) {
  t.test(`${count} pending entries keep their owners, times and order of release`, async t => {
    const stream = Stream.create(new MemoryRows())
    const group = stream.createGroup('g', ID_MIN, 0)
    const owners = ['a', 'b', 'c'].map(name => group.ensureConsumer(name, 5).consumer)
    for (let i = 1; i <= count; i++) group.setPending(idOf(i), owners[i % 3], 1000 + i, 1 + (i % 7))
    for (const i of [90, 7, 41]) group.release(idOf(i), 2)
    const payload = dumped(stream)
    const copy = restored(new MemoryRows(), payload) as StreamValue
    const loaded = copy.group('g')!
    t.match(loaded, { pendingCount: count, releasedCount: 3, consumerCount: 3 })
    t.match(loaded.pending(idOf(50)), { ownerName: 'c', deliveredMs: 1050, deliveries: 2 })
    t.same(
      Array.from(loaded.oldestPending(0), ({ id }) => id),
      [idOf(90), idOf(7), idOf(41)],
    )
    t.ok(dumped(copy).equals(payload))
  })
}
