// The delay that makes periodic timers fire together.

import t from 'tap'
import { alignedDelayMs } from '../../src/base/aligned-delay.js'

t.test('timers meet at the next multiple, and one that fired early waits for the one after', async t => {
  t.same(
    [0, 1003, 1050.5, 1099].map(uptimeMs => alignedDelayMs(100, uptimeMs)),
    [100, 97, 50, 101],
  )
})
