// Steps of the wall clock are told from suspends, and stored times keep their age through any number of steps.

import t from 'tap'
import { ClockSteps } from '../../../../src/types/queue/policy/clock-steps.js'

const START_MS = 1e12

t.test('time in suspend is no step', async t => {
  let suspendedMs = 5000
  const steps = new ClockSteps(() => suspendedMs)
  steps.observe(START_MS, 0)
  suspendedMs += 60_000
  t.same([steps.observe(START_MS + 60_100, 100), steps.isPending], [0, false])
  suspendedMs += 60_000
  t.equal(steps.observe(START_MS + 123_200, 200), 3000, 'a step at the wake-up still counts')
})

for (const pattern of [[3000], [-3000], [3000, -3000], [-2000, 9000, -4000]]) {
  t.test(`ages are never too high, and hardly too low, after 2,000 steps of ${pattern.join(', ')}`, async t => {
    const steps = new ClockSteps(() => 0)
    const readings: [wallMs: number, monotonicMs: number][] = []
    let [wallMs, monotonicMs] = [START_MS, 0]
    for (let i = 0; i < 2000; i++) {
      readings.push([wallMs + 10_000, monotonicMs + 10_000])
      steps.observe((wallMs += 33_000), (monotonicMs += 33_000))
      steps.observe((wallMs += pattern[i % pattern.length]), monotonicMs)
    }
    const { timeline } = steps
    const shares = readings.map(([atMs, sinceMs]) => (wallMs - timeline.translate(atMs)) / (monotonicMs - sinceMs))
    t.equal(Math.max(...shares), 1)
    t.ok(Math.min(...shares) > 0.98)
    const isInverse = (atMs: number, unixMs = timeline.translate(atMs)) =>
      timeline.readingAt(unixMs) >= atMs && timeline.readingAt(unixMs - 1) < atMs
    t.ok(readings.every(([atMs]) => isInverse(atMs)))
  })
}
