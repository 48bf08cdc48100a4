import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { runIsolated } from '../../../bench/harness/isolated.js'
import { findProgram } from '../../../bench/harness/programs.js'
import { readRun } from '../../../bench/suite/results.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const bench = (...args: string[]) =>
  spawnSync(process.execPath, ['--import', 'tsx', 'bench/run.ts', ...args], { encoding: 'utf8' })

t.test('a failing peer does not end the run, and --resume repeats only its steps', SLOW, async t => {
  const out = tempDir(t)
  const dir = join(out, 'data')
  const args = [
    ...'--peers valkey --valkey false --scale 0.0002 --only queue inboxes'.split(' '),
    '--out',
    out,
    '--dir',
    dir,
  ]
  const { status, stderr } = bench(...args)
  t.equal(status, 0, stderr)
  const { steps } = readRun(join(out, 'run.json'))
  const failure = 'valkey exited with 1 at startup'
  t.same(
    steps.map(step => step.error ?? step.points[0].operations),
    [40, failure, 120, failure],
  )
  t.ok(existsSync(join(out, 'workloads.svg')))
  t.same(readdirSync(dir), [])

  t.same(bench(...args, '--resume').stderr.match(/\w+: (Valkey|Millrace)/g), ['queue: Valkey', 'inboxes: Valkey'])
  t.match(bench(...args, '--resume', '--scale', '1'), { status: 1, stderr: /has workloads at --scale 0.0002/ })
  t.same(readRun(join(out, 'run.json')).steps[0], steps[0])
})

t.test('the backlog benchmark runs every job of the chosen cases', SLOW, async t => {
  const { status, stdout, stderr } = bench(...'backlog --scale 0.002 --whole --only failing outage-prefix'.split(' '))
  t.equal(status, 0, stderr)
  t.same(stdout.match(/(?<=^\| )\S+(?=.* 1 \|$)/gm), ['failing', 'outage-prefix'])
})

t.test('a history is kept through kills, and nothing is lost', SLOW, async t => {
  const { status, stdout, stderr } = bench(...'history --gb 0.003 --streams 20 --minutes 0.01 --rate 100'.split(' '))
  t.equal(status, 0, 'exit status', { stdout, stderr })
  t.match(stdout, /\| round 6 .* replica .*Of \d+ events: [1-9]\d* delivered, [1-9].*The check took/s)
})

t.test('the delayed jobs of cold-due become due and are all run', SLOW, async t => {
  const { status, stdout, stderr } = bench(...'cold-due --scale 0.001 --only delayed'.split(' '))
  t.equal(status, 0, stderr)
  t.match(stdout, /delayed: become due .*\n\| delayed: drain \| [1-9]/)
})

t.test('the benchmark of the tools reads back what it has written, on both servers', SLOW, async t => {
  const { status, stdout, stderr } = bench(...'tools --mb 0.1 --sizes 200 --rounds 1'.split(' '))
  t.equal(status, 0, stderr)
  t.same(stdout.match(/\w+(?= \| [\d.]+ \| [\d.]+ \|$)/gm), ['redis', 'millrace'])
})

t.test('the runner gives the help of a benchmark, and refuses bad options without a stack', SLOW, async t => {
  const dir = tempDir(t)
  t.match(bench('jobs', '--help'), { status: 0, stdout: /--dir <dir>.*--postgres <program>/s })
  t.match(bench('floor', '--scale', '1'), { status: 1, stderr: /unknown option '--scale'/ })
  const refusal = /(^|\n)error: --each-second needs another --case\n$/
  t.match(bench('mailbox', '--dir', dir, '--each-second'), { status: 1, stderr: refusal })
  t.same(readdirSync(dir), [])
})

t.test('piles leaves out a missing peer, and a benchmark that needs one names it', SLOW, async t => {
  const dir = tempDir(t)
  symlinkSync(findProgram('sync')!, join(dir, 'sync'))
  const options = { encoding: 'utf8', env: { ...process.env, PATH: dir } } as const
  const withoutPeers = (args: string) =>
    spawnSync(process.execPath, ['--import', 'tsx', 'bench/run.ts', ...args.split(' ')], options)
  const piles = withoutPeers(`piles --gb 0.0001 --keys 10 --plot ${dir}/piles.svg`)
  t.match(piles, {
    status: 0,
    stdout: /kvrocks is not on the PATH.*redis-server is not on the PATH.*\| millrace \| 10 \|/s,
  })
  t.match(withoutPeers('mailbox --only redis'), { status: 1, stderr: /^error: redis-server was not found; [^\n]*\n$/ })
})

t.test('the common options may precede the name of a benchmark', SLOW, async t => {
  const run = bench('--dir', tempDir(t), 'commands', '--row', 'queue')
  t.match(run, { status: 1, stderr: /no row's name contains queue/ })
})

t.test('a step that hangs is ended and its directory removed', SLOW, async t => {
  const dir = tempDir(t)
  const program = pathToFileURL(join(dir, 'hang.mjs'))
  writeFileSync(program, 'setInterval(() => {}, 1000)')
  await t.rejects(runIsolated(program, [], { dir, dirVariable: 'BENCH_DIR', timeoutSeconds: 0.1 }), /no result after/)
  t.same(readdirSync(dir), ['hang.mjs'])
})

t.test('an option that turns something off leaves it on by default', SLOW, async t => {
  const dir = tempDir(t)
  const leave = String(2 ** 30)
  const run = bench(
    '--dir',
    dir,
    'beyond-ram',
    '--gib',
    '0.001',
    '--seconds',
    '0.1',
    '--only',
    'read',
    '--leave',
    leave,
  )
  t.match(run, { status: 0, stdout: new RegExp(`${leave} MiB of memory available`) })
})
