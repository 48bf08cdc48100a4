// Runs a script in a process that may allocate 550 MB more than an idle Node. tsx takes about 100 MB of that.

import { spawnSync } from 'node:child_process'
import type { Test } from 'tap'
import { dataLimit } from './data-limit.js'
import { ROOT } from './sources.js'

const DATA_BYTES = 550_000_000

/**
 * What the script wrote. It imports by `load('src/…')`.
 * @returns undefined, with a comment, where the system cannot limit memory
 */
export function outputOfLimited(t: Test, script: string): string | undefined {
  const limit = dataLimit(DATA_BYTES)
  if (spawnSync('prlimit', [limit, 'true']).status !== 0) {
    t.skip('prlimit cannot limit memory here: left out')
    return undefined
  }
  const text = `const load = path => import(${JSON.stringify(`${ROOT}/`)} + path)\n${script}`
  const args = [limit, process.execPath, '--import', 'tsx', '--input-type=module', '-e', text]
  const child = spawnSync('prlimit', args, { encoding: 'utf8', cwd: ROOT })
  t.equal(child.status, 0, child.stderr)
  return child.stdout
}
