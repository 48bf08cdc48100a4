// `millrace import`: makes a data directory from an RDB file, an AOF or an appendonlydir.

import { withRuntimeTuning } from '../../runtime/tuning.js'
import { sourceFiles } from '../../server/import/import-source.js'
import { isRedisFile } from '../../storage/data-directory.js'
import { buildDirectory } from './directory-copy.js'
import { IMPORT_OPTIONS, importRun, interruptible } from './import-run.js'
import { tool } from './tool-arguments.js'

export const importTool = tool('import', {
  summary: 'Makes a data directory from the files of Redis or Valkey.',
  '<source>': 'an RDB file, an AOF, or an appendonlydir',
  '--dir <directory>': { help: "the new data directory; it may hold Redis' own files", required: true },
  ...IMPORT_OPTIONS,
  '--json': 'the report as JSON',
}).action(async ([source], { dir, json, ...flags }, output) => {
  const { bytes, values, into } = importRun(sourceFiles(source), flags, output)
  const mayStay = (name: string): boolean => isRedisFile(name) || /\.(conf|acl|log|pid)$/.test(name)
  const { keys, libraries, databases, skipped } = await interruptible(signal =>
    withRuntimeTuning(true, () => buildDirectory(dir, draft => into(draft, signal), mayStay)),
  )
  if (json === true) output.out(`${JSON.stringify({ source, dir, bytes, keys, libraries, databases, skipped })}\n`)
  else {
    output.out(`${dir}: imported ${keys} keys and ${libraries} function libraries from ${bytes} bytes\n`)
    for (const [what, count] of Object.entries(skipped)) output.out(`Skipped ${what}: ${count}\n`)
    if (databases > values.databases) output.out(`Start the server with --databases ${databases} to reach all keys.\n`)
  }
})
