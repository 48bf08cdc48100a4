import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { allocationFailure } from '../../../../src/base/allocation.js'
import { CorruptionError } from '../../../../src/base/errors.js'
import { lmdb } from '../../../../src/storage/lmdb/binding.js'
import { Environment, firstAfter } from '../../../../src/storage/lmdb/environment.js'
import { readError } from '../../../../src/storage/lmdb/lmdb-errors.js'
import { Table } from '../../../../src/storage/row.js'
import '../../../support/own-process.js'
import { temporaryFolder } from '../wal/journal-fixture.js'
import { putOldRow, putRow, sealed } from '../../../support/stored-row.js'

t.test('a sealed value is read without its checksum; its table alone has it', async t => {
  const environment = new Environment(temporaryFolder(t))
  const key = Buffer.from([0, 1, 255])
  putRow(environment, Table.Metadata, key, 'value')
  t.same(environment.read(Table.Metadata, key), Buffer.from('value'))
  t.equal(environment.read(Table.Parts, key), undefined)
  t.equal(environment.countOf(Table.Metadata), 1)
  t.equal(environment.countOf(Table.Parts), 0)
  await environment.close()
})

t.test('a value with one bit turned, or cut short, is refused and its row named', async t => {
  const environment = new Environment(temporaryFolder(t))
  const key = Buffer.from('abc')
  const value = sealed(Table.Pages, key, 'value')
  const named = { name: 'CorruptionError', message: /row 616263 of table pages/ }
  for (let at = 0; at < value.length; at++) {
    const flipped = Buffer.from(value)
    flipped[at] ^= 16
    environment.tables[Table.Pages].putSync(key, flipped)
    t.throws(() => environment.read(Table.Pages, key), named, `byte ${at}`)
  }
  environment.tables[Table.Pages].putSync(key, value.subarray(0, 3))
  t.throws(() => environment.read(Table.Pages, key), CorruptionError)
  t.throws(() => Array.from(environment.scan(Table.Pages, Buffer.from('a'))), named)
  await environment.close()
})

t.test('a row under another key or in another table is refused, unless it predates format 12', async t => {
  const environment = new Environment(temporaryFolder(t))
  const [key, other] = [Buffer.from('b'), Buffer.from('c')]
  const value = sealed(Table.Metadata, key, 'value')
  for (const [table, place] of [
    [Table.Metadata, other],
    [Table.Parts, key],
  ] as const) {
    environment.tables[table].putSync(place, value)
    t.throws(() => environment.read(table, place), CorruptionError)
    t.throws(() => Array.from(environment.scan(table, place)), CorruptionError)
    t.throws(() => Array.from(environment.scanBorrowed(table, place)), CorruptionError)
  }
  putOldRow(environment, Table.Blocks, key, 'old')
  t.equal(String(environment.read(Table.Blocks, key)), 'old')
  t.equal(Array.from(environment.scanBorrowed(Table.Blocks, key)).length, 1)
  await environment.close()
})

t.test('a scan gives the keys with a prefix, in the order of their bytes, and stops where they end', async t => {
  const environment = new Environment(temporaryFolder(t))
  const names = ['\xff\xff', 'b', 'ab', 'a\xff\xff', 'a\xff', 'aa', 'a', '\xff', '\xff\x00']
  for (const name of names) {
    putRow(environment, Table.Parts, Buffer.from(name, 'latin1'), `of ${name}`)
  }
  const under = (prefix: string) =>
    Array.from(environment.scan(Table.Parts, Buffer.from(prefix, 'latin1')), ({ key }) => key.toString('latin1'))
  t.same(under('a'), ['a', 'aa', 'ab', 'a\xff', 'a\xff\xff'])
  t.same(under('a\xff'), ['a\xff', 'a\xff\xff'])
  t.same(under('\xff'), ['\xff', '\xff\x00', '\xff\xff'])
  t.same(under('c'), [])
  t.equal(under('').length, names.length, 'all of them')
  await environment.close()
})

t.test('the first key behind a prefix', async t => {
  const after = (...bytes: number[]) => firstAfter(Buffer.from(bytes))
  t.same(after(1, 2), Buffer.from([1, 3]))
  t.same(after(1, 255, 255), Buffer.from([2]))
  t.equal(after(255, 255), undefined)
  t.equal(after(), undefined)
})

t.test('a full map grows, in the middle of a transaction and under a reader', async t => {
  const mapBytes = 1 << 20
  const environment = new Environment(temporaryFolder(t), 'both', mapBytes)
  const { root } = environment
  const key = (i: number) => Buffer.from(`row${i}`)
  const text = 'x'.repeat(3000)
  root.transactionSync(() => putRow(environment, Table.Metadata, key(0), 'first'))
  const before = environment.beginRead()
  for (let round = 0; round < 3; round++) {
    root.transactionSync(() => {
      for (let i = 1; i <= 1000; i++) putRow(environment, Table.Metadata, key(round * 1000 + i), text + i)
    })
  }
  environment.refresh()
  t.ok(environment.space().fileBytes > 8 * mapBytes, `${environment.space().fileBytes} bytes of file`)
  t.equal(environment.countOf(Table.Metadata), 3001)
  for (let i = 1; i <= 3000; i += 97) {
    t.equal(environment.read(Table.Metadata, key(i))?.toString(), text + (((i - 1) % 1000) + 1))
  }
  t.equal(environment.readAsOf(before, Table.Metadata, key(0))?.toString(), 'first', 'the older state is still there')
  t.equal(environment.readAsOf(before, Table.Metadata, key(5)), undefined)
  before.done()
  await environment.close()
})

t.test('a scan gives keys and values that stay', async t => {
  const environment = new Environment(temporaryFolder(t))
  const names = Array.from({ length: 300 }, (_, i) => `a${String(i).padStart(3, '0')}`)
  for (const name of names) putRow(environment, Table.Metadata, Buffer.from(name), `value of ${name}`)
  putRow(environment, Table.Metadata, Buffer.from('b'), 'other')
  const rows = Array.from(environment.scan(Table.Metadata, Buffer.from('a')))
  t.same(
    rows.map(({ key }) => key.toString()),
    names,
  )
  t.same(
    rows.map(({ value }) => value.toString()),
    names.map(name => `value of ${name}`),
  )
  await environment.close()
})

t.test('lmdb is the one that was compiled here, with optimisation', t => {
  if (!existsSync('/proc/self/maps')) t.skip('no list of loaded files here: left out')
  else t.match(readFileSync('/proc/self/maps', 'utf8'), /\/lmdb\/build\/Release\/lmdb\.node$/m)
  t.end()
})

t.test('pages that lmdb has packed with and without its dictionary are read alike', async t => {
  const folder = temporaryFolder(t)
  const text = '{"name":"value","type":"text"}'.repeat(500)
  const writer = new Environment(folder)
  for (const [name, compression] of Object.entries({ with: true, without: { dictionary: Buffer.alloc(0) } })) {
    const pages = writer.root.openDB('pages', { encoding: 'binary', keyEncoding: 'binary', compression })
    pages.putSync(Buffer.from(name), sealed(Table.Pages, Buffer.from(name), text))
  }
  await writer.close()
  const environment = new Environment(folder, 'read')
  t.same(
    ['with', 'without'].map(key => String(environment.read(Table.Pages, Buffer.from(key)))),
    [text, text],
  )
  t.ok(environment.space().tables[Table.Pages].bytes < text.length, 'they are packed')
  await environment.close()
})

t.test('a corrupt LMDB page is corruption for lookups and scans, and leaves other rows readable', async t => {
  const folder = temporaryFolder(t)
  const key = (i: number) => Buffer.from(`row${String(i).padStart(4, '0')}`)
  const writer = new Environment(folder)
  writer.root.transactionSync(() => {
    for (let i = 0; i < 1000; i++) putRow(writer, Table.Metadata, key(i), `value ${i};`)
  })
  await writer.close()
  const bytes = readFileSync(join(folder, 'data.mdb'))
  const page = bytes.indexOf('value 500;') & ~4095
  writeFileSync(join(folder, 'data.mdb'), bytes.fill(0, page, page + 4096))
  const environment = new Environment(folder, 'read')
  for (const read of [
    () => environment.read(Table.Metadata, key(500)),
    () => [...environment.scan(Table.Metadata, key(500))],
    () => [...environment.scanBorrowed(Table.Metadata, key(500))],
    () => [...environment.keys(Table.Metadata, key(500))],
  ]) {
    t.throws(read, CorruptionError)
    t.equal(String(environment.read(Table.Metadata, key(0))), 'value 0;')
  }
  await environment.close()
})

t.test('a lack of reader slots or of memory is not corruption', t => {
  const full = Object.assign(new Error('MDB_READERS_FULL'), { code: -30790 })
  t.match(readError('The row', full), { name: 'StoreError', message: 'The row cannot be read: MDB_READERS_FULL.' })
  const refused = allocationFailure()
  t.equal(readError('The row', refused), refused)
  t.end()
})

t.test('the process survives when LMDB itself fails to open a store', async t => {
  const path = temporaryFolder(t)
  writeFileSync(join(path, 'data.mdb'), Buffer.alloc(16_384, 1))
  for (let i = 0; i < 3; i++) t.throws(() => lmdb().open({ path, noSubdir: false }), /MDB_INVALID/)
})
