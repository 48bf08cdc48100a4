import t from 'tap'
import { ID_MAX, ID_MIN, idOf } from '../../../../src/base/stream-id.js'
import { GROWING_BYTES_MAX, PageArena, SLAB_BYTES } from '../../../../src/storage/cache/page-arena.js'
import type { Slab } from '../../../../src/storage/cache/page-arena.js'
import { ClockCache } from '../../../../src/storage/cache/page-cache.js'
import { Stream } from '../../../../src/types/stream/stream.js'
import { seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'
import { entryWire, textOf, wireOf } from '../../types/stream/stream-fixture.js'
import { committedTick, openStore } from '../store-fixture.js'

interface Block {
  readonly slab: Slab
  readonly at: number
}

function taken(arena: PageArena, bytes: number): Block {
  const slab = arena.slabFor(bytes)
  return { slab, at: arena.take(slab) }
}

const bytesOf = ({ slab, at }: Block): Buffer => slab.bytes.subarray(at, at + slab.blockBytes)
const newArena = (cacheBytes = 1 << 30) => new PageArena(new ClockCache(cacheBytes))

t.test('a block is as small as can be, and nobody else gets its bytes until it is free and returned', SLOW, async t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const arena = newArena()
  const held: (Block & { mark: number })[] = []
  let borrowed: typeof held | undefined
  let faults = 0
  const marks = Buffer.alloc(GROWING_BYTES_MAX)
  const check = (block: (typeof held)[0]) => {
    if (!bytesOf(block).equals(marks.subarray(0, block.slab.blockBytes).fill(block.mark))) faults++
  }
  for (let step = 0; step < 20_000; step++) {
    if (step % 1000 === 300) {
      arena.lend()
      borrowed = []
    } else if (step % 1000 === 700) {
      borrowed!.forEach(check)
      borrowed = undefined
      arena.returned()
    } else if (held.length === 0 || rng.chance(step % 5000 < 2500 ? 0.7 : 0.3)) {
      const bytes = rng.between(1, GROWING_BYTES_MAX >> rng.below(7))
      const block = { ...taken(arena, bytes), mark: rng.below(256) }
      if (bytesOf(block).length < bytes || bytesOf(block).length >= Math.max(2 * bytes, 257)) faults++
      bytesOf(block).fill(block.mark)
      held.push(block)
    } else {
      const [block] = held.splice(rng.below(held.length), 1)
      check(block)
      arena.free(block.slab, block.at)
      borrowed?.push(block)
    }
  }
  t.equal(faults, 0)
  for (const { slab, at } of held) arena.free(slab, at)
  t.ok(arena.bytes <= 7 * SLAB_BYTES, 'one slab of each size is left at most')
})

t.test('the memory of emptied slabs serves blocks of another size', async t => {
  const arena = newArena()
  const small = Array.from({ length: (10 * SLAB_BYTES) / 1024 }, () => taken(arena, 1024))
  t.equal(arena.bytes, 10 * SLAB_BYTES)
  for (const { slab, at } of small) arena.free(slab, at)
  t.equal(arena.bytes, SLAB_BYTES)
  const known = new Set(small.map(({ slab }) => slab.bytes))
  const large = Array.from({ length: (9 * SLAB_BYTES) / GROWING_BYTES_MAX }, () => taken(arena, GROWING_BYTES_MAX))
  t.ok(large.every(({ slab }) => known.has(slab.bytes)))
})

const LIMITS = { entriesMax: 100, bytesMax: 4096 }
const fieldsOf = (name: number): string[] => ['f', `${name}`.padEnd(100, '.')]
const wiresOf = (name: number, entries: number): string =>
  Array.from({ length: entries }, (_, i) => entryWire(idOf(i + 1), fieldsOf(name))).join('')

function grow(stream: Stream, name: number, entries: number): Stream {
  const fields = wireOf(fieldsOf(name))
  for (let i = 0; i < entries; i++) stream.append(idOf(stream.length + 1), 1, fields, 0, fields.length, LIMITS)
  return stream
}

t.test(
  'a checkpoint has the pages of its cut, whatever grows, is trimmed or dropped before they are copied',
  SLOW,
  async t => {
    const folder = tempDir(t)
    const store = openStore(folder, { cacheBytesMax: 1 << 30 })
    const lengths = Array.from({ length: 300 }, (_, name) => 1 + name)
    const streams = lengths.map((length, name) => grow(Stream.create(store), name, length))
    const checkpoint = store.checkpoint()
    await committedTick(store)
    t.ok(store.checkpoints.running)
    for (const [name, stream] of streams.entries()) {
      if (name % 3 === 0) stream.drop()
      else if (name % 3 === 1) grow(stream, name, 40)
      else stream.trim({ by: 'maxlen', length: 0, approximate: true, limit: 0 })
      grow(Stream.create(store), -1, lengths[name])
    }
    await checkpoint
    await store.close()
    const again = openStore(folder)
    t.teardown(() => again.close())
    const stored = streams.map(({ object }) => textOf(Stream.load(again, object.id).range(ID_MIN, ID_MAX, Infinity)))
    t.ok(stored.every((text, name) => text === wiresOf(name, lengths[name])))
  },
)

t.test(
  'after a burst the slabs leave a third of the cache to the checkpoint, though some pages would stay',
  SLOW,
  async t => {
    const cacheBytesMax = 16 * SLAB_BYTES
    const store = openStore(tempDir(t), { cacheBytesMax })
    t.teardown(() => store.close())
    const streams = Array.from({ length: 2000 }, (_, name) => grow(Stream.create(store), name, 100))
    t.ok(store.arena.bytes > 7 * cacheBytesMax)
    await store.checkpoint()
    while (store.checkpoints.running) await new Promise(setImmediate)
    t.ok(store.arena.bytes <= (cacheBytesMax * 2) / 3, `${store.arena.bytes} bytes`)
    t.ok(streams.every((stream, name) => textOf(stream.range(ID_MIN, ID_MAX, Infinity)) === wiresOf(name, 100)))
  },
)

t.test('clean pages make room for new ones also while a checkpoint is encoded', async t => {
  const store = openStore(tempDir(t), { cacheBytesMax: 1 << 30 })
  t.teardown(() => store.close())
  const fill = (first: number) => Array.from({ length: 100 }, (_, i) => grow(Stream.create(store), first + i, 100))
  const old = fill(0)
  await store.checkpoint()
  while (store.checkpoints.running) await new Promise(setImmediate)
  const { bytes } = store.arena
  store.arena.lend()
  store.cache.evictAll()
  t.ok(store.arena.bytes <= bytes - 5 * SLAB_BYTES, `${store.arena.bytes} of ${bytes} bytes`)
  fill(old.length)
  store.arena.returned()
  t.ok(old.every((stream, name) => textOf(stream.range(ID_MIN, ID_MAX, Infinity)) === wiresOf(name, 100)))
})

t.test('only slabs that are made anew count as made', async t => {
  const arena = new PageArena(new ClockCache(1 << 20))
  for (let round = 0; round < 3; round++) {
    const blocks = Array.from({ length: (3 * SLAB_BYTES) / GROWING_BYTES_MAX }, () => {
      const slab = arena.slabFor(GROWING_BYTES_MAX)
      return { slab, at: arena.take(slab) }
    })
    for (const { slab, at } of blocks) arena.free(slab, at)
    t.equal(arena.madeBytes, 3 * SLAB_BYTES)
  }
})

t.test('the memory of large pages is reused, and returned when it is idle', async t => {
  const arena = newArena()
  const round = (): void => {
    for (const { slab, at } of [1, 2, 3].map(() => taken(arena, 1_000_000))) arena.free(slab, at)
  }
  round()
  const { madeBytes } = arena
  for (let i = 0; i < 3; i++) {
    arena.sweep()
    round()
  }
  t.equal(arena.madeBytes, madeBytes)
  arena.sweep()
  arena.sweep()
  round()
  t.equal(arena.madeBytes, 2 * madeBytes)
})
