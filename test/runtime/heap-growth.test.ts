import { execFileSync } from 'node:child_process'
import t from 'tap'
import { growingPercent, HeapGrowth } from '../../src/runtime/heap-growth.js'

const MIB = 1024 * 1024

t.test('a small heap may gather as much garbage as a larger one', async t => {
  t.equal(growingPercent(1), 600)
  t.equal(growingPercent(8 * MIB), 600)
  t.equal(growingPercent(40 * MIB), 120)
  t.equal(growingPercent(1000 * MIB), 97, 'a large one nearly as much as it holds')
})

t.test('the flag follows the heap and is set only when it changes', async t => {
  const flags: string[] = []
  let heapBytes = 8 * MIB
  const growth = new HeapGrowth(
    flag => flags.push(flag),
    () => heapBytes,
  )
  growth.look()
  growth.look()
  heapBytes = 100 * MIB
  growth.look()
  t.same(flags, ['--heap-growing-percent=600', '--heap-growing-percent=68'])
  growth.start()
  growth.stop()
  t.same(flags.slice(2), ['--no-incremental-marking-task'])
  t.doesNotThrow(() => execFileSync(process.execPath, [...flags, '-e', '']), 'V8 knows them')
})

t.test('the memory budget limits garbage, down to a fifth of the heap', async t => {
  t.equal(growingPercent(24 * MIB, 24 * MIB), 100)
  t.equal(growingPercent(200 * MIB, 60 * MIB), 30)
  t.equal(growingPercent(1000 * MIB, 60 * MIB), 20)
})
