import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Figures } from '../../../bench/harness/figures.js'
import { medianRun } from '../../../bench/suite/median-run.js'
import { publish } from '../../../bench/suite/publish.js'
import { readRun } from '../../../bench/suite/results.js'
import type { Run, ServerKind, StepResult } from '../../../bench/suite/results.js'
import { resultsMarkdown } from '../../../bench/suite/tables.js'
import { tempDir } from '../../support/temp-dir.js'

function step(kind: ServerKind, point: Figures, rest: Partial<StepResult> = {}): StepResult {
  return { section: 'workloads', name: 'jobs', server: kind, kind, scale: 1, seconds: 1, points: [point], ...rest }
}

const run: Run = {
  version: 1,
  date: '2026-01-01',
  revision: 'abc',
  build: '0',
  machine: 'two cores',
  storage: 'ext4',
  steps: [
    step('millrace', { perS: 12_345, cpuUs: 40, done: 0.99999 }),
    step('redis', { cpuUs: 30 }),
    step('valkey', { cpuUs: 20 }),
    step('kvrocks', {}, { points: [], error: 'spawn /srv/bin/kvrocks: $&' }),
    step('millrace', { rate: 1000, perS: 500, p50Ms: 7, p99Ms: Infinity, clientCpuShare: 1 }, { section: 'latency' }),
    step('redis', { perS: 300, peerPerS: 100, cpuUs: 2, peerCpuUs: 8 }, { section: 'commands', scale: 0.25 }),
  ],
}

t.test('publishing replaces the results section, and shows losses, failures and reduced sizes', async t => {
  const dir = tempDir(t)
  const page = join(dir, 'page.md')
  writeFileSync(page, '# Title\n\n## Results\n\n### Outdated\n\n## Method\n\nKept.\n')
  publish(run, page)
  const text = readFileSync(page, 'utf8')
  t.match(text, /^# Title\n\n## Results\n\nOne run of commit abc[^]*\n\n## Method\n\nKept.\n$/)
  t.notMatch(text, /Outdated|NaN|undefined/)
  t.match(text, '| jobs | millrace (99.9 % done) | 12,300 | 40 | **0.50** |')
  t.match(text, 'No result for *jobs* with kvrocks: `spawn kvrocks: $&`')
  t.match(text, '| 1,000 | 500 | 7 | - | - | 100 % |')
  t.match(text, '| 300 | 100 | **3.00** | 2 | 8 | 4.00 |')
  t.match(text, '**25 %** of the full size')
  t.match(text, '](page/workloads.svg)')
  t.same(readdirSync(join(dir, 'page')), ['commands.svg', 'latency.svg', 'run.json', 'workloads.svg'])

  publish(readRun(join(dir, 'page/run.json')), page)
  t.equal(readFileSync(page, 'utf8'), text, 'the published JSON gives the same page')
})

t.test(
  'a partial run replaces its cases and keeps the other results and plots, saying where they are from',
  async t => {
    const dir = tempDir(t)
    const page = join(dir, 'page.md')
    writeFileSync(page, '## Results\n')
    publish({ ...run, steps: [...run.steps, step('millrace', { perS: 77 }, { name: 'rooms' })] }, page)
    writeFileSync(join(dir, 'page/tenants.svg'), '')
    const interrupted = step('redis', {}, { section: 'commands', points: [], error: 'not run' })
    publish({ ...run, revision: 'def', steps: [step('millrace', { perS: 5 }, { scale: 0.5 }), interrupted] }, page)
    const text = readFileSync(page, 'utf8')
    t.same(readdirSync(join(dir, 'page')), ['commands.svg', 'latency.svg', 'run.json', 'tenants.svg', 'workloads.svg'])
    t.match(text, /^## Results\n\nOne run of commit def/)
    t.match(text, /\| jobs \| millrace \| 5 \|.*\n\| rooms \| millrace \| 77 \|/)
    t.notMatch(text, /valkey|kvrocks/, 'the peers of a replaced case go with it')
    t.match(text, /\*rooms\*: One run of commit abc.*\n\n\*jobs\*: Run at \*\*50 %/)
    t.match(text, /### Single commands\n\nOne run of commit abc[^]*\| 300 \| 100 \|/)
  },
)

t.test('bytes at the device are shown, said to be unavailable, or left out of a run that has none', async t => {
  const render = (point: Figures): string => resultsMarkdown({ ...run, steps: [step('redis', point)] })
  t.match(render({ deviceBytes: 7 * 2 ** 20 }), /To device, MiB[^]*\| 7 \| - \|\n$/)
  t.match(render({ deviceBytes: NaN }), '*To device* is not available')
  t.notMatch(render({}), 'To device')
})

t.test('repeated runs are published as medians, and no failure is hidden', async t => {
  const of = (cpuUs: number, p99Ms: number): Run => ({ ...run, steps: [step('redis', { cpuUs, p99Ms })] })
  const medians = medianRun([of(9, NaN), of(100, 3), of(20, 5)])
  t.same(medians.steps[0].points, [{ cpuUs: 20, p99Ms: 5 }])
  t.match(resultsMarkdown(medians), /^Medians of 3 runs of commit abc/)
  const failed = { ...run, steps: [step('redis', {}, { points: [], error: 'timeout' })] }
  t.equal(medianRun([of(1, 1), failed, of(1, 1)]).steps[0].error, 'timeout')
  t.throws(() => medianRun([of(1, 1), { ...of(1, 1), build: '1' }]), /one build/)
  t.throws(() => medianRun([of(1, 1), run]), /more often/)
  t.throws(() => medianRun([of(1, 1), { ...run, steps: [step('redis', {}, { scale: 0.5 })] }]), /differ in size/)
})
