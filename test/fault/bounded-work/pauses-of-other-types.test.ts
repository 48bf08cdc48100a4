// On the other types, only the commands that the manual lists take a whole value at once.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { sweepPauses } from './pauses.js'
import { VALUES } from './values.js'

for (const value of VALUES.filter(({ type }) => type !== 'stream')) {
  t.test(`no command takes all of a value at once: ${value.name}`, SLOW, t => sweepPauses(t, value))
}
