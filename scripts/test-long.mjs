// npm run test:long [-- part, file or folder …]: the long forms, with a new seed unless SEED is set. A path runs its
// test files with the large counts; without arguments every part runs, which takes hours. A variable in the
// environment overrides its count. Ends with 'N passed, N failed, N skipped' over everything. `tests:K/N` and
// `seeds:K/N` run the Kth of N shares of those parts.

import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { exitOnInstallError } from './install/steps.mjs'
import { CONFORMANCE_TOOLS, IMAGE_TOOLS, requirePackages } from './install/system-packages.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const SEED = process.env.SEED || String(randomInt(2 ** 32))
const LONG = {
  LONG: '1',
  DIFF_COUNT: '500000', // per protocol, of which there are two
  REDIS8_COUNT: '250000', // in each of four settings
  STREAM_SIZE: '100000',
  CRASH_ROUNDS: '50',
  QUARANTINE_ROUNDS: '50',
  DAMAGE_SAMPLES: '20',
  AUDIT_STEPS: '5000',
  AUDIT_KILLS: '20',
  RACE_STEPS: '1000',
  ARCHIVE_MODEL_RUNS: '500',
  PACKED_POLICY_STEPS: '20000',
  MODEL_OPS: '2000',
  MAILBOX_MESSAGES: '50000',
  MAILBOX_CLIENTS: '1000',
  WORKER_JOBS: '100000',
  CHAOS_JOBS: '200000',
  CHAOS_MESSAGES: '200000',
  FUZZ_RUNS: '20000',
  BUSY_ROUNDS: '100',
  HUGE_MIB: '512',
  LARGE_MEMBERS: '10000000', // of each type
  LARGE_CACHE_MIB: '64',
  LEAK_CALLS: '10000000',
  SCRIPT_COUNT: '20000', // per protocol
  POWER_CUTS: 'all',
  MIGRATION_ROUNDS: '20',
  STEADY_CYCLES: '100',
  UNLOADED_COUNT: '20000',
  WAKEUP_ROUNDS: '20000',
  MILLRACE_BUDGET_STREAMS: '300000',
  TOTAL_STREAMS: '1000000',
  NAMED_SCHEDULES: '1000000',
  MILLRACE_TEST_DIRECTORY_FULL: '1',
  REPLICATION_ROUNDS: '200',
  REPLICATION_MUTATIONS: '3000',
  RESHARD_ROUNDS: '300',
  RESHARD_MIB: '1024',
  STORMS: '5',
  LMDB_ROUNDS: '1000',
  DIRECTORY_ROUNDS: '7',
  JOB_SEEDS: '3000',
  SIMULATION_CRASHES: '10000',
  INSTALL_ROUTES: 'all',
  HUGE_EFFECTS: '1',
  SDK_DEPLOYMENTS: 'all',
  DISK_FAULTS: '40', // per durability mode
  SOAK_ROUNDS: '20',
  SOAK_S: '60',
  ALERT_SPEED: '1', // the alert rules with their own durations
  TEST_TIMEOUT_S: '7200',
}
const CONFORMANCE = [
  'unit/acl',
  'unit/acl-v2',
  'unit/auth',
  'unit/bitops',
  'unit/dump',
  'unit/expire',
  'unit/functions',
  'unit/info',
  'unit/info-command',
  'unit/introspection',
  'unit/introspection-2',
  'unit/keyspace',
  'unit/latency-monitor',
  'unit/lazyfree',
  'unit/limits',
  'unit/maxmemory',
  'unit/multi',
  'unit/obuf-limits',
  'unit/other',
  'unit/pause',
  'unit/protocol',
  'unit/pubsub',
  'unit/querybuf',
  'unit/quit',
  'unit/scan',
  'unit/slowlog',
  'unit/sort',
  'unit/type/hash',
  'unit/type/incr',
  'unit/type/list',
  'unit/type/list-2',
  'unit/type/list-3',
  'unit/type/set',
  'unit/type/stream',
  'unit/type/stream-cgroups',
  'unit/type/string',
  'unit/type/zset',
]
const FILE_SYSTEMS = ['ext4', 'xfs', 'btrfs']
const FULL_DISK_TESTS = [
  'test/fault/full-disk-drain',
  ...['disk-full', 'disk-reserve', 'small-records-full', 'sparse-store'].map(name => `test/fault/${name}.test.ts`),
  'test/cluster/host/full-disk.test.ts',
]

const { LONG_SEEDS = '20', LONG_FAILOVERS = '300' } = process.env
const suiteFiles = process.env.LONG_SUITE_FILES?.split(',') ?? CONFORMANCE
const suite = (...flags) => ['test/compatibility/conformance/run.mjs', ...flags, ...suiteFiles]
const enabledBy = (variable, file) => [['scripts/test.mjs', file], { [variable]: '1', TEST_TIMEOUT_S: '7200' }]
/** Node's arguments for each part, and its variables if they are not the large counts. */
const PARTS = new Map([
  ['tests', [['scripts/test.mjs', '--all']]],
  ['seeds', [['scripts/test.mjs', '--all', '--seeds', LONG_SEEDS], { TEST_TIMEOUT_S: '1800' }]],
  ['faults', [['--import', 'tsx', 'test/planted-faults/run.ts'], {}]],
  ['release', [['scripts/test-release.mjs'], {}]],
  ['checker', [['--import', 'tsx', 'test/cluster/checker/run.ts', '--failovers', LONG_FAILOVERS]]],
  ['image', enabledBy('BUILD_IMAGE', 'test/project/deploy/built-image.test.ts')],
  ['kubernetes', enabledBy('RUN_KUBERNETES', 'test/project/deploy/kubernetes.test.ts')],
  ['runtimes', enabledBy('OTHER_RUNTIMES', 'test/project/install/runtimes.test.ts')],
  ...FILE_SYSTEMS.map(name => [
    name,
    [['scripts/test.mjs', '--all', ...FULL_DISK_TESTS], { SMALL_DISK: name, TEST_TIMEOUT_S: '1800' }],
  ]),
  ['arm64', [['test/project/arm64/run.mjs'], {}]],
  ['conformance', [suite()]],
  ['conformance-paged', [suite(), { PACKED_BOUND: '0' }]],
  ['conformance-mixed', [suite(), { PACKED_BOUND: String(SEED % 2000) }]],
  ['conformance-spawn', [suite('--spawn')]],
])

const total = { passed: 0, failed: 0, skipped: 0 }
async function part(name, args, sizes = LONG) {
  console.log(`\n== ${name} (SEED=${SEED})`)
  const env = { ...sizes, ...process.env, SEED }
  const run = spawn(process.execPath, args, { cwd: root, env, stdio: ['ignore', 'pipe', 'inherit'] })
  let counts = []
  createInterface(run.stdout).on('line', line => {
    console.log(line)
    counts = /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?/.exec(line) ?? counts
  })
  const [status] = await once(run, 'close')
  total.passed += Number(counts[1] ?? 0)
  total.failed += Number(counts[2] ?? 0) || (status === 0 ? 0 : 1)
  total.skipped += Number(counts[3] ?? 0)
}

const asked = process.argv.length > 2 ? process.argv.slice(2) : [...PARTS.keys()]
for (const name of asked) {
  const [, whole, share] = /^(tests|seeds):(\d+\/\d+)$/.exec(name) ?? []
  if (whole !== undefined) PARTS.set(name, PARTS.get(whole).with(0, [...PARTS.get(whole)[0], '--part', share]))
}
const paths = asked.filter(name => !PARTS.has(name))
const unknown = paths.find(path => !existsSync(resolve(root, path)))
if (unknown !== undefined) {
  console.error(`test:long: ${unknown} is neither a path nor one of ${[...PARTS.keys()].join(', ')}`)
  process.exit(1)
}
if (asked.some(name => name.startsWith('conformance'))) {
  await requirePackages(CONFORMANCE_TOOLS, 'to run the Redis suite').catch(exitOnInstallError)
}
if (asked.some(name => FILE_SYSTEMS.includes(name))) {
  await requirePackages(IMAGE_TOOLS, 'to make disk images').catch(exitOnInstallError)
}
if (paths.length > 0) await part(paths.join(' '), ['scripts/test.mjs', ...paths])
for (const name of asked) if (PARTS.has(name)) await part(name, ...PARTS.get(name))
console.log(`SEED=${SEED} repeats this run`)
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`)
process.exit(total.failed === 0 ? 0 : 1)
