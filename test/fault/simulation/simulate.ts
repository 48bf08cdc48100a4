// Runs the simulation in a child process.

import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import '../../support/own-process.js'
import { SEED } from '../../support/seeded.js'

const RUNS_MAX = 4

/** @param directory that of the calling test, which has the simulation's run.ts */
export function simulate(args: readonly string[], revertedFix?: string, directory = 'simulation') {
  const path = (name: string): string => fileURLToPath(new URL(name, import.meta.url))
  const source = path(`../${directory}/run.ts`)
  const unchanged = process.argv[1].endsWith('.js') ? [join(process.argv[1], '../run.js')] : ['--import', 'tsx', source]
  const program = revertedFix === undefined ? unchanged : [path('revert-fix.mjs')]
  const env = { ...process.env, REVERT_FIX: revertedFix, REVERT_IN: source }
  return spawnSync(process.execPath, ['--v8-pool-size=1', ...program, ...args], { env, encoding: 'utf8' })
}

/**
 * Asserts that the crash simulation finds nothing, and meets each of `events`. A short run can miss a rare event, so
 * further runs may follow. Returns the counts of the last run; undefined after a finding.
 */
export function simulateEvents(t: Test, flags: readonly string[], crashes: number, events: readonly string[]) {
  let [unseen, counts] = [events, {} as Record<string, number>]
  for (let run = 0; run < RUNS_MAX && unseen.length > 0; run++) {
    const { status, stdout, stderr } = simulate([
      ...flags,
      '--crashes',
      `${crashes}`,
      '--seed',
      `${SEED + run * crashes}`,
    ])
    if (!t.equal(status, 0, 'no difference and no finding', { stderr })) return undefined
    t.comment(stdout)
    counts = JSON.parse(stdout)
    unseen = unseen.filter(event => !(counts[event] > 0))
  }
  t.same(unseen, [], 'every kind of event has happened')
  return counts
}
