import t from 'tap'
import { CorruptionError } from '../../../../src/base/errors.js'
import { ColdAccess } from '../../../../src/storage/cache/cold-access.js'
import { PageMiss } from '../../../../src/storage/cache/page-misses.js'
import { Attempt, type ArrivedRows } from '../../../../src/storage/cache/attempt.js'
import { Retry } from '../../../../src/storage/cache/retry.js'
import { Table } from '../../../../src/storage/row.js'

const rowOf = (i: number) => ({ table: Table.Pages, key: Buffer.from([i]) })

function disarmed() {
  const attempt = new Attempt()
  return { attempt, misses: new ColdAccess(attempt) }
}

function armed(arrived?: ArrivedRows) {
  const both = disarmed()
  both.attempt.arm(arrived)
  return both
}

function readOf(attempt: Attempt) {
  return (i: number): void => {
    if (attempt.mayMiss(rowOf(i))) throw new PageMiss([rowOf(i)])
  }
}

t.test('a row may be missed until it has arrived, and none after a change', async t => {
  const retry = new Retry()
  retry.missed([rowOf(1)])
  const { attempt, misses } = armed(retry)
  t.same([attempt.mayMiss(rowOf(1)), attempt.mayMiss(rowOf(2))], [false, true])
  t.ok(attempt.mayMiss({ ...rowOf(1), table: Table.Blocks }), 'of another table')
  t.ok(attempt.mayMiss({ ...rowOf(1), from: 0 }), 'a part of it')
  misses.disarm()
  t.notOk(attempt.mayMiss(rowOf(2)))
})

t.test('direct reads are bounded per run', async t => {
  const { attempt } = armed()
  let reads = 0
  while (attempt.takeDirectRead()) reads++
  t.equal(reads, 64)
  attempt.arm(undefined)
  t.ok(attempt.takeDirectRead())
})

t.test('gather() combines misses, but throws none after a change', async t => {
  const { attempt, misses } = armed()
  const read = readOf(attempt)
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
  for (const { misses } of [armed(), disarmed()]) {
    t.doesNotThrow(() => misses.gather(3, corrupt))
    t.throws(() => misses.readFirst(3, corrupt), CorruptionError)
  }
})

t.test('work that keeps missing new rows ends with blocking reads', async t => {
  const [attempt, retry] = [new Attempt(), new Retry(3)]
  const missed: number[] = []
  for (let miss; (miss = retry.run(attempt, () => [0, 1, 2, 3, 4].forEach(readOf(attempt)))) !== undefined;) {
    missed.push(miss.rows[0].key[0])
    retry.missed(miss.rows)
  }
  t.same([missed, attempt.armed], [[0, 1, 2], false])
})
