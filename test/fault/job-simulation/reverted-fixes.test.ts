// Shows that the simulation of millrace/delivery detects faults that are put back.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { simulate } from '../simulation/simulate.js'

// The search begins at a seed that is known to find the fault, and goes on in case a change has shifted that seed.
for (const [fix, seed, rules] of [
  ['batch-order', 1, /Rule [15]/],
  ['ack-retry', 8, /Rule [23]/],
  ['silent-connection', 13, /Rule [236]/],
] as const) {
  t.test(`the simulation fails without the fix '${fix}'`, SLOW, async t => {
    t.match(simulate(['--seed', String(seed), '--seeds', '200'], fix, 'job-simulation').stderr, rules)
  })
}
