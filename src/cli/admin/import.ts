// `millrace import`: makes a data directory from an RDB file, an AOF or an appendonlydir.

import { statSync } from 'node:fs'
import { systemClock } from '../../base/clock.js'
import { UsageError } from '../../base/errors.js'
import type { ToolRun } from '../../base/tool.js'
import { Config } from '../../config/config.js'
import { withRuntimeTuning } from '../../runtime/tuning.js'
import type { LoadOptions } from '../../server/import/file-loader.js'
import { importFiles } from '../../server/import/import-files.js'
import { sourceFiles } from '../../server/import/import-source.js'
import { isRedisFile } from '../../storage/data-folder.js'
import { makeFolder } from './folder-copy.js'
import { Progress } from './progress.js'
import { parsed, toolCommand } from './tool-arguments.js'

interface Options extends LoadOptions {
  readonly dir: string
  readonly memoryBudget?: string
  readonly json?: boolean
}

export const importTool: ToolRun = async (argv, output) => {
  const command = toolCommand('import', 'Makes a data directory from the files of Redis or Valkey.', output)
    .argument('<source>', 'an RDB file, an AOF, or an appendonlydir')
    .requiredOption('--dir <directory>', "the new data directory; it may hold Redis' own files")
    .option('--memory-budget <bytes>', 'as the directive, such as 512mb')
    .option('--skip-modules', 'leave out the keys of modules instead of failing')
    .option('--allow-truncated', 'drop an incomplete command or transaction at the end of an AOF')
    .option('--json', 'the report as JSON')
  if (!parsed(command, argv)) return 0
  const { dir, memoryBudget, json, ...options } = command.opts<Options>()
  const { values } = Config.fromCommandLine(memoryBudget === undefined ? [] : ['--memory-budget', memoryBudget])
  const [source] = command.args
  const files = sourceFiles(source)
  const bytes = files.reduce((sum, path) => sum + statSync(path).size, 0)
  const progress = new Progress(output, systemClock, 'imported % bytes', bytes)
  const interrupted = new AbortController()
  const interrupt = (): void => interrupted.abort(new UsageError('The import was interrupted.'))
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  const fill = (draft: string): ReturnType<typeof importFiles> =>
    importFiles(files, draft, {
      ...options,
      settings: { memoryBudget: values.memoryBudget },
      signal: interrupted.signal,
      onProgress: done => progress.look(done),
    })
  const mayStay = (name: string): boolean => isRedisFile(name) || /\.(conf|acl|log|pid)$/.test(name)
  const { keys, libraries, databases, skipped } = await withRuntimeTuning(true, () =>
    makeFolder(dir, fill, mayStay),
  ).finally(() => process.off('SIGINT', interrupt).off('SIGTERM', interrupt))
  if (json === true) output.out(`${JSON.stringify({ source, dir, bytes, keys, libraries, databases, skipped })}\n`)
  else {
    output.out(`${dir}: imported ${keys} keys and ${libraries} function libraries from ${bytes} bytes\n`)
    for (const [what, count] of Object.entries(skipped)) output.out(`Skipped ${what}: ${count}\n`)
    if (databases > values.databases) output.out(`Start the server with --databases ${databases} to reach all keys.\n`)
  }
  return 0
}
