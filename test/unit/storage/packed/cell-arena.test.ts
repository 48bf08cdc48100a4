import t from 'tap'
import { byteOf, CELL_BYTES_MAX, CellArena, wordOf } from '../../../../src/storage/packed/cell-arena.js'
import { seeded } from '../../../support/seeded.js'

t.test('cells never overlap, keep their bytes through compaction, and give their memory back', async t => {
  const rng = seeded()
  const arena = new CellArena()
  const live = new Map<number, { cell: number; bytes: number }>()
  const isIntact = ([id, { cell, bytes }]: [number, { cell: number; bytes: number }]): boolean => {
    const chunk = arena.chunkOf(cell)
    const body = chunk.bytes.subarray(byteOf(cell) + 4, byteOf(cell) + bytes)
    return chunk.words[wordOf(cell)] === id && body.equals(Buffer.alloc(bytes - 4, id))
  }
  const compact = (): void => {
    while (arena.isFragmented) {
      arena.compact(1 << 16, cell => (live.get(arena.chunkOf(cell).words[wordOf(cell)])!.cell = cell))
    }
  }
  let id = 0
  for (const keep of [0.9, 0.5, 0.05, 0]) {
    for (let i = 0; i < 5000; i++) {
      const bytes = rng.between(16, rng.pick([100, 600, 5000, CELL_BYTES_MAX]))
      const cell = arena.allocate(bytes)
      const chunk = arena.chunkOf(cell)
      chunk.bytes.fill(++id, byteOf(cell), byteOf(cell) + bytes)
      chunk.words[wordOf(cell)] = id
      live.set(id, { cell, bytes })
    }
    for (const [key, { cell }] of live) if (!rng.chance(keep) && live.delete(key)) arena.free(cell)
    compact()
    t.ok([...live].every(isIntact), `${live.size} cells`)
    const visited = new Set(Array.from(live, () => arena.next()))
    t.equal(visited.size, live.size, 'one round of next() meets each cell')
    const wanted = [...live.values()].reduce((sum, { bytes }) => sum + bytes, 0)
    t.ok(arena.usedBytes <= wanted * 1.25 && arena.allocatedBytes <= wanted * 1.35 + (16 << 20))
  }
  t.equal(arena.usedBytes, 0)
})

t.test('a cell is freed once', async t => {
  const arena = new CellArena()
  const cell = arena.allocate(50)
  arena.chunkOf(cell).words[wordOf(cell)] = 1
  arena.free(cell)
  t.throws(() => arena.free(cell), /freed once/)
})

t.test('chunks that one size has released serve the next size', async t => {
  const arena = new CellArena()
  const chunksFor = (bytes: number): Set<unknown> => {
    const cells = Array.from({ length: (8 << 20) / bytes }, () => arena.allocate(bytes))
    const chunks = new Set(cells.map(cell => arena.chunkOf(cell)))
    for (const cell of cells) arena.chunkOf(cell).words[wordOf(cell)] = 1
    for (const cell of cells) arena.free(cell)
    arena.compact(Infinity, () => undefined)
    return chunks
  }
  const [released, used] = [chunksFor(CELL_BYTES_MAX / 2), chunksFor(CELL_BYTES_MAX)]
  t.ok(released.size >= 32, 'more than the arena keeps for certain')
  t.equal([...used].filter(chunk => !released.has(chunk)).length, 0)
})
