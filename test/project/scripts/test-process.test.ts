// The runner's processes and the shared test object, on the files in samples/.

import { join } from 'node:path'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'

const { emptyRecord } = await import(new URL('../../../scripts/count-cases.mjs', import.meta.url).href)
const { runProcess } = await import(new URL('../../../scripts/test-process.mjs', import.meta.url).href)

const [MARKED, FAILING, COMPARISONS, COSTLY] = ['marked', 'failing', 'comparisons', 'costly'].map(
  name => `test/project/scripts/samples/${name}.ts`,
)
const compiled = (file: string) => join(ROOT, '.compiled', file.replace(/ts$/, 'js'))

/** The samples are compiled if this file is. */
async function run(files: string[], variables = {}, settings = {}) {
  const record = emptyRecord()
  const moduleOf = process.argv[1].endsWith('.js') ? compiled : undefined
  const env = { ...process.env, ...variables }
  return {
    record,
    ...(await runProcess(files, { root: ROOT, env, timeoutMs: 200_000, record, moduleOf, ...settings })),
  }
}

t.test('the quick and the slow run divide the cases, and count only their own', async t => {
  for (const [TEST_CASES, passed, left] of [
    ['quick', 'quick', 'slow'],
    ['slow', 'slow > nested', 'quick'],
  ]) {
    const { counts, record } = await run([MARKED], { TEST_CASES })
    t.same(counts, { passed: 1, failures: [], skips: [] })
    t.same(record.passed, [`${MARKED} > ${passed}`])
    t.same(record.leftOut, [{ name: `${MARKED} > ${left}`, reason: `left to the ${left} run` }])
  }
})

t.test('the slow run takes every case of a file with a slow setup, and that file shares no process', SLOW, async t => {
  t.same((await run([COSTLY], { TEST_CASES: 'slow' })).record.passed, [`${COSTLY} > unmarked`])
  t.same((await run([MARKED, COSTLY])).counts.failures, [`${COSTLY} > this test file needs a process of its own`])
})

t.test('files that share a process keep their names, and each is torn down before the next', async t => {
  const { counts, record, unrun, output, costs } = await run([MARKED, FAILING], { TEST_CASES: 'quick' })
  t.same(
    costs.map(([file]) => file),
    [MARKED, FAILING],
  )
  t.ok(
    costs.every(([, seconds]) => Number.isFinite(seconds)),
    'each file has its own cost',
  )
  t.same([counts, unrun], [{ passed: 2, failures: [], skips: [] }, []])
  t.same(record.passed, [`${MARKED} > quick`, `${FAILING} > case`])
  t.notMatch(output, 'torn down')
  t.match((await run([FAILING, MARKED])).output, 'torn down')
})

for (const [FAILURE, text] of Object.entries({
  assertion: 'case > wrong',
  uncaught: 'case > stray',
  unfinished: 'case > test unfinished',
  'nested mark': "case > 'inner' is nested",
  import: 'broken',
  'no case': 'asserts nothing',
  'early exit': 'test unfinished',
  'early kill': 'ended with SIGKILL',
  kill: 'ended with SIGKILL',
})) {
  t.test(
    `a failure in a shared process is charged to its file, and later files are handed back: ${FAILURE}`,
    SLOW,
    async t => {
      const later = FAILURE === 'no case' ? [] : [COMPARISONS]
      const { counts, record, unrun } = await run([MARKED, FAILING, ...later], { FAILURE })
      t.match(counts.failures, [`${FAILING} > ${text}`])
      t.has(record.passed, [`${MARKED} > quick`, `${MARKED} > slow > nested`])
      t.same(unrun, later)
    },
  )
}

t.test('a process that exceeds its time limit fails', async t => {
  const { counts, unrun } = await run([MARKED, FAILING], {}, { timeoutMs: 0 })
  t.same([counts.failures, unrun], [[`${MARKED} > not done after 0 s`], [FAILING]])
})

for (const [where, options, settings] of [
  ['in this run', {}, {}],
  ['from source', SLOW, { moduleOf: undefined }],
] as const) {
  t.test(`comparisons coerce nothing and refuse the pattern [], ${where}`, options, async t => {
    const { counts, output } = await run([COMPARISONS], {}, settings)
    t.equal(counts.passed, 1)
    t.same(
      counts.failures,
      [
        "number > value[0][0] is the number '1', not the string '1'",
        "zero > value[a] is the string '', not the number '0'",
        'null > value[0] is undefined, not null',
        "map > value[a] is the number '1', not the string '1'",
        "set > value[key] is the number '1', not the string '1'",
        "has > value[a] is the number '1', not the string '1'",
        "match > nested > why: value[a] is the string '1', not the number '1'",
        ...['has', 'hasStrict', 'match'].map(
          name => `empty ${name} > value[a] would match [] with any items; use t.same`,
        ),
      ].map(failure => `${COMPARISONS} > ${failure}`),
    )
    t.match(output, /fileName: .*samples\/comparisons/)
  })
}
