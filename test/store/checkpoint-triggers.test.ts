import t from 'tap'
import { isTriggered } from '../../src/store/checkpoint-triggers.js'

const OFF = { intervalMs: 0, dirtyBytes: 0, journalBytes: 0, replayRecords: 0 }
const rows = (count: number, bytes = 0) => ({ count, bytes })
const OLD = { ageMs: 1000 }

t.test('bytes of the journal and of rows start one, large rows sooner; 0 switches off', async t => {
  t.notOk(isTriggered(OFF, rows(1, 1e12), 1e9, 1e12, OLD))
  t.same(
    [99, 100].map(bytes => isTriggered({ ...OFF, journalBytes: 100 }, rows(1), 1, bytes, OLD)),
    [false, true],
  )
  const byRows = { ...OFF, dirtyBytes: 1e6 }
  t.same(
    [4e5, 5e5].map(bytes => isTriggered(byRows, rows(1000, 5e5), 1, bytes, OLD)),
    [false, true],
  )
  t.same(
    [1000, 10].map(count => isTriggered(byRows, rows(count), 1, 25e4, OLD)),
    [false, true],
  )
})

t.test('records start one when they are many for their rows, and not too often', async t => {
  const triggers = { ...OFF, replayRecords: 6000 }
  t.ok(isTriggered(triggers, rows(200), 6000, 1, OLD))
  t.notOk(isTriggered(triggers, rows(1), 5999, 1, OLD))
  t.notOk(isTriggered(triggers, rows(201), 6000, 1, OLD))
  t.notOk(isTriggered(triggers, rows(100), 6000, 1, { ageMs: 10 }))
})
