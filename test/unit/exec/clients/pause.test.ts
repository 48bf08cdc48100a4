import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { Deadlines } from '../../../../src/exec/scheduler/deadlines.js'
import { Pause } from '../../../../src/exec/clients/pause.js'

function setUp(t: { teardown(fn: () => void): void }) {
  const clock = new FakeClock(0)
  const deadlines = new Deadlines(() => clock.monotonicUs() / 1000)
  t.teardown(() => deadlines.close())
  let ends = 0
  const pause = new Pause(deadlines, () => ends++)
  const advance = (ms: number) => {
    clock.advance(ms)
    deadlines.run()
  }
  return { pause, advance, ends: () => ends }
}

t.test('a pause ends by itself', async t => {
  const { pause, advance, ends } = setUp(t)
  t.equal(pause.mode, undefined)
  pause.begin(100, 'write', 0)
  advance(99)
  t.equal(pause.mode, 'write')
  advance(1)
  t.equal(pause.mode, undefined)
  t.equal(ends(), 1)
})

t.test('a second pause makes it longer or stricter, never shorter or milder', async t => {
  const { pause, advance, ends } = setUp(t)
  pause.begin(100, 'all', 0)
  pause.begin(50, 'write', 0)
  advance(99)
  t.equal(pause.mode, 'all')
  pause.begin(200, 'write', 99)
  advance(100)
  t.equal(pause.mode, 'all')
  advance(1)
  t.equal(ends(), 1, 'once')
})

t.test('an end before its time is the only one', async t => {
  const { pause, advance, ends } = setUp(t)
  pause.end()
  t.equal(ends(), 0, 'nothing was paused')
  pause.begin(100, 'write', 0)
  pause.end()
  advance(1000)
  t.equal(ends(), 1)
})

t.test('a step of the clock between two pauses makes neither longer', async t => {
  const { pause, advance } = setUp(t)
  pause.begin(3_600_100, 'write', 3_600_000)
  pause.begin(50, 'write', 0)
  advance(99)
  t.equal(pause.mode, 'write')
  advance(1)
  t.equal(pause.mode, undefined)
})
