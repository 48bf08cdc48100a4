// `millrace import`: makes a data directory from an RDB file, an AOF or an appendonlydir.

import type { ToolRun } from '../../base/tool.js'
import { withRuntimeTuning } from '../../runtime/tuning.js'
import { sourceFiles } from '../../server/import/import-source.js'
import { isRedisFile } from '../../storage/data-directory.js'
import { buildDirectory } from './directory-copy.js'
import { addImportOptions, ImportRun, interruptible } from './import-run.js'
import type { ImportFlags } from './import-run.js'
import { parsed, toolCommand } from './tool-arguments.js'

interface Options extends ImportFlags {
  readonly dir: string
  readonly json?: boolean
}

export const importTool: ToolRun = async (argv, output) => {
  const command = toolCommand('import', 'Makes a data directory from the files of Redis or Valkey.', output)
    .argument('<source>', 'an RDB file, an AOF, or an appendonlydir')
    .requiredOption('--dir <directory>', "the new data directory; it may hold Redis' own files")
  if (!parsed(addImportOptions(command).option('--json', 'the report as JSON'), argv)) return 0
  const { dir, json, ...flags } = command.opts<Options>()
  const [source] = command.args
  const run = new ImportRun(sourceFiles(source), flags, output)
  const { bytes, values } = run
  const mayStay = (name: string): boolean => isRedisFile(name) || /\.(conf|acl|log|pid)$/.test(name)
  const { keys, libraries, databases, skipped } = await interruptible(signal =>
    withRuntimeTuning(true, () => buildDirectory(dir, draft => run.into(draft, signal), mayStay)),
  )
  if (json === true) output.out(`${JSON.stringify({ source, dir, bytes, keys, libraries, databases, skipped })}\n`)
  else {
    output.out(`${dir}: imported ${keys} keys and ${libraries} function libraries from ${bytes} bytes\n`)
    for (const [what, count] of Object.entries(skipped)) output.out(`Skipped ${what}: ${count}\n`)
    if (databases > values.databases) output.out(`Start the server with --databases ${databases} to reach all keys.\n`)
  }
  return 0
}
