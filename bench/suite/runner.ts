// Runs the steps one at a time, saving the results after each.

import { existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runIsolated } from '../harness/isolated.js'
import { formatNumber } from '../harness/output.js'
import { estimateSeconds, plan } from './plan.js'
import type { PlanOptions, Step } from './plan.js'
import { formatRun, readRun, writeRun } from './results.js'
import type { Outcome, Run, StepResult } from './results.js'
import { describeConditions, findServers } from './setup.js'
import type { ServerOptions } from './setup.js'
import type { StepRequest } from './step.js'
import { resultsMarkdown } from './tables.js'

export interface SuiteOptions extends ServerOptions, PlanOptions {
  readonly dir: string
  readonly out: string
  readonly json?: string
  readonly phaseSeconds: number
  readonly resume?: boolean
  readonly list?: boolean
}

const STEP_PROGRAM = new URL('step.ts', import.meta.url)
/** On a machine much slower than the estimates, no step starts after this multiple of --minutes. */
const OVERRUN_MAX = 1.5
const PROGRESS_FIGURES = ['rate', 'perS', 'peerPerS', 'cpuUs', 'peerCpuUs', 'p99Ms', 'killedMs']

const titleOf = ({ section, name, server }: Step): string =>
  `${section === name ? name : `${section} ${name}`}: ${server.label}`
const clock = (seconds: number): string =>
  `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, '0')}`

function resultOf({ section, name, server, scale }: Step, outcome: Outcome, seconds: number): StepResult {
  return { section, name, server: server.label, kind: server.kind, scale, seconds, ...outcome }
}

function indexIn(run: Run, { section, name, server }: Step): number {
  return run.steps.findIndex(step => step.section === section && step.name === name && step.server === server.label)
}

async function runStep(step: Step, { dir, phaseSeconds }: SuiteOptions): Promise<StepResult> {
  const startMs = performance.now()
  const request: StepRequest = { ...step, phaseSeconds }
  let outcome: Outcome | undefined
  const error = await runIsolated(STEP_PROGRAM, [JSON.stringify(request)], {
    dir,
    dirVariable: 'BENCH_DIR',
    redis: ['millrace', 'rabbitmq'].includes(step.server.kind) ? undefined : step.server.program,
    timeoutSeconds: Math.ceil(60 + phaseSeconds + 5 * estimateSeconds([step])),
    onMessage: message => (outcome ??= message as Outcome),
  }).then(
    status => `the load generator exited with ${status}`,
    (error: Error) => error.message,
  )
  return resultOf(step, outcome ?? { points: [], error }, (performance.now() - startMs) / 1000)
}

/** Steps are entered before they run, so that the report of an interrupted run says what is missing. */
function openRun(file: string, steps: readonly Step[], { dir, resume }: SuiteOptions): Run {
  mkdirSync(dir, { recursive: true })
  const conditions = describeConditions(dir)
  if (conditions.storage.startsWith('tmpfs')) console.error(`Warning: ${dir} is in memory; --dir selects a device.`)
  if (existsSync(file) && resume !== true) renameSync(file, file.replace(/json$/, 'previous.json'))
  const run: Run = existsSync(file) ? readRun(file) : { version: 1, ...conditions, steps: [] }
  for (const key of ['build', 'machine', 'storage'] as const) {
    if (run[key] !== conditions[key]) throw new Error(`--resume: ${file} was measured with another ${key}`)
  }
  for (const step of steps) {
    const other = run.steps.find(({ section, scale }) => section === step.section && scale !== step.scale)
    if (other !== undefined) throw new Error(`--resume: ${file} has ${other.section} at --scale ${other.scale}`)
    if (indexIn(run, step) < 0) run.steps.push(resultOf(step, { points: [], error: 'not run' }, 0))
  }
  return run
}

function printOutcome({ points, error }: Outcome): void {
  if (error !== undefined) console.error(`    failed: ${error}`)
  for (const point of points) {
    const names = PROGRESS_FIGURES.filter(name => name in point)
    console.error(`    ${names.map(name => `${name} ${formatNumber(point[name])}`).join('  ')}`)
  }
}

/** Resolves with the exit status: 1 if a step that involves Millrace has no result. */
export async function runSuite(options: SuiteOptions): Promise<number> {
  const planned = plan(findServers(options), options)
  if (options.list === true) {
    for (const step of planned) console.log(`${titleOf(step)}, scale ${step.scale}`)
    console.log(`${planned.length} steps, about ${clock(estimateSeconds(planned))} minutes`)
    return 0
  }
  const file = join(options.out, 'run.json')
  const run = openRun(file, planned, options)
  const save = (): void => {
    writeRun(file, run)
    if (options.json !== undefined) writeFileSync(options.json, formatRun(run))
  }
  save()
  const isMissing = (step: Step): boolean => run.steps[indexIn(run, step)].error !== undefined
  const steps = planned.filter(isMissing)
  for (const [i, step] of steps.entries()) {
    if (options.scale === undefined && process.uptime() > options.minutes * 60 * OVERRUN_MAX) {
      console.error(`Out of time. Add --resume to run the remaining ${steps.length - i} steps.`)
      break
    }
    const times = `${clock(process.uptime())}, about ${clock(estimateSeconds(steps.slice(i)))} left`
    console.error(
      `[${i + 1}/${steps.length}, ${times}] ${titleOf(step)}${step.scale === 1 ? '' : `, scale ${step.scale}`}`,
    )
    const result = await runStep(step, options)
    run.steps[indexIn(run, step)] = result
    save()
    printOutcome(result)
  }
  console.log(resultsMarkdown(run))
  const { writeReport } = await import('./publish.js')
  writeReport(run, options.out)
  console.error(`JSON, tables and plots are in ${options.out}`)
  const involvesMillrace = ({ server, section }: Step): boolean =>
    server.kind === 'millrace' || section === 'libraries' || section === 'commands'
  return planned.filter(involvesMillrace).some(isMissing) ? 1 : 0
}
