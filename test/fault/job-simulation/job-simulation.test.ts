// Runs the simulation of millrace/delivery (JOB_SEEDS, SEED).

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
