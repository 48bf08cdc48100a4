// `millrace export`: writes a data directory as an RDB file. It only reads the directory, so a server may be using it.

import { existsSync, fsyncSync, mkdtempDisposableSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { systemClock } from 'millrace-shared/clock'
import { renameDurably, withFile, writeAll } from '../../base/durable-file.js'
import { UsageError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { using } from '../../base/using.js'
import { Config } from '../../config/config.js'
import { VERSION_DEPENDENT } from '../../rdb/listpack.js'
import { DIALECTS, LOSSLESS, OWN_DIALECT } from '../../rdb/rdb-dialect.js'
import type { DialectName } from '../../rdb/rdb-dialect.js'
import { exportRdb, lossesIn } from '../../rdb/rdb-export.js'
import { openOffline } from '../../server/import/import-files.js'
import { placesIn } from '../../storage/data-directory.js'
import { UncachedEnvironment } from '../../storage/lmdb/uncached-environment.js'
import { DATA_FILE } from '../../storage/lmdb/store-files.js'
import { countStoredKeys } from '../../keyspace/stored-keys.js'
import { copyDirectory, positionOf } from './directory-copy.js'
import { checkJournal, requireWholeRecords } from './journal-check.js'
import { Progress } from './progress.js'
import { tool } from './tool-arguments.js'
import type { Flags } from './tool-arguments.js'

const SYNTAX = {
  summary: 'Writes a data directory as an RDB file; a server may be using it.',
  '<directory>': 'the data directory',
  '<file>': 'the new RDB file',
  '--target <version>': {
    help: 'the server that will load it (default: the oldest that can)',
    choices: Object.keys(DIALECTS),
  },
  '--allow-loss': 'write a file for Redis, without what the target cannot hold',
  '--checkpoint': 'export the last checkpoint, without the journal after it',
  '--memory-budget <bytes>': 'for replaying the journal, such as 512mb',
  '--json': 'the report as JSON',
}

type Options = Flags<typeof SYNTAX>

export const exportTool = tool('export', SYNTAX).action(async ([dir, file], options, output) => {
  if (existsSync(file)) throw new UsageError(`${file} exists already.`)
  if (!existsSync(dirname(file))) throw new UsageError(`The directory ${dirname(file)} does not exist.`)
  using scratch = mkdtempDisposableSync(join(dirname(file), `.${basename(file)}-`))
  const store = await currentStore(dir, join(scratch.path, 'copy'), options, output)
  const draft = join(scratch.path, 'incomplete')
  const report = await using(UncachedEnvironment.open(store), opened => write(opened, draft, options, output))
  renameDurably(draft, file)
  const reader = Object.entries(DIALECTS).find(([, { version }]) => version === report.version)?.[0]
  const format =
    reader === undefined
      ? "in Millrace's own format, because Redis cannot hold all of the data; see --allow-loss"
      : `RDB version ${report.version} (${reader} or later)`
  if (options.json === true) output.out(`${JSON.stringify({ dir, file, ...report })}\n`)
  else {
    output.out(`${file}: ${report.keys} keys in ${report.bytes} bytes, ${format}\n`)
    for (const what of report.omitted) output.out(`Left out ${what}.\n`)
  }
})

/** A store that contains the journal's changes: the directory's own, or that of a copy in which they were replayed. */
async function currentStore(dir: string, copy: string, options: Options, output: ToolOutput): Promise<string> {
  const { values } = Config.fromCommandLine(options.memoryBudget ? ['--memory-budget', options.memoryBudget] : [])
  const { store, journal, inUse } = placesIn(dir)
  if (existsSync(join(store, DATA_FILE))) {
    if (options.checkpoint === true) return store
    const position = await positionOf(store)
    const { records, findings } = checkJournal(journal, () => position, inUse)
    if (records + findings.length === 0) return store
  }
  await copyDirectory(dir, copy, output)
  const offline = await openOffline(copy, { memoryBudget: values.memoryBudget })
  try {
    do await offline.store.checkpoint()
    while (offline.store.figures().changesSinceCheckpoint > 0)
  } catch (error) {
    throw new UsageError(`The journal cannot be replayed in ${copy}. ${(error as Error).message}.`)
  } finally {
    await offline.server.close({ save: false, now: true })
  }
  return placesIn(copy).store
}

interface Report {
  readonly keys: number
  readonly version: number
  readonly bytes: number
  readonly omitted: string[]
}

function write(environment: UncachedEnvironment, file: string, options: Options, output: ToolOutput): Report {
  requireWholeRecords(environment)
  const omitted = new Set<string>()
  const onLoss = (what: string, where: string): void => {
    if (what === VERSION_DEPENDENT) throw new UsageError(`Cannot export ${where} without --target: it has ${what}.`)
    if (options.allowLoss === true) return void omitted.add(what)
    throw new UsageError(`Cannot export ${where}: the target cannot hold ${what}; --allow-loss leaves it out.`)
  }
  let bytes = 0
  let dialect = options.target === undefined ? LOSSLESS : DIALECTS[options.target as DialectName]
  for (const { what, where } of lossesIn(environment, dialect, systemClock.nowMs())) {
    if (options.target !== undefined || options.allowLoss === true) onLoss(what, where)
    else {
      dialect = OWN_DIALECT
      break
    }
  }
  const progress = new Progress(output, 'exported % keys', countStoredKeys(environment))
  return withFile(file, 'wx', fd => {
    const report = exportRdb(environment, {
      dialect,
      write(chunk) {
        writeAll(fd, chunk)
        bytes += chunk.length
        progress.update()
      },
      onLoss,
      onKey: () => progress.step(),
    })
    fsyncSync(fd)
    return { ...report, bytes, omitted: [...omitted] }
  })
}
