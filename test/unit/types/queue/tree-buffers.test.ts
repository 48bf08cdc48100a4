// The write-back buffers of a scheduler behave as sorted maps, whatever is in memory, and a write-back reads nothing.

import t from 'tap'
import { idKey } from '../../../../src/base/stream-id.js'
import { StoreObject } from '../../../../src/storage/row.js'
import { ItemTree } from '../../../../src/types/queue/policy/item-tree.js'
import { BufferedMap } from '../../../../src/types/queue/scheduler/buffered-map.js'
import { BufferedQueues } from '../../../../src/types/queue/scheduler/buffered-queues.js'
import { UnreadRows } from '../../../../src/types/queue/scheduler/unread-rows.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { seeded, sized } from '../../../support/seeded.js'
import { strict as assert } from 'node:assert'

/** About five items fill a page, so that pages often split and empty. */
const valueOf = (key: string): string => key.padEnd(1500, '.')
/** Ascends with `n`, and varies in all four halves. */
const idOf = (n: number) => ({
  msHi: n >> 6,
  msLo: ((n >> 4) & 3) * 2 ** 30,
  seqHi: (n >> 2) & 3,
  seqLo: (n & 3) * 2 ** 30,
})

function openTree(cacheBytes: number) {
  let prepare = (): void => undefined
  const rows = Object.assign(new MemoryRows(cacheBytes), { beforeSnapshot: (given: () => void) => (prepare = given) })
  const tree = new ItemTree({ rows, object: new StoreObject(rows.newId()), markDirty: () => undefined })
  /** Returns the stored keys. */
  const checkpoint = (): string[] => {
    rows.cache.evictAll()
    rows.read = () => assert.fail('a write-back has read the store')
    prepare()
    rows.read = MemoryRows.prototype.read
    const keys = Array.from(tree.from(), ({ key }) => key.toString('latin1'))
    rows.flushAndEvict()
    return keys
  }
  return { rows, tree, checkpoint }
}

for (const cacheBytes of [32 << 10, 64 << 20]) {
  t.test(`queues follow their model in a cache of ${cacheBytes} bytes`, async t => {
    const rng = seeded()
    const { rows, tree, checkpoint } = openTree(cacheBytes)
    const queues = new BufferedQueues(tree, { loadedAtOnce: 8, appendedMax: 4, itemsMax: 24 })
    const model = Array.from('abcdef', name => ({ name, keys: [] as string[] }))
    for (let step = 0; step < sized(6000, 30_000); step++) {
      const { name, keys } = rng.pick(model)
      const key = String(rng.between(100, 160))
      if (rng.chance(step % 2000 < 1000 ? 0.7 : 0.3)) {
        queues.add(name, key, valueOf(key))
        if (!keys.includes(key)) keys.splice(keys.filter(other => other < key).length, 0, key)
      } else {
        const removed = (rng.chance(0.8) && keys[0]) || key
        queues.delete(name, removed)
        if (keys.includes(removed)) keys.splice(keys.indexOf(removed), 1)
      }
      const [start, count] = [rng.chance(0.5) ? '' : key, rng.pick([0, 1, 2, 40])]
      const [cursor, expected] = [queues.open(name, start), keys.filter(other => other >= start)]
      for (let i = 0; i < count; i++, cursor.next()) assert.equal(cursor.item?.key, expected[i])
      assert.equal(queues.has(name, key), keys.includes(key))
      assert.equal(queues.rank(name, key), keys.filter(other => other < key).length)
      assert.equal(queues.keyAt(name, step % 20), keys[step % 20])
      const all = model.flatMap(queue => queue.keys.map(own => queue.name + own))
      assert.equal(queues.count, all.length)
      if (rng.chance(0.02)) rows.takesDeltas = rng.chance(0.8)
      if (rng.chance(0.01)) assert.deepEqual(checkpoint(), all)
    }
    tree.release()
    t.equal(rows.cache.heldBytes, 0, `SEED=${rng.seed}`)
  })

  for (const routeBytes of [60, 900]) {
    t.test(`unread rows of ${routeBytes} bytes follow their model in a cache of ${cacheBytes} bytes`, async t => {
      const rng = seeded()
      const { rows, tree, checkpoint } = openTree(cacheBytes)
      const unread = new UnreadRows(tree)
      const model: number[] = []
      const routeOf = (n: number) => (model.includes(n) ? `${n}`.padEnd(routeBytes) : undefined)
      const rankOf = (n: number) => model.filter(other => other < n).length
      for (let step = 0; step < sized(6000, 20_000); step++) {
        const [n, asked] = [rng.between(0, 600), rng.between(0, 600)]
        if (model.length === 0 || rng.chance(step % 1200 < 800 ? 0.9 : 0.02)) {
          if (!model.includes(n)) model.splice(rankOf(n), 0, n)
          unread.set(idOf(n), routeOf(n)!)
        } else if (rng.chance(0.9)) unread.remove(idOf(model.splice(n % model.length, 1)[0]))
        else {
          assert.equal(unread.take(idOf(n)), routeOf(n))
          if (model.includes(n)) model.splice(rankOf(n), 1)
        }
        const [id, rank] = [idOf(asked), rankOf(asked)]
        const next = rank < model.length ? { id: idOf(model[rank]), route: routeOf(model[rank]) } : undefined
        assert.deepEqual(
          [unread.count, unread.has(id), unread.get(id), unread.rank(id), unread.from(id).next().value],
          [model.length, model.includes(asked), routeOf(asked), rank, next],
        )
        if (next !== undefined && rng.chance(0.001)) assert.deepEqual(unread.idAt(rank), next.id)
        if (rng.chance(0.001)) unread.dropFirst(model.splice(0, 20).length)
        if (rng.chance(0.02)) rows.takesDeltas = rng.chance(0.8)
        if (rng.chance(0.004)) assert.deepEqual(checkpoint(), model.map(idOf).map(idKey))
      }
      tree.release()
      t.equal(rows.cache.heldBytes, 0, `SEED=${rng.seed}`)
    })
  }

  t.test(`a map follows its model in a cache of ${cacheBytes} bytes`, async t => {
    const rng = seeded()
    const { rows, tree, checkpoint } = openTree(cacheBytes)
    const map = new BufferedMap<string>(tree, { encode: text => text, decode: String, memoryBytes: () => 0 })
    const model = new Map<string, string>()
    for (let step = 0; step < sized(6000, 20_000); step++) {
      const key = String(rng.between(100, 300))
      assert.equal(map.get(key), model.get(key))
      if (rng.chance(step % 2000 < 1000 ? 0.8 : 0.1)) for (const one of [map, model]) one.set(key, valueOf(`${step}`))
      else assert.equal(map.delete(key), model.delete(key))
      assert.equal(map.count, model.size)
      if (rng.chance(0.002)) assert.deepEqual([...map.keysFrom('')], [...model.keys()].sort())
      if (rng.chance(0.01)) assert.deepEqual(checkpoint(), [...model.keys()].sort())
    }
    tree.release()
    t.equal(rows.cache.heldBytes, 0, `SEED=${rng.seed}`)
  })
}

t.test('taking the first items changes no page until the checkpoint', async t => {
  const { tree, checkpoint } = openTree(64 << 20)
  const queues = new BufferedQueues(tree, { loadedAtOnce: 8, appendedMax: 4, itemsMax: 1000 })
  for (let i = 100; i < 200; i++) queues.add('q', `${i}`, valueOf(''))
  checkpoint()
  for (let i = 0; i < 98; i++) queues.delete('q', queues.open('q').item!.key)
  t.strictSame([queues.count, tree.count, checkpoint()], [2, 100, ['q198', 'q199']])
})

t.test('delivered rows stay in their page until it can be dropped whole', async t => {
  const { rows, tree, checkpoint } = openTree(64 << 20)
  const unread = new UnreadRows(tree)
  for (let n = 0; n < 3000; n++) unread.set(idOf(n), 'route')
  checkpoint()
  for (let n = 0; n < 3000; n += 2) unread.remove(idOf(n))
  t.strictSame([unread.count, tree.count], [1500, 3000])
  tree.take = tree.deleteEach = () => assert.fail('a single row was deleted')
  for (let n = 1; n < 3000; n += 2) unread.remove(idOf(n))
  t.strictSame([unread.count, tree.count, unread.hasWrites], [0, 0, false])
  tree.release()
  t.equal(rows.cache.heldBytes, 0)
})

t.test('emptying a page reads no neighbour, which may be corrupt', async t => {
  const { rows, tree, checkpoint } = openTree(64 << 20)
  const map = new BufferedMap<string>(tree, { encode: text => text, decode: String, memoryBytes: () => 0 })
  for (const key of 'abc') map.set(key, key.repeat(6000))
  checkpoint()
  map.set('bb', '')
  rows.read = () => assert.fail('a neighbour was read')
  map.delete('b')
  t.strictSame(checkpoint(), ['a', 'bb', 'c'])
})
