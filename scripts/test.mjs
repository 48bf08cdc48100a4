// npm test [-- [--slow | --all] [--redis8] [--seeds N] [--part K/N] file-or-folder …]: builds the server and runs the
// test files, each in a process of its own. Ends with the number of test cases: 'N passed, N failed, N skipped'. Named
// files run from source, so that failures point at their lines; other runs use precompiled modules.
// See docs/internals/testing.md.

import { spawn, spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve as resolvePath } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { Parser } from 'tap-parser'
import { compileTests } from './compile-tests.mjs'
import { countCases, emptyRecord } from './count-cases.mjs'
import { programTarget } from './install/program.mjs'
import { exitOnInstallError } from './install/steps.mjs'
import { OPTIONAL_TEST_TOOLS, requirePackages, TEST_TOOLS } from './install/system-packages.mjs'
import { childCpuSeconds, inLanes } from './lanes.mjs'
import { isRandomized, slowFiles, testFiles, usesRedis8 } from './test-files.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const TIMEOUT_MS = Number(process.env.TEST_TIMEOUT_S ?? 300) * 1000
// .ci/run compares the records of its steps to find the cases that none of them ran.
const RECORD_FILE = process.env.TEST_RECORD || join(root, '.tap/cases.json')
// With every core busy, more of V8's helper threads only wait for each other, which costs an eighth of the CPU time.
const ONE_HELPER_THREAD = '--v8-pool-size=1'

function refuse(message) {
  console.error(`test: ${message}`)
  process.exit(1)
}

function commandLine() {
  try {
    const flag = { type: 'boolean' }
    const options = { slow: flag, all: flag, redis8: flag, seeds: { type: 'string' }, part: { type: 'string' } }
    return parseArgs({ allowPositionals: true, options })
  } catch (error) {
    return refuse(error.message)
  }
}

function selectedFiles({ positionals, values: { slow, all } }) {
  if ([slow, all, positionals.length > 0].filter(Boolean).length > 1) refuse('give --slow, --all or paths, not several')
  const slowOnes = slowFiles(root)
  const quickOnes = testFiles(root, 'test').filter(file => !slowOnes.includes(file))
  const paths = all ? [...slowOnes, ...quickOnes] : slow ? slowOnes : positionals.length > 0 ? positionals : quickOnes
  return paths
    .map(path => relative(root, resolvePath(root, path)))
    .flatMap(path => {
      if (!existsSync(join(root, path))) refuse(`${path} does not exist`)
      return path.endsWith('.ts') ? path : testFiles(root, path)
    })
}

/** Every Nth file from the Kth on, so that N machines share a run. */
function partOf(files, part = '1/1') {
  const [number, count] = /^([1-9]\d*)\/([1-9]\d*)$/.exec(part)?.slice(1).map(Number) ?? []
  if (!(number <= count)) refuse('--part takes K/N, with K from 1 to N')
  return files.filter((_, i) => i % count === number - 1)
}

/** The runs that the command line asks for: a file, the name it is reported under, and its own variables. */
function plan(asked) {
  const { redis8, seeds, part } = asked.values
  if (redis8 && !process.env.REDIS8_SERVER) refuse('--redis8 needs REDIS8_SERVER, the path of a redis-server 8.8')
  if (seeds !== undefined && !/^[1-9]\d{0,3}$/.test(seeds)) refuse('--seeds takes a count from 1 to 9999')
  const files = selectedFiles(asked).filter(file => !redis8 || usesRedis8(root, file))
  const peers = process.env.VALKEY_SERVER ? 'redis8,valkey' : 'redis8'
  const variables = redis8 ? { SDK_DEPLOYMENTS: process.env.SDK_DEPLOYMENTS ?? peers } : {}
  if (seeds === undefined) return partOf(files, part).map(file => ({ file, name: file, variables }))
  const randomized = partOf(
    files.filter(file => isRandomized(root, file)),
    part,
  )
  const first = Number(process.env.SEED || randomInt(2 ** 32))
  // Far apart, because a test may count upwards from its seed.
  return Array.from({ length: Number(seeds) }, (_, i) => String((first + i * 1_000_003) % 2 ** 32)).flatMap(SEED =>
    randomized.map(file => ({ file, name: `${file} (SEED=${SEED})`, variables: { ...variables, SEED } })),
  )
}

function build() {
  const hasAddon = existsSync(join(root, 'native/build/Release/millrace.node'))
  if (hasAddon && programTarget.stamp().isCurrent) return
  const script = hasAddon ? 'scripts/build.mjs' : 'scripts/install.mjs'
  const built = spawnSync(process.execPath, [script], { cwd: root, stdio: 'inherit' })
  if (built.status !== 0) refuse('the build failed, so no test was run')
}

/** Runs one file; a crash, a time-out or a run without an assertion counts as one failure. */
async function run({ file, name, variables }, total) {
  const began = performance.now()
  // The tap library's own time limit is off: the one here covers the whole file.
  const env = { MILLRACE_VERIFY_CHECKPOINTS: '1', ...process.env, ...variables, TAP_TIMEOUT: '0' }
  // A test that starts this runner must not write over this run's record.
  delete env.TEST_RECORD
  // Reading these takes longer than all the rest of Node's startup, and only the installs leave the machine.
  if (!file.startsWith('test/project/install/')) delete env.NODE_EXTRA_CA_CERTS
  const child = spawn(process.execPath, [ONE_HELPER_THREAD, ...argumentsFor(file)], {
    cwd: root,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const parser = new Parser()
  const counts = countCases(parser, name, total.record)
  let output = ''
  let late = false
  let cpuSeconds = 0
  child.on('exit', () => (cpuSeconds = childCpuSeconds()))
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
    counts.failures.push(`${name} > ${late ? `not done after ${TIMEOUT_MS / 1000} s` : `ended with ${status}`}`)
  }
  const fine = counts.failures.length === 0
  const times = `${((performance.now() - began) / 1000).toFixed(1)} s, CPU ${cpuSeconds.toFixed(1)} s`
  console.log(`[${++total.files}/${runs.length}] ${fine ? 'ok' : 'FAILED'} ${name}: ${summary(counts)}, ${times}`)
  if (!fine) console.log(output.replace(/^ *ok \d.*\n/gm, '').replace(/^/gm, '    '))
  total.passed += counts.passed
  total.failures.push(...counts.failures)
  total.skips.push(...counts.skips)
}

function summary({ passed, failures, skips }) {
  return `${passed} passed, ${failures.length} failed, ${skips.length} skipped`
}

const asked = commandLine()
const runs = plan(asked)
await requirePackages(TEST_TOOLS, 'to run the tests').catch(exitOnInstallError)
await requirePackages(OPTIONAL_TEST_TOOLS, 'to test the console, the metrics and the cluster').catch(error =>
  console.warn(`test: ${error.message}`),
)
build()
const isFromSource = asked.positionals.length > 0 && asked.values.seeds === undefined
const moduleOf = isFromSource ? undefined : await compileTests(root, join(root, '.compiled'))
const argumentsFor = file => (moduleOf === undefined ? ['--import', 'tsx', file] : [moduleOf(file)])
const total = { files: 0, passed: 0, failures: [], skips: [], record: emptyRecord() }
childCpuSeconds()
await inLanes(runs.map(next => () => run(next, total)))
mkdirSync(dirname(RECORD_FILE), { recursive: true })
writeFileSync(RECORD_FILE, JSON.stringify(total.record))
if (total.skips.length > 0) console.log(`\nskipped:\n  ${total.skips.join('\n  ')}`)
if (total.failures.length > 0) console.log(`\nfailed:\n  ${total.failures.join('\n  ')}`)
if (process.argv.length === 2) console.log(`\nnpm test -- --slow runs the ${slowFiles(root).length} slow files.`)
console.log(summary(total))
process.exit(total.failures.length === 0 && total.passed > 0 ? 0 : 1)
