import t from 'tap'
import { ServiceTime } from '../../../../src/exec/timers/service-time.js'
import type { Service } from '../../../../src/exec/timers/service-time.js'
import { Seeded } from '../../../support/seeded.js'

/** Observes at each time, as after a sleep of 100 ms, and once more after the sockets were polled. */
function observed(...steps: (number | [number, Service])[]): ServiceTime {
  const time = new ServiceTime()
  for (const step of [...steps, steps.at(-1)!]) {
    const [ms, service] = typeof step === 'number' ? [step, 'serving' as const] : step
    time.observe(ms, ms, service, 100)
  }
  return time
}

t.test('a stall counts for 50 ms, a pause for nothing, and a busy server in full', async t => {
  t.equal(observed(1000, 1100, 4100).deadline(1000, 500), 4450)
  t.equal(observed(1000, [1100, 'suspended'], [1200, 'suspended'], 1300).deadline(1000, 500), 1800)
  t.equal(observed(1000, [1100, 'congested'], [1200, 'congested'], 1300).deadline(1000, 500), 1600)
  t.equal(observed(1000, 1190, 1380, 1570).deadline(1000, 500), 1500)
  t.equal(observed(1000, 4000).deadline(4000, 500), 4500, 'an earlier stall gives no time')
})

t.test('nothing is overdue before the sockets were polled', async t => {
  const time = observed(1000)
  t.equal(time.overdueUpTo(50, 9000), 950)
  time.observe(1060, 1060, 'serving', 50)
  t.equal(time.overdueUpTo(50, 1060), 950)
  time.observe(1061, 1061, 'serving', 0)
  t.equal(time.overdueUpTo(50, 1061), 1010)
})

t.test('a step of the wall clock is no stall', async t => {
  const time = observed(1000)
  time.observe(9000, 1100, 'serving', 100)
  t.equal(time.deadline(1000, 500), 1500)
})

t.test('a delivery is overdue from its deadline on, also after more stalls than are remembered', async t => {
  const rng = new Seeded(1)
  let nowMs = 0
  const time = observed(...Array.from({ length: 2000 }, () => (nowMs += rng.pick([10, 100, 300, 900]))))
  const disagreements = Array.from({ length: 2000 }, () => [rng.below(nowMs), 1 + rng.below(nowMs / 10)]).filter(
    ([sinceMs, ms]) => time.deadline(sinceMs, ms) <= nowMs !== sinceMs <= time.overdueUpTo(ms, nowMs),
  )
  t.same(disagreements, [])
})
