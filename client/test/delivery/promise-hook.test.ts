// The workers of a process share one promise hook, which exists only while a delivery can be extended.

import '../../../test/support/own-process.js'
import { promiseHooks } from 'node:v8'
import t from 'tap'
import { add, cancel } from '../../src/delivery/index.js'
import { until } from '../../../test/support/until.js'
import { manualJobs, queue } from './queue.js'

let hooks = 0
const { onAfter } = promiseHooks
promiseHooks.onAfter = callback => {
  const unhook = onAfter(callback)
  hooks++
  return () => (hooks--, unhook())
}

t.test('busy workers share one hook, which extends the jobs of each', async t => {
  const { redis, start } = await queue(t)
  const { runs, handler } = manualJobs()
  for (const extendMs of [10, 20, 40]) await start({ handler, extendMs, concurrency: 1, prefetch: 0 })
  t.equal(hooks, 0)
  for (const n of [1, 2, 3]) await add(redis, 'q', { n })
  await until(() => runs.length === 3)
  t.equal(hooks, 1)
  const clients = Object.getPrototypeOf(redis)
  const sent = t.capture(clients, 'sendCommand', clients.sendCommand)
  const extensionsOf = (id: string) =>
    sent.calls.filter(({ args: [{ name, args }] }) => name === 'XEXTEND' && args.includes(id)).length
  const areExtended = () => runs.every(({ entry }) => extensionsOf(entry.id) >= 2)
  for (const endMs = performance.now() + 30_000; !areExtended() && performance.now() < endMs;) await Promise.resolve()
  t.ok(areExtended(), 'although no timer has run')
  for (const { finish } of runs) finish()
  await until('idle workers have no hook', () => hooks === 0)
})

t.test('the hook outlasts a stopped worker, but not the last lease', async t => {
  const { redis, start } = await queue(t)
  let started = 0
  const startBusy = async (extendMs: number) => {
    const [id, before] = [await add(redis, 'q', { n: 1 }), started]
    const worker = await start({ handler: () => new Promise(() => started++), extendMs, concurrency: 1, prefetch: 0 })
    await until(() => started > before)
    return { id, worker }
  }
  await startBusy(Infinity)
  t.equal(hooks, 0)
  const [first, second] = [await startBusy(10), await startBusy(10)]
  await first.worker.stop({ graceMs: 0 })
  t.equal(hooks, 1)
  await cancel(redis, 'q', 'g', second.id)
  await until('a cancelled job needs no hook', () => hooks === 0)
})
