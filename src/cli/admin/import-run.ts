// What `millrace import` and `millrace cluster import` share: their options, and loading files with progress.

import { statSync } from 'node:fs'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { Config } from '../../config/config.js'
import type { ConfigValues } from '../../config/config.js'
import type { Directive } from '../../config/config-file.js'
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

export class ImportRun {
  readonly bytes: number
  /** The defaults, with the given memory budget. */
  readonly values: ConfigValues
  readonly #files: readonly string[]
  readonly #options: ImportOptions

  /** @throws UsageError */
  constructor(files: readonly string[], flags: ImportFlags, output: ToolOutput, origin?: ImportOptions['origin']) {
    const { memoryBudget, skipModules, allowTruncated, renameCommand = [] } = flags
    this.values = Config.fromCommandLine(memoryBudget === undefined ? [] : ['--memory-budget', memoryBudget]).values
    this.bytes = files.reduce((sum, path) => sum + statSync(path).size, 0)
    this.#files = files
    const progress = new Progress(output, 'imported % bytes', this.bytes)
    this.#options = {
      origin,
      skipModules,
      allowTruncated,
      renames: renamesOf(renameCommand),
      settings: { memoryBudget: this.values.memoryBudget },
      onProgress: done => progress.update(done),
    }
  }

  into(dir: string, signal: AbortSignal): Promise<ImportReport> {
    return importFiles(this.#files, dir, { ...this.#options, signal })
  }
}

/** SIGINT and SIGTERM abort the signal with a UsageError while `work` runs. */
export async function interruptible<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupted = new AbortController()
  const interrupt = (): void => interrupted.abort(new UsageError('The import was interrupted.'))
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  return work(interrupted.signal).finally(() => process.off('SIGINT', interrupt).off('SIGTERM', interrupt))
}

function renamesOf(names: readonly string[]): Directive[] {
  const words = names.map(name => Buffer.from(name).latin1Slice())
  return Array.from({ length: Math.ceil(words.length / 2) }, (_, i) => ({
    name: 'rename-command',
    words: words.slice(2 * i, 2 * i + 2),
    where: 'command line',
  }))
}
