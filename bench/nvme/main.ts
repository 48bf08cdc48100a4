// npm run bench -- nvme: describes the host, finds the limits of its device, and runs each case beside the installed
// peers. The report is written after every step, so an interrupted run keeps what it has measured.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { volumeOf } from '../../src/storage/disk/volume.js'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { memInfoMib } from '../harness/memory-holder.js'
import { executable, onlyOption, option, positive } from '../harness/options.js'
import { formatNumber, table } from '../harness/output.js'
import { childrenOf, unlessGone } from '../harness/processes.js'
import { findProgram } from '../harness/programs.js'
import type { Outcome } from '../suite/results.js'
import { describeConditions, findServers, isValkey, PEERS } from '../suite/setup.js'
import type { Server } from '../suite/setup.js'
import { CASES } from './cases.js'
import type { Case } from './cases.js'
import { describeHost, deviceWarning, hostRows } from './host.js'
import { measureLimits } from './limits.js'
import { cellsOf, limitRows, reportHtml } from './report.js'
import type { NvmeRun, Result } from './report.js'
import type { StepRequest } from './step.js'

interface Options {
  readonly out: string
  readonly quick?: boolean
  readonly scale?: number
  readonly only: readonly string[]
  readonly valkey?: string
  readonly kvrocks?: string
  readonly fio?: string
}

const STEP_PROGRAM = new URL('step.ts', import.meta.url)
const GIB = 2 ** 30
const QUICK_SCALE = 0.1
const SCALE_MAX = 100
const FIO_FILE_BYTES = 8 * GIB
const FIO_SECONDS = 20
/** A case's data, with its log and a rewrite of that log. */
const SPACE_PER_DATA_BYTE = 4
const DATA_BYTES_MIN = GIB / 4
/** Millrace refuses writes before a disk is full. */
const RESERVE_BYTES = 2 * GIB
const PACKAGES = {
  redis: 'install the package redis-server',
  valkey: 'install the package valkey-server',
  kvrocks: 'install Apache Kvrocks',
}

const needsLimits = (names: readonly string[]): boolean => names.some(name => CASES[name].bound !== undefined)

/** @throws UsageError */
function checkMachine(dir: string, scale: number, { only, fio }: Options): void {
  const dataBytes = Math.max(...only.map(name => CASES[name].dataBytes ?? DATA_BYTES_MIN))
  const bytes = Math.max(SPACE_PER_DATA_BYTE * dataBytes, needsLimits(only) ? FIO_FILE_BYTES : 0)
  const [free, needed] = [volumeOf(dir).freeBytes / GIB, (bytes * scale + RESERVE_BYTES) / GIB]
  if (free < needed) {
    throw new UsageError(`${dir} has ${formatNumber(free)} GiB free, and the run needs ${formatNumber(needed)} GiB`)
  }
  if (fio === undefined && needsLimits(only)) {
    throw new UsageError('fio was not found; install the package fio, or name it with --fio')
  }
  if (findProgram('dd') === undefined) throw new UsageError('dd was not found; install the package coreutils')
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

function reasonToSkip({ notOnKvrocks, dataBytes = 0 }: Case, { kind }: Server, scale: number): string | undefined {
  if (kind === 'kvrocks') return notOnKvrocks
  // A rewrite of the log may copy the data.
  const fits = kind === 'millrace' || 2 * dataBytes * scale <= memInfoMib('MemAvailable') * 2 ** 20
  return fits ? undefined : 'The data would not fit in memory.'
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
  const seconds = Math.ceil(300 + 900 * request.scale)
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

function findLimits(run: NvmeRun, fio: string, output: Output): void {
  try {
    run.limits = measureLimits(fio, tmpdir(), FIO_FILE_BYTES * run.scale, FIO_SECONDS * run.scale)
    output.paragraph(table(['fio', 'Result'], limitRows(run.limits)))
  } catch (error) {
    const { stderr, message } = error as Error & { stderr?: string }
    run.notes.push(`The limits of the device were not measured: fio failed. ${(stderr ?? message).trim()}`)
    output.fail(run.notes.at(-1)!)
  }
}

async function measure({ scale, limits }: NvmeRun, result: Result, server: Server, output: Output): Promise<void> {
  const each = CASES[result.name]
  const { points, error } = await runStep({ name: result.name, server, scale })
  if (error !== undefined) {
    result.reason = `The case failed: ${error}`
    const text = `${server.label} failed with ${result.name}: ${error}`
    return server.kind === 'millrace' ? output.fail(text) : output.paragraph(text)
  }
  const [figures] = points
  result.figures = each.bound && limits ? { ...figures, deviceShare: each.bound.shareOf(figures, limits) } : figures
  result.reason = undefined
  const cells = cellsOf(each, result.figures).map(cell => cell.join(': '))
  console.error(`    ${cells.join('; ')}`)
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
  const steps = [...new Set(only)].flatMap(name =>
    servers.map(server => {
      const skip = reasonToSkip(CASES[name], server, scale)
      const result: Result = { name, server: server.label, kind: server.kind, reason: skip ?? 'The case has not run.' }
      return { server, skip, result }
    }),
  )
  const { date, revision, build } = describeConditions(host.dir)
  const results = steps.map(({ result }) => result)
  const run: NvmeRun = { benchmark: 'nvme', date, revision, build, scale, host, notes, results }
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
  if (needsLimits(only)) {
    announce(0, 'The limits of the device: fio')
    findLimits(run, fio!, output)
  }
  for (const [i, { server, result }] of wanted.entries()) {
    save(run, out)
    announce(i + 1, `${CASES[result.name].title}: ${server.label}`)
    await measure(run, result, server, output)
  }
  save(run, out)
  output.paragraph(report)
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--out <dir>', 'write report.html and run.json here', undefined, 'bench-results/nvme'),
    option('--quick', 'a tenth of each size, in about five minutes instead of thirty'),
    option('--scale <x>', 'multiply the full sizes by this', positive).conflicts('quick'),
    onlyOption(Object.keys(CASES)),
    option('--valkey <program>', 'the Valkey server (default: valkey-server on the PATH)', executable),
    option('--kvrocks <program>', 'the Kvrocks server (default: kvrocks on the PATH)', executable),
    option('--fio <program>', 'measures the limits of the device', executable, findProgram('fio')),
  ],
  run: measureHost,
}
