import t from 'tap'
import { formatId, ID_MAX, ID_MIN, idOf } from '../../../../../src/base/stream-id.js'
import { MemoryRows } from '../../../../support/memory-rows.js'
import { GROWING_BYTES_MAX, SLAB_BYTES } from '../../../../../src/storage/cache/page-arena.js'
import { Entries } from '../../../../../src/types/stream/entries/entries.js'
import type { EntryRun } from '../../../../../src/types/stream/entries/entries.js'
import { entryWire, headIn, textOf, wireOf } from '../stream-fixture.js'
import type { StreamId } from '../../../../../src/base/stream-id.js'
import type { RangeOrder } from '../../../../../src/types/stream/entries/entry-reads.js'
import { PagedRange } from '../../../../../src/types/stream/entries/paged-range.js'
import { seeded } from '../../../../support/seeded.js'

const COUNT = 1000

/** Entries 2-0, 4-0 … in pages of their own size. */
function filled(rows = new MemoryRows(), letter = 'x'): Entries {
  const entries = new Entries(headIn(rows))
  const fields = wireOf(['f', letter.repeat(100)])
  for (let i = 1; i <= COUNT; i++) entries.append(idOf(2 * i), 1, fields, 0, fields.length)
  return entries
}

const wire = (ms: number) => entryWire(idOf(ms), ['f', 'x'.repeat(100)])
const wires = (from: number, to: number) => {
  let text = ''
  for (let ms = from; ms <= to; ms += 2) text += wire(ms)
  return text
}
const rangeOf = (entries: Entries, start: StreamId, end: StreamId, count: number, order: RangeOrder = 'forwards') =>
  new PagedRange(entries, start, end, count, order)
const ids = (runs: Iterable<EntryRun>) => Array.from(runs, run => `${formatId(run.firstId)} ${formatId(run.lastId)}`)

t.test('a range is the bytes of its entries, in as few slices as there are pages', async t => {
  const entries = filled()
  const all = [...rangeOf(entries, ID_MIN, ID_MAX, COUNT)]
  t.equal(textOf(all), wires(2, 2 * COUNT))
  t.ok(all.length > 3, `${all.length} pages`)
  t.ok(all.length < COUNT / 20)
  t.equal(textOf(rangeOf(entries, idOf(3), idOf(9), COUNT)), wires(4, 8), 'bounds need not exist')
  t.equal(textOf(rangeOf(entries, idOf(500), idOf(1500), COUNT)), wires(500, 1500), 'across pages')
  t.equal(textOf(rangeOf(entries, idOf(500), ID_MAX, 3)), wires(500, 504), 'at most so many')
  t.same(ids(rangeOf(entries, idOf(9), idOf(3), COUNT)), [])
  t.same(ids(rangeOf(entries, idOf(3), idOf(3), COUNT)), [])
  t.same(ids(rangeOf(entries, ID_MIN, ID_MAX, 0)), [])
})

t.test('a range is the same whether it is iterated, read at once or opened, in both directions', async t => {
  const rows = new MemoryRows()
  const entries = filled(rows)
  const random = seeded()
  for (let round = 0; round < 200; round++) {
    if (round % 10 === 9) rows.flushAndEvict()
    const [start, end] = [random.below(2 * COUNT + 10), random.below(2 * COUNT + 10)]
    const [count, order] = [random.pick([1, 3, 300, Infinity]), random.pick(['forwards', 'backwards'] as const)]
    const all = Array.from({ length: COUNT }, (_, i) => 2 * i + 2).filter(ms => ms >= start && ms <= end)
    const wanted = (order === 'forwards' ? all.slice(0, count) : all.slice(-count)).map(wire).join('')
    const range = rangeOf(entries, idOf(start), idOf(end), count, order)
    const long = range.open()
    const opened: EntryRun[] = []
    while (long.next(run => opened.push({ ...run, bytes: Buffer.from(run.bytes) } as EntryRun), 20_000));
    long.close()
    const texts = [[...range], [...range.read()], opened].map(runs =>
      textOf(order === 'forwards' ? runs : runs.reverse()),
    )
    t.ok(
      texts.every(text => text === wanted),
      `${start} to ${end}, ${count} ${order}`,
    )
    t.same(
      [range.exceeds(wanted.length + 40_000), wanted.length < 40_000 || range.exceeds(wanted.length - 40_000)],
      [false, true],
    )
  }
})

t.test('counts come without reading entries', async t => {
  const entries = filled()
  t.equal(entries.countRange(ID_MIN, ID_MAX), COUNT)
  t.equal(entries.countRange(idOf(3), idOf(9)), 3)
  t.equal(entries.countRange(idOf(4), idOf(8)), 3)
  t.equal(entries.countRange(idOf(9), idOf(3)), 0)
  t.equal(entries.rank(idOf(9)), 4)
  t.equal(entries.hasFrom(idOf(2 * COUNT)), true)
  t.equal(entries.hasFrom(idOf(2 * COUNT + 1)), false)
})

t.test('a deleted entry is gone, a slice taken before still has it', async t => {
  const entries = filled()
  const before = entries.get(idOf(500))!
  entries.deleteInPage([idOf(500)], 0, [])
  t.equal(entries.has(idOf(500)), false)
  t.equal(entries.count, COUNT - 1)
  t.equal(textOf([before]), wire(500))
  t.equal(textOf(rangeOf(entries, idOf(498), idOf(502), 9)), wire(498) + wire(502))
})

t.test('entries with given IDs that share a page are deleted as one', async t => {
  const entries = filled()
  const [wanted, deleted] = [[500, 502, 505, 506, 510].map(ms => idOf(ms)), [] as boolean[]]
  t.same([entries.deleteInPage(wanted, 0, deleted), deleted], [5, [true, true, false, true, true]])
  t.equal(entries.count, COUNT - 4)
  t.equal(textOf(rangeOf(entries, idOf(498), idOf(512), 9)), [498, 504, 508, 512].map(wire).join(''))
  const all = Array.from({ length: COUNT }, (_, i) => idOf(2 * (i + 1)))
  t.ok(entries.deleteInPage(all, 500, []) < COUNT / 2, 'no further than to the end of its page')
})

t.test('first and last follow what is dropped', async t => {
  const entries = filled()
  const ends = () =>
    (['forwards', 'backwards'] as const).flatMap(order => rangeOf(entries, ID_MIN, ID_MAX, 1, order).first() ?? [])
  entries.dropFirst(COUNT - 1)
  t.same(ids(ends()), [`${2 * COUNT}-0 ${2 * COUNT}-0`, `${2 * COUNT}-0 ${2 * COUNT}-0`])
  entries.dropFirst(1)
  t.same(ends(), [])
})

t.test('appends that the tree was not told of are stored, also when the root is encoded last', async t => {
  const rows = new MemoryRows()
  const head = headIn(rows)
  const entries = new Entries(head)
  const fields = wireOf(['f', 'x'.repeat(100)])
  for (let i = 1; i <= 3000; i++) entries.append(idOf(2 * i), 1, fields, 0, fields.length)
  t.equal(entries.count, 3000)
  rows.flush()
  const stored = new Entries(head, entries.encodeRoot())
  t.equal(textOf(rangeOf(stored, ID_MIN, ID_MAX, Infinity)), wires(2, 6000))
})

t.test('an append reads a last page that has left the cache only when it is short', async t => {
  const rows = new MemoryRows()
  const entries = new Entries(headIn(rows))
  const fields = wireOf(['f', 'x'.repeat(100)])
  const residentAfter = (count: number): number => {
    for (let i = 0; i < count; i++) entries.append(idOf(2 * entries.count + 2), 1, fields, 0, fields.length)
    const bytes = entries.residentBytes()
    rows.flushAndEvict()
    return bytes
  }
  t.same([2, 30, 1].map(residentAfter), [wires(2, 4).length, wires(2, 64).length, wires(66, 66).length])
  t.equal(textOf(rangeOf(entries, ID_MIN, ID_MAX, Infinity)), wires(2, 66))
})

t.test('the page after one that was sealed begins with room for as much as seals it', async t => {
  const rows = new MemoryRows()
  const entries = new Entries(headIn(rows))
  const fields = wireOf(['f', 'x'.repeat(100)])
  const usedAfterEach = (count: number): number[] =>
    Array.from({ length: count }, () => {
      entries.append(idOf(entries.count + 1), 1, fields, 0, fields.length)
      return rows.cache.bytesUsed
    })
  t.ok(new Set(usedAfterEach(6)).size > 1, 'the first page grows')
  usedAfterEach(20)
  entries.encodeRoot()
  rows.flushAndEvict()
  t.equal(new Set(usedAfterEach(6)).size, 1)
})

t.test(
  'beyond the budget of the cache, a last page that is being written takes no more unless it is short',
  async t => {
    const pagesAfter = (cacheBytes: number, first: number): number[] => {
      const rows = new MemoryRows(cacheBytes)
      const head = headIn(rows)
      const entries = new Entries(head)
      const fields = wireOf(['f', 'x'.repeat(100)])
      for (const count of [first, 20]) {
        head.markDirty()
        for (let i = 0; i < count; i++) {
          entries.append(idOf(2 * entries.count + 2), 1, fields, 0, fields.length)
          entries.encodeRoot()
        }
        // A cut whose rows are still dirty.
        rows.epoch++
      }
      const runs = [...rangeOf(entries, ID_MIN, ID_MAX, Infinity)]
      t.equal(textOf(runs), wires(2, 2 * entries.count))
      return runs.map(run => run.entries)
    }
    t.same([pagesAfter(100, 20), pagesAfter(100, 2), pagesAfter(1 << 20, 20)], [[20, 20], [22], [40]])
  },
)

const ENDS: Readonly<Record<string, (entries: Entries, rows: MemoryRows) => void>> = {
  evicted: (_, rows) => rows.flushAndEvict(),
  trimmed: entries => entries.dropFirst(COUNT),
  dropped: entries => entries.release(),
}

for (const [how, end] of Object.entries(ENDS)) {
  t.test(`the memory of pages that are ${how} serves again, once no reply holds them`, async t => {
    const rows = new MemoryRows()
    const [read, pinned, givenUp, unread] = [filled(rows), filled(rows), filled(rows), filled(rows)]
    const slices = [...rangeOf(read, ID_MIN, ID_MAX, COUNT)]
    const [long, unwanted] = [
      rangeOf(pinned, ID_MIN, ID_MAX, COUNT).open(),
      rangeOf(givenUp, ID_MIN, ID_MAX, COUNT).open(),
    ]
    unread.encodeRoot()
    for (const entries of [read, pinned, givenUp, unread]) end(entries, rows)
    const others = [filled(rows, 'y'), filled(rows, 'y'), filled(rows, 'y')]
    let shown = ''
    while (long.next(({ bytes, from, to }) => (shown += bytes.toString('latin1', from, to))));
    unwanted.close()
    for (const text of [textOf(slices), shown]) t.ok(text === wires(2, 2 * COUNT))
    for (const entries of others) entries.encodeRoot()
    for (const entries of others) end(entries, rows)
    const slab = rows.arena.slabFor(GROWING_BYTES_MAX)
    t.equal(slab.free.length * GROWING_BYTES_MAX, SLAB_BYTES, 'the slab that is left is empty')
    t.equal(rows.arena.bytes, 7 * SLAB_BYTES, 'and one is left of each size')
  })
}

t.test('a whole tree that is only written to keeps few of its descriptors in memory', async t => {
  const rows = new MemoryRows()
  const entries = new Entries(headIn(rows))
  entries.rank(ID_MIN)
  const page = wireOf(['f', 'x'.repeat(10_000)])
  let mostBytes = 0
  for (let pages = 1; pages <= 300; pages++) {
    entries.append(idOf(pages), 1, page, 0, page.length)
    entries.encodeRoot()
    rows.flush()
    // A block goes after its pages.
    rows.cache.evictAll()
    rows.cache.evictAll()
    entries.prepareAppend()
    mostBytes = Math.max(mostBytes, rows.cache.bytesUsed)
  }
  t.ok(mostBytes > 0 && mostBytes < 8000, `${mostBytes} bytes, of a whole block 35,840`)
  t.equal(entries.countRange(idOf(17), idOf(290)), 274)
})

t.test('the cache knows what a last page has grown to before the tree does', async t => {
  const rows = new MemoryRows()
  const entries = new Entries(headIn(rows))
  const fields = wireOf(['f', 'x'.repeat(100)])
  for (let ms = 1; ms <= 50; ms++) entries.append(idOf(ms), 1, fields, 0, fields.length)
  const { bytesUsed } = rows.cache
  t.ok(bytesUsed > entries.bodyBytes)
  t.equal(rows.cache.bytesUsed, bytesUsed)
})
