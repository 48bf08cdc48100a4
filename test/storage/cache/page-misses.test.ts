import t from 'tap'
import { nameOf, PageMiss, PageMisses } from '../../../src/storage/cache/page-misses.js'
import { Table } from '../../../src/storage/row.js'

const key = Buffer.from('row')

function missed(misses: PageMisses): readonly { table: Table; key: Buffer }[] | undefined {
  try {
    misses.check(Table.Pages, key)
    return undefined
  } catch (error) {
    if (!(error instanceof PageMiss)) throw error
    return error.rows
  }
}

/** What the miss says; undefined when there was none. */
function atOnce(misses: PageMisses): boolean | undefined {
  try {
    misses.check(Table.Pages, key)
    return undefined
  } catch (error) {
    if (!(error instanceof PageMiss)) throw error
    return error.atOnce
  }
}

const usage = process.resourceUsage()
usage.fsRead = usage.majorPageFault = 0
process.resourceUsage = () => usage

function cached(isScan = false): PageMisses {
  const misses = new PageMisses()
  misses.kernel.fetched(512)
  misses.arm(undefined, undefined, isScan)
  return misses
}

t.test('a row is missed, with what is expected behind it, until it has arrived', t => {
  const misses = new PageMisses()
  misses.arm(undefined)
  t.ok(misses.armed)
  const next = { table: Table.Pages, key: Buffer.from('next') }
  const load = () => undefined
  misses.expect([next], load)
  t.same(missed(misses), [{ table: Table.Pages, key, load }, next])
  t.same(missed(misses), [{ table: Table.Pages, key, load: undefined }], 'expectations hold for one read')
  misses.arm(new Set([nameOf({ table: Table.Pages, key })]))
  t.equal(missed(misses), undefined)
  misses.arm(new Set([nameOf({ table: Table.Blocks, key })]))
  t.ok(missed(misses), 'of another table')
  t.end()
})

t.test('nothing is read directly while fetches reach the disk', async t => {
  const misses = new PageMisses()
  misses.arm(undefined)
  const answers = new Set<boolean | undefined>()
  for (let i = 0; i < 2000; i++) {
    answers.add(atOnce(misses))
    if (i % 200 === 0) usage.fsRead++
    misses.kernel.fetched(1)
    misses.timed(10)
  }
  t.same([...answers], [false])
  usage.fsRead = 0
})

t.test('direct reads end with a disk read or several slow reads, but not with one pause', async t => {
  for (const [diskReads, slowReads, expected] of [
    [0, 1, undefined],
    [1, 1, false],
    [0, 3, false],
  ] as const) {
    const misses = cached()
    usage.fsRead = diskReads
    for (let i = 0; i < slowReads; i++) {
      t.equal(atOnce(misses), undefined)
      misses.timed(5000)
    }
    t.equal(atOnce(misses), expected)
    usage.fsRead = 0
  }
})

t.test('direct reads are bounded per run, and those of scans per tick', async t => {
  const misses = cached()
  let reads = 0
  while (atOnce(misses) === undefined) reads++
  t.same([reads, atOnce(misses)], [64, true])
  const scan = cached(true)
  const range = (): boolean | undefined => (scan.expect([{ table: Table.Pages, key }]), atOnce(scan))
  t.same([range(), range(), range(), atOnce(scan)], [undefined, undefined, true, undefined])
  scan.tickOver()
  t.equal(range(), undefined)
})

t.test('gather() combines misses, but throws none after a change', async t => {
  const misses = new PageMisses()
  misses.arm(undefined)
  const read = (i: number): void => misses.check(Table.Pages, Buffer.from([i]))
  let rows = 0
  try {
    misses.gather(10, read)
  } catch (error) {
    rows = (error as PageMiss).rows.length
  }
  t.equal(rows, 10)
  t.doesNotThrow(() => misses.gather(10, i => (i === 5 ? misses.disarm() : read(i))))
})
