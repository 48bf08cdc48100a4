// The regression guard: the ratios of a quick run, kept in the repository, and what has become worse since. Compared
// are CPU ratios: on a shared machine throughput says as much about the neighbours. Processes of one
// build differ more than the rounds of one process say, so the noise is taken from several runs.

import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { median, spreadOf } from '../harness/figures.js'
import { compare } from './comparison.js'
import type { Row } from './load.js'
import type { Result } from './sampling.js'

/** One row of bench/commands/baseline.json. */
export interface Kept {
  readonly cpuRatio: number
  /** How far its runs lay apart, as a share of the ratio. */
  readonly spread: number
  readonly throughputRatio: number
}

export type Baseline = Readonly<Record<string, Kept>>

export interface Worsened {
  readonly row: string
  readonly was: number
  /** The least of its runs. */
  readonly is: number
  /** What noise explains. */
  readonly allowed: number
}

/** Of a row: for the baseline, and before it is named. */
export const RUNS = 3
/** Runs of the same build differ by so much even when those of the baseline have agreed. */
const NOISE_MIN = 0.15
const FILE = fileURLToPath(new URL('baseline.json', import.meta.url))

/** @param results any number of runs of each row */
export function keep(results: readonly Result[]): Baseline {
  const baseline: Record<string, Kept> = {}
  const rounded = (n: number) => Number(n.toFixed(3))
  for (const name of new Set(results.map(({ row }) => row.name))) {
    const runs = results.filter(({ row }) => row.name === name).map(compare)
    const cpuRatios = runs.flatMap(({ cpuRatio }) => cpuRatio ?? [])
    if (cpuRatios.length === 0) continue
    baseline[name] = {
      cpuRatio: rounded(median(cpuRatios)),
      spread: rounded(spreadOf(cpuRatios)),
      throughputRatio: rounded(median(runs.map(({ throughputRatio }) => throughputRatio))),
    }
  }
  return baseline
}

/**
 * Rows that cost more than in `baseline` by more than its noise, in each of RUNS runs.
 * @param runAgain asked only for a row that has been worse so far
 */
export async function worsened(
  baseline: Baseline,
  results: readonly Result[],
  runAgain: (row: Row) => Promise<Result>,
): Promise<Worsened[]> {
  const found: Worsened[] = []
  const cost = (result: Result) => compare(result).cpuRatio ?? 0
  for (const result of results) {
    const before = baseline[result.row.name]
    if (before === undefined) continue
    const allowed = before.cpuRatio * (1 + Math.max(NOISE_MIN, before.spread / 2))
    let is = cost(result)
    for (let run = 1; run < RUNS && is > allowed; run++) is = Math.min(is, cost(await runAgain(result.row)))
    if (is > allowed) found.push({ row: result.row.name, was: before.cpuRatio, is, allowed })
  }
  return found
}

/** By machine: the same build costs a third more of Redis' CPU on one processor than on another. */
export function readBaselines(): Readonly<Record<string, Baseline | undefined>> {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, Baseline>
}

/** Other machines, and rows that were not measured this time, keep what they had. */
export function writeBaseline(machine: string, baseline: Baseline): void {
  const before = readBaselines()
  writeFileSync(FILE, `${JSON.stringify({ ...before, [machine]: { ...before[machine], ...baseline } }, null, 2)}\n`)
}
