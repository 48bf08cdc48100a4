import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { ExpireCycle } from '../../../src/memory/expire-cycle.js'
import { until } from '../storage/wal/journal-fixture.js'
import type { Keyspace } from '../../../src/keyspace/keyspace.js'

/** Databases with so many expired keys each; a batch of work costs `batchUs`. */
function setUp(t: { teardown(fn: () => void): void }, expired: number[], batchUs = 100) {
  const clock = new FakeClock(1000)
  const slices: number[] = []
  const state = { mayExpire: true, lazy: 0, soonestMs: 0, nowMs: 0 }
  const spend = () => clock.advance(batchUs / 1000)
  const databases = expired.map((_, index) => ({
    expirer: {
      get expiringCount() {
        return expired[index]
      },
      get soonestExpiryMs() {
        return state.soonestMs
      },
      expireSome(max: number) {
        spend()
        const removed = Math.min(max, expired[index])
        expired[index] -= removed
        return { removed, more: expired[index] > 0 }
      },
    },
  }))
  const keyspace = {
    databases,
    get nowMs() {
      return state.nowMs
    },
    get lazyFreePending() {
      return state.lazy
    },
    lazyFreeSome(max: number) {
      spend()
      state.lazy = Math.max(0, state.lazy - max)
      return state.lazy > 0
    },
  }
  const cycle = new ExpireCycle({
    clock,
    keyspace: () => keyspace as unknown as Keyspace,
    background: work => {
      state.nowMs = clock.nowMs()
      work()
    },
    mayExpire: () => state.mayExpire,
    took: ms => slices.push(ms),
  })
  t.teardown(() => cycle.stop())
  const run = () => {
    const untilUs = clock.monotonicUs() + 1000
    return cycle.run(() => clock.monotonicUs() >= untilUs)
  }
  return { cycle, run, clock, state, slices, expired }
}

t.test('what has expired goes, in all databases', async t => {
  const { run, expired } = setUp(t, [40, 0, 3])
  t.equal(run(), false)
  t.same(expired, [0, 0, 0])
})

t.test('a slice is bounded by time, and longer after one that has left work', async t => {
  const { cycle, clock, slices, expired } = setUp(t, [1e9])
  cycle.roundsPerSecond = 500
  cycle.start()
  await until(() => slices.length > 0)
  clock.advance(100)
  await until(() => slices.some(ms => ms > 5))
  t.same([Math.round(slices[0]), Math.round(Math.max(...slices))], [1, 10])
  t.ok(expired[0] > 0)
})

t.test('more effort takes longer slices', async t => {
  const { cycle, slices } = setUp(t, [100_000])
  cycle.effort = 5
  cycle.start()
  await until(() => slices.length > 0)
  t.equal(Math.round(slices[0]), 5)
})

t.test('a busy database does not starve the others', async t => {
  const { run, expired } = setUp(t, [1e9, 50, 50])
  for (let i = 0; i < 2; i++) run()
  t.same(expired.slice(1), [0, 0])
})

t.test('nothing expires when it may not, but what was flushed is worked off', async t => {
  const { run, state, expired } = setUp(t, [10])
  state.mayExpire = false
  state.lazy = 1000
  while (run()) continue
  t.same(expired, [10])
  t.equal(state.lazy, 0)
})

t.test('it is idle until a deadline, a flush, a command or the next second', async t => {
  const { cycle, run, clock, state } = setUp(t, [0])
  const events = {
    deadline: () => clock.advance(100),
    flush: () => (state.lazy = 1),
    command: () => (state.nowMs = clock.nowMs()),
    second: () => clock.advance(900),
  }
  for (const [name, happen] of Object.entries(events)) {
    state.soonestMs = clock.nowMs() + (name === 'deadline' ? 200 : 5000)
    run()
    clock.advance(100)
    t.ok(cycle.isIdle)
    happen()
    t.notOk(cycle.isIdle, name)
  }
})

t.test('started, it runs by itself', async t => {
  const { cycle, slices, expired } = setUp(t, [10])
  cycle.roundsPerSecond = 500
  cycle.start()
  await until(() => slices.length >= 3)
  cycle.stop()
  t.ok(slices.length >= 3)
  t.same(expired, [0])
})
