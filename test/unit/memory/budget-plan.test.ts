import t from 'tap'
import { defaultMemoryBudget } from '../../../src/config/config-options.js'
import { BudgetFeedback } from '../../../src/memory/budget-feedback.js'
import { initialScale, planBudget } from '../../../src/memory/budget-plan.js'
import type { BudgetSettings } from '../../../src/memory/budget-plan.js'

const MIB = 1 << 20

function plan(given: Partial<BudgetSettings>, heapLimitBytes = 4096 * MIB) {
  const settings = { memoryBudget: 512 * MIB, pageCacheBytes: 0, checkpointDirtyBytes: 0, maxmemory: 0, ...given }
  const scale = initialScale(settings.memoryBudget, heapLimitBytes)
  return planBudget(settings, { heapLimitBytes, directoryBytes: 0, scale })
}

function feedback() {
  const state = { usage: 0, afterCollection: 0, trims: 0, steps: 0, nowMs: 0 }
  const control = new BudgetFeedback({
    usage: () => state.usage,
    heapUsage: () => 0,
    trim: () => state.trims++,
    collectInSteps: async () => void state.steps++,
    collect: async () => void (state.usage = state.afterCollection),
  })
  const run = async (usage: number, seconds: number, isFull = true) => {
    state.usage = usage
    for (let i = 0; i < seconds * 100; i++) {
      control.sample((state.nowMs += 10), isFull)
      await Promise.resolve()
    }
  }
  return { state, control, run }
}

t.test('the default is half of the memory, between the minimum and 1 GiB', async t => {
  t.same(
    [300, 1000, 64_000].map(mib => defaultMemoryBudget(mib * MIB) / MIB),
    [256, 500, 1024],
  )
})

t.test('the parts fit the budget and the heap', async t => {
  for (const memoryBudget of [256 * MIB, 1024 * MIB, 2 ** 63]) {
    for (const heap of [64 * MIB, 4096 * MIB]) {
      const { totalBytes, dataBytes, pinnedBytes, transactionBytes } = plan({ memoryBudget }, heap)
      t.equal(totalBytes, memoryBudget)
      t.ok(dataBytes + transactionBytes < memoryBudget * 0.8)
      t.ok(pinnedBytes < dataBytes && dataBytes < heap / 2)
    }
  }
})

t.test('explicit sizes are kept, and large ones raise the total', async t => {
  t.has(plan({ pageCacheBytes: MIB, checkpointDirtyBytes: MIB }), { cacheBytes: MIB, totalBytes: 512 * MIB })
  const cache = plan({ pageCacheBytes: 2048 * MIB })
  t.ok(cache.cacheBytes === 2048 * MIB && cache.dataBytes > cache.cacheBytes && cache.totalBytes > cache.dataBytes)
  const dirty = plan({ checkpointDirtyBytes: 300 * MIB })
  t.ok(Math.min(dirty.pinnedBytes, dirty.transactionBytes, dirty.dataBytes) >= 600 * MIB)
})

t.test('feedback trims, then shrinks, then collects, and recovers', async t => {
  const { state, control, run } = feedback()
  await run(0.84, 1)
  t.ok(state.trims > 0 && control.scale === 1)
  await run(0.9, 1)
  t.ok(control.scale < 1 && control.collections === 0)
  t.equal(state.steps, 1, 'a usage that has stopped rising needs no second collection')
  await run(0.94, 1)
  t.same([state.steps, control.collections], [2, 0])
  await run(0.98, 1)
  t.equal(control.collections, 1)
  await run(0.5, 60, false)
  t.ok(control.scale < 1, 'an empty server proves nothing')
  await run(0.5, 60)
  t.equal(control.scale, 1)
})

t.test('collections that do not help become rare', async t => {
  const { state, control, run } = feedback()
  await run((state.afterCollection = 2), 60)
  t.equal(control.collections, 6)
  t.ok(control.scale > 0.1)
})
