import { closeSync, ftruncateSync, openSync, readFileSync, statSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { CorruptionError } from '../../../../src/base/errors.js'
import { NativeRowFile, RowFlag, RowStatus } from '../../../../src/native/row-file.js'
import { CommandBuffers } from '../../../../src/storage/cache/command-buffers.js'
import type { RowRef } from '../../../../src/storage/cache/page-misses.js'
import { compressionDictionary } from '../../../../src/storage/lmdb/binding.js'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { PageWriter } from '../../../../src/storage/lmdb/page-writer.js'
import { sealValue } from '../../../../src/storage/lmdb/row-checksum.js'
import { NOT_CACHED, RowReader, Source } from '../../../../src/storage/lmdb/row-reader.js'
import { blockKey } from '../../../../src/storage/packed/block-format.js'
import { Table } from '../../../../src/storage/row.js'
import { emptyKernelCache } from '../../../support/cold-device.js'
import { seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'

const rng = seeded()
const keyOf = (i: number): Buffer => Buffer.from(`row ${i}`)
const noise = (length: number): Buffer => Buffer.from(Array.from({ length }, () => rng.below(256)))

/** Random bytes, repeats of near and far, and words of the dictionary: every kind of sequence that LZ4 has. */
function valueOf(length: number): Buffer {
  const value = Buffer.alloc(length)
  const dictionary = compressionDictionary()
  for (let at = 0; at < length;) {
    const bytes = 1 + rng.below(rng.pick([3, 40, 600]))
    const kind = at === 0 ? 0 : rng.below(3)
    const distance = 1 + rng.below(Math.min(at, rng.pick([3, 20, 60_000])) || 1)
    if (kind === 0) noise(bytes).copy(value, at)
    else if (kind === 1) dictionary.subarray(rng.below(dictionary.length)).copy(value, at, 0, bytes)
    else for (let i = at; i < Math.min(at + bytes, length); i++) value[i] = value[i - distance]
    at += bytes
  }
  return value
}

function setUp(t: Test, cacheBytes = 64 << 20) {
  const folder = tempDir(t)
  const path = join(folder, 'data.mdb')
  const environment = new Environment(folder)
  const cache = { bytesMax: cacheBytes, heldBytes: 0 }
  const reports: string[] = []
  const file = new NativeRowFile({ path, pageBytes: 4096, dictionary: compressionDictionary(), threadsMax: 32 })
  const reader = new RowReader({
    environment,
    file,
    cache,
    buffers: new CommandBuffers(),
    clock: systemClock,
    needsFreePages: () => false,
    onCorruption: what => reports.push(what),
  })
  t.teardown(() => (reader.close(), environment.close()))
  const pages = new PageWriter(environment)
  // As earlier releases wrote them.
  const withDictionary = environment.root.openDB('pages', {
    encoding: 'binary',
    keyEncoding: 'binary',
    compression: true,
  })
  const put = (table: Table, values: readonly Buffer[]): void => {
    environment.root.transactionSync(() =>
      values.forEach((value, i) => {
        const sealed = Buffer.concat([value, Buffer.alloc(4)])
        sealValue(table, keyOf(i), sealed)
        if (table !== Table.Pages) environment.tables[table].putSync(keyOf(i), sealed)
        else if (i % 3 === 2) withDictionary.putSync(keyOf(i), sealed)
        else pages.put(keyOf(i), sealed, i % 3 === 0 ? 'lz4' : 'zstd')
      }),
    )
    reader.refresh()
  }
  const read = (row: RowRef, source = Source.Device) => reader.read(row, source, 'own')
  const fetch = (rows: readonly RowRef[]) => new Promise<void>(resolve => reader.fetch(rows, resolve))
  return { path, environment, reader, cache, reports, put, read, fetch }
}

t.test('rows of any size read as they were written, compressed or not, directly and by threads', SLOW, async t => {
  const { put, read, fetch, cache } = setUp(t, 128 << 20)
  const lengths = Array.from({ length: 3000 }, (_, i) => rng.below(i % 100 === 0 ? 200_000 : rng.pick([1, 300, 5000])))
  const values = lengths.map(valueOf)
  for (const table of [Table.Pages, Table.Parts]) {
    t.equal(read({ table, key: keyOf(0) }), undefined, 'an empty table')
    put(table, values)
    const hint = (length: number) => rng.pick([undefined, length, rng.below(2 * length + 1)])
    const rows = values.map(({ length }, i) => ({ table, key: keyOf(i), bytes: hint(length) }))
    const wrong = (source: Source) => rows.filter((row, i) => !values[i].equals(read(row, source) as Buffer))
    t.same(wrong(Source.Device), [])
    await fetch(rows)
    t.same(wrong(Source.Fetched), [])
    t.equal(cache.heldBytes, 0)
    for (const key of ['a', 'row 10 ', 'row', 'z']) t.equal(read({ table, key: Buffer.from(key) }), undefined)
  }
})

t.test('a part of a block is read alone, and not beyond the block', async t => {
  const { put, read, reader } = setUp(t)
  const block = noise(30_000)
  put(Table.Records, [block, block.subarray(0, 500)])
  emptyKernelCache(t)
  t.same(read({ table: Table.Records, key: keyOf(0), from: 9000, bytes: 700 }), block.subarray(9000, 9700))
  t.equal(reader.stats.bytes, 700)
  t.same(read({ table: Table.Records, key: keyOf(1), from: 130, bytes: 70 }), block.subarray(130, 200))
  t.equal(read({ table: Table.Records, key: keyOf(1), from: 400, bytes: 700 }), undefined)
})

t.test('the offsets of blocks are remembered until the next commit, which may move them', async t => {
  const { environment, path, reader, read } = setUp(t)
  const keys = [7, 8, 7 + 2 ** 19].map(blockKey)
  const write = (blocks: Buffer[]) => {
    environment.root.transactionSync(() =>
      keys.forEach((key, i) => environment.tables[Table.Records].putSync(key, blocks[i])),
    )
    reader.refresh()
    return blocks.map(block => block.subarray(9000, 9700))
  }
  const parts = () => keys.map(key => read({ table: Table.Records, key, from: 9000, bytes: 700 }))
  for (let commit = 0; commit < 3; commit++) {
    const expected = write(keys.map(() => noise(30_000)))
    t.same([parts(), parts()], [expected, expected])
  }
  const syscalls = () => Number(/syscr: (\d+)/.exec(readFileSync('/proc/thread-self/io', 'latin1'))![1])
  const file = new NativeRowFile({ path, pageBytes: 4096, dictionary: compressionDictionary(), threadsMax: 1 })
  t.teardown(() => file.close())
  const query = { tree: reader.snapshot.tree(Table.Records)!, key: keys[1], flags: RowFlag.Part, from: 9000 }
  const readsFor = (count: number) => {
    const before = syscalls()
    for (let i = 0; i < count; i++) file.read(query, Buffer.alloc(700), true)
    return syscalls() - before
  }
  readsFor(1)
  t.equal(readsFor(100) - readsFor(0), 100, 'a record is one read of the file')
})

t.test('a requested row is read once, whether the kernel has it or a thread fetches it', async t => {
  const { put, read, fetch, reader, cache } = setUp(t)
  const values = [noise(9000), noise(9000)]
  put(Table.Pages, values)
  const device = emptyKernelCache(t)
  const [cold, cached] = values.map((_, i) => ({ table: Table.Pages, key: keyOf(i), bytes: 9000 }))
  t.same([reader.request(cold, true), reader.request(cold, true)], [false, false])
  await fetch([cold])
  device.holdsAll = true
  t.same([reader.request(cold, true), reader.request(cached, true), reader.request(cached, true)], [true, true, true])
  t.same([read(cold, Source.Fetched), read(cached, Source.Fetched)], values)
  t.match([reader.stats, cache], [{ fetched: 1, cached: 1, blocking: 0 }, { heldBytes: 0 }])
})

t.test('a row that the kernel lacks is fetched once, and its bytes are used without another read', async t => {
  const { put, read, fetch, reader } = setUp(t)
  const value = noise(9000)
  put(Table.Pages, [value])
  const device = emptyKernelCache(t)
  const row = { table: Table.Pages, key: keyOf(0), bytes: value.length }
  t.same([read(row, Source.Kernel), read(row, Source.Kernel)], [NOT_CACHED, NOT_CACHED])
  await Promise.all([fetch([row]), fetch([row, row])])
  t.same(read(row, Source.Kernel), value)
  t.match(reader.stats, { fetched: 1, cached: 0, blocking: 0, inFlight: 0 })
  t.equal(device.fetched.length, 1)
})

t.test('a failed prefetch is reported to who waited for it, and to no later reader', async t => {
  const { put, read, fetch } = setUp(t)
  const value = noise(9000)
  put(Table.Pages, [value])
  const device = emptyKernelCache(t)
  const row = { table: Table.Pages, key: keyOf(0), bytes: value.length }
  const fetchInVain = async () => {
    device.failure = () => RowStatus.Unreadable
    await fetch([row])
    device.failure = () => undefined
  }
  await fetchInVain()
  t.throws(() => read(row, Source.Device), CorruptionError)
  await fetchInVain()
  t.same(read(row, Source.Kernel), value)
  await fetchInVain()
  t.equal(read(row, Source.Fetched), NOT_CACHED)
  await fetch([row])
  t.same(read(row, Source.Device), value)
})

t.test('a commit that LMDB announces before readers get it does not leave them with the old tree', async t => {
  const { put, read, fetch, environment } = setUp(t)
  const [before, after] = [1, 2].map(byte => Array.from({ length: 2000 }, () => Buffer.alloc(300, byte)))
  put(Table.Parts, before)
  const rows = [0, 1999].map(i => ({ table: Table.Parts, key: keyOf(i) }))
  Object.defineProperty(environment, 'lastCommit', { value: environment.lastCommit + 1 })
  t.same(read(rows[0]), before[0])
  const fetched = fetch([rows[1]])
  put(Table.Parts, after)
  await fetched
  for (const row of rows) t.same(read(row), after[0])
})

t.test('a record that is borrowed from a fetch stays intact while other fetches complete', async t => {
  const { put, fetch, reader, cache } = setUp(t)
  const block = noise(30_000)
  put(Table.Records, [block])
  const part = (i: number) => ({ table: Table.Records, key: keyOf(0), from: 100 * i, bytes: 5000 })
  await fetch([part(0)])
  for (let i = 0; i < 5; i++) {
    const borrowed = reader.read(part(i), Source.Fetched, 'borrowed')
    await fetch([part(i + 1)])
    t.same(borrowed, block.subarray(100 * i, 100 * i + 5000))
  }
  reader.refresh()
  t.equal(cache.heldBytes, 0)
})

t.test('a fetch that overlaps commits gives neither old bytes to a new reader nor new ones to an old', async t => {
  const { put, read, fetch, reader } = setUp(t)
  const versions = Array.from({ length: 5 }, () => noise(9000))
  const row = { table: Table.Pages, key: keyOf(0), bytes: 9000 }
  put(Table.Pages, [versions[0]])
  const old = reader.snapshot.retain()
  const fetching = fetch([row])
  for (const version of versions.slice(1)) put(Table.Pages, [version])
  await fetching
  t.same(read(row), versions[4])
  t.same(reader.read(row, Source.Fetched, 'own', old), versions[0])
  old.release()
})

t.test('buffers count as held memory, up to a bound, beyond which rows go to the kernel only', SLOW, async t => {
  const { put, read, fetch, cache, reader } = setUp(t, 8 << 20)
  const values = Array.from({ length: 100 }, () => noise(30_000))
  put(Table.Pages, values)
  const rows = values.map((_, i) => ({ table: Table.Pages, key: keyOf(i), bytes: 30_000 }))
  const fetching = fetch(rows)
  t.ok(cache.heldBytes > 900_000 && cache.heldBytes < 1_100_000, `${cache.heldBytes} bytes`)
  t.notOk(reader.mayPrefetch)
  await fetching
  t.ok(rows.every((row, i) => values[i].equals(read(row) as Buffer)))
  t.equal(cache.heldBytes, 0)
})

t.test('a short read is corruption of that row alone, also on a thread', async t => {
  const { path, put, read, fetch, reports } = setUp(t)
  const values = [noise(100), noise(9000), noise(500_000)]
  put(Table.Parts, values)
  const rows = values.map((_, i) => ({ table: Table.Parts, key: keyOf(i) }))
  t.same(read(rows[2]), values[2])
  const [fd, { size }] = [openSync(path, 'r+'), statSync(path)]
  ftruncateSync(fd, readFileSync(path).indexOf(values[2].subarray(0, 40)) + 100_000)
  t.throws(() => read(rows[2]), /row 726f772032 of table parts cannot be read: the device gives no bytes/)
  await fetch(rows)
  t.throws(() => read(rows[2]), CorruptionError)
  t.same([read(rows[0]), read(rows[1]), reports.length], [values[0], values[1], 2])
  ftruncateSync(fd, size)
  closeSync(fd)
})

t.test('whatever is wrong in the file, a read gives the row, nothing or an error', async t => {
  const { path, put, read, reader } = setUp(t)
  const values = Array.from({ length: 400 }, () => valueOf(rng.below(rng.pick([200, 3000]))))
  put(Table.Pages, values)
  t.same(read({ table: Table.Pages, key: keyOf(0) }), values[0])
  const snapshot = reader.snapshot.retain()
  const [intact, fd] = [readFileSync(path), openSync(path, 'r+')]
  const outcomes = { right: 0, refused: 0, wrong: 0 }
  for (let round = 0; round < 60; round++) {
    const bytes = Buffer.from(intact)
    for (let i = 0; i < 100; i++) {
      bytes[4096 * rng.between(2, intact.length / 4096 - 1) + rng.below(rng.pick([64, 4096]))] = rng.below(256)
    }
    writeSync(fd, bytes, 0, bytes.length, 0)
    for (const [i, value] of values.entries()) {
      try {
        const got = reader.read({ table: Table.Pages, key: keyOf(i) }, Source.Device, 'own', snapshot) as Buffer
        // A changed key or pointer can lead to another intact row, which the layers above tell by its header.
        outcomes[
          got === undefined ? 'refused' : got.equals(value) || values.some(v => v.equals(got)) ? 'right' : 'wrong'
        ]++
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error
        outcomes.refused++
      }
    }
  }
  writeSync(fd, intact, 0, intact.length, 0)
  closeSync(fd)
  snapshot.release()
  t.ok(outcomes.right > 0 && outcomes.refused > 0 && outcomes.wrong === 0, JSON.stringify(outcomes))
})

t.test('closing ends the waits for reads in flight', async t => {
  const { put, fetch, reader, cache } = setUp(t)
  put(Table.Pages, [noise(9000)])
  const fetching = fetch([{ table: Table.Pages, key: keyOf(0) }])
  reader.close()
  await fetching
  t.equal(cache.heldBytes, 0)
})
