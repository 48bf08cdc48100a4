import t from 'tap'
import { isTriggered } from '../../../../src/storage/checkpoint/checkpoint-triggers.js'

const OFF = { intervalMs: 0, dirtyBytes: 0, journalBytes: 0, replayRecords: 0 }
const rows = (count: number, bytes = 0) => ({ count, bytes, rows: count, packed: 0 })
const OLD = { ageMs: 1000 }
const MIB = 1 << 20
const EMPTY = { bytesUsed: 0, bytesMax: 64 * MIB }

t.test('bytes of the journal and of rows start one, large rows sooner; 0 switches off', async t => {
  t.notOk(isTriggered(OFF, rows(1, 1e12), 1e9, 1e12, OLD, EMPTY))
  t.same(
    [99, 100].map(bytes => isTriggered({ ...OFF, journalBytes: 100 }, rows(1), 1, bytes, OLD, EMPTY)),
    [false, true],
  )
  const byRows = { ...OFF, dirtyBytes: 1e6 }
  t.same(
    [4e5, 5e5].map(bytes => isTriggered(byRows, rows(1000, 5e5), 1, bytes, OLD, EMPTY)),
    [false, true],
  )
  t.same(
    [1000, 10].map(count => isTriggered(byRows, rows(count), 1, 25e4, OLD, EMPTY)),
    [false, true],
  )
})

t.test('records start one when they are many for their rows, and not too often', async t => {
  const triggers = { ...OFF, replayRecords: 6000 }
  t.ok(isTriggered(triggers, rows(200), 6000, 1, OLD, EMPTY))
  t.notOk(isTriggered(triggers, rows(1), 5999, 1, OLD, EMPTY))
  t.notOk(isTriggered(triggers, rows(201), 6000, 1, OLD, EMPTY))
  t.notOk(isTriggered(triggers, rows(100), 6000, 1, { ageMs: 10 }, EMPTY))
})

t.test('packed records start one after eight replay lengths, once each has had four commands', async t => {
  const isDue = (records: number, packed: number) =>
    isTriggered({ ...OFF, replayRecords: 1000 }, { count: 500, bytes: 0, rows: 0, packed }, records, 1, OLD, EMPTY)
  t.same([isDue(8000, 2000), isDue(7999, 1000), isDue(8000, 2001)], [true, false, false])
})

t.test('a quarter of a cache that is half full starts one, unless that is little or lies in many rows', async t => {
  const isDue = (recordMib: number, count: number, usedMib: number, maxMib: number, dirtyBytes = 1e12) => {
    const cache = { bytesUsed: usedMib * MIB, bytesMax: maxMib * MIB }
    return isTriggered({ ...OFF, dirtyBytes }, rows(count), 1, recordMib * MIB, { ageMs: 0 }, cache)
  }
  t.ok(isDue(32, 5000, 64, 128))
  t.notOk(isDue(31, 5000, 64, 128))
  t.notOk(isDue(32, 5000, 63, 128), 'the cache has room')
  t.notOk(isDue(32, 20_000, 64, 128), 'the next would write the same rows')
  t.same([isDue(15, 1, 1, 1), isDue(16, 1, 1, 1)], [false, true], 'of a tiny cache')
  t.notOk(isDue(32, 5000, 64, 128, 0), 'switched off with the bytes of rows')
})

t.test('the entries of capped packed streams count once', async t => {
  const isDue = (packedMib: number, removedMib: number) => {
    const dirty = { ...rows(1e6, packedMib * MIB), removedBytes: removedMib * MIB, growthBytesMax: MIB }
    return isTriggered({ ...OFF, dirtyBytes: 100 * MIB }, dirty, 1, 80 * MIB, OLD, EMPTY)
  }
  t.same([isDue(98, 40), isDue(99, 40), isDue(20, 39)], [false, true, true])
})

t.test('entries that are trimmed as fast as they come wait for memory or the length of the journal', async t => {
  const triggers = { ...OFF, dirtyBytes: 100 * MIB, journalBytes: 1000 * MIB }
  const isDue = (recordMib: number, removedMib: number, discardedMib: number) => {
    const dirty = { ...rows(10), removedBytes: removedMib * MIB, discardedBytes: discardedMib * MIB }
    return isTriggered(triggers, dirty, 1, recordMib * MIB, OLD, { bytesUsed: 64 * MIB, bytesMax: 64 * MIB })
  }
  t.same([isDue(50, 0, 0), isDue(50, 24, 0), isDue(50, 25, 0)], [true, true, false], 'no early checkpoint')
  t.same([isDue(100, 100, 0), isDue(900, 900, 800), isDue(900, 900, 801)], [true, true, false], 'what stays counts')
  t.ok(isDue(1000, 1000, 1000), 'the journal is still bounded')
})
