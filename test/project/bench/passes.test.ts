import t from 'tap'
import { inPasses } from '../../../bench/harness/passes.js'

/** Runs passes of 100 operations that take these times in turn, and cost as many µs. */
async function run(scale, ...seconds) {
  const repeats = []
  const figures = await inPasses(scale, async isRepeat => {
    const time = seconds[Math.min(repeats.push(isRepeat), seconds.length) - 1]
    return { operations: 100, perS: 100 / time, cpuUs: time }
  })
  return { ...figures, repeats }
}

t.test('the later passes last ten seconds, and the first counts only as fresh', async t => {
  const repeats = [false, true, true, true]
  t.same(await run(1, 20, 4, 4, 2), {
    operations: 100,
    perS: 5,
    cpuUs: 20,
    steadyPerS: 30,
    steadyCpuUs: 10 / 3,
    repeats,
  })
})

t.test('a long first pass gives both figures', async t => {
  t.has(await run(1, 50), { perS: 2, steadyPerS: 2, steadyCpuUs: 50, repeats: [false] })
})

t.test('a small scale shortens the time, a large one does not lengthen it, and the passes are bounded', async t => {
  t.equal((await run(0.2, 1)).repeats.length, 3)
  t.equal((await run(5, 5)).repeats.length, 3)
  t.equal((await run(1, 0.001)).repeats.length, 51)
})
