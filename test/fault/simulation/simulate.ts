// Runs the simulation in a child process.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import '../../support/own-process.js'

/** @param directory that of the calling test, which has the simulation's run.ts */
export function simulate(args: readonly string[], revertedFix?: string, directory = 'simulation') {
  const path = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
  const source = path(`../${directory}/run.ts`)
  const unchanged = process.argv[1].endsWith('.js') ? [join(process.argv[1], '../run.js')] : ['--import', 'tsx', source]
  const program = revertedFix === undefined ? unchanged : [path('revert-fix.mjs')]
  const env = { ...process.env, REVERT_FIX: revertedFix, REVERT_IN: source }
  return spawnSync(process.execPath, ['--v8-pool-size=1', ...program, ...args], { env, encoding: 'utf8' })
}
