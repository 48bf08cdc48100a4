// npm test [-- [--quick | --slow | --all] [--redis8] [--seeds N] [--part K/N] file-or-folder …]: builds the server and
// runs the tests. Ends with the number of test cases: 'N passed, N failed, N skipped'. Paths without --quick, --slow,
// --all or --seeds run from source, so that failures point at their lines; other runs use precompiled modules.
// See docs/internals/testing.md.

import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, resolve as resolvePath } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { compileTests } from './compile-tests.mjs'
import { emptyRecord, sumOfCounts } from './count-cases.mjs'
import { programTarget } from './install/program.mjs'
import { exitOnInstallError } from './install/steps.mjs'
import { OPTIONAL_TEST_TOOLS, requirePackages, TEST_TOOLS } from './install/system-packages.mjs'
import { childCpuSeconds, inLanes } from './lanes.mjs'
import {
  hasSlowCases,
  hasSlowSetup,
  isForRelease,
  isInSlowSuite,
  isRandomized,
  needsOwnProcess,
  testFiles,
  usesRedis8,
} from './test-files.mjs'
import { processGroups, suiteOf } from './test-groups.mjs'
import { runProcess } from './test-process.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const TIMEOUT_MS = Number(process.env.TEST_TIMEOUT_S ?? 600) * 1000
const COSTLIEST_SHOWN = 10
// .ci/run compares the records of its steps to find the cases that none of them ran.
const RECORD_FILE = process.env.TEST_RECORD || join(root, '.tap/cases.json')
/** Loading and warming the server's code is a large part of what the slow cases of these suites cost. */
const SUITES_OF_SHORT_FILES = new Set([
  ...['delivery', 'mailbox'].map(name => `client/test/${name}`),
  ...['clients', 'prefixes', 'reshard'].map(name => `test/cluster/${name}`),
  'test/compatibility/wire',
  ...['cli', 'delivery', 'http', 'prefix', 'replication'].map(name => `test/server/${name}`),
  ...['commands', 'rdb', 'recovery', 'storage', 'types'].map(name => `test/unit/${name}`),
])

function refuse(message) {
  console.error(`test: ${message}`)
  process.exit(1)
}

function commandLine() {
  try {
    const flag = { type: 'boolean' }
    const options = {
      quick: flag,
      slow: flag,
      all: flag,
      redis8: flag,
      seeds: { type: 'string' },
      part: { type: 'string' },
    }
    return parseArgs({ allowPositionals: true, options })
  } catch (error) {
    return refuse(error.message)
  }
}

/** @returns {{ cases: 'quick' | 'slow' | 'all', isFromSource: boolean }} */
function modeOf({ positionals, values }) {
  const given = ['quick', 'slow', 'all'].filter(name => values[name])
  if (given.length > 1) refuse('give only one of --quick, --slow and --all')
  const hasPaths = positionals.length > 0
  return {
    cases: given[0] ?? (hasPaths ? 'all' : 'quick'),
    isFromSource: hasPaths && given.length === 0 && values.seeds === undefined,
  }
}

function selectedFiles({ positionals, values }) {
  const files = (positionals.length > 0 ? positionals : ['client/test', 'test'])
    .map(path => relative(root, resolvePath(root, path)))
    .flatMap(path => {
      if (!existsSync(join(root, path))) refuse(`${path} does not exist`)
      return path.endsWith('.ts') ? path : testFiles(root, path)
    })
  const isWanted = {
    quick: file => !hasSlowSetup(root, file) && (values.redis8 || !isInSlowSuite(file)),
    slow: file => hasSlowCases(root, file) || isInSlowSuite(file),
    all: () => true,
  }
  return [...new Set(files)].filter(file => isWanted[cases](file) && (cases === 'all' || !isForRelease(file)))
}

/** Every Nth file from the Kth on, so that N machines share a run. */
function partOf(files, part = '1/1') {
  const [number, count] = /^([1-9]\d*)\/([1-9]\d*)$/.exec(part)?.slice(1).map(Number) ?? []
  if (!(number <= count)) refuse('--part takes K/N, with K from 1 to N')
  return files.filter((_, i) => i % count === number - 1)
}

/**
 * Long files gain little from a shared process, and are spread better over the cores without one.
 * @param {string} file
 */
function runsAlone(file) {
  if (isFromSource || needsOwnProcess(root, file)) return true
  return (
    cases !== 'quick' && hasSlowCases(root, file) && !(cases === 'slow' && SUITES_OF_SHORT_FILES.has(suiteOf(file)))
  )
}

/** @typedef {{ files: string[], suffix: string, variables: NodeJS.ProcessEnv }} Run */

/** @returns {Run[]} the processes that the command line asks for */
function plan(asked) {
  const { redis8, seeds, part } = asked.values
  if (redis8 && !process.env.REDIS8_SERVER) refuse('--redis8 needs REDIS8_SERVER, the path of a redis-server 8.8')
  if (seeds !== undefined && !/^[1-9]\d{0,3}$/.test(seeds)) refuse('--seeds takes a count from 1 to 9999')
  const files = selectedFiles(asked).filter(file => !redis8 || usesRedis8(root, file))
  const peers = process.env.VALKEY_SERVER ? 'redis8,valkey' : 'redis8'
  const variables = redis8 ? { SDK_DEPLOYMENTS: process.env.SDK_DEPLOYMENTS ?? peers } : {}
  if (seeds === undefined) {
    return processGroups(partOf(files, part), runsAlone).map(files => ({ files, suffix: '', variables }))
  }
  const randomized = partOf(
    files.filter(file => isRandomized(root, file)),
    part,
  )
  const groups = processGroups(randomized, runsAlone)
  const first = Number(process.env.SEED || randomInt(2 ** 32))
  // Far apart, because a test may count upwards from its seed.
  return Array.from({ length: Number(seeds) }, (_, i) => String((first + i * 1_000_003) % 2 ** 32)).flatMap(SEED =>
    groups.map(files => ({ files, suffix: ` (SEED=${SEED})`, variables: { ...variables, SEED } })),
  )
}

function build() {
  const hasAddon = existsSync(join(root, 'native/build/Release/millrace.node'))
  if (hasAddon && programTarget.stamp().isCurrent) return
  const script = hasAddon ? 'scripts/build.mjs' : 'scripts/install.mjs'
  const built = spawnSync(process.execPath, [script], { cwd: root, stdio: 'inherit' })
  if (built.status !== 0) refuse('the build failed, so no test was run')
}

/** @param {Run} next */
async function run({ files, suffix, variables }) {
  const began = performance.now()
  const env = { MILLRACE_VERIFY_CHECKPOINTS: '1', ...process.env, ...variables }
  env.TEST_CASES = cases === 'slow' && isInSlowSuite(files[0]) ? 'all' : cases
  // A test that starts this runner must not write over this run's record.
  delete env.TEST_RECORD
  // Reading these takes longer than all the rest of Node's startup, and only the installs leave the machine.
  if (!files[0].startsWith('test/project/install/')) delete env.NODE_EXTRA_CA_CERTS
  const settings = { root, env, timeoutMs: TIMEOUT_MS, record, moduleOf, suffix }
  const { counts, unrun, output, cpuSeconds, costs } = await runProcess(files, settings)
  results.push(counts)
  for (const [file, seconds] of costs) cpuOfFiles.set(file, (cpuOfFiles.get(file) ?? 0) + seconds)
  const ran = files.length - unrun.length
  filesDone += ran
  const name = (ran === 1 ? files[0] : `${ran} files of ${suiteOf(files[0])}`) + suffix
  const fine = counts.failures.length === 0
  const times = `${((performance.now() - began) / 1000).toFixed(1)} s, CPU ${cpuSeconds.toFixed(1)} s`
  console.log(`[${filesDone}/${fileCount}] ${fine ? 'ok' : 'FAILED'} ${name}: ${summary(counts)}, ${times}`)
  if (!fine) console.log(output.replace(/^ *ok \d.*\n/gm, '').replace(/^/gm, '    '))
  if (unrun.length > 0) await run({ files: unrun, suffix, variables })
}

function summary({ passed, failures, skips }) {
  return `${passed} passed, ${failures.length} failed, ${skips.length} skipped`
}

function costliestFiles() {
  return [...cpuOfFiles]
    .sort(([, a], [, b]) => b - a)
    .slice(0, COSTLIEST_SHOWN)
    .map(([file, seconds]) => `${seconds.toFixed(1).padStart(7)} s  ${file}`)
}

const asked = commandLine()
const { cases, isFromSource } = modeOf(asked)
const runs = plan(asked)
await requirePackages(TEST_TOOLS, 'to run the tests').catch(exitOnInstallError)
await requirePackages(OPTIONAL_TEST_TOOLS, 'to test the console, the metrics and the cluster').catch(error =>
  console.warn(`test: ${error.message}`),
)
build()
const moduleOf = isFromSource ? undefined : await compileTests(root, join(root, '.compiled'))
const fileCount = runs.flatMap(({ files }) => files).length
const record = emptyRecord()
const results = []
/** @type {Map<string, number>} */
const cpuOfFiles = new Map()
let filesDone = 0
childCpuSeconds()
await inLanes(runs.map(next => () => run(next)))
const total = sumOfCounts(results)
mkdirSync(dirname(RECORD_FILE), { recursive: true })
writeFileSync(RECORD_FILE, JSON.stringify(record))
if (cpuOfFiles.size > 1) console.log(`\ncostliest files, in CPU time:\n${costliestFiles().join('\n')}`)
if (total.skips.length > 0) console.log(`\nskipped:\n  ${total.skips.join('\n  ')}`)
if (total.failures.length > 0) console.log(`\nfailed:\n  ${total.failures.join('\n  ')}`)
if (process.argv.length === 2) console.log('\nnpm test -- --slow runs the slow cases and suites.')
console.log(summary(total))
process.exit(total.failures.length === 0 && total.passed > 0 ? 0 : 1)
