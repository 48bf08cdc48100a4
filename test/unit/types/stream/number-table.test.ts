// The frame-of-reference tables of a packed stream, against arrays.

import assert from 'node:assert/strict'
import t from 'tap'
import { PackedRecord } from '../../../../src/storage/packed/packed-record.js'
import { NumberTable, tableEnd } from '../../../../src/types/stream/packed/number-table.js'
import { SEED, Seeded } from '../../../support/seeded.js'

const emptyTable = () => PackedRecord.copyOf(Buffer.from('<\0\0>'))
const open = (record: PackedRecord) => new NumberTable(record, 1, 3, (one, ...change) => one.splice(...change))

t.test('a table keeps any numbers through appends, changes and removals', async t => {
  const rng = new Seeded(SEED)
  for (let round = 0; round < 40; round++) {
    const [record, model] = [emptyTable(), [] as number[][]]
    const base = rng.pick([0, 255, 2 ** 32 - 9, 2 ** 47])
    const value = () => (rng.chance(0.02) ? rng.pick([0, 2 ** 48 - 1]) : base + rng.below(rng.pick([1, 256, 70_000])))
    for (let step = 0; step < 80; step++) {
      const [row, column] = [rng.below(model.length || 1), rng.below(3)]
      if (model.length === 0 || rng.chance(0.6)) open(record).append(model[model.push([value(), 7, value()]) - 1])
      else if (rng.chance(0.5)) open(record).set(row, column, (model[row][column] = value()))
      else open(record).remove(row, row + model.splice(row, rng.below(5)).length)
      const table = open(record)
      assert.deepEqual(
        Array.from({ length: table.rows }, (_, i) => [0, 1, 2].map(k => table.get(i, k))),
        model,
      )
    }
    t.equal(`${record.slice(0, 1)}${record.slice(tableEnd(record, 1, 3))}`, '<>')
  }
})

t.test('the rows of a queue stay as narrow as its present range allows', async t => {
  const record = emptyTable()
  for (let i = 0; i < 5000; i++) {
    open(record).append([2 ** 40 + 100 * i, 7, i])
    if (i >= 100) open(record).remove(0, 1)
  }
  t.equal(record.length, '<>'.length + 2 + 3 * 7 + 100 * (2 + 0 + 1))
})
