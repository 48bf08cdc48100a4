import { fail } from 'node:assert'
import t from 'tap'
import { keep, readBaselines, worsened } from '../../../bench/commands/baseline.js'
import type { Baseline, Worsened } from '../../../bench/commands/baseline.js'
import { rows } from '../../../bench/commands/rows/rows.js'
import { result } from './samples.js'

const run = (cpuUs: number, name = 'xadd') => result(name, { peer: [10], millrace: [cpuUs] })
const kept = (...cpuUs: number[]) => keep(cpuUs.map(us => run(us)))

/** What is named of runs that cost so much; all of them must be asked for, and no more. */
async function judged(baseline: Baseline, first: number, ...further: number[]): Promise<Worsened[]> {
  const found = await worsened(baseline, [run(first)], async () => run(further.shift() ?? fail('one run too many')))
  return further.length === 0 ? found : fail('a run too few')
}

t.test('what costs more in three runs is named, with what would have been in order', async t => {
  t.same(await judged(kept(10), 14, 12, 13), [{ row: 'xadd', was: 1, is: 1.2, allowed: 1.15 }])
  t.same(await judged(kept(10), 11), [], 'a little is noise')
  t.same(await judged(kept(10), 5), [], 'less is fine')
})

t.test('one run that is in order clears a row', async t => {
  t.same(await judged(kept(10), 16, 10), [])
  t.same(await judged(kept(10), 16, 16, 11), [])
})

t.test('the baseline is the middle run, and rows whose runs differ much are allowed more', async t => {
  t.same(kept(14, 8, 10), { xadd: { cpuRatio: 1, spread: 0.6, throughputRatio: 1 } })
  t.same(await judged(kept(14, 8, 10), 12.5), [])
  t.match(await judged(kept(14, 8, 10), 14, 14, 14), [{ allowed: 1.3 }])
})

t.test('rows that are new, or of a server that cannot be looked into, are not judged', async t => {
  const foreign = result('xadd', { peer: [0], millrace: [50] })
  t.same(await worsened(kept(10), [run(100, 'new'), foreign], () => fail('run again')), [])
  t.same(keep([foreign]), {})
})

t.test('the baseline in the repository is one of rows that exist', async t => {
  const names = new Set(rows.map(({ name }) => name))
  const all = Object.values(readBaselines()).flatMap(baseline => Object.entries(baseline!))
  t.ok(all.length > 0)
  for (const [name, { cpuRatio, spread }] of all) {
    t.ok(names.has(name), name)
    t.ok(cpuRatio > 0 && spread >= 0, name)
  }
})
