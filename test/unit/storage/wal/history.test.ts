import { cpSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { silentLog } from '../../../../src/base/log.js'
import { Store } from '../../../../src/storage/store.js'
import { EPOCHS_KEPT, newEpoch, withEpoch } from '../../../../src/storage/wal/history.js'
import type { History } from '../../../../src/storage/wal/history.js'
import { SEGMENT, segmentName } from '../../../../src/storage/wal/journal-segment.js'
import { recoverJournal } from '../../../../src/storage/wal/recovery.js'
import { tempDir } from '../../../support/temp-dir.js'
import { committed, openJournal, record, recover } from './journal-fixture.js'

/** Opens the store, writes `records` and closes it. */
async function run(folder: string, records: number, checkpoint = false): Promise<History> {
  const store = Store.open({ dir: folder, log: silentLog(), clock: systemClock, fsync: 'no', cacheBytesMax: 1 << 20 })
  try {
    Array.from(store.replaying(() => undefined))
    for (let i = 0; i < records; i++) record(store.sink.journal, 'v')
    await committed(store.sink.journal)
    return store.sink.journal.history
  } finally {
    await store.close({ checkpoint })
  }
}

function copyOf(t: Test, folder: string): string {
  const copy = tempDir(t)
  cpSync(folder, copy, { recursive: true })
  return copy
}

t.test('epochs with records survive restarts and checkpoints', async t => {
  const folder = tempDir(t)
  await run(folder, 2)
  await run(folder, 3, true)
  await run(folder, 0)
  const before = await run(folder, 1)
  t.same(
    before.map(({ number, first }) => [number, first]),
    [
      [1, 1],
      [2, 3],
      [3, 6],
    ],
  )
  t.equal(new Set(before.map(({ historyId }) => historyId)).size, 1)
  t.same((await run(folder, 0)).slice(0, -1), before)
})

t.test('sequence numbers used again after a truncated tail belong to another epoch', async t => {
  const folder = tempDir(t)
  const [original] = await run(folder, 2)
  truncateSync(join(folder, 'journal', segmentName(1)), SEGMENT.BODY + 80)
  t.match(await run(folder, 1), [original, { number: 2, first: 2 }])
})

t.test('copies diverge under different epoch ids, and their journals cannot be exchanged', async t => {
  const folder = tempDir(t)
  await run(folder, 1)
  const [copy, stranger] = [copyOf(t, folder), tempDir(t)]
  const [ours, theirs] = [await run(folder, 1, true), await run(copy, 3)]
  t.same(ours[0], theirs[0])
  t.not(ours[1].id, theirs[1].id)
  await run(stranger, 4)
  for (const source of [copy, stranger]) {
    rmSync(join(folder, 'journal'), { recursive: true })
    cpSync(join(source, 'journal'), join(folder, 'journal'), { recursive: true })
    await t.rejects(run(folder, 0), { message: /comes from another data folder/ })
  }
})

t.test('only the latest epochs are kept', async t => {
  let history: History = []
  for (let first = 1; first <= 100; first++) history = withEpoch(history, newEpoch(history.at(-1)), first)
  t.same([history.length, history.at(-1)?.number], [EPOCHS_KEPT, 100])
})

t.test('a checkpoint keeps the segment that replaced an empty one of the same name', async t => {
  const folder = tempDir(t)
  await run(folder, 1)
  const path = join(folder, 'journal')
  truncateSync(join(path, segmentName(1)), SEGMENT.BODY + 5)
  const journal = openJournal(
    path,
    recoverJournal(path, 1, silentLog(), () => undefined),
  )
  const position = journal.rotate()
  record(journal, 'acknowledged')
  await committed(journal)
  journal.checkpointed(position)
  await journal.close()
  t.same(recover(path).texts, ['acknowledged'])
})

t.test('a checkpoint deletes its segments while a later record waits to be written', async t => {
  const folder = tempDir(t)
  await run(folder, 1)
  const path = join(folder, 'journal')
  const journal = openJournal(
    path,
    recoverJournal(path, 1, silentLog(), () => undefined),
  )
  const position = journal.rotate()
  record(journal, 'later')
  journal.checkpointed(position)
  t.equal(journal.segments.length, 0)
  await committed(journal)
  t.equal(journal.segments.length, 1)
  await journal.close()
})
