import t from 'tap'
import { LoopCpuMeter } from '../../../src/native/loop-cpu-meter.js'
import { COUNTERS, LatencyHistogram } from '../../../src/metrics/latency-histogram.js'

const longestUs = (meter: LoopCpuMeter) => LatencyHistogram.of(meter.counts).percentile(100) ?? 0
const iteration = () => new Promise(resolve => setTimeout(resolve, 2))

/** Works for so much processor time. */
function work(us: number): void {
  const { user, system } = process.cpuUsage()
  for (;;) {
    const used = process.cpuUsage()
    if (used.user + used.system - user - system >= us) return
  }
}

t.test('the iteration that works longest is seen, until the meter is stopped', async t => {
  const meter = new LoopCpuMeter(COUNTERS)
  t.equal(meter.start(), true)
  await iteration()
  work(60_000)
  await iteration()
  t.ok(longestUs(meter) >= 30_000, `${longestUs(meter)} microseconds`)
  meter.stop()
  meter.counts.fill(0)
  work(20_000)
  await iteration()
  t.equal(longestUs(meter), 0)
  t.equal(meter.start(), true, 'it can be started again')
  meter.stop()
  meter.stop()
})
