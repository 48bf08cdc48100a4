// Runs the simulation of millrace/delivery (JOB_SEEDS, SEED), and shows that it detects faults that are put back.

import t from 'tap'
import { SEED } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { simulate } from '../simulation/simulate.js'

const SEEDS = Number(process.env.JOB_SEEDS ?? 100)
t.setTimeout(600_000 + SEEDS * 2000)

const run = (first: number, seeds: number, revertedFix?: string) =>
  simulate(['--seed', String(first), '--seeds', String(seeds)], revertedFix, 'job-simulation')

t.test('a few seeds keep every rule', async t => {
  const { status, stderr } = run(SEED + SEEDS, 3)
  t.equal(status, 0, 'no finding', { stderr })
})

t.test('every job has one true outcome under all kinds of faults', SLOW, async t => {
  const { status, stdout, stderr } = run(SEED, SEEDS)
  if (!t.equal(status, 0, 'no finding', { stderr })) return
  t.comment(stdout)
  const counts = JSON.parse(stdout)
  const faults = ['reset', 'lost replies', 'half-open connection', 'outage', 'full disk', 'blocked event loop', 'stop']
  const effects = ['cancellation', 'resent add', 'refused result', 'unstarted return', 'rate check']
  for (const event of [...faults, ...effects, 'sentinel', 'cluster']) t.ok(counts[event] > 0, event)
  t.ok(counts['failover after a crash'] > 0 || counts['failover after a hang'] > 0, 'failover')
})

// The search begins at a seed that is known to find the fault, and goes on in case a change has shifted that seed.
for (const [fix, seed, rules] of [
  ['batch-order', 1, /Rule [15]/],
  ['ack-retry', 8, /Rule [23]/],
  ['silent-connection', 13, /Rule [236]/],
  ['extension-between-computations', 43, /Rule [236]/],
  ['idempotence-window', 72, /Rule 4/],
  ['result-on-full-disk', 6, /Rule 5/],
  ['returned-tokens', 39, /Rule 6/],
  ['known-nodes', 41, /Rule 7/],
  ['known-sentinels', 60, /Rule 7/],
] as const) {
  t.test(`the simulation fails without the fix '${fix}'`, SLOW, async t => {
    t.match(run(seed, 200, fix).stderr, rules)
  })
}
