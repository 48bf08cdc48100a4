import t from 'tap'
import { growthPercent } from '../../../src/runtime/heap-growth.js'

const MIB = 1 << 20

t.test('the heap grows by no more than its room, nor by more than V8 itself would let it', async t => {
  t.equal(growthPercent(25 * MIB, 140 * MIB), 300)
  t.equal(growthPercent(100 * MIB, 140 * MIB), 100)
  t.equal(growthPercent(25 * MIB, 24 * MIB), 50)
})

t.test('a heap that is large beside its room is left to V8', async t => {
  t.equal(growthPercent(300 * MIB, 140 * MIB), 0)
})
