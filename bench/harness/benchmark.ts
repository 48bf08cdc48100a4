// What a named benchmark declares, and what the runner gives it.

import type { Option } from 'commander'

/** The runner loads a benchmark's module to parse its options, so the module must start nothing on import. */
export interface Benchmark<Options = unknown> {
  /** Their values reach `run` as JSON. */
  readonly options: readonly Option[]
  /** The head of the table that `row` fills. */
  readonly columns?: readonly string[]
  /** Runs in a process group and a temporary directory of its own, which the runner removes afterwards. */
  run(options: Options, output: Output): Promise<void>
}

export interface Output {
  /** Numbers are rounded to three significant digits. */
  row(...cells: (string | number)[]): void
  paragraph(text: string): void
  /** The benchmark goes on, but exits with 1. */
  fail(reason: string): void
}

/** The options or the machine do not allow the run. It is printed without a stack. */
export class UsageError extends Error {}
