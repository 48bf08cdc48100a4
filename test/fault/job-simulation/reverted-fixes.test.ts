// Shows that the simulations of Worker and JobQueue detect faults that are put back.

import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { simulate } from '../simulation/simulate.js'

t.setTimeout(600_000)

// A script forces the event that shows the fault. Further seeds vary its details, such as the form of a handler.
const FIXES = [
  ['batch-order', ['--script', 'sorted batches'], /Rule 1 /],
  ['ack-retry', ['--script', 'refused acknowledgements'], /Rule [23] /],
  ['silent-connection', ['--script', 'silent read'], /Rule [236] /],
  ['cleared-progress', ['--queue', '--script', 'retries and results'], /Rule 8 /],
  ['graceful-close', ['--queue', '--script', 'close waits'], /Rule 10 /],
  ['late-read', ['--queue', '--script', 'late read'], /Rule 8 /],
  ['late-answer', ['--queue', '--script', 'late postponement'], /Rule 8 /],
  ['own-entry', ['--queue', '--script', 'recreated stream'], /Rule 8 /],
  ['unread-entry', ['--queue', '--script', 'second group'], /Rule 13 /],
  ['rewound-keys', ['--queue', '--script', 'rewind'], /Rule 8 .*one orderKey/],
] as const
/** These cases test the simulations and not the product, so a short run has one for each. */
const SAMPLES = ['batch-order', 'cleared-progress']

for (const [fix, args, rules] of FIXES.filter(([fix]) => sized(SAMPLES.includes(fix), true))) {
  t.test(`the simulation fails without the fix '${fix}'`, SLOW, async t => {
    t.match(simulate([...args, '--seeds', '20'], fix, 'job-simulation').stderr, rules)
  })
}
