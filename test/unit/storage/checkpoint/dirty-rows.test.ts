import t from 'tap'
import { DirtyRows } from '../../../../src/storage/checkpoint/dirty-rows.js'
import type { CheckpointSnapshot } from '../../../../src/storage/checkpoint/dirty-rows.js'
import { idKey, BorrowedImage, StoreObject, Table } from '../../../../src/storage/row.js'
import type { Row } from '../../../../src/storage/row.js'
import { NumberRow, numberIn } from '../store-fixture.js'

function row(value: number, owner?: StoreObject): NumberRow {
  return new NumberRow(Table.Metadata, idKey(value), owner, value)
}

/** Encodes all that is left of a cut: the values written, '-' for a deletion. */
function encodeAll(snapshot: CheckpointSnapshot): (number | string | undefined)[] {
  const written: (number | string | undefined)[] = []
  while (!snapshot.allEncoded)
    snapshot.encodeNext((_, value) =>
      written.push(value === undefined ? '-' : numberIn(value instanceof BorrowedImage ? value.whole() : value)),
    )
  return written
}

t.test('a row is listed once in an epoch, and counts with its bytes', async t => {
  const dirty = new DirtyRows()
  const one = row(1)
  dirty.markDirty(one)
  dirty.markDirty(one)
  dirty.markDirty(row(2))
  t.equal(dirty.count, 2)
  t.equal(dirty.bytes, 8)
  const snapshot = dirty.takeSnapshot()
  t.equal(snapshot.bytes, 8)
  t.match([...snapshot.rows], [{ value: 1 }, { value: 2 }])
  t.match(dirty, { count: 0, bytes: 0, epoch: 2 }, 'the epoch is a new one')
})

t.test('a row touched while the cut is encoded is written as it was at the cut, at its place', async t => {
  const dirty = new DirtyRows()
  const [one, two, gone] = [row(1), row(2), row(3)]
  for (const each of [one, two, gone]) dirty.markDirty(each)
  gone.removed = true
  const snapshot = dirty.takeSnapshot()
  dirty.markDirty(two)
  two.value = 20
  dirty.markDirty(two)
  two.value = 200
  dirty.markDirty(gone)
  t.same(encodeAll(snapshot), [1, 2, '-'])
  t.same(encodeAll(dirty.takeSnapshot()), [200, '-'], 'the next cut has the later state')
})

t.test('short images lie side by side in a few chunks, each with its own bytes', async t => {
  const dirty = new DirtyRows()
  const rows = Array.from({ length: 1000 }, (_, i) => new NumberRow(Table.Metadata, idKey(i), undefined, i, i % 300))
  for (const each of rows) dirty.markDirty(each)
  const snapshot = dirty.takeSnapshot()
  for (const each of rows) dirty.markDirty(each)
  const images: BorrowedImage[] = []
  while (!snapshot.allEncoded) snapshot.encodeNext((_, value) => images.push(value as BorrowedImage))
  t.ok(images.every((image, i) => image.whole().equals(rows[i].encodeRow())))
  t.equal(new Set(images.map(image => image.bytes)).size, 3)
})

t.test('once all is encoded, touching a row of the cut encodes nothing', async t => {
  const dirty = new DirtyRows()
  let encodings = 0
  const counted = new (class extends NumberRow {
    override encodeRow(): Buffer {
      encodings++
      return super.encodeRow()
    }
  })(Table.Metadata, idKey(1), undefined, 1)
  dirty.markDirty(counted)
  const snapshot = dirty.takeSnapshot()
  encodings = 0
  t.same(encodeAll(snapshot), [1])
  dirty.encoded()
  dirty.markDirty(counted)
  t.equal(encodings, 1)
})

t.test('rows of an object dropped by the cut are passed over; of one dropped after it they are not', async t => {
  const dirty = new DirtyRows()
  const [before, after] = [new StoreObject(1), new StoreObject(2)]
  for (const each of [row(1, before), row(2, after)]) dirty.markDirty(each)
  before.droppedEpoch = dirty.epoch
  const snapshot = dirty.takeSnapshot()
  after.droppedEpoch = dirty.epoch
  t.same(encodeAll(snapshot), [2])
})

t.test('after the commit rows become clean, in slices, but for those touched again', async t => {
  const dirty = new DirtyRows()
  const object = new StoreObject(1)
  const rows = [row(1), row(2), row(3), row(4, object)]
  for (const each of rows) dirty.markDirty(each)
  rows[2].removed = true
  const snapshot = dirty.takeSnapshot()
  dirty.markDirty(rows[1])
  encodeAll(snapshot)
  object.droppedEpoch = dirty.epoch
  t.equal(snapshot.cleanSome(1), true, 'there are more')
  t.equal(snapshot.cleanSome(10), false)
  t.same(
    rows.map(each => each.dirtyEpoch),
    [0, 2, 0, 0],
  )
  t.same(
    rows.map(each => each.cleaned),
    [1, 0, 0, 0],
    'neither a removed row nor one of a dropped object is told',
  )
})

t.test('the rows of a cut that failed come back before those of this epoch, once', async t => {
  const dirty = new DirtyRows()
  const object = new StoreObject(9)
  const rows: Row[] = [row(1), row(2), row(3, object)]
  for (const each of rows) dirty.markDirty(each)
  object.droppedEpoch = dirty.epoch
  const snapshot = dirty.takeSnapshot()
  dirty.markDirty(row(4))
  dirty.markDirty(rows[1])
  encodeAll(snapshot)
  dirty.giveBack(snapshot)
  t.ok(dirty.bytes >= 12)
  t.same(encodeAll(dirty.takeSnapshot()), [1, 4, 2], 'what was touched again stands where it was touched')
})

t.test('a row that was added and withdrawn leaves nothing behind', async t => {
  const dirty = new DirtyRows()
  const [kept, gone, also] = [row(1), row(2), row(3)]
  for (const each of [kept, gone, also]) dirty.markNew(each)
  t.ok(dirty.withdraw(gone))
  t.ok(dirty.withdraw(also))
  t.notOk(dirty.withdraw(also), 'twice')
  t.equal(dirty.bytes, 4)
  t.same(encodeAll(dirty.takeSnapshot()), [1])
})

t.test('a row of which a cut or the store knows is not withdrawn', async t => {
  const dirty = new DirtyRows()
  const stored = row(1)
  dirty.markDirty(stored)
  t.notOk(dirty.withdraw(stored), 'read from the store, then changed')
  const waiting = row(2)
  dirty.markNew(waiting)
  const snapshot = dirty.takeSnapshot()
  t.notOk(dirty.withdraw(waiting), 'its cut is not encoded yet')
  dirty.markDirty(waiting)
  waiting.removed = true
  t.notOk(dirty.withdraw(waiting), 'its cut has captured it')
  t.same(encodeAll(snapshot), [1, 2])
  t.same(encodeAll(dirty.takeSnapshot()), ['-'])
})

t.test('a row that was added long ago is not looked for', async t => {
  const dirty = new DirtyRows()
  const first = row(0)
  dirty.markNew(first)
  for (let i = 1; i <= 20; i++) dirty.markNew(row(i))
  t.notOk(dirty.withdraw(first))
  t.equal(dirty.count, 21)
})

t.test('a stored row that was removed stays removed when its successor comes and goes', async t => {
  const dirty = new DirtyRows()
  const stored = row(7)
  dirty.markDirty(stored)
  stored.removed = true
  const successor = row(7)
  dirty.markNew(successor)
  t.ok(dirty.withdraw(successor))
  t.same(encodeAll(dirty.takeSnapshot()), ['-'])
})

t.test('rows given back by a failed checkpoint are known to the store as far as anybody knows', async t => {
  const dirty = new DirtyRows()
  const [one, two] = [row(1), row(2)]
  dirty.markNew(one)
  const snapshot = dirty.takeSnapshot()
  dirty.markNew(two)
  encodeAll(snapshot)
  dirty.giveBack(snapshot)
  t.notOk(dirty.withdraw(one))
  t.ok(dirty.withdraw(two))
  t.same(encodeAll(dirty.takeSnapshot()), [1])
})

t.test('after a failed checkpoint a row that was captured for it is written as it is now', async t => {
  const dirty = new DirtyRows()
  const one = row(1)
  dirty.markDirty(one)
  const failed = dirty.takeSnapshot()
  dirty.markDirty(one)
  one.value = 2
  dirty.giveBack(failed)
  t.same(encodeAll(dirty.takeSnapshot()), [2])
})
