import t from 'tap'
import { RowChanges } from '../../../src/storage/row-changes.js'
import type { Row } from '../../../src/storage/row.js'

const row = (partOf: number, partNumber: number) => ({ partOf, partNumber }) as Row

t.test('a watch sees the later changes of its own rows', async t => {
  const changes = new RowChanges()
  const early = changes.watch(7)
  changes.willChange(row(7, 1))
  const late = changes.watch(7)
  changes.willChange(row(7, 2))
  changes.willChange(row(8, 3))
  changes.dropped([8])
  t.same([early.numbers(), late.numbers()], [[1, 2], [2]])
  changes.dropped([7])
  t.ok(late.isAll && late.has(99))
  early.close()
  late.close()
  t.notOk(changes.isWatched)
})

t.test('a watch that falls far behind counts every row as changed, and others do not', async t => {
  const changes = new RowChanges()
  const early = changes.watch(7)
  for (let i = 0; i < 60_000; i++) changes.willChange(row(7, i))
  t.same([early.areMany, early.isAll], [true, false])
  const late = changes.watch(7)
  for (let i = 60_000; i < 70_000; i++) changes.willChange(row(7, i))
  t.same([early.has(-1), late.has(59_999), late.has(60_000)], [true, false, true])
})
