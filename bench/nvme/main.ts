// npm run bench -- nvme: describes the host, finds the limits of its device, and runs each case beside the installed
// peers. The report is written after every step, so an interrupted run keeps what it has measured.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { flushFileSystem } from '../harness/device.js'
import { executable, onlyOption, option, positive } from '../harness/options.js'
import { table } from '../harness/output.js'
import { childrenOf, unlessGone } from '../harness/processes.js'
import { findProgram } from '../harness/programs.js'
import type { Outcome } from '../suite/results.js'
import { describeConditions, findServers, isValkey, PEERS } from '../suite/setup.js'
import type { Server } from '../suite/setup.js'
import { CASES } from './cases.js'
import { doubtsAbout } from './doubts.js'
import { describeHost, deviceWarning, hostRows } from './host.js'
import { limitRows, measureLimits } from './limits.js'
import { watchLoad } from './load.js'
import { cellsOf, reportHtml } from './report.js'
import { readNvmeRun } from './results.js'
import type { NvmeRun, Result } from './results.js'
import { fioBytesAt, reasonToSkip, requireSpace } from './room.js'
import type { StepRequest } from './step.js'
import { verdictOf, verdictText } from './verdict.js'

interface Options {
  readonly out: string
  readonly from?: string
  readonly quick?: boolean
  readonly scale?: number
  readonly only: readonly string[]
  readonly valkey?: string
  readonly kvrocks?: string
  readonly fio?: string
}

const STEP_PROGRAM = new URL('step.ts', import.meta.url)
const QUICK_SCALE = 0.1
const SCALE_MAX = 100
const FIO_SECONDS = { min: 0.1, full: 2 }
const PACKAGES = {
  redis: 'install the package redis-server',
  valkey: 'install the package valkey-server',
  kvrocks: 'install Apache Kvrocks',
}

const needsLimits = (names: readonly string[]): boolean => names.some(name => CASES[name].bound !== undefined)

/** @throws UsageError */
function checkMachine(dir: string, scale: number, { only, fio }: Options): void {
  requireSpace(dir, only, scale)
  if (fio === undefined && needsLimits(only)) {
    throw new UsageError('fio was not found; install the package fio, or name it with --fio')
  }
  for (const program of ['dd', 'sync']) {
    if (findProgram(program) === undefined)
      throw new UsageError(`${program} was not found; install the package coreutils`)
  }
}

function serversOf(options: Options, notes: string[]): Server[] {
  const programs: Record<string, string | undefined> = {
    redis: process.env.BENCH_REDIS ?? findProgram(PEERS.redis.command),
    valkey: options.valkey ?? findProgram(PEERS.valkey.command),
    kvrocks: options.kvrocks ?? findProgram(PEERS.kvrocks.command),
  }
  if (programs.redis !== undefined && isValkey(programs.redis)) {
    programs.valkey ??= programs.redis
    programs.redis = undefined
  }
  for (const kind of Object.keys(PACKAGES) as (keyof typeof PACKAGES)[]) {
    if (programs[kind] !== undefined) continue
    notes.push(`${PEERS[kind].title} was not found; ${PACKAGES[kind]}, or name its program with --${kind}.`)
  }
  return findServers({ ...programs, peers: Object.keys(programs).filter(kind => programs[kind] !== undefined) })
}

/** The process is stopped first, so that it starts no further one. */
function killTree(pid: number): void {
  unlessGone(() => process.kill(pid, 'SIGSTOP'), true)
  for (const child of childrenOf(pid)) killTree(child)
  unlessGone(() => process.kill(pid, 'SIGKILL'), true)
}

/** The step stays in this process group, which the runner ends when it is interrupted. */
async function runStep(request: StepRequest): Promise<Outcome> {
  const dir = mkdtempSync(join(tmpdir(), 'step-'))
  const env = { ...process.env, BENCH_DIR: dir }
  const child = fork(STEP_PROGRAM, [JSON.stringify(request)], { env, serialization: 'advanced' })
  const exited = once(child, 'exit')
  const seconds = Math.ceil(300 + 1500 * request.scale)
  try {
    return await Promise.race([
      once(child, 'message').then(([outcome]) => outcome as Outcome),
      exited.then(([code, signal]) => ({ points: [], error: `the load generator exited with ${code ?? signal}` })),
      sleep(seconds * 1000, { points: [], error: `no result after ${seconds} s` }, { ref: false }),
    ])
  } finally {
    if (child.exitCode === null && child.signalCode === null) killTree(child.pid!)
    await exited
    rmSync(dir, { recursive: true, force: true, maxRetries: 10 })
  }
}

function save(run: NvmeRun, out: string): void {
  const files = { 'run.json': `${JSON.stringify(run, null, 1)}\n`, 'report.html': reportHtml(run) }
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(out, `${name}.tmp`), text)
    renameSync(join(out, `${name}.tmp`), join(out, name))
  }
}

async function findLimits(run: NvmeRun, fio: string, output: Output): Promise<void> {
  const { scale, host } = run
  const seconds = Math.max(FIO_SECONDS.full * scale, FIO_SECONDS.min)
  try {
    const plan = { fio, dir: tmpdir(), fileBytes: fioBytesAt(scale), seconds, cores: host.cores }
    const [limits, load] = await watchLoad(host, () => measureLimits(plan))
    run.limits.push({ ...limits, load })
    output.paragraph(table(['fio', 'Result'], limitRows([limits])))
  } catch (error) {
    const { stderr, message } = error as Error & { stderr?: string }
    const what = run.limits.length === 0 ? 'measured' : 'measured again'
    run.notes.push(`The limits of the device were not ${what}: fio failed. ${(stderr || message).trim()}`)
    output.fail(run.notes.at(-1)!)
  }
}

async function measure(run: NvmeRun, result: Result, server: Server, output: Output): Promise<void> {
  const request = { name: result.name, server, scale: run.scale }
  const [{ points, error }, load] = await watchLoad(run.host, () => runStep(request))
  if (error !== undefined) {
    Object.assign(result, { state: 'failed', reason: `The case failed: ${error}`, load })
    const text = `${server.label} failed with ${result.name}: ${error}`
    return server.kind === 'millrace' ? output.fail(text) : output.paragraph(text)
  }
  Object.assign(result, { state: 'measured', reason: undefined, figures: points[0], load })
  const cells = cellsOf(run, result).map(cell => cell.join(': '))
  console.error(`    ${[...cells, ...doubtsAbout(run, result).map(({ text }) => `disturbed: ${text}`)].join('; ')}`)
}

async function reportAgain(file: string, output: Output): Promise<void> {
  const run = readNvmeRun(file)
  const page = join(dirname(resolve(file)), 'report.html')
  writeFileSync(page, reportHtml(run))
  output.paragraph(verdictText(verdictOf(run)))
  output.paragraph(`The report is ${page}.`)
}

async function measureHost(options: Options, output: Output): Promise<void> {
  const { fio, only } = options
  const scale = options.scale ?? (options.quick === true ? QUICK_SCALE : 1)
  if (scale > SCALE_MAX) throw new UsageError(`--scale must be at most ${SCALE_MAX}`)
  // The runner has made the temporary directory in --dir.
  const host = describeHost(dirname(tmpdir()))
  checkMachine(host.dir, scale, options)
  const notes = [deviceWarning(host) ?? []].flat()
  const servers = serversOf(options, notes)
  const names = [...new Set(only)]
  const steps = names.flatMap(name =>
    servers.map(server => {
      const skip = reasonToSkip(CASES[name], server.kind, scale, host)
      const state = skip === undefined ? 'waiting' : 'skipped'
      const result: Result = {
        name,
        server: server.label,
        kind: server.kind,
        state,
        reason: skip ?? 'The case has not run.',
      }
      return { server, skip, result }
    }),
  )
  const { date, revision, build } = describeConditions(host.dir)
  const captions = Object.fromEntries(names.map(name => [name, CASES[name].describe(scale)]))
  const results = steps.map(({ result }) => result)
  const run: NvmeRun = {
    benchmark: 'nvme',
    version: 2,
    date,
    revision,
    build,
    scale,
    host,
    notes,
    captions,
    limits: [],
    results,
    isFinished: false,
  }
  const out = resolve(options.out)
  try {
    mkdirSync(out, { recursive: true })
    save(run, out)
  } catch (error) {
    throw new UsageError(`--out: ${(error as Error).message}`)
  }
  const report = `The report is ${join(out, 'report.html')}, and run.json beside it has all figures.`
  const texts = [table(['Fact', 'Value'], hostRows(host)), ...notes, `${report} Both are rewritten after each step.`]
  for (const text of texts) output.paragraph(text)
  const wanted = steps.filter(({ skip }) => skip === undefined)
  const announce = (step: number, title: string): void =>
    console.error(`[${step}/${wanted.length}, ${(process.uptime() / 60).toFixed(1)} min] ${title}`)
  // What was written before the run would count as another process's.
  flushFileSystem(host.dir)
  if (needsLimits(only)) {
    announce(0, 'The limits of the device: fio')
    await findLimits(run, fio!, output)
  }
  for (const [i, { server, result }] of wanted.entries()) {
    save(run, out)
    announce(i + 1, `${CASES[result.name].title}: ${server.label}`)
    await measure(run, result, server, output)
  }
  if (run.limits.length > 0) {
    save(run, out)
    announce(wanted.length, 'The limits of the device, again: fio')
    await findLimits(run, fio!, output)
  }
  run.isFinished = true
  save(run, out)
  output.paragraph(verdictText(verdictOf(run)))
  output.paragraph(report)
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--out <dir>', 'write report.html and run.json here', undefined, 'bench-results/nvme'),
    option('--from <run.json>', 'measure nothing, and write the report of this run beside it').conflicts([
      'out',
      'quick',
      'scale',
      'only',
    ]),
    option('--quick', 'a tenth of each size, in a few minutes instead of an hour'),
    option('--scale <x>', 'multiply the full sizes by this', positive).conflicts('quick'),
    onlyOption(Object.keys(CASES)),
    option('--valkey <program>', 'the Valkey server (default: valkey-server on the PATH)', executable),
    option('--kvrocks <program>', 'the Kvrocks server (default: kvrocks on the PATH)', executable),
    option('--fio <program>', 'measures the limits of the device', executable, findProgram('fio')),
  ],
  run: (options, output) =>
    options.from === undefined ? measureHost(options, output) : reportAgain(options.from, output),
}
