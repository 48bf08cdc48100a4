import t from 'tap'
import { ID_MIN, idOf } from '../../../../../src/base/stream-id.js'
import { Stream } from '../../../../../src/types/stream/stream.js'
import { MemoryRows } from '../../../../support/memory-rows.js'
import { append, entryWire, textOf } from '../stream-fixture.js'
import { deliver } from '../../../../support/deliver.js'

const fieldsOf = (n, bytes) => ['f', String(n).padEnd(bytes, '.')]

function backlog(rows, entries, bytes) {
  const stream = Stream.create(rows)
  for (let n = 1; n <= entries; n++) append(stream, idOf(n), fieldsOf(n, bytes))
  stream.createGroup('g', ID_MIN, 0)
  return stream
}

/** One command's delivery, as text. */
function read(rows, group, count) {
  rows.buffers.open(false)
  const text = textOf(deliver(group, group.ensureConsumer('c', 0).consumer, count, 0, false))
  rows.buffers.close()
  return text
}

t.test('a group reads a backlog whole and in order, whatever the sizes', async t => {
  for (const bytes of [20, 300, 4000, 15_000, 40_000]) {
    for (const count of [1, 7, 100]) {
      const [rows, entries] = [new MemoryRows(), bytes < 1000 ? 2000 : 150]
      const group = backlog(rows, entries, bytes).group('g')
      let [got, expected] = ['', '']
      for (let n = 1; n <= entries; n++) expected += entryWire(idOf(n), fieldsOf(n, bytes))
      while (group.hasNew()) got += read(rows, group, count)
      t.ok(got === expected && group.pendingCount === entries, `${bytes} bytes, COUNT ${count}`)
    }
  }
})
