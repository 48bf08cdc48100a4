// The budgets of plain requests: what they cost when budgets.json was written, and a margin.

import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Output } from '../harness/benchmark.js'
import { findProgram } from '../harness/programs.js'
import { countAllocatedBytes, countFunctions, countInstructions, REQUESTS } from './request-costs.js'
import type { Costs } from './request-costs.js'

const UNITS = ['instructions', 'allocated bytes', 'functions'] as const
export type Budgets = Partial<Record<(typeof UNITS)[number], Costs>>

/** Processes of one build differ by less, because V8 does not always inline the same functions. */
const MARGIN = 0.05
const FILE = fileURLToPath(new URL('budgets.json', import.meta.url))
/** Each V8 and architecture has other figures. */
const PLATFORM = `Node ${process.versions.node.split('.')[0]} on ${process.arch}`

function readBudgets(): Record<string, Budgets | undefined> {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Record<string, Budgets>
}

async function measure(output: Output): Promise<Budgets> {
  const costs: Budgets = { 'allocated bytes': await countAllocatedBytes(), functions: await countFunctions() }
  if (findProgram('valgrind') !== undefined) costs.instructions = await countInstructions()
  else output.paragraph('Instructions were not counted: install the package valgrind.')
  for (const unit of UNITS) {
    const figures = costs[unit] && Object.entries(costs[unit]).map(([name, cost]) => `${name} ${cost}`)
    if (figures !== undefined) output.paragraph(`${unit} for each request: ${figures.join(', ')}`)
  }
  return costs
}

/** One sentence for each figure that exceeds its budget. */
export function overruns(budgets: Budgets, costs: Budgets): string[] {
  return UNITS.flatMap(unit =>
    REQUESTS.flatMap(name => {
      const [budget = Infinity, cost = 0] = [budgets[unit]?.[name], costs[unit]?.[name]]
      return cost > budget * (1 + MARGIN) ? [`over budget: ${name} takes ${cost} ${unit}; it took ${budget}`] : []
    }),
  )
}

export async function checkBudgets(output: Output): Promise<void> {
  const budgets = readBudgets()[PLATFORM]
  if (budgets === undefined) return output.paragraph(`${PLATFORM} has no budgets. Record them with --budgets --keep.`)
  for (const overrun of overruns(budgets, await measure(output))) output.fail(overrun)
}

export async function keepBudgets(output: Output): Promise<void> {
  const [before, costs] = [readBudgets(), await measure(output)]
  writeFileSync(FILE, `${JSON.stringify({ ...before, [PLATFORM]: { ...before[PLATFORM], ...costs } }, null, 2)}\n`)
}
