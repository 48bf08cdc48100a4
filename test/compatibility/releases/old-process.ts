// Runs one prepared test file of a release, and counts its cases.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Parser } from 'tap-parser'
import { countCases } from '../../../scripts/count-cases.mjs'
import type { OldTest } from './old-tests.js'

export interface TestRun {
  readonly passed: number
  readonly failures: string[]
  readonly skips: string[]
  readonly output: string
}

const TIMEOUT_MS = Number(process.env.TEST_TIMEOUT_S ?? 600) * 1000
/** Smaller workloads make the same calls. The checkout's own tests run the full sizes. */
const SIZES = { MODEL_OPS: '50', MAILBOX_MESSAGES: '300', MAILBOX_CLIENTS: '30' }
const groups = new Set<number>()

/** A test that fails may leave servers and workers behind. */
function killGroup(pid: number): void {
  try {
    if (groups.delete(pid)) process.kill(-pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

process.on('exit', () => groups.forEach(killGroup))

/** @param mapsSources makes failures name the lines of the release's files, which slows each assertion */
export async function runOldTest({ file, program }: OldTest, cwd: string, mapsSources: boolean): Promise<TestRun> {
  const env: NodeJS.ProcessEnv = { ...SIZES, ...process.env, SDK_DEPLOYMENTS: 'millrace', TAP_TIMEOUT: '0' }
  for (const name of ['NODE_EXTRA_CA_CERTS', 'REDIS8_SERVER', 'VALKEY_SERVER', 'MILLRACE_MAIN']) delete env[name]
  // With every core busy, further helper threads of V8 only cost CPU time, in the test's children too.
  env.NODE_OPTIONS = `${env.NODE_OPTIONS ?? ''} --v8-pool-size=1`
  const args = [...(mapsSources ? ['--enable-source-maps'] : []), program]
  const child = spawn(process.execPath, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  groups.add(child.pid!)
  const parser = new Parser()
  const counts: Omit<TestRun, 'output'> = countCases(parser, file)
  let [output, isFinished] = ['', false]
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (output += chunk))
  child.stdout.pipe(parser)
  parser.on('plan', () => (isFinished = true))
  const timer = setTimeout(killGroup, TIMEOUT_MS, child.pid!)
  child.on('exit', () => killGroup(child.pid!))
  const [[code, signal]] = await Promise.all([once(child, 'close'), once(parser, 'complete')])
  clearTimeout(timer)
  // A listed failure must not hide that the later cases never ran.
  if (!isFinished || signal !== null || (code !== 0 && counts.failures.length === 0)) {
    counts.failures.push(`${file} > the process ended with ${code ?? signal}`)
  }
  return { ...counts, output }
}
