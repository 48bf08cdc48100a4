// npm test [-- file-or-folder …]: builds the server and runs the test files, each in a process of its own. Ends with
// the number of test cases: 'N passed, N failed, N skipped'. A full run uses precompiled modules; named files run from
// source, so that failures point at their lines. TEST_TIMEOUT_S limits a file (300); TEST_JOBS files run at a time.

import { spawn, spawnSync } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Parser } from 'tap-parser'
import { compileTests } from './compile-tests.mjs'
import { countCases } from './count-cases.mjs'
import { programTarget } from './install/program.mjs'
import { exitOnInstallError } from './install/steps.mjs'
import { OPTIONAL_TEST_TOOLS, requirePackages, TEST_TOOLS } from './install/system-packages.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const TIMEOUT_MS = Number(process.env.TEST_TIMEOUT_S ?? 300) * 1000
// Many files mostly wait for servers and timers.
const JOBS = Number(process.env.TEST_JOBS ?? availableParallelism() + 1)

function testFiles(folder) {
  return readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
    .filter(entry => entry.isFile() && entry.name.endsWith('.test.ts'))
    .map(entry => join(entry.parentPath ?? entry.path, entry.name).slice(root.length))
    .sort()
}

function build() {
  const hasAddon = existsSync(join(root, 'native/build/Release/millrace.node'))
  if (hasAddon && programTarget.stamp().isCurrent) return
  const script = hasAddon ? 'scripts/build.mjs' : 'scripts/install.mjs'
  const built = spawnSync(process.execPath, [script], { cwd: root, stdio: 'inherit' })
  if (built.status !== 0) {
    console.error('test: the build failed, so no test was run')
    process.exit(1)
  }
}

/** Runs one file; a crash, a time-out or a run without an assertion counts as one failure. */
async function run(file, total) {
  const began = performance.now()
  // The tap library's own time limit is off: the one here covers the whole file.
  const env = { MILLRACE_VERIFY_CHECKPOINTS: '1', ...process.env, TAP_TIMEOUT: '0' }
  const child = spawn(process.execPath, argumentsFor(file), {
    cwd: root,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const parser = new Parser()
  const counts = countCases(parser, file)
  let output = ''
  let late = false
  child.stdout.on('data', chunk => (output += chunk))
  child.stderr.on('data', chunk => (output += chunk))
  child.stdout.pipe(parser)
  const timer = setTimeout(() => {
    late = true
    child.kill('SIGKILL')
  }, TIMEOUT_MS)
  const [status] = await Promise.all([
    new Promise(resolve => child.on('close', (code, signal) => resolve(code ?? signal))),
    new Promise(resolve => parser.on('complete', resolve)),
  ])
  clearTimeout(timer)
  if (status !== 0 && counts.failures.length === 0) {
    counts.failures.push(`${file} > ${late ? `not done after ${TIMEOUT_MS / 1000} s` : `ended with ${status}`}`)
  }
  const fine = counts.failures.length === 0
  const seconds = ((performance.now() - began) / 1000).toFixed(1)
  console.log(`[${++total.files}/${files.length}] ${fine ? 'ok' : 'FAILED'} ${file}: ${summary(counts)}, ${seconds} s`)
  if (!fine) console.log(output.replace(/^ *ok \d.*\n/gm, '').replace(/^/gm, '    '))
  total.passed += counts.passed
  total.failures.push(...counts.failures)
  total.skips.push(...counts.skips)
}

function summary({ passed, failures, skips }) {
  return `${passed} passed, ${failures.length} failed, ${skips.length} skipped`
}

await requirePackages(TEST_TOOLS, 'to run the tests').catch(exitOnInstallError)
await requirePackages(OPTIONAL_TEST_TOOLS, 'to test the console, the metrics and the cluster').catch(error =>
  console.warn(`test: ${error.message}`),
)
build()
const asked = process.argv.slice(2)
const files =
  asked.length > 0 ? asked.flatMap(path => (path.endsWith('.ts') ? path : testFiles(path))) : testFiles('test')
const moduleOf = asked.length > 0 ? undefined : await compileTests(root, join(root, '.compiled'))
const argumentsFor = file => (moduleOf === undefined ? ['--import', 'tsx', file] : [moduleOf(file)])
const total = { files: 0, passed: 0, failures: [], skips: [] }
const queue = [...files]
const lane = async () => {
  for (let file = queue.shift(); file !== undefined; file = queue.shift()) await run(file, total)
}
await Promise.all(Array.from({ length: JOBS }, lane))
if (total.skips.length > 0) console.log(`\nskipped:\n  ${total.skips.join('\n  ')}`)
if (total.failures.length > 0) console.log(`\nfailed:\n  ${total.failures.join('\n  ')}`)
console.log(summary(total))
process.exit(total.failures.length === 0 && total.passed > 0 ? 0 : 1)
