import t from 'tap'
import { DirtyRows } from '../../../../src/storage/checkpoint/dirty-rows.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import type { Row } from '../../../../src/storage/row.js'
import { StoreObject } from '../../../../src/storage/row.js'
import { CHUNK_OBJECT_BYTES, StringChunk } from '../../../../src/types/string/string-chunk.js'
import type { ChunkOwner } from '../../../../src/types/string/string-chunk.js'
import { StringValue } from '../../../../src/types/string/string-value.js'

/** Rows whose changes are seen by checkpoints as the real store's are. */
class CutRows extends MemoryRows {
  readonly dirty = new DirtyRows()
  override markDirty(row: Row): void {
    this.dirty.markDirty(row)
  }
  override markNew(row: Row): void {
    this.dirty.markNew(row)
  }
}

function ownerIn(rows: MemoryRows): ChunkOwner & { gone: StringChunk[] } {
  const gone: StringChunk[] = []
  return { rows, object: new StoreObject(1), treeId: 2, gone, evicted: piece => void gone.push(piece) }
}

t.test('a change while a checkpoint has still to write the row is not in the checkpoint', async t => {
  const rows = new CutRows()
  const owner = ownerIn(rows)
  const before = Buffer.alloc(2000, 'a')
  const changes: [string, (rows: CutRows) => { row: Row; change: () => void }][] = [
    [
      'a piece',
      rows => {
        const row = StringChunk.create({ ...owner, rows }, 0, Buffer.from(before), false)
        return {
          row,
          change() {
            row.markDirty()
            row.writable().fill('b')
          },
        }
      },
    ],
    [
      'a whole string, one bit of it',
      rows => {
        const value = StringValue.create(rows, Buffer.from(before))
        return { row: value.row!, change: () => void value.setBit(6, 1) }
      },
    ],
    [
      'a whole string, a range of it',
      rows => {
        const value = StringValue.create(rows, Buffer.from(before))
        return { row: value.row!, change: () => void value.overwrite(10, Buffer.from('new')) }
      },
    ],
  ]
  for (const [name, make] of changes) {
    const rows = new CutRows()
    const { row, change } = make(rows)
    const snapshot = rows.dirty.takeSnapshot()
    change()
    change()
    const written: Buffer[] = []
    while (!snapshot.allEncoded) snapshot.encodeNext((_row, image) => written.push(Buffer.from(image as Buffer)))
    t.ok(written.length === 1 && written[0].equals(before), name)
    t.notOk(row.encodeRow().equals(before))
  }
})

t.test('bytes behind the end belong to one piece: two that share the bytes before do not meet', async t => {
  const owner = ownerIn(new MemoryRows())
  const piece = StringChunk.create(owner, 0, Buffer.from('abc'), false)
  piece.markDirty()
  piece.extend(2, 16).set(Buffer.from('de'))
  const twin = StringChunk.create(owner, 1, piece.lend(), true)
  twin.markDirty()
  twin.extend(2, 16).set(Buffer.from('XY'))
  const lent = piece.lend()
  piece.extend(2, 16).set(Buffer.from('fg'))
  t.equal(piece.content.buffer, lent.buffer, 'into the room that was made')
  t.same([piece.content, twin.content, lent].map(String), ['abcdefg', 'abcdeXY', 'abcde'])
  piece.writable()[0] = 65
  t.same([piece.content, lent].map(String), ['Abcdefg', 'abcde'])
})

t.test('the cache knows of each byte once, from the first to the last', async t => {
  const rows = new MemoryRows()
  const owner = ownerIn(rows)
  const held = () => [rows.cache.heldBytes, rows.cache.bytesUsed]
  const piece = StringChunk.create(owner, 0, Buffer.alloc(100), false)
  t.same(held(), [CHUNK_OBJECT_BYTES + 100, 0])
  piece.markDirty()
  piece.extend(20, 400)
  t.same(held(), [CHUNK_OBJECT_BYTES + 120, 0])
  rows.flush()
  t.same(held(), [0, CHUNK_OBJECT_BYTES + 120])
  piece.markDirty()
  piece.replace(Buffer.alloc(50))
  t.same(held(), [0, CHUNK_OBJECT_BYTES + 50], 'still an item, if a dirty one')
  t.notOk(piece.evict())
  rows.flushAndEvict()
  t.same(owner.gone, [piece])
  t.same(held(), [0, 0])
  piece.markDirty()
  t.same(held(), [CHUNK_OBJECT_BYTES + 50, 0], 'used again after it was taken back')
  piece.release()
  t.same(held(), [0, 0])
})
