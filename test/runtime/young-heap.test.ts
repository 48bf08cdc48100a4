import { execFileSync } from 'node:child_process'
import t from 'tap'
import { growthFactor, YoungHeap } from '../../src/runtime/young-heap.js'

const MIB = 1024 * 1024

t.test('the space grows to its limit and not beyond', async t => {
  t.equal(growthFactor(MIB / 2), 8)
  t.equal(growthFactor(MIB), 4)
  t.equal(growthFactor(2 * MIB), 2)
  t.equal(growthFactor(3 * MIB), 1)
  t.equal(growthFactor(4 * MIB), 1)
  t.equal(growthFactor(16 * MIB), 1)
})

t.test('the flag follows the space, is set again at each look, and is looked at more often while it grows', async t => {
  const flags: string[] = []
  let halfBytes = MIB
  const young = new YoungHeap(
    flag => flag.includes('factor') && flags.push(flag),
    () => ({ halfBytes, oldBytes: 0 }),
  )
  t.equal(young.look(), 100)
  t.equal(young.look(), 100)
  halfBytes = 4 * MIB
  t.equal(young.look(), 250)
  t.same(
    flags,
    [4, 4, 1].map(factor => `--semi-space-growth-factor=${factor}`),
  )
  young.start()
  young.stop()
  t.equal(flags.length, 4)
})

t.test('while much of what is made stays, the space is collected earlier', async t => {
  const flags: string[] = []
  let oldBytes = 50 * MIB
  const young = new YoungHeap(
    flag => flag.includes('trigger') && flags.push(flag),
    () => ({ halfBytes: 4 * MIB, oldBytes }),
  )
  young.look()
  oldBytes += 6 * MIB - 1
  young.look()
  t.same(flags, [], 'a little always stays')
  oldBytes += 6 * MIB
  young.look()
  oldBytes -= 20 * MIB
  young.look()
  t.same(flags.splice(0), ['--minor-gc-task-trigger=20'], 'a collection of old objects does not end it')
  oldBytes += 6 * MIB
  for (let look = 0; look < 3; look++) {
    young.look()
    t.same(flags, [], `look ${look}`)
  }
  young.look()
  t.same(flags, ['--minor-gc-task-trigger=80'], 'it ends some looks after the last growth')
})

t.test('V8 reads when it is to collect the space between turns each time', async t => {
  const program = `
    const v8 = require('node:v8')
    const { PerformanceObserver } = require('node:perf_hooks')
    let collections = 0
    new PerformanceObserver(list => (collections += list.getEntries().length)).observe({ entryTypes: ['gc'] })
    const turn = () => new Promise(resolve => setImmediate(resolve))
    const waste = async () => {
      const before = collections
      for (let i = 0; i < 2000; i++) {
        for (let k = 0; k < 500; k++) globalThis.last = { k, list: [k, i] }
        await turn()
      }
      await turn()
      return collections - before
    }
    void (async () => {
      await waste()
      const seldom = await waste()
      v8.setFlagsFromString('--minor-gc-task-trigger=20')
      const often = await waste()
      console.log(JSON.stringify([seldom, often]))
    })()`
  const [seldom, often] = JSON.parse(execFileSync(process.execPath, ['-e', program], { encoding: 'utf8' }))
  t.ok(often >= seldom * 1.5, `${seldom} collections, then ${often}`)
})

t.test('V8 reads the flag each time the space grows', async t => {
  const program = `
    const v8 = require('node:v8')
    const half = () => v8.getHeapSpaceStatistics().find(space => space.space_name === 'new_space').space_size / 2
    const kept = []
    const keep = count => { for (let i = 0; i < count; i++) kept.push({ i, list: [i] }) }
    v8.setFlagsFromString('--semi-space-growth-factor=1')
    keep(100000)
    const before = half()
    keep(300000)
    const still = half()
    v8.setFlagsFromString('--semi-space-growth-factor=4')
    keep(300000)
    console.log(JSON.stringify([before, still, half()]))`
  const [before, still, after] = JSON.parse(execFileSync(process.execPath, ['-e', program], { encoding: 'utf8' }))
  t.equal(still, before)
  t.ok(after > before, `${before} to ${after} bytes`)
})

t.test('beside a large heap the space is larger, and used up only after a collection of the whole', async t => {
  t.equal(growthFactor(4 * MIB, 64 * MIB), 4)
  const flags: string[] = []
  const young = new YoungHeap(
    flag => flags.push(flag),
    () => ({ halfBytes: 16 * MIB, oldBytes: 200 * MIB }),
  )
  young.start()
  young.collected()
  young.look()
  young.stop()
  young.collected()
  t.same(
    flags.filter(flag => flag.includes('trigger')).map(flag => flag.split('=')[1]),
    ['10', '100', '10'],
  )
})

t.test('a collection follows each rise of the part, and none is put off while new objects stay', async t => {
  const events: string[] = []
  const sizes = { halfBytes: 16 * MIB, oldBytes: 200 * MIB }
  const young = new YoungHeap(
    flag => flag.includes('trigger') && events.push(flag.split('=')[1]),
    () => sizes,
    () => events.push('collect'),
  )
  young.start()
  young.collected()
  t.same(events.splice(0), ['10', '100'], 'not while the buffers are swept')
  young.look()
  t.same(events.splice(0), ['10', 'collect'])
  sizes.oldBytes += 20 * MIB
  young.look()
  young.collected()
  for (let look = 0; look < 5; look++) young.look()
  young.stop()
  t.same(events, ['5', '10', 'collect'])
})

t.test('while the space is to grow, the part is that of its size to come', async t => {
  const flags: string[] = []
  const young = new YoungHeap(
    flag => flag.includes('trigger') && flags.push(flag),
    () => ({ halfBytes: 4 * MIB, oldBytes: 64 * MIB }),
  )
  young.look()
  t.same(flags, ['--minor-gc-task-trigger=10'])
})

t.test('other threads help once much stays', async t => {
  const flags: string[] = []
  const sizes = { halfBytes: 4 * MIB, oldBytes: 0 }
  const young = new YoungHeap(
    flag => flag.includes('parallel') && flags.push(flag),
    () => sizes,
  )
  young.look()
  sizes.oldBytes += 20 * MIB
  young.look()
  t.same(flags, ['--no-parallel-scavenge', '--parallel-scavenge'])
})
