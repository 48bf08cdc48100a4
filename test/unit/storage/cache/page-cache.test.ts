import t from 'tap'
import { ClockCache } from '../../../../src/storage/cache/page-cache.js'
import type { Evictable } from '../../../../src/storage/rows.js'

class Item implements Evictable {
  usedTick = 0
  cacheSlot = -1
  resident = true
  dirty = false
  asked = 0
  constructor(readonly cachedBytes: number) {}
  evict(): boolean {
    this.asked++
    if (this.dirty) return false
    this.resident = false
    return true
  }
}

t.test('the budget is kept once ticks pass', async t => {
  const cache = new ClockCache(1000)
  const items = Array.from({ length: 50 }, () => new Item(100))
  for (const item of items) {
    cache.admit(item)
    cache.advance()
  }
  t.equal(cache.bytesUsed, 1000)
  t.equal(items.filter(item => item.resident).length, 10)
  t.equal(cache.count, 10)
})

t.test('what is used in the present tick stays, even over budget', async t => {
  const cache = new ClockCache(100)
  const items = Array.from({ length: 10 }, () => new Item(100))
  for (const item of items) cache.admit(item)
  t.equal(items.filter(item => item.resident).length, 10)
  cache.advance()
  t.equal(items.filter(item => item.resident).length, 1)
})

t.test('one huge tick is bounded too', async t => {
  const cache = new ClockCache(6400)
  for (let i = 0; i < 10_000; i++) cache.admit(new Item(100))
  t.ok(cache.bytesUsed <= 6400 + 64 * 100, `${cache.bytesUsed}`)
})

t.test('a dirty item stays; a used one gets a second chance', async t => {
  const cache = new ClockCache(300)
  const [dirty, used, idle] = [new Item(100), new Item(100), new Item(100)]
  dirty.dirty = true
  for (const item of [dirty, used, idle]) cache.admit(item)
  for (let i = 0; i < 20; i++) {
    cache.advance()
    used.usedTick = cache.tick
    cache.admit(new Item(100))
  }
  t.ok(dirty.resident)
  t.ok(used.resident)
  t.notOk(idle.resident)
})

t.test('when all is dirty, ticks cost next to nothing, until something becomes clean', async t => {
  const cache = new ClockCache(100)
  const items = Array.from({ length: 100 }, () => new Item(100))
  for (const item of items) {
    item.dirty = true
    cache.admit(item)
  }
  for (let tick = 0; tick < 10_000; tick++) cache.advance()
  t.equal(cache.bytesUsed, 100 * 100)
  const asked = items.reduce((sum, item) => sum + item.asked, 0)
  t.ok(asked < 10_000 * 6, `${asked} steps in 10,000 ticks`)
  for (const item of items) item.dirty = false
  cache.cleaned()
  for (let tick = 0; tick < 3; tick++) cache.advance()
  t.equal(cache.bytesUsed, 100)
})

t.test('forgetting and resizing keep the sum right; a smaller budget evicts', async t => {
  const cache = new ClockCache(1000)
  const items = Array.from({ length: 5 }, () => new Item(100))
  for (const item of items) cache.admit(item)
  cache.forget(items[0])
  cache.forget(items[0])
  t.equal(cache.bytesUsed, 400)
  cache.resized(items[0], 50)
  t.equal(cache.bytesUsed, 400, 'unknown items do not count')
  cache.advance()
  cache.bytesMax = 150
  t.equal(cache.bytesUsed, 100)
  t.equal(cache.evictAll(), 1)
  t.equal(cache.bytesUsed, 0)
})

t.test('a scan drives out nothing, and what is read again soon stays', async t => {
  const cache = new ClockCache(10_000)
  const read = (item: Item): Item => {
    item.resident = true
    cache.admitRead(item)
    cache.advance()
    return item
  }
  const scan = (count: number) => Array.from({ length: count }, () => read(new Item(100)))
  const before = scan(70)
  const scanned = scan(1000)
  t.ok(before.every(item => item.resident))
  t.ok(cache.bytesUsed <= 10_000)
  const [long, lately] = [scanned[100], scanned[970]]
  t.same([long.resident, lately.resident], [false, false])
  cache.bytesMax += 100
  for (const item of [long, lately]) read(item)
  scan(100)
  t.same([long.resident, lately.resident], [false, true])
})

t.test('a scan fills an empty cache only if its tree fits', async t => {
  const usedAfterScan = (treeBytes: number): number => {
    const cache = new ClockCache(10_000)
    for (let i = 0; i < 70; i++) {
      cache.admitRead(new Item(100), treeBytes)
      cache.advance()
    }
    return cache.bytesUsed
  }
  t.same([7000, 20_000].map(usedAfterScan), [7000, 2500])
})

t.test('what is reserved for others leaves the budget, up to a third of it, whatever that is set to', async t => {
  const cache = new ClockCache(3000)
  const usedWith = (reservedBytes?: number): number => {
    if (reservedBytes !== undefined) cache.reserve(reservedBytes)
    for (let i = 0; i < 100; i++) {
      cache.admit(new Item(100))
      cache.advance()
    }
    return cache.bytesUsed
  }
  t.same([500, 0, 1500].map(usedWith), [2500, 3000, 2000])
  cache.bytesMax = 6000
  t.same([usedWith(), cache.bytesMax], [4500, 6000])
})

t.test('once all was found dirty, an admission asks only a few to go', async t => {
  const cache = new ClockCache(100_000)
  const dirty = () => Object.assign(new Item(100), { dirty: true })
  const items = Array.from({ length: 2000 }, dirty)
  for (const item of items) cache.admit(item)
  const asked = () => items.reduce((sum, item) => sum + item.asked, 0)
  for (const atFirst = asked(); asked() === atFirst;) cache.advance()
  const before = asked()
  for (let i = 0; i < 50; i++) cache.admit(dirty())
  t.ok(asked() - before <= 50 * 4, `${asked() - before} were asked`)
})

t.test('a bounded shed examines few items, and the next one resumes behind them', async t => {
  const cache = new ClockCache(1e9)
  const items = Array.from({ length: 1000 }, (_, i) => Object.assign(new Item(100), { dirty: i < 999 }))
  for (const item of items) cache.admit(item)
  let freed = 0
  for (let call = 0; call < 21; call++) {
    for (const item of items) item.asked = 0
    freed += cache.shed(100, 100)
    t.ok(items.filter(item => item.asked > 0).length <= 100)
  }
  t.equal(freed, 100)
})
