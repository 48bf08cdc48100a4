import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { CommandClock } from '../../../src/exec/command-clock.js'

t.test('the time moves from reading to reading, and follows the wall clock from tick to tick only', async t => {
  const clock = new FakeClock(5000)
  const commands = new CommandClock(clock)
  commands.beginTick()
  const startUs = commands.lastUs
  clock.advance(0.5)
  t.same([commands.read() - startUs, commands.nowMs], [500, 5000])
  clock.advance(2)
  clock.step(-1000)
  t.equal(commands.nowMs, 5000, 'inside a command it stands still')
  t.same([commands.read() - startUs, commands.nowMs], [2500, 5002])
  commands.beginTick()
  t.equal(commands.nowMs, 4002)
})
