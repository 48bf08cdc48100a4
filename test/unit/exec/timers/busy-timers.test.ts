// Which timers may pass a backlog.

import t from 'tap'
import { BusyTimers } from '../../../../src/exec/timers/busy-timers.js'

const timer = (streamId: number, dueMs = 0) => ({ streamId, groupId: 0, groupName: '', dueMs })

t.test('timers that are due again soon are taken once, in turn, and never early', async t => {
  const busy = new BusyTimers()
  for (const [id, dueMs] of [5, 5, 9, 60_000].entries()) busy.ran(timer(id), dueMs, 0)
  t.same(busy.take(4, 9), { timers: [], nextMs: 5 })
  t.same(busy.take(5, 1), { timers: [timer(0, 5)], nextMs: 5 })
  busy.ran(timer(0), 5, 5)
  t.same(busy.take(5, 9), { timers: [timer(1, 5), timer(0, 5)], nextMs: 9 })
  busy.ran(timer(2), Infinity, 6)
  t.same(busy.take(60_000, 9), { timers: [], nextMs: Infinity })
})

t.test('their number is bounded', async t => {
  const busy = new BusyTimers()
  for (let id = 0; id < 1000; id++) busy.ran(timer(id), 0, 0)
  t.equal(busy.take(0, Infinity).timers.length, 256)
})
