import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { Table } from '../../../src/storage/row.js'
import { MemoryRows } from '../../support/memory-rows.js'
import type { KeyEntry } from '../../../src/keyspace/key-entry.js'
import { LazyFree } from '../../../src/keyspace/lazy-free.js'
import { Generation, GenerationContext } from '../../../src/keyspace/generation.js'
import { StringValue } from '../../../src/types/string/string-value.js'

function slotOf(rows: MemoryRows, number: number, keys: number): { generation: Generation; entries: KeyEntry[] } {
  const generation = new Generation(number, new GenerationContext(rows, new FakeClock(0)))
  const entries: KeyEntry[] = []
  for (let i = 0; i < keys; i++) {
    const entry = generation.create(`key ${i}`, StringValue.create(rows, `value ${i}`))
    entries.push(entry)
  }
  return { generation, entries }
}

t.test('flushed slots are worked off in slices, one after the other; rows and objects go', async t => {
  const rows = new MemoryRows()
  const emptied: number[] = []
  const lazyFree = new LazyFree(generation => emptied.push(generation.number))
  const [first, second] = [slotOf(rows, 7, 5), slotOf(rows, 8, 3)]
  rows.flush()
  lazyFree.add(first.generation)
  lazyFree.add(second.generation)
  t.equal(lazyFree.pending, 8)
  t.equal(lazyFree.some(4), true)
  t.equal(lazyFree.pending, 4)
  t.same(emptied, [])
  t.equal(lazyFree.some(2), true)
  t.same(emptied, [7], 'told when its last row was removed')
  t.equal(lazyFree.some(100), false)
  t.same(emptied, [7, 8])
  t.equal(lazyFree.pending, 0)
  t.ok([...first.entries, ...second.entries].every(entry => entry.removed))
  rows.flush()
  t.same([rows.rowCount(Table.Directory), rows.rowCount(Table.Metadata)], [0, 0])
})

t.test('a slot without keys costs nothing and is told too', async t => {
  const rows = new MemoryRows()
  const emptied: number[] = []
  const lazyFree = new LazyFree(generation => emptied.push(generation.number))
  t.equal(lazyFree.some(10), false)
  lazyFree.add(slotOf(rows, 3, 0).generation)
  t.equal(lazyFree.some(1), false)
  t.same(emptied, [3])
})
