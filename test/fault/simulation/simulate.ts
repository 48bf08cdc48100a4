// Runs the simulation in a child process.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import '../../support/own-process.js'

/** @param directory that of the calling test, which has the simulation's run.ts */
export function simulate(args: readonly string[], revertedFix?: string, directory = 'simulation') {
  const path = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
  const preload = revertedFix === undefined ? [] : ['--import', path('revert-fix.mjs')]
  // Fixes are reverted in the source text. Other runs use the compiled modules, if this test does.
  const isCompiled = revertedFix === undefined && process.argv[1].endsWith('.js')
  const program = isCompiled
    ? [join(process.argv[1], '../run.js')]
    : [...preload, '--import', 'tsx', path(`../${directory}/run.ts`)]
  const env = { ...process.env, REVERT_FIX: revertedFix }
  return spawnSync(process.execPath, ['--v8-pool-size=1', ...program, ...args], { env, encoding: 'utf8' })
}
