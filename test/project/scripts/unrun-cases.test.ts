import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Parser } from 'tap-parser'
import { tempDir } from '../../support/temp-dir.js'

const { countCases, emptyRecord } = await import(new URL('../../../scripts/count-cases.mjs', import.meta.url).href)

const PROGRAM = `const t = require('tap')
const hasPeer = process.argv[1] === 'peer'
const skip = !hasPeer && 'no peer'
const passes = async t => t.ok(true)
t.test('plain (#1)', { skip }, passes)
t.test('parent', { skip }, async t => {
  await t.test('child', passes)
  await t.test('large child', { skip: 'too large' }, passes)
})
t.test('gives up', async t => (hasPeer ? t.ok(true) : t.skip('the peer is missing')))
t.test('empty plan', async t => (hasPeer ? t.ok(true) : t.plan(0, 'no peer')))
t.test('chosen', async t => t.test(hasPeer ? 'one' : 'other', { skip }, passes))
t.test('never', { skip: hasPeer ? 'no disk' : 'no peer' }, passes)
t.test('slow', { skip: !hasPeer && 'left to the slow run' }, passes)
t.test('twin', passes)
t.test('twin', { skip: 'no disk' }, passes)`

const dir = tempDir(t)

function recordOf(step: string): string {
  const [parser, record, file] = [new Parser(), emptyRecord(), join(dir, step)]
  countCases(parser, 'f', record)
  parser.end(execFileSync(process.execPath, ['-e', PROGRAM, step]))
  writeFileSync(file, JSON.stringify(record))
  return file
}

function unrun(...records: string[]): string[] {
  const args = ['--import', 'tsx', 'scripts/unrun-cases.ts', ...records]
  return execFileSync(process.execPath, args, { encoding: 'utf8' }).trimEnd().split('\n')
}

const [plain, withPeer] = [recordOf('plain'), recordOf('peer')]

t.test('a case that several steps skip is listed once', async t => {
  t.same(unrun(plain, plain), [
    'f > chosen > other (no peer)',
    'f > empty plan (no peer)',
    'f > gives up > the peer is missing (true)',
    'f > never (no peer)',
    'f > parent (no peer)',
    'f > plain (#1) (no peer)',
    'f > slow (left to the slow run)',
    'f > twin (no disk)',
  ])
})

t.test('a case that another step ran is not listed', async t => {
  t.same(unrun(plain, withPeer), [
    'f > chosen > other (no peer)',
    'f > never (no disk)',
    'f > parent > large child (too large)',
    'f > twin (no disk)',
  ])
})
