// Deltas in a real store, whose checkpoints advance, fail and are cut short at random, against a model.

import { isDeepStrictEqual } from 'node:util'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { ID_MAX, ID_MIN, idOf } from '../../../../src/base/stream-id.js'
import { Inspection } from '../../../../src/storage/btree/inspection.js'
import { BlockCleaner } from '../../../../src/keyspace/block-cleaner.js'
import type { GenerationContext } from '../../../../src/keyspace/generation.js'
import { DELTA_RUNS_MAX } from '../../../../src/storage/btree/page-delta.js'
import { listsDeadRuns, RUN, RUN_KEY_BYTES, runsOf } from '../../../../src/storage/deltas/run-list.js'
import { indexIn, weightOf } from '../../../../src/storage/packed/block-format.js'
import type { Store } from '../../../../src/storage/store.js'
import { idKey, Row, StoreObject, Table } from '../../../../src/storage/row.js'
import type { Rows } from '../../../../src/storage/rows.js'
import { FieldTree } from '../../../../src/types/hashed/field-tree.js'
import { Entries } from '../../../../src/types/stream/entries/entries.js'
import { ScoreTree } from '../../../../src/types/zset/score-tree.js'
import { SteppedStorage } from '../../../fault/simulation/stepped-storage.js'
import { MemoryRows } from '../../../support/memory-rows.js'
import { seeded } from '../../../support/seeded.js'
import type { Seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { entryWire, textOf, wireOf } from '../../types/stream/stream-fixture.js'
import { committedTick, openStore } from '../store-fixture.js'
import { temporaryFolder } from '../wal/journal-fixture.js'
import { PagedRange } from '../../../../src/types/stream/entries/paged-range.js'

/** A hash, a sorted set and a stream under one metadata record. */
class Trees extends Row {
  readonly table = Table.Metadata
  readonly object = new StoreObject(1)
  readonly owner = this.object
  readonly hash: FieldTree
  readonly zset: ScoreTree
  readonly entries: Entries
  #isBuilt = false

  override get compression(): 'lz4' {
    return 'lz4'
  }

  constructor(readonly rows: Rows) {
    super()
    const touch = () => this.markDirty()
    const stored = rows.read(Table.Metadata, idKey(1))
    if (stored === undefined) rows.newId()
    const roots = stored && JSON.parse(stored.toString()).map((root: string) => Buffer.from(root, 'base64'))
    this.hash = roots
      ? FieldTree.decode({ rows, object: this.object, markMetadataDirty: touch }, roots[0])
      : FieldTree.create({ rows, object: this.object, markMetadataDirty: touch })
    this.zset = roots
      ? ScoreTree.decode({ rows, object: this.object, markMetadataDirty: touch }, roots[1], 'z')
      : ScoreTree.create({ rows, object: this.object, markMetadataDirty: touch })
    this.entries = new Entries(this, roots?.[2])
    this.#isBuilt = true
  }

  markDirty() {
    if (this.#isBuilt) this.rows.markDirty(this)
  }
  rowKey() {
    return idKey(1)
  }
  rowBytes() {
    return 100
  }
  encodeRow() {
    const roots = [this.hash.encode(), this.zset.encode(), this.entries.encodeRoot()]
    return Buffer.from(JSON.stringify(roots.map(root => root.toString('base64'))))
  }
}

const newModel = () => ({
  hash: new Map<string, string>(),
  zset: new Map<string, number>(),
  stream: [] as string[],
  ms: 0,
})
type Model = ReturnType<typeof newModel>

function change(trees: Trees, model: Model, random: Seeded, growth: number): void {
  const name = `${random.below(6000)}:member-of-some-length`
  const adds = random.chance(growth)
  const value = 'v'.repeat(random.pick([0, 5, 60, 60, 200, random.chance(0.05) ? 2500 : 1]))
  const old = model.zset.get(name)
  trees.markDirty()
  switch (random.below(5)) {
    case 0:
    case 1:
      if (!adds) trees.hash.delete(name)
      else if (trees.hash.set(name, value) === model.hash.has(name)) t.fail(`whether ${name} is new`)
      return void (adds ? model.hash.set(name, value) : model.hash.delete(name))
    case 2:
    case 3: {
      if (trees.zset.scoreOf(name) !== old) t.fail(`the score of ${name}`)
      const score = random.below(100_000)
      if (adds) trees.zset.set(name, score, old)
      else if (old !== undefined) trees.zset.delete(name, old)
      return void (adds ? model.zset.set(name, score) : model.zset.delete(name))
    }
    default: {
      if (!adds) return trees.entries.dropFirst(model.stream.splice(0, random.between(1, 2)).length)
      const fields = wireOf(['f', value])
      trees.entries.append(idOf(++model.ms), 1, fields, 0, fields.length)
      model.stream.push(entryWire(idOf(model.ms), ['f', value]))
    }
  }
}

/** Opens a snapshot of each tree; the result reads them and says whether they have what the model had. */
function snapshot({ hash, zset, entries }: Trees, model: Model): () => boolean {
  const ranked = [...model.zset].sort(([a, x], [b, y]) => x - y || (a < b ? -1 : 1))
  const expected = { hash: new Map(model.hash), ranked, stream: model.stream.join('') }
  const reads = [
    hash.longRead(),
    zset.longRead(0, zset.count, false),
    new PagedRange(entries, ID_MIN, ID_MAX, Infinity, 'forwards').open(),
  ] as const
  return () => {
    const found: typeof expected = { hash: new Map(), ranked: [], stream: '' }
    while (reads[0].next((field, value) => void found.hash.set(field, value.toString())));
    while (reads[1].next((member, score) => void found.ranked.push([member, score])));
    while (reads[2].next(({ bytes, from, to }) => void (found.stream += bytes.latin1Slice(from, to))));
    for (const read of reads) read.close()
    return isDeepStrictEqual(found, expected)
  }
}

const rowsOf = (rows: Rows, table: Table) => [...rows.scan(table, Buffer.alloc(0))]
const deltasIn = (rows: Rows) => rowsOf(rows, Table.Deltas).filter(({ key }) => !listsDeadRuns(key))
const runsIn = (rows: Rows) => deltasIn(rows).flatMap(({ value }) => runsOf(value))

/** What the key directory's loader does. */
function loadBlocks(store: Store): void {
  store.packed.table.load(store)
  while (store.packed.deltas.applyDeaths());
}

function cleanSome(store: Store): number {
  const cleaner = new BlockCleaner({ rows: store } as unknown as GenerationContext, store.packed)
  const { blocks } = cleaner.choose({ share: 0.2, bytes: 0 }, 20_000)
  Array.from(cleaner.clean(blocks, Infinity))
  return blocks.length
}

t.test(
  'contents, ranks and snapshots stay exact through checkpoints, failures, evictions and crashes',
  SLOW,
  async t => {
    const random = seeded()
    t.comment(`SEED=${random.seed}`)
    const folder = temporaryFolder(t)
    let model = newModel()
    const seen = { deltas: 0, failures: 0, snapshots: 0, cleaned: 0 }
    for (let life = 0; life < 4; life++) {
      let storage!: SteppedStorage
      const cacheBytesMax = random.pick([64 << 10, 300 << 10, 64 << 20])
      const store = openStore(folder, { cacheBytesMax, checkpointSink: files => (storage = new SteppedStorage(files)) })
      Object.assign(store.triggers, { intervalMs: 0, dirtyBytes: 0, journalBytes: 0 })
      loadBlocks(store)
      const trees = new Trees(store)
      if (life === 0) for (let i = 0; i < 8000; i++) change(trees, model, random, 1)
      let [stored, inCheckpoint] = [life === 0 ? undefined : structuredClone(model), model]
      const readers: (() => boolean)[] = [snapshot(trees, model)]
      for (let step = 0; step < 250 || stored === undefined; step++) {
        for (let i = random.below(40); i > 0; i--) change(trees, model, random, 0.75)
        await committedTick(store)
        if (random.chance(0.1)) store.cache.evictAll()
        if (random.chance(0.1)) seen.cleaned += cleanSome(store)
        if (random.chance(0.08)) readers.push(snapshot(trees, model))
        if (random.chance(0.08) && readers.length > 0) seen.snapshots += Number(t.ok(readers.shift()!()))
        const before = storage.phase
        if (before === 'idle') store.checkpoint().catch(() => seen.failures++)
        else if (random.chance(0.06)) storage.fail()
        else storage.step(2000)
        await (before === 'encoding' ? sleep(2) : nextTurn())
        if (before === 'idle') {
          while (storage.phase === 'idle') await nextTurn()
          inCheckpoint = structuredClone(model)
        } else if (storage.phase === 'committed') stored = inCheckpoint
      }
      for (const read of readers) t.ok(read())
      t.equal(textOf(new PagedRange(trees.entries, ID_MIN, ID_MAX, Infinity, 'forwards')), model.stream.join(''))
      await store.close()
      model = stored
      const reopened = openStore(folder)
      const findings: string[] = []
      const inspection = new Inspection(
        what => findings.push(what),
        () => undefined,
      )
      const loaded = new Trees(reopened)
      t.ok(loaded.hash.check(inspection) && loaded.zset.check(inspection) && loaded.entries.check(inspection, ID_MAX))
      t.same(findings, [])
      t.ok(snapshot(loaded, model)(), 'the last committed checkpoint')
      const owned = [...inspection.trees.keys()].reduce((sum, id) => sum + inspection.trees.get(id)!.pages, 0)
      t.equal([...reopened.scan(Table.Pages, Buffer.alloc(0))].length, owned, 'no record is left behind')
      loadBlocks(reopened)
      const { table } = reopened.packed
      const runs = runsIn(reopened)
      const deltas = [...inspection.trees.keys()].reduce((sum, id) => sum + inspection.trees.get(id)!.deltas!, 0)
      t.equal(deltasIn(reopened).length, deltas, 'nor is a list of runs')
      t.ok(runs.every(({ block, serial, place }) => table.holdsRun(block, serial, indexIn(place))))
      const weight = runs.reduce((sum, run) => sum + weightOf(run.storedBytes, RUN_KEY_BYTES), 0)
      t.equal(table.liveWeight, weight, 'the blocks count no other run as live')
      seen.deltas += deltasIn(reopened).length
      await reopened.close()
    }
    t.ok(seen.deltas > 100 && seen.failures > 5 && seen.snapshots > 20 && seen.cleaned > 20, JSON.stringify(seen))
  },
)

function filledHash() {
  const rows = new MemoryRows()
  const hash = FieldTree.create({ rows, object: new StoreObject(rows.newId()), markMetadataDirty: () => undefined })
  for (let i = 0; i < 20_000; i++) hash.set(`${i}-of-many`, 'v'.repeat(40))
  rows.flushAndEvict()
  return { rows, hash }
}

t.test('new fields in evicted pages are written as small records, and few pages are read for them', SLOW, async t => {
  const { rows, hash } = filledHash()
  for (let i = 0; i < 200; i++) hash.set(`${i}-is-new`, 'v'.repeat(40))
  const allBytes = hash.memoryBytes
  t.ok(rows.cache.bytesUsed < allBytes / 2, `${rows.cache.bytesUsed} of ${allBytes} bytes are in memory`)
  rows.flushAndEvict()
  const written = runsIn(rows).reduce((sum, run) => sum + run.storedBytes, 0)
  t.ok(written > 200 * 50 && written < 200 * 80, `${written} bytes of deltas`)
  t.equal(hash.get('7-is-new')?.toString(), 'v'.repeat(40))
  t.equal(hash.set('8-is-new', 'other'), false)
})

t.test('a delta that is missing, short or garbled is corruption, never an older page', SLOW, async t => {
  const { rows, hash } = filledHash()
  // The hash function is seeded at random, and a page that is nearly full or empty takes no delta.
  let field = ''
  for (let i = 0; i < 100 && deltasIn(rows).length === 0; i++) {
    hash.set((field = `${i}-of-many`), 'new')
    rows.flushAndEvict()
  }
  t.equal(deltasIn(rows).length, 1)
  const read = rows.read.bind(rows)
  const garbled = (value: Buffer) => Buffer.alloc(value.length, 1)
  for (const damaged of [Table.Deltas, Table.Records]) {
    for (const corrupt of [
      () => undefined,
      (value: Buffer) => value.subarray(0, -1),
      (value: Buffer) => value.subarray(0, -RUN.BYTES),
      garbled,
    ]) {
      rows.read = (table, key) => (table === damaged ? corrupt(read(table, key)!) : read(table, key))
      t.throws(() => hash.get(field), { name: 'CorruptionError' })
    }
  }
  rows.read = read
  t.equal(hash.get(field)?.toString(), 'new')
})

t.test('each checkpoint writes only the new changes, and the page takes them when the runs are many', SLOW, async t => {
  const { rows, hash } = filledHash()
  const change = (field: string, value: string) => {
    hash.set(field, value)
    rows.flushAndEvict()
    return runsIn(rows).map(run => run.storedBytes)
  }
  let field = ''
  for (let i = 0; i < 100 && deltasIn(rows).length === 0; i++) change((field = `${i}-of-many`), 'a'.repeat(40))
  const [first] = runsIn(rows)
  for (let runs = 2; runs <= DELTA_RUNS_MAX; runs++) {
    t.same(change(field, String(runs).repeat(40)), Array(runs).fill(first.storedBytes))
    t.equal(hash.get(field)?.toString(), String(runs).repeat(40))
  }
  t.same(runsIn(rows)[0], first)
  t.same(change(field, 'z'.repeat(40)), [])
  t.equal(hash.get(field)?.toString(), 'z'.repeat(40))
})
