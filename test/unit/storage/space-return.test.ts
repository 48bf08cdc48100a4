// A store with its checkpoint thread and its real thresholds. The test adds polls, so that it need not wait for them.

import { statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { allocatedBytes } from '../../../src/storage/disk/holes.js'
import { idKey, StoreObject, Table } from '../../../src/storage/row.js'
import type { Store } from '../../../src/storage/store.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { NumberRow, numberIn, openStore } from './store-fixture.js'

const MIB = 1 << 20
const ROWS = 140

const passEnded = (store: Store) => until(() => store.figures().spaceReturnRunning === 0)

async function tenPolls(store: Store): Promise<void> {
  for (let i = 0; i < 10; i++) store.spaceReturn.poll({ ageMs: 0, journalBytes: 0, pendingBytes: 0, freedBytes: 0 })
  await passEnded(store)
}

t.test(
  'the space of a dropped value goes back, unless a snapshot, the directive or corruption forbids it',
  SLOW,
  async t => {
    const [dir, clock] = [tempDir(t), new FakeClock(0)]
    let isCorrupt = false
    const store = openStore(dir, { clock, isCorrupt: () => isCorrupt })
    t.teardown(() => store.close())
    const allocatedMib = () => allocatedBytes(statSync(join(dir, 'store/data.mdb'))) / MIB
    store.spaceReturn.configure(true)
    const [object, survivor] = [new StoreObject(store.newId()), idKey(store.newId())]
    const keyOf = (i: number) => Buffer.concat([idKey(object.id), Buffer.of(i)])
    for (let i = 0; i < ROWS; i++) store.markDirty(new NumberRow(Table.Parts, keyOf(i), object, i, MIB))
    store.markDirty(new NumberRow(Table.Metadata, survivor, undefined, 7))
    const snapshot = await store.snapshot()

    store.drop(object, [])
    clock.advance(15_000)
    await until('the drop has started a checkpoint', () => store.figures().storeLiveBytes < MIB)
    await tenPolls(store)
    await tenPolls(store)
    t.ok(allocatedMib() > ROWS, 'the snapshot holds the pages')
    t.equal(numberIn(snapshot.read(Table.Parts, keyOf(100))), 100)

    store.spaceReturn.configure(false)
    await passEnded(store)
    snapshot.close()
    await tenPolls(store)
    t.match(store.figures(), { spaceReturnEnabled: 0, storeReturnedBytes: 0 })
    isCorrupt = true
    store.spaceReturn.configure(true)
    await tenPolls(store)
    t.match(store.figures(), { spaceReturnEnabled: 0, storeReturnedBytes: 0 })

    isCorrupt = false
    await until('the pages are returned', () => tenPolls(store).then(() => allocatedMib() < 10))
    const { storeLiveBytes, storeFreeBytes, storeReturnedBytes, fileBytes, spaceReturnTotalBytes } = store.figures()
    t.equal(storeLiveBytes + storeFreeBytes + storeReturnedBytes, fileBytes)
    t.ok(Math.min(storeReturnedBytes, spaceReturnTotalBytes) > (ROWS - 10) * MIB)
    t.equal(numberIn(store.read(Table.Metadata, survivor)), 7)
  },
)
