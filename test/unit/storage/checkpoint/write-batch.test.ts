import t from 'tap'
import { VALUE_CRC_BYTES } from '../../../../src/storage/lmdb/row-checksum.js'
import { BATCH_BYTES, BatchBuilder, readBatch, unshared } from '../../../../src/storage/checkpoint/write-batch.js'
import { encodePageRow, PageImage } from '../../../../src/storage/pages/page-row.js'
import { BorrowedImage, Table } from '../../../../src/storage/row.js'

function rowsOf(builder: BatchBuilder): [Table, string, string | undefined][] {
  const rows: [Table, string, string | undefined][] = []
  readBatch(builder.take(), (table, key, value) => {
    rows.push([table, key.toString(), value?.toString('latin1', 0, value.length - VALUE_CRC_BYTES)])
  })
  return rows
}

t.test('rows come out of a batch as they went in, with room for the checksum', async t => {
  const builder = new BatchBuilder()
  builder.add(Table.Pages, Buffer.from('page'), Buffer.from('bytes'))
  builder.add(Table.Directory, Buffer.from('gone'), undefined)
  builder.add(Table.Metadata, Buffer.from('empty'), Buffer.alloc(0))
  t.same(rowsOf(builder), [
    [Table.Pages, 'page', 'bytes'],
    [Table.Directory, 'gone', undefined],
    [Table.Metadata, 'empty', ''],
  ])
  t.equal(builder.used, 0, 'the builder is empty then')
  t.same(rowsOf(builder), [])
  builder.add(Table.Server, Buffer.from('next'), Buffer.from('x'))
  t.same(rowsOf(builder), [[Table.Server, 'next', 'x']])
})

t.test('a lent value is one value, with its head if it has one', async t => {
  const builder = new BatchBuilder()
  const page = new PageImage(1, 7, Buffer.from('.body.'), 1, 5)
  builder.add(Table.Pages, Buffer.from('page'), page)
  builder.add(Table.Pages, Buffer.from('next'), new BorrowedImage(Buffer.from('.whole.'), 1, 6))
  t.same(rowsOf(builder), [
    [Table.Pages, 'page', encodePageRow(1, 7, Buffer.from('body')).toString()],
    [Table.Pages, 'next', 'whole'],
  ])
})

t.test('a batch holds its bytes and no more; its first row may be of any size', async t => {
  const builder = new BatchBuilder()
  const key = Buffer.from('k')
  const half = Buffer.alloc(BATCH_BYTES / 2, 'a')
  t.notOk(builder.isFullFor(key.length, 2 * BATCH_BYTES), 'an empty batch takes everything')
  builder.add(Table.Pages, key, half)
  t.ok(builder.isFullFor(key.length, half.length))
  const rest = BATCH_BYTES - builder.used - 8 - key.length - VALUE_CRC_BYTES
  t.notOk(builder.isFullFor(key.length, rest))
  t.ok(builder.isFullFor(key.length, rest + 1))
  builder.add(Table.Pages, key, half.subarray(0, rest))
  const batch = builder.take()
  t.equal(batch.used, BATCH_BYTES)
  t.equal(batch.bytes.byteLength, BATCH_BYTES)
  const large = Buffer.alloc(3 * BATCH_BYTES, 'b')
  builder.add(Table.Pages, key, large)
  t.equal(rowsOf(builder)[0][2], large.toString())
})

t.test('a batch is shared between threads; one of more bytes than usual is handed over whole', async t => {
  const builder = new BatchBuilder()
  builder.add(Table.Server, Buffer.from('k'), Buffer.from('v'))
  t.type(builder.take().bytes, SharedArrayBuffer)
  builder.add(Table.Server, Buffer.from('k'), Buffer.alloc(BATCH_BYTES))
  const { bytes } = builder.take()
  if (!(bytes instanceof ArrayBuffer)) return t.fail('its memory is an ArrayBuffer')
  structuredClone(bytes, { transfer: [bytes] })
  t.equal(bytes.byteLength, 0)
})

t.test('memory that was given back is used again, but not for a first row that is larger', async t => {
  const spares = [new SharedArrayBuffer(BATCH_BYTES), new SharedArrayBuffer(BATCH_BYTES)]
  const [first, second] = spares
  const builder = new BatchBuilder(() => spares.pop())
  builder.add(Table.Server, Buffer.from('k'), Buffer.from('v'))
  t.equal(builder.take().bytes, second)
  builder.add(Table.Pages, Buffer.from('k'), Buffer.alloc(BATCH_BYTES, 'b'))
  t.ok(builder.take().bytes.byteLength > BATCH_BYTES)
  builder.add(Table.Server, Buffer.from('k'), Buffer.from('w'))
  const { bytes, used } = builder.take()
  t.equal(bytes, first)
  t.same(Buffer.from(bytes, 8, used - 8).toString('latin1', 0, 2), 'kw')
  builder.add(Table.Server, Buffer.from('k'), Buffer.from('v'))
  t.equal(builder.take().bytes.byteLength, BATCH_BYTES, 'none is left: new memory')
})

t.test('a shared batch is copied to the memory given, a long one stays where it is', async t => {
  const own = Buffer.from(new ArrayBuffer(BATCH_BYTES))
  for (const bytes of [3, 5000, 2 * BATCH_BYTES]) {
    const builder = new BatchBuilder()
    builder.add(Table.Pages, Buffer.from('k'), Buffer.alloc(bytes, `value of ${bytes}`))
    const batch = builder.take()
    const copy = unshared(batch, own)
    t.equal(copy.bytes, bytes > BATCH_BYTES ? batch.bytes : own.buffer)
    t.ok(Buffer.from(copy.bytes, 0, copy.used).equals(Buffer.from(batch.bytes, 0, batch.used)))
  }
})
