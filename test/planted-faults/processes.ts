// Runs builds and test files in their own process groups, because a test that is cut short leaves servers behind.

import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** CI sets no seed and no size, so only these variables reach a test. */
const INHERITED = /^(PATH|HOME|USER|LANG|LC_\w+|LD_LIBRARY_PATH|TMPDIR|(REDIS8?|VALKEY)_SERVER)$/

export interface TestRun {
  readonly file: string
  readonly cases: 'quick' | 'slow'
}

export interface FileResult {
  /** The first failure, as 'file > case > assertion'. */
  readonly failure?: string
  readonly ms: number
}

const groups = new Set<number>()

function endGroup(id: number): void {
  if (!groups.delete(id)) return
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
export async function runGroup(args: readonly string[], cwd: string, env: NodeJS.ProcessEnv, signal?: AbortSignal) {
  const child = spawn(process.execPath, args, { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
  await once(child, 'spawn')
  groups.add(child.pid!)
  child.on('exit', () => endGroup(child.pid!))
  signal?.addEventListener('abort', () => endGroup(child.pid!))
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', text => (output += text))
  const [status] = await once(child, 'close')
  return { status: status as number | null, output }
}

export function testVariables(given: NodeJS.ProcessEnv, cases: TestRun['cases']): NodeJS.ProcessEnv {
  const inherited = Object.fromEntries(Object.entries(given).filter(([name]) => INHERITED.test(name)))
  return { ...inherited, MILLRACE_VERIFY_CHECKPOINTS: '1', TEST_CASES: cases }
}

/** Runs the cases from source, up to the first failure. */
export async function runTestFile(root: string, { file, cases }: TestRun, signal?: AbortSignal): Promise<FileResult> {
  const began = performance.now()
  const args = ['test/planted-faults/one-file.mjs', file]
  const { status, output } = await runGroup(args, root, testVariables(process.env, cases), signal)
  if (status !== 0) throw new Error(`${file} could not be run:\n${output}`)
  return { ...JSON.parse(output), ms: performance.now() - began }
}
