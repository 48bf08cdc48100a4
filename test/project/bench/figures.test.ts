import t from 'tap'
import { compare, joined } from '../../../bench/commands/comparison.js'
import { median, spreadOf } from '../../../bench/harness/figures.js'
import { result } from './samples.js'

t.test('medians and spreads', async t => {
  t.equal(median([3, 1, 2]), 2)
  t.equal(median([4, 1, 2, 3]), 2.5)
  t.throws(() => median([]), RangeError)
  t.equal(spreadOf([90, 100, 120]), 0.3)
  t.equal(spreadOf([0, 0]), 0)
})

t.test('ratios are Millrace over the other, medians of the rounds', async t => {
  const { peer, millrace, throughputRatio, cpuRatio, cpuRatioSpread } = compare(
    result('xadd', { peer: [10, 20, 12], millrace: [5, 9, 6] }),
  )
  t.equal(peer.cpuUs, 12)
  t.equal(millrace.cpuUs, 6)
  t.equal(cpuRatio, 0.5)
  t.equal(throughputRatio, 2)
  // The rounds on their own say 0.5, 0.45 and 0.5.
  t.ok(Math.abs(cpuRatioSpread - 0.1) < 1e-9)
})

t.test('of a server that cannot be looked into, the CPU is not known', async t => {
  const { cpuRatio, throughputRatio } = compare(result('xadd', { peer: [0], millrace: [5] }))
  t.equal(cpuRatio, undefined)
  t.ok(throughputRatio > 0)
})

t.test('a round is compared with its own twin, and turns add up', async t => {
  const measured = result('xadd', { peer: [10, 20, 40], millrace: [30, 10, 20] })
  t.equal(compare(measured).cpuRatio, 0.5)
  const { cpuSeconds, operations } = joined(measured.millrace)
  t.equal(Math.round((cpuSeconds * 1e6) / operations), 20)
})

t.test("the load's share of a core, and the host's, are those of the time measured", async t => {
  const measured = result('xadd', { peer: [10, 20], millrace: [30, 10] })
  const { peer } = compare({ ...measured, peer: [joined(measured.peer)], millrace: [joined(measured.millrace)] })
  t.same([peer.loadShare, peer.stolenShare], [0.5, 0.25])
})
