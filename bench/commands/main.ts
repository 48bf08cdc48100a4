// npm run bench -- commands [options]: Millrace and redis-server alternately on each row, medians of several rounds.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { InvalidArgumentError } from 'commander'
import { UsageError } from '../harness/benchmark.js'
import type { Benchmark, Output } from '../harness/benchmark.js'
import { option, whole } from '../harness/options.js'
import type { PeerName } from '../harness/peer.js'
import { keep, readBaselines, RUNS, worsened, writeBaseline } from './baseline.js'
import type { Baseline, Worsened } from './baseline.js'
import { checkBudgets, keepBudgets } from './budgets.js'
import { growthCharts, ratioChart } from './charts.js'
import type { Row } from './load.js'
import { conditions, costTable, legend, machine, speedTable } from './report.js'
import { measureDirectoryStart, measureRestart, restartTable } from './restart.js'
import type { Restart } from './restart.js'
import { growthRows } from './rows/growth.js'
import { pendingRows } from './rows/pending.js'
import { rows } from './rows/rows.js'
import { FULL, measure, QUICK, setsOf } from './sampling.js'
import type { Result } from './sampling.js'

const ROUNDS = 5
const QUICK_ROUNDS = 7
/** What is done within two minutes: the rows that the speed budget is about. */
const QUICK_ROWS = new Set([
  'xadd-p1',
  'xadd-p16',
  'xadd-always-p16',
  'get-p16',
  'set-p16',
  'xreadgroup-100-xack',
  'xreadgroup-1000-xack',
  'xrange-1000',
  'script-watermark',
  'script-text',
])
const RESTART_ENTRIES = 10_000_000

function place(text: string): PeerName {
  if (!/^[^:]+:\d+$/.test(text)) throw new InvalidArgumentError('It must be host:port.')
  return text as PeerName
}

interface Options {
  readonly row?: string[]
  readonly rounds?: number
  readonly quick?: boolean
  readonly compare?: PeerName
  readonly growth?: boolean
  readonly growthMax: number
  readonly out?: string
  readonly json?: string
  readonly check?: boolean
  readonly keep?: boolean
  readonly budgets?: boolean
  readonly restart: boolean
  readonly entries?: number
}

function chosenRows(options: Options): readonly Row[] {
  const all = options.growth
    ? growthRows.filter(({ curve }) => curve!.x <= options.growthMax)
    : [...rows, ...pendingRows]
  const asked = (name: string) => options.row?.some(part => name.includes(part))
  const byDefault = (name: string) => options.growth || !options.quick || QUICK_ROWS.has(name)
  const chosen = all.filter(({ name }) => asked(name) ?? byDefault(name))
  if (chosen.length === 0) throw new UsageError(`no row's name contains ${options.row?.join(' or ')}`)
  return chosen
}

const effortOf = ({ quick }: Options) => (quick ? QUICK : FULL)

function progress(text: string): void {
  process.stderr.write(`\r${text}\x1b[K`)
}

async function measureAll(options: Options, peer: PeerName, rounds: number): Promise<Result[]> {
  const sets = setsOf(chosenRows(options), peer)
  const results: Result[] = []
  for (const [i, set] of sets.entries()) {
    progress(`[${i + 1}/${sets.length}] ${set.length === 1 ? set[0].name : set[0].curve!.name}`)
    results.push(...(await measure(set, peer, rounds, effortOf(options))))
    // A run of half an hour that is cut short keeps what it has.
    report(options, conditions(peer, rounds), results)
  }
  return results
}

/** Files are named after what was run, so that rows and curves can share a folder. */
function publish(folder: string, name: string, text: string, results: readonly Result[], peerName: string): void {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, `${name}.md`), text)
  if (name === 'rows') writeFileSync(join(folder, 'ratios.svg'), ratioChart(results, peerName))
  for (const [curve, svg] of growthCharts(results, peerName)) writeFileSync(join(folder, `${curve}.svg`), svg)
}

function samplesAsJson(text: string, results: readonly Result[], restarts: readonly Restart[]): string {
  const lines = results.map(({ row, operations, peer, millrace }) => ({ row: row.name, operations, peer, millrace }))
  return `${JSON.stringify({ conditions: text, results: lines, restarts }, null, 1)}\n`
}

/** Writes the files that are asked for, and returns the tables. */
function report(
  options: Options,
  about: string,
  results: readonly Result[],
  restarts: readonly Restart[] = [],
  startTables: readonly string[] = [],
): string {
  const peerName = options.compare ?? 'Redis'
  const text = `${[about, speedTable(results, peerName), costTable(results, peerName), ...startTables].join('\n\n')}\n`
  const json = samplesAsJson(about, results, restarts)
  if (options.json !== undefined) writeFileSync(options.json, json)
  if (options.out !== undefined) {
    const name = options.growth ? 'growth' : 'rows'
    publish(options.out, name, `# Measured ${name}\n\n${text}\n${legend(results)}\n`, results, peerName)
    writeFileSync(join(options.out, `${name}.json`), json)
  }
  return text
}

function ownBaseline(): Baseline {
  const baselines = readBaselines()
  const known = Object.keys(baselines).join('; ')
  const advice = `Make one with --keep on the build before the change. It has: ${known}.`
  const own = baselines[machine()]
  if (own === undefined) throw new UsageError(`--check: the baseline has nothing of ${machine()}. ${advice}`)
  return own
}

async function keepAll(results: readonly Result[], runAgain: (row: Row) => Promise<Result>): Promise<void> {
  const all = [...results]
  for (let runs = 1; runs < RUNS; runs++) for (const { row } of results) all.push(await runAgain(row))
  writeBaseline(machine(), keep(all))
}

function tell(found: readonly Worsened[], output: Output): void {
  for (const { row, was, is, allowed } of found) {
    const bounds = `it was ${was.toFixed(2)}, and ${allowed.toFixed(2)} is within the noise`
    output.fail(`worse: ${row} costs ${is.toFixed(2)} of the peer's CPU at best; ${bounds}`)
  }
  if (found.length === 0) output.paragraph('nothing is worse than the baseline by more than the noise')
}

/** A run of some rows has the start only when it is asked for by its size. */
function hasStart({ compare, entries, growth, quick, row }: Options): boolean {
  return compare === undefined && (entries !== undefined || !(growth || quick || row !== undefined))
}

async function run(options: Options, output: Output): Promise<void> {
  const baseline = options.check && !options.budgets ? ownBaseline() : undefined
  // A run of chosen rows or curves asks another question.
  if (options.budgets || (options.check && options.row === undefined && !options.growth))
    await (options.keep ? keepBudgets : checkBudgets)(output)
  if (options.budgets) return
  const rounds = options.rounds ?? (options.quick ? QUICK_ROUNDS : ROUNDS)
  const peer = options.compare ?? 'redis'
  const results = await measureAll(options, peer, rounds)
  const restarts =
    options.restart && hasStart(options) ? await measureRestart(options.entries ?? RESTART_ENTRIES, progress) : []
  progress('')
  const starts =
    restarts.length === 0
      ? []
      : [restartTable(restarts), await measureDirectoryStart(Math.ceil(restarts[0].entries / 10))]
  output.paragraph(report(options, conditions(peer, rounds), results, restarts, starts))
  const runAgain = async (row: Row) => {
    progress(`again: ${row.name}`)
    const [result] = await measure([row], peer, rounds, effortOf(options)).finally(() => progress(''))
    return result
  }
  if (baseline !== undefined) tell(await worsened(baseline, results, runAgain), output)
  if (options.keep) await keepAll(results, runAgain)
}

export const benchmark: Benchmark<Options> = {
  options: [
    option('--row <part...>', 'only rows whose name contains one of these'),
    option('--rounds <n>', `rounds per row (${ROUNDS}; quick ${QUICK_ROUNDS})`, whole),
    option('--quick', 'shorter rounds, and of the rows those of the speed budget'),
    option('--compare <host:port>', 'against this RESP server, which must be empty, instead of redis-server', place),
    option('--growth', 'how cost grows with entries, streams, clients and bytes, instead of the rows'),
    option('--growth-max <n>', 'leave out points of the curves beyond this', whole, 10_000_000),
    option('--out <dir>', 'write tables (Markdown), samples (JSON) and plots (SVG) to this folder'),
    option('--json <file>', 'write every sample to this file'),
    option('--check', 'name what costs more than in the baseline, and exit with 1 if anything does'),
    option(
      '--budgets',
      'only the instructions, allocated bytes and functions of plain requests, which --check includes',
    ),
    option('--keep', `run each row ${RUNS} times and keep its ratios as this machine's baseline`),
    option('--no-restart', 'leave out the restart and memory measurement'),
    option(
      '--entries <n>',
      `entries of that measurement (${RESTART_ENTRIES.toLocaleString('en')}); adds it to any run`,
      whole,
    ),
  ],
  run,
}
