// The JSON file of a run.

import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Figures } from '../harness/figures.js'

export type Section = 'workloads' | 'latency' | 'libraries' | 'commands'
export type ServerKind = 'millrace' | 'redis' | 'valkey' | 'kvrocks' | 'rabbitmq'

export interface Outcome {
  /** One for each offered rate, or just one; none after an error. */
  readonly points: readonly Figures[]
  readonly error?: string
}

export interface StepResult extends Outcome {
  readonly section: Section
  readonly name: string
  /** In `libraries` and `commands`, Millrace and this server were measured together. */
  readonly server: string
  readonly kind: ServerKind
  readonly scale: number
  readonly seconds: number
  /** Present if the step was kept from an earlier run, whose conditions these are. */
  readonly earlier?: Conditions
}

export interface Conditions {
  readonly date: string
  readonly revision: string
  /** A hash of the built server. */
  readonly build: string
  readonly machine: string
  readonly storage: string
  /** The number of runs whose medians these are; one if absent. */
  readonly repeats?: number
}

export interface Run extends Conditions {
  readonly version: 1
  readonly steps: StepResult[]
}

export function readRun(file: string): Run {
  const run = JSON.parse(readFileSync(file, 'utf8')) as Run | null
  if (run?.version !== 1 || !Array.isArray(run.steps)) throw new Error(`${file} is not a run.json of npm run bench`)
  return run
}

export function formatRun(run: Run): string {
  const round = (_: string, value: unknown): unknown =>
    typeof value === 'number' && !Number.isInteger(value) ? Number(value.toPrecision(6)) : value
  return `${JSON.stringify(run, round, 1)}\n`
}

/** An interrupted write leaves the previous contents. */
export function writeRun(file: string, run: Run): void {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(`${file}.tmp`, formatRun(run))
  renameSync(`${file}.tmp`, file)
}

/** The steps of a section that have results. */
export function measured(run: Run, section: Section): StepResult[] {
  return run.steps.filter(step => step.section === section && step.error === undefined)
}
