// The run.json of the NVMe benchmark. It has all that the report needs.

import { readFileSync } from 'node:fs'
import { UsageError } from '../harness/benchmark.js'
import type { Figures } from '../harness/figures.js'
import type { Conditions, ServerKind } from '../suite/results.js'
import { CASES } from './cases.js'
import type { Host } from './host.js'
import type { Limits } from './limits.js'
import type { Load } from './load.js'

export interface Result {
  readonly name: string
  readonly server: string
  readonly kind: ServerKind
  state: 'waiting' | 'skipped' | 'failed' | 'measured'
  figures?: Figures
  /** Why there are no figures. */
  reason?: string
  load?: Load
}

export interface NvmeRun extends Pick<Conditions, 'date' | 'revision' | 'build'> {
  readonly benchmark: 'nvme'
  readonly version: 2
  readonly scale: number
  readonly host: Host
  readonly notes: string[]
  /** For each chosen case, what it did, with the sizes of this run. */
  readonly captions: Readonly<Record<string, string>>
  /** Before the cases and after them, as far as they were measured. */
  readonly limits: (Limits & { readonly load?: Load })[]
  readonly results: Result[]
  isFinished: boolean
}

/** JSON has null for a figure that is not finite, and null would count as 0. */
function revive(key: string, value: unknown): unknown {
  if (key !== 'figures') return value
  return Object.fromEntries(Object.entries(value as Figures).map(([name, figure]) => [name, figure ?? NaN]))
}

/** @throws UsageError */
export function readNvmeRun(file: string): NvmeRun {
  try {
    const run = JSON.parse(readFileSync(file, 'utf8'), revive) as NvmeRun | null
    const isKnown = run?.benchmark === 'nvme' && run.version === 2 && run.results.every(({ name }) => name in CASES)
    if (isKnown) return run
  } catch (error) {
    throw new UsageError(`${file} cannot be read: ${(error as Error).message}`)
  }
  throw new UsageError(`${file} is not a run.json of this version of npm run bench -- nvme`)
}
