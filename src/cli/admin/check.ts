// `millrace check`: verifies a data directory and says what is wrong, by key. Exit status 0 when it is whole, 2 when
// not.

import { CorruptionError } from '../../base/errors.js'
import type { ToolOutput } from '../../base/tool.js'
import { findingText } from '../../integrity/finding-text.js'
import { checkDirectory } from './directory-check.js'
import type { DirectoryReport } from './directory-check.js'
import { tool } from './tool-arguments.js'

export const STATUS_CORRUPT = 2

export const checkTool = tool('check', {
  summary: 'Verifies every page, count and journal record of a data folder.',
  '<folder>': 'the data folder; a server may be using it',
  '--json': 'the report as JSON',
  '--repair <new folder>': 'saves what is whole into a new folder; the damaged one stays as it is',
}).action(async ([folder], options, output) => {
  try {
    const report = await checkDirectory(folder, output)
    if (options.json === true) output.out(`${JSON.stringify(asJson(report))}\n`)
    else printReport(report, output)
    if (options.repair === undefined) return isWhole(report) ? 0 : STATUS_CORRUPT
  } catch (error) {
    // A repair reads the file without LMDB, so it may save a store that LMDB cannot open.
    if (options.repair === undefined || !(error instanceof CorruptionError)) throw error
    output.err(`${error.message}\n`)
  }
  const { repairDirectory } = await import('./repair.js')
  for (const what of await repairDirectory(folder, options.repair, output)) output.out(`${what}\n`)
  output.out(`${options.repair} holds what is whole of ${folder}\n`)
  return 0
})

export function isWhole({ store, journal }: DirectoryReport): boolean {
  return store.findings.length === 0 && journal.findings.length === 0
}

/** Whether a server can use the directory without a repair. */
export function isUsable({ store, journal }: DirectoryReport): boolean {
  return store.findings.every(({ recoverable }) => recoverable === true) && journal.findings.length === 0
}

function printReport(report: DirectoryReport, output: ToolOutput): void {
  const { folder, inUse, store, journal } = report
  for (const finding of store.findings) output.out(`damaged: ${findingText(finding)}\n`)
  for (const what of journal.findings) output.out(`damaged: ${what}\n`)
  for (const what of journal.notes) output.out(`note: ${what}\n`)
  for (const what of store.waste) output.out(`unused: ${what}\n`)
  const state = isWhole(report) ? 'whole' : 'damaged'
  const checkpoint = `checkpoint ${store.position.checkpoints}: ${store.keys} keys, ${store.pages} pages`
  output.out(`${folder} is ${state} (${checkpoint}; ${journal.records} journal records behind it)\n`)
  if (inUse) output.out('A server is using it: this was the state of its last checkpoint, and the journal behind it.\n')
}

function asJson(report: DirectoryReport): unknown {
  const { store, journal, ...rest } = report
  const { findings, waste, position, keys, pages } = store
  const shown = findings.map(({ database, key, what }) => ({ database, key, what }))
  return { ...rest, whole: isWhole(report), findings: shown, waste, position, keys, pages, journal }
}
