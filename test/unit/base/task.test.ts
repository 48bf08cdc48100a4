import { setImmediate as nextIteration } from 'node:timers/promises'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { advance, ITERATION_US, nextSlice, sliceFromNow, Task } from '../../../src/base/task.js'
import type { SliceLimits } from '../../../src/base/task.js'

function setUp(t: { teardown(work: () => void): void }) {
  const clock = new FakeClock(0)
  const log: string[] = []
  /** A task that never ends, and uses up each slice. */
  const busy = (name: string, limits: SliceLimits) => {
    const task = new Task(clock, limits, (_, sliceUs) => {
      log.push(`${name} ${sliceUs}`)
      clock.advance(sliceUs / 1000)
      return 0
    })
    t.teardown(() => task.cancel())
    return task.wake()
  }
  const iterate = async () => (await nextIteration(), log.splice(0))
  return { clock, log, busy, iterate }
}

t.test('background tasks take turns, and their summed pause is bounded', async t => {
  const { busy, iterate } = setUp(t)
  for (const name of 'abcde') busy(name, { minUs: 0.6 * ITERATION_US })
  t.same(await iterate(), ['a 600', 'b 600'])
  t.same(await iterate(), ['c 600', 'd 600'])
  t.same(await iterate(), ['e 600', 'a 600'])
})

t.test('a foreground task runs first in every iteration, and starves no other', async t => {
  const { busy, iterate } = setUp(t)
  busy('a', { minUs: 5000 })
  busy('b', { minUs: 5000 })
  busy('front', { minUs: 5000, isForeground: true })
  t.same(await iterate(), ['front 5000', 'a 5000'])
  t.same(await iterate(), ['front 5000', 'b 5000'])
})

t.test('a task that is behind gets its share of the time that others took, within its limits', async t => {
  const { clock, busy, iterate } = setUp(t)
  clock.advance(1000)
  busy('a', { minUs: 400, catchUp: { share: 1 / 4, maxUs: 10_000 } })
  for (const [othersMs, sliceUs] of [
    [100, 400],
    [0, 400],
    [8, 2000],
    [1000, 10_000],
  ]) {
    clock.advance(othersMs)
    t.same(await iterate(), [`a ${sliceUs}`])
  }
})

t.test('a later wake-up replaces an earlier one, and a cancelled task does not run', async t => {
  const { clock, log, iterate } = setUp(t)
  const second = new Task(clock, { minUs: 1 }, () => void log.push('second'))
  const first = new Task(clock, { minUs: 1 }, () => void (log.push('first'), second.cancel()))
  first.wake(3_600_000).wake().wake()
  second.wake()
  t.same(await iterate(), ['first'])
  t.same([first.isPending, second.isPending], [false, false])
  first.wake().wake(3_600_000)
  t.same([await iterate(), first.isPending], [[], true])
  first.cancel()
})

t.test('the slice of an async function ends its iteration', async t => {
  const { clock, log, busy, iterate } = setUp(t)
  const slice = nextSlice(clock, 2000).then(isOver => (log.push('async'), isOver))
  busy('a', { minUs: 10 })
  t.same(await iterate(), ['async'])
  const isOver = await slice
  t.notOk(isOver())
  clock.advance(2)
  t.ok(isOver())
  t.same(await iterate(), ['a 10'])
})

t.test('steps are taken until one yields a value, the slice is over, or they end', async t => {
  const clock = new FakeClock(0)
  const steps = (function* () {
    yield
    yield 'rows'
    clock.advance(1)
    yield
    yield
    return 'end'
  })()
  const results = [1, 2, 3].map(() => advance(steps, sliceFromNow(clock, 1000)).value)
  t.same(results, ['rows', undefined, 'end'])
})
