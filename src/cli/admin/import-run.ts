// What `millrace import` and `millrace cluster import` share: their options, and loading files with progress.

import { statSync } from 'node:fs'
import { batches } from '../../base/batches.js'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { Config } from '../../config/config.js'
import type { Directive } from '../../config/config-file.js'
import type { ConfigValues } from '../../config/config-options.js'
import { utf8Bytes } from '../../http/names.js'
import { importFiles } from '../../server/import/import-files.js'
import type { ImportOptions, ImportReport } from '../../server/import/import-files.js'
import { Progress } from './progress.js'
import type { Flags } from './tool-arguments.js'

export const IMPORT_OPTIONS = {
  '--memory-budget <bytes>': 'as the directive, such as 512mb',
  '--skip-modules': 'leave out the keys of modules instead of failing',
  '--allow-truncated': 'drop an incomplete command or transaction at the end of an AOF',
  '--rename-command <names...>': 'pairs of a command and the name that it has in the AOF',
}

type ImportFlags = Flags<typeof IMPORT_OPTIONS>

export interface ImportRun {
  readonly bytes: number
  readonly values: ConfigValues
  readonly into: (dir: string, signal: AbortSignal) => Promise<ImportReport>
}

/** `values` are the defaults, with the given memory budget. @throws UsageError */
export function importRun(
  files: string[],
  flags: ImportFlags,
  output: ToolOutput,
  origin?: ImportOptions['origin'],
): ImportRun {
  const { memoryBudget, skipModules, allowTruncated, renameCommand = [] } = flags
  const { values } = Config.fromCommandLine(memoryBudget === undefined ? [] : ['--memory-budget', memoryBudget])
  const bytes = files.reduce((sum, path) => sum + statSync(path).size, 0)
  const progress = new Progress(output, 'imported % bytes', bytes)
  const options: ImportOptions = {
    origin,
    skipModules,
    allowTruncated,
    renames: renamesOf(renameCommand),
    settings: { memoryBudget: values.memoryBudget },
    onProgress: done => progress.update(done),
  }
  return { bytes, values, into: (dir: string, signal: AbortSignal) => importFiles(files, dir, { ...options, signal }) }
}

/** SIGINT and SIGTERM abort the signal with a UsageError while `work` runs. */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupted = new AbortController()
  const interrupt = (): void => interrupted.abort(new UsageError('The import was interrupted.'))
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  return work(interrupted.signal).finally(() => process.off('SIGINT', interrupt).off('SIGTERM', interrupt))
}

function renamesOf(names: readonly string[]): Directive[] {
  const pairs = batches(names.values().map(utf8Bytes), { items: 2 })
  return Array.from(pairs, words => ({ name: 'rename-command', words, where: 'command line' }))
}
