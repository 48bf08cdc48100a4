import { spawnSync } from 'node:child_process'
import t from 'tap'
import { Parser } from 'tap-parser'

const { countCases } = await import(new URL('../../../scripts/count-cases.mjs', import.meta.url).href)

const PROGRAM = `const t = require('tap')
t.test('loop', async t => { for (let i = 0; i < 50; i++) t.ok(true) })
t.test('outer', async t => {
  await t.test('good', async t => t.ok(true))
  await t.test('bad', async t => { t.fail('first'); t.fail('second') })
})
t.test('beside', async t => { await t.test('good', async t => t.ok(true)); t.fail('own') })
t.test('absent', { skip: 'no peer' }, async t => t.ok(true))
t.test('throws', async () => { throw new Error('boom') })
t.test('empty', async () => {})`

t.test('each case counts once, a skip is no pass, and a case without assertions fails', async t => {
  const parser = new Parser()
  const counts = countCases(parser, 'f')
  parser.end(spawnSync(process.execPath, ['-e', PROGRAM]).stdout)
  t.same(counts, {
    passed: 3,
    failures: ['f > outer > bad > first', 'f > beside > own', 'f > throws > boom', 'f > empty > asserts nothing'],
    skips: ['f > absent (no peer)'],
  })
})
