import t from 'tap'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { sealValue, VALUE_CRC_BYTES } from '../../../../src/storage/lmdb/row-checksum.js'
import { PageWriter } from '../../../../src/storage/lmdb/page-writer.js'
import { bodyBytesFilling, encodePageRow } from '../../../../src/storage/pages/page-row.js'
import { idKey, Table } from '../../../../src/storage/row.js'
import { seeded } from '../../../support/seeded.js'
import { temporaryFolder } from '../wal/journal-fixture.js'

const PAGES = 100
const PAGE_BYTES = 16_000

t.test('compression pauses for random pages and resumes for others, and all read back', async t => {
  const environment = new Environment(temporaryFolder(t))
  const writer = new PageWriter(environment)
  const stored = environment.root.openDB<Buffer, Buffer>('pages', { encoding: 'binary', keyEncoding: 'binary' })
  const random = seeded()
  const values: Buffer[] = []
  const storedPlain = (make: () => Buffer): number =>
    environment.root.transactionSync(() => {
      let plain = 0
      for (let i = 0; i < PAGES; i++) {
        const value = make()
        const key = idKey(values.push(value))
        sealValue(Table.Pages, key, value)
        writer.put(key, value)
        if (value.equals(stored.getBinary(key)!)) plain++
      }
      return plain
    })
  const noise = (firstByte: number) => () => random.bytes(PAGE_BYTES).fill(firstByte, 0, 1)
  const text = (): Buffer => Buffer.alloc(PAGE_BYTES, 'text')

  t.ok(storedPlain(noise(77)) > 80)
  t.equal(storedPlain(noise(254)), 0, 'unless the first byte would be misread')
  t.ok(storedPlain(text) <= 12)
  t.equal(storedPlain(text), 0)
  const isIntact = (value: Buffer, i: number): boolean =>
    value.subarray(0, -VALUE_CRC_BYTES).equals(environment.read(Table.Pages, idKey(i + 1))!)
  t.ok(isIntact(values[9], 9), 'a plain page as the first read')
  t.ok(values.every(isIntact))
  await environment.close()
})

t.test('a full page takes its whole pages of LMDB, and one byte more takes another', async t => {
  const environment = new Environment(temporaryFolder(t))
  const pagesTaken = (bodyBytes: number): number => {
    const value = Buffer.concat([encodePageRow(1, 1, Buffer.alloc(bodyBytes)), Buffer.alloc(VALUE_CRC_BYTES)])
    environment.tables[Table.Blocks].putSync(idKey(1), value)
    const { tables, treeBytes } = environment.space()
    return (tables[Table.Blocks].bytes - treeBytes[Table.Blocks]) / environment.pageBytes
  }
  for (const pages of [1, 2, 4]) {
    t.same([pagesTaken(bodyBytesFilling(pages)), pagesTaken(bodyBytesFilling(pages) + 1)], [pages, pages + 1])
  }
  await environment.close()
})
