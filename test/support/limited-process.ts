// Runs a script in a process that limits its own memory. The limit starts after the imports, because what Node and tsx
// map until then depends on the Node release and on tsx's cache.

import { spawnSync } from 'node:child_process'
import type { Test } from 'tap'
import { ROOT } from './sources.js'

const ROOM_BYTES = 450_000_000
const PRELUDE = String.raw`
  import { execFileSync } from 'node:child_process'
  import { readFileSync } from 'node:fs'
  const load = path => import(${JSON.stringify(`${ROOT}/`)} + path)
  const limitMemory = () => {
    const usedBytes = /VmData:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'latin1'))[1] * 1024
    execFileSync('prlimit', ['--pid=' + process.pid, '--data=' + (usedBytes + ${ROOM_BYTES})])
  }
`

/**
 * What the script wrote. The script imports by `load('src/…')`. After `limitMemory()` it can allocate 450 MB more.
 * @returns undefined, with a comment, where the system cannot limit memory
 */
export function outputOfLimited(t: Test, script: string): string | undefined {
  if (spawnSync('prlimit', [`--data=${ROOM_BYTES}`, 'true']).status !== 0) {
    t.skip('prlimit cannot limit memory here: left out')
    return undefined
  }
  const args = ['--import', 'tsx', '--input-type=module', '-e', PRELUDE + script]
  const child = spawnSync(process.execPath, args, { encoding: 'utf8', cwd: ROOT })
  t.equal(child.status, 0, child.stderr)
  return child.stdout
}
