// node --import tsx test/planted-faults/run.ts [--near] [NAME…]: plants each fault in a copy of the checkout, and names
// the first of CI's tests that catches it. FAULTS may list the names too, separated by commas. --near tries only the
// tests of each `Near:` line. Ends with 'N passed, N failed', where a fault passes if it is caught.

import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { ROOT } from '../support/sources.js'
import { byNearness, candidateFiles, nearFiles, needsBuild, runsOf } from './candidates.js'
import { Copy } from './copy.js'
import { readFaults, type Fault } from './faults.js'
import { endAllGroups, runTestFile, type FileResult } from './processes.js'
import { judge } from './verdict.js'

const { inLanes } = await import(new URL('../../scripts/lanes.mjs', import.meta.url).href)
const { programTarget } = await import(new URL('../../scripts/install/program.mjs', import.meta.url).href)

const FAILURE_COLUMNS_MAX = 240

function commandLine(): { faults: Fault[]; isNearOnly: boolean } {
  try {
    const { positionals, values } = parseArgs({ allowPositionals: true, options: { near: { type: 'boolean' } } })
    const names = positionals.length > 0 ? positionals : process.env.FAULTS?.split(',').filter(Boolean)
    return { faults: readFaults(names), isNearOnly: values.near === true }
  } catch (error) {
    console.error(`faults: ${(error as Error).message}`)
    process.exit(1)
  }
}

const { faults, isNearOnly } = commandLine()
const candidates = candidateFiles()

const work = mkdtempSync(join(tmpdir(), 'faults-'))
// Some tests run a server as another user.
chmodSync(work, 0o755)
// Tests that are cut short leave their data directories behind.
process.env.TMPDIR = work
process.on('exit', () => {
  endAllGroups()
  rmSync(work, { recursive: true, force: true, maxRetries: 5 })
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]))
}

const intact = new Copy(ROOT, join(work, 'intact'))
if (!programTarget.stamp().isCurrent) await intact.build()
const intactResults = new Map<string, Promise<FileResult>>()

/** The failure of the first file that catches the fault. */
async function firstCatch(copy: Copy, fault: Fault): Promise<string | undefined> {
  for (const run of (isNearOnly ? nearFiles : byNearness)(fault, candidates).flatMap(runsOf)) {
    if (needsBuild(run.file, fault.file)) await copy.build()
    const verdict = await judge(
      run.file,
      signal => runTestFile(copy.root, run, signal),
      () => intactResults.getOrInsertComputed(JSON.stringify(run), () => runTestFile(intact.root, run)),
    )
    if (verdict.kind === 'caught') return verdict.failure
    if (verdict.kind === 'broken') console.log(`fails without a fault, and does not count: ${verdict.failure}`)
  }
  return undefined
}

const idleCopies: Copy[] = []
let [copies, passed, failed] = [0, 0, 0]

async function tryFault(fault: Fault): Promise<void> {
  const copy = idleCopies.pop() ?? new Copy(intact.root, join(work, `copy-${++copies}`))
  const began = performance.now()
  const report = (outcome: string, detail: string): void => {
    const seconds = ((performance.now() - began) / 1000).toFixed(1)
    console.log(`[${passed + failed}/${faults.length}] ${outcome} ${fault.name} (${seconds} s): ${detail}`)
  }
  try {
    const failure = await copy.withFault(fault, () => firstCatch(copy, fault))
    if (failure === undefined) {
      failed++
      report('SURVIVED', `no test ${isNearOnly ? 'of its Near line ' : ''}fails`)
    } else {
      passed++
      report('caught', failure.replace(/\s+/g, ' ').slice(0, FAILURE_COLUMNS_MAX))
    }
  } catch (error) {
    failed++
    report('FAILED', (error as Error).message.trim())
  }
  idleCopies.push(copy)
}

await inLanes(faults.map(fault => () => tryFault(fault)))
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed === 0 && passed > 0 ? 0 : 1)
