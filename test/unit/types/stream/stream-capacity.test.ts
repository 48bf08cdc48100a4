import t from 'tap'
import { idOf } from '../../../../src/base/stream-id.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { Stream } from '../../../../src/types/stream/stream.js'
import { append, entryWire } from './stream-fixture.js'
import { deliver } from '../../../support/deliver.js'

t.test('the payload is told apart from deliveries, which are summed over the groups', async t => {
  const rows = new MemoryRows()
  const stream = Stream.create(rows)
  for (let ms = 1; ms <= 5; ms++) append(stream, idOf(ms))
  const groups = [2, 4].map(count => {
    const group = stream.createGroup(`takes ${count}`, idOf(0), undefined)
    deliver(group, group.ensureConsumer('a', 1).consumer, count, 2, false)
    return group
  })
  groups[0].ensureConsumer('b', 1)
  const payloadBytes = 5 * entryWire(idOf(1)).length
  t.same(stream.capacity(), {
    payloadEntries: 5,
    payloadBytes,
    payloadBytesCached: payloadBytes,
    groups: 2,
    consumers: 3,
    pending: 6,
    deliveryBytes: groups[0].memoryUsage() + groups[1].memoryUsage(),
  })
  rows.flushAndEvict()
  t.match(stream.capacity(), { payloadBytes, payloadBytesCached: 0 })
})
