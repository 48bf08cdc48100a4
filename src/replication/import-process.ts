// Turns the RDB file of a full sync into a data directory, in a child process.

import { JOURNALED_SETTINGS } from '../commands/table/settings.js'
import type { ConfigValues } from '../config/config.js'
import { CHILD_SHARE } from '../memory/memory-budget.js'
import { childOutput } from '../runtime/child-process.js'
import { RejectedError } from './applier.js'
import type { ReplicationParts } from './parts.js'

export interface ImportJob {
  readonly file: string
  readonly dir: string
  readonly settings: Partial<ConfigValues>
}

export type ImportResult = { readonly streamDatabase: number } | { readonly rejection: string }

/**
 * Makes a closed data directory with everything in its checkpoint, and resolves with the stream's selected database.
 * Expired keys are kept: the primary deletes them. After a failure the caller must remove `dir`.
 * @throws RejectedError when the file's contents are the cause
 */
export async function importRdb(
  { config: { values }, log, budget }: ReplicationParts,
  file: string,
  dir: string,
  signal: AbortSignal,
): Promise<number> {
  const settings = {
    ...Object.fromEntries(JOURNALED_SETTINGS.map(([, name]) => [name, values[name]])),
    memoryBudget: Math.floor(values.memoryBudget * CHILD_SHARE),
    runtimeTuning: values.runtimeTuning,
  }
  const program = new URL('../server/import/import-main.js', import.meta.url)
  const job: ImportJob = { file, dir, settings }
  const run = (): Promise<Buffer[]> => Array.fromAsync(childOutput(program, job, { log, signal }))
  const chunks = await budget.withReserved(settings.memoryBudget, run)
  const result = JSON.parse(Buffer.concat(chunks).toString()) as ImportResult
  if ('rejection' in result) throw new RejectedError(result.rejection)
  return result.streamDatabase
}
