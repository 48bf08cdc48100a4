import t from 'tap'
import { CorruptionError } from '../../../../src/base/errors.js'
import { PageMiss, PageMisses } from '../../../../src/storage/cache/page-misses.js'
import type { ArrivedRows } from '../../../../src/storage/cache/page-misses.js'
import { Retry } from '../../../../src/storage/cache/retry.js'
import { Table } from '../../../../src/storage/row.js'

const rowOf = (i: number) => ({ table: Table.Pages, key: Buffer.from([i]) })

function armed(arrived?: ArrivedRows): PageMisses {
  const misses = new PageMisses()
  misses.arm(arrived)
  return misses
}

function readOf(misses: PageMisses) {
  return (i: number): void => {
    if (misses.mayMiss(rowOf(i))) throw new PageMiss([rowOf(i)])
  }
}

t.test('a row may be missed until it has arrived, and none after a change', async t => {
  const retry = new Retry()
  retry.missed([rowOf(1)])
  const misses = armed(retry)
  t.same([misses.mayMiss(rowOf(1)), misses.mayMiss(rowOf(2))], [false, true])
  t.ok(misses.mayMiss({ ...rowOf(1), table: Table.Blocks }), 'of another table')
  t.ok(misses.mayMiss({ ...rowOf(1), from: 0 }), 'a part of it')
  misses.disarm()
  t.notOk(misses.mayMiss(rowOf(2)))
})

t.test('direct reads are bounded per run', async t => {
  const misses = armed()
  let reads = 0
  while (misses.takeDirectRead()) reads++
  t.equal(reads, 64)
  misses.arm(undefined)
  t.ok(misses.takeDirectRead())
  misses.limitDirectReads(2)
  misses.limitDirectReads(5)
  t.same([misses.takeDirectRead(), misses.takeDirectRead(), misses.takeDirectRead()], [true, true, false])
})

t.test('gather() combines misses, but throws none after a change', async t => {
  const misses = armed()
  const read = readOf(misses)
  let rows = 0
  try {
    misses.gather(10, read)
  } catch (error) {
    rows = (error as PageMiss).rows.length
  }
  t.equal(rows, 10)
  t.doesNotThrow(() => misses.gather(10, i => (i === 5 ? misses.disarm() : read(i))))
})

t.test('readFirst() reads for a command that cannot be retried too, and fails it on corrupt data', async t => {
  const corrupt = (i: number): void => {
    if (i === 2) throw new CorruptionError('bad')
  }
  for (const misses of [armed(), new PageMisses()]) {
    t.doesNotThrow(() => misses.gather(3, corrupt))
    t.throws(() => misses.readFirst(3, corrupt), CorruptionError)
  }
})

t.test('work that keeps missing new rows ends with blocking reads', async t => {
  const [misses, retry] = [new PageMisses(), new Retry(3)]
  const missed: number[] = []
  for (let miss; (miss = retry.attempt(misses, () => [0, 1, 2, 3, 4].forEach(readOf(misses)))) !== undefined;) {
    missed.push(miss.rows[0].key[0])
    retry.missed(miss.rows)
  }
  t.same([missed, misses.armed], [[0, 1, 2], false])
})
