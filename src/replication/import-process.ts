// Turns the RDB file of a full sync into a data directory, in a child process.

import { JOURNALED_SETTINGS } from '../commands/table/settings.js'
import type { Config, ConfigValues } from '../config/config.js'
import { childOutput } from './child-process.js'
import type { ChildOptions } from './child-process.js'

const BUDGET_MIN = 256 * 1024 * 1024

export interface ImportJob {
  readonly file: string
  readonly dir: string
  readonly settings: Partial<ConfigValues>
}

/** Expired keys are kept: the primary deletes them. After a failure the caller must remove `dir`. */
export async function importRdb(
  file: string,
  dir: string,
  options: ChildOptions & { readonly config: Config },
): Promise<{ streamDatabase: number }> {
  const { values } = options.config
  const settings = {
    ...Object.fromEntries(JOURNALED_SETTINGS.map(([, name]) => [name, values[name]])),
    memoryBudget: Math.max(Math.floor(values.memoryBudget / 2), BUDGET_MIN),
    runtimeTuning: values.runtimeTuning,
  }
  const program = new URL('../server/import/import-main.js', import.meta.url)
  let result = ''
  for await (const chunk of childOutput(program, { file, dir, settings } satisfies ImportJob, options))
    result += chunk.toString()
  return { streamDatabase: Number(result) }
}
