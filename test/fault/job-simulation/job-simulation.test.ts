// Runs the simulations of Worker and JobQueue (JOB_SEEDS, SEED).

import t from 'tap'
import { SEED, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { simulate } from '../simulation/simulate.js'

const SEEDS = Number(process.env.JOB_SEEDS ?? sized(5, 100))
const RANDOM = ['--seed', String(SEED), '--seeds', String(SEEDS)]
t.setTimeout(600_000 + SEEDS * 4000)

// A script fails unless it reaches its events, so no case depends on what the seeds happen to meet.
for (const [title, options, args] of [
  ['a few seeds keep every rule', {}, ['--seed', String(SEED + SEEDS), '--seeds', '3']],
  ['a Worker keeps every rule in each rare event', SLOW, ['--script', 'all']],
  ['JobQueue agrees with the model in each rare event', SLOW, ['--queue', '--script', 'all']],
  ['every job has one true outcome under all kinds of faults', SLOW, RANDOM],
  ['JobQueue agrees with the model under random calls and faults', SLOW, ['--queue', ...RANDOM]],
  ['a silent connection is soon replaced after a long outage', SLOW, ['--queue', '--seed', '300263', '--seeds', '1']],
  ['a worker reconnects when its last known node stays down', SLOW, ['--seed', '3483808911', '--seeds', '1']],
  ['a queue reconnects when its last known node stays down', SLOW, ['--queue', '--seed', '3483811482', '--seeds', '1']],
  [
    'a closing worker gives a lost read back on a new connection',
    SLOW,
    ['--queue', '--seed', '303106', '--seeds', '1'],
  ],
] as const) {
  t.test(title, options, async t => {
    const { status, stdout, stderr } = simulate(args, undefined, 'job-simulation')
    if (!t.equal(status, 0, 'no finding', { stderr })) return
    t.comment(stdout)
    t.ok(JSON.parse(stdout).run > 0, 'handlers have run')
  })
}
