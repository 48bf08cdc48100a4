// npm run test:releases [-- [--release VERSION] [--all] [--verbose] [types | path under the release's test/] …]
// Holds the build in dist/ against each release's own use of the package. See docs/internals/testing.md.

import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { bundleTap } from '../../../scripts/compile-tests.mjs'
import { childCpuSeconds, inLanes } from '../../../scripts/lanes.mjs'
import { ROOT } from '../../support/sources.js'
import { DIFFERENCES } from './differences.js'
import { unchangedTests } from './fingerprint.js'
import { entryPointsOf, RELEASES, unpack } from './history.js'
import type { Release } from './history.js'
import { runOldTest } from './old-process.js'
import { prepareTests, unpackTests } from './old-tests.js'
import type { OldTest } from './old-tests.js'
import { builtDeclarations, checkTypes } from './old-types.js'
import { judge, namesFor } from './verdict.js'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { release: { type: 'string' }, all: { type: 'boolean' }, verbose: { type: 'boolean' } },
})
const selection = positionals.map(at => (at === 'types' ? at : at.replace(/^(test\/)?/, 'test/')))
const checked = RELEASES.filter(({ libraryTests }) => libraryTests !== undefined)
const releases = checked.filter(({ version }) => version === (values.release ?? version))
const isSelected = (name: string): boolean => selection.length === 0 || selection.some(at => name.startsWith(at))
const listedFor = (version: string): string[] => namesFor(DIFFERENCES, version).filter(isSelected)
const indented = (text: string): string => text.replace(/^/gm, '    ')

const work = realpathSync(mkdtempSync(join(tmpdir(), 'millrace-releases-')))
process.on('exit', () => rmSync(work, { recursive: true, force: true, maxRetries: 3 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

/** What differs from each release, whether it is listed or not. */
const found = new Map(releases.map(({ version }) => [version, [] as string[]]))
/** The tests by fingerprint, each with its path in every release that shares it. */
const runs = new Map<string, { test: OldTest; directory: string; paths: [version: string, file: string][] }>()
const unmatched = new Set(selection.filter(at => at !== 'types'))
const notes: string[] = []
let passed = 0

function compareTypes(release: Release): void {
  const { version } = release
  const directory = join(work, `types-${version}`)
  unpack(release, directory, ['package.json', 'src'])
  const sources = entryPointsOf(directory)
  const result = checkTypes(directory, sources, builtDeclarations(sources.keys()))
  const failures = [...result.failures.keys()]
  console.log(`${version} types: ${result.passed} exports passed, ${failures.length} of ${result.probes} probes differ`)
  for (const name of values.verbose ? failures : judge(listedFor(version), failures).unlisted) {
    console.log(`  ${name}\n${indented(result.failures.get(name)!)}`)
  }
  found.get(version)!.push(...failures)
  passed += result.passed
}

async function planTests(release: Release): Promise<void> {
  const { version } = release
  const directory = join(work, `tests-${version}`)
  const omissions = DIFFERENCES.filter(({ omit }) => omit)
  const unwantedIn = (file: string): string[] =>
    namesFor(omissions, version).flatMap(name => name.split(`${file} > `).slice(1))
  const selected = unpackTests(release, directory).filter(isSelected)
  const unchanged = values.all || selection.length > 0 ? [] : unchangedTests(selected, directory, ROOT)
  console.log(`${version}: ${unchanged.length} of ${selected.length} files are unchanged, and left to npm test`)
  found.get(version)!.push(...namesFor(omissions, version).filter(name => unchanged.includes(name.split(' > ')[0])))
  const changed = selected.filter(file => !unchanged.includes(file))
  if (changed.length === 0) return
  const tests = await prepareTests(release, directory, changed, unwantedIn)
  await bundleTap(ROOT, join(directory, 'test/node_modules/tap'))
  for (const test of tests) {
    found.get(version)!.push(...test.omitted.map(title => `${test.file} > ${title}`))
    if (!test.hasCases) continue
    for (const at of unmatched) if (test.file.startsWith(at)) unmatched.delete(at)
    if (namesFor(omissions, version).includes(test.file)) {
      found.get(version)!.push(test.file)
      continue
    }
    if (!runs.has(test.fingerprint)) runs.set(test.fingerprint, { test, directory, paths: [] })
    runs.get(test.fingerprint)!.paths.push([version, test.file])
  }
  const files = tests.filter(({ hasCases }) => !hasCases).map(({ file }) => file)
  const cases = tests.flatMap(test => (test.hasCases ? test.privateCases.map(title => `${test.file} > ${title}`) : []))
  console.log(
    `${version}: ${files.length} of ${tests.length} files and ${cases.length} further cases need private names`,
  )
  if (values.verbose) console.log(indented([...files, ...cases].join('\n')))
}

async function runTests(): Promise<void> {
  const tasks = Array.from(runs.values(), ({ test, directory, paths }) => async () => {
    const run = await runOldTest(test, directory, values.verbose === true)
    const versions = paths.map(([version]) => version)
    const failuresAt = (file: string): string[] => run.failures.map(name => name.replace(test.file, file))
    const isFine = paths.every(([version, file]) => judge(listedFor(version), failuresAt(file)).unlisted.length === 0)
    const counts = `${run.passed} passed, ${run.failures.length} differ, CPU ${childCpuSeconds().toFixed(1)} s`
    console.log(`${isFine ? 'ok' : 'FAILED'} ${versions.join(', ')} ${test.file}: ${counts}`)
    if (!isFine || (values.verbose && run.failures.length > 0)) {
      console.log(indented(run.output.replace(/^ *ok \d.*\n/gm, '')))
    }
    for (const [version, file] of paths) found.get(version)!.push(...failuresAt(file))
    notes.push(...run.skips.map(name => `skipped: ${versions.join(', ')} ${name}`))
    passed += run.passed
  })
  childCpuSeconds()
  await inLanes(tasks)
}

if (isSelected('types')) releases.forEach(compareTypes)
if (selection.join() !== 'types') for (const release of releases.toReversed()) await planTests(release)
await runTests()

const problems = Array.from(unmatched, at => `no test that uses only public names begins with ${at}`)
for (const version of new Set([values.release ?? [], ...DIFFERENCES.map(({ releases }) => releases)].flat())) {
  if (!checked.some(release => release.version === version)) problems.push(`${version} is not a checked release`)
}
for (const [version, failures] of found) {
  const { unlisted, stale } = judge(listedFor(version), failures)
  notes.push(`${version}: ${failures.length - unlisted.length} differences and omissions are listed in differences.ts`)
  problems.push(...unlisted.map(name => `${version} ${name}`))
  problems.push(...stale.map(name => `${version} ${name} (listed, but does not differ)`))
}
console.log(`\n${notes.join('\n')}`)
if (problems.length > 0) console.log(`\nfailed:\n  ${problems.join('\n  ')}`)
console.log(`${passed} passed, ${problems.length} failed`)
process.exitCode = problems.length === 0 && passed > 0 ? 0 : 1
