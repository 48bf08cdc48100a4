import t from 'tap'
import { BufferPressure } from '../../src/runtime/buffer-pressure.js'

const MIB = 1 << 20

/** How often an account like V8's is beyond its limit while buffers come and go by so many MiB a turn. */
function reportsOf(turns: readonly number[], heapBytes = 0, keptMib = 0): number {
  let [bytes, lowBytes, reports] = [0, 0, 0]
  const adjust = (delta: number): number => {
    bytes += delta
    lowBytes = Math.min(lowBytes, bytes)
    if (delta > 0 && bytes > lowBytes + 64 * MIB) reports++
    return bytes
  }
  const pressure = new BufferPressure(adjust)
  for (const [turn, mib] of [0, ...turns].entries()) {
    adjust(mib * MIB)
    pressure.look(heapBytes, turn * keptMib * MIB)
  }
  return reports
}

t.test('V8 is told once for each 48 MiB of growth, and not of buffers that go as they come', async t => {
  t.equal(reportsOf(Array<number>(200).fill(1)), 4)
  t.equal(reportsOf(Array<number>(200).fill(1), 150 * MIB), 1, 'less often beside a large heap')
  t.equal(reportsOf([40, -40, 40, -40, 40]), 0)
  t.equal(reportsOf([-100, 25, 25]), 1, 'growth counts from the lowest')
})

t.test('nor of buffers that their owner uses again', async t => {
  t.equal(reportsOf(Array<number>(200).fill(4), 0, 3), 4)
  t.equal(reportsOf(Array<number>(200).fill(4), 0, 4), 0)
})
