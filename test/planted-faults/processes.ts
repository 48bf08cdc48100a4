// Runs builds and test files in process groups of their own, because a test that is cut short leaves its servers behind.

import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** CI sets no seed and no size, so only these variables reach a test. */
const INHERITED = /^(PATH|HOME|USER|LANG|LC_\w+|LD_LIBRARY_PATH|TMPDIR|(REDIS8?|VALKEY)_SERVER)$/

export interface FileResult {
  /** The first failure, as 'file > case > assertion'. */
  readonly failure?: string
  readonly isTimeout: boolean
  readonly ms: number
}

const groups = new Set<number>()

function endGroup(id: number): void {
  groups.delete(id)
  try {
    process.kill(-id, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

export function endAllGroups(): void {
  groups.forEach(endGroup)
}

/** Runs Node, and ends whatever it leaves running. */
export async function runGroup(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
  const child = spawn(process.execPath, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  await once(child, 'spawn')
  groups.add(child.pid!)
  child.on('exit', () => endGroup(child.pid!))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', text => (output += text))
  const [status] = await once(child, 'close')
  return { status: status as number | null, output }
}

export function testVariables(given: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const inherited = Object.fromEntries(Object.entries(given).filter(([name]) => INHERITED.test(name)))
  return { ...inherited, MILLRACE_VERIFY_CHECKPOINTS: '1', TEST_CASES: 'all' }
}

/** Runs the quick and the slow cases of a file from source, up to the first failure. */
export async function runTestFile(root: string, file: string, timeoutMs: number): Promise<FileResult> {
  const began = performance.now()
  const args = ['test/planted-faults/one-file.mjs', file, String(timeoutMs)]
  const { status, output } = await runGroup(args, root, testVariables(process.env))
  if (status !== 0) throw new Error(`${file} could not be run:\n${output}`)
  return { ...JSON.parse(output), ms: performance.now() - began }
}
