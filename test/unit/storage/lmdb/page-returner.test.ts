import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import type { Test } from 'tap'
import { allocatedBytes } from '../../../../src/storage/disk/holes.js'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { PageSet } from '../../../../src/storage/lmdb/page-file.js'
import { PageReturner } from '../../../../src/storage/lmdb/page-returner.js'
import { idKey, Table } from '../../../../src/storage/row.js'
import { changedPages, PAGE_BYTES, pagesOf, reachableBytes, removeSeals } from '../../../support/lmdb-layout.js'
import { noise, seeded, sized } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { tempDir } from '../../../support/temp-dir.js'

const MIB = 1 << 20
const NOISE = noise(40_000)
/** Fills four pages. */
const ROW_BYTES = 16_000
/** For the trees, and the pages of the last commit. */
const SMALL_BYTES = 100_000

class Rig {
  readonly path: string
  readonly environment: Environment
  readonly returner: PageReturner

  constructor(t: Test, dir = tempDir(t)) {
    this.path = join(dir, 'data.mdb')
    this.environment = new Environment(dir, 'both', undefined, { noSync: true })
    this.returner = new PageReturner(this.environment)
    t.teardown(() => this.environment.close())
  }

  get allocated(): number {
    return allocatedBytes(statSync(this.path))
  }

  /** Puts the rows [from, to), or with 0 bytes removes them. */
  commit(...changes: (readonly [from: number, to: number, bytes: number])[]): void {
    const table = this.environment.tables[Table.Metadata]
    this.returner.beforeWrite()
    this.environment.root.transactionSync(() => {
      table.putSync(idKey(0), NOISE.subarray(0, 8))
      for (const [from, to, bytes] of changes) {
        for (let id = from; id < to; id++) {
          if (bytes === 0) table.removeSync(idKey(id + 1))
          else table.putSync(idKey(id + 1), NOISE.subarray(0, bytes))
        }
      }
    })
  }

  pass(keepBytes = 0): { returnedBytes: number; failure: string | undefined } {
    for (let returnedBytes = 0; ;) {
      const reply = this.returner.step({ keepBytes, isUrgent: false }, () => false)
      returnedBytes += reply.returnedBytes
      if (reply.isDone) return { returnedBytes, failure: reply.failure }
    }
  }
}

t.test('freed pages are returned once the previous commit no longer has them', async t => {
  const rig = new Rig(t)
  rig.commit([0, 256, ROW_BYTES])
  rig.commit([0, 256, 0])
  const { size } = statSync(rig.path)
  t.ok(rig.pass().returnedBytes < SMALL_BYTES, 'the older meta page reaches them')
  rig.commit()
  const { lastCommit } = rig.environment
  rig.pass(MIB)
  t.ok(Math.abs(rig.allocated - MIB) < SMALL_BYTES, 'the requested part stays')
  rig.pass()
  t.ok(rig.allocated < SMALL_BYTES)
  t.same(rig.pass(), { returnedBytes: 0, failure: undefined })
  t.equal(rig.environment.lastCommit, lastCommit, 'a pass commits nothing')
  rig.commit([0, 250, ROW_BYTES])
  t.ok(statSync(rig.path).size < size + SMALL_BYTES, 'the holes are used again')
})

t.test('a reader in another process keeps its pages until it dies', SLOW, async t => {
  const rig = new Rig(t)
  rig.commit([0, 256, ROW_BYTES])
  const pages = reachableBytes(readFileSync(rig.path))
  const module = fileURLToPath(new URL('../../../../src/storage/lmdb/environment.ts', import.meta.url))
  const script = `import(process.argv[1]).then(({ Environment }) => {
    globalThis.held = new Environment(process.argv[2], 'read').beginRead()
    process.stdin.resume()
    console.log('reading')
  })`
  const words = ['--import', 'tsx', '-e', script, module, rig.environment.dir]
  const reader = spawn(process.execPath, words, { stdio: ['pipe', 'pipe', 'inherit'] })
  t.teardown(() => void reader.kill('SIGKILL'))
  await once(reader.stdout, 'data')
  rig.commit([0, 256, 0])
  for (let i = 0; i < 3; i++) rig.commit()
  rig.pass()
  t.same(changedPages(readFileSync(rig.path), pages), [])
  reader.kill('SIGKILL')
  await once(reader, 'exit')
  t.ok(rig.pass().returnedBytes > 3.9 * MIB)
})

t.test('steps between random commits change no page that a meta page or a reader reaches', SLOW, async t => {
  const [rig, rng] = [new Rig(t), seeded()]
  const readers: { done(): void; pages: Map<number, Buffer> }[] = []
  const changed: number[] = []
  let returnedBytes = 0
  for (let round = 0; round < sized(150, 300); round++) {
    const from = rng.below(200)
    if (rng.chance(0.6)) rig.commit([from, from + rng.below(30), rng.pick([0, 0, 300, 1500, 5000, 30_000])])
    const before = readFileSync(rig.path)
    if (rng.chance(0.05)) {
      const transaction = rig.environment.beginRead()
      readers.push({ done: () => transaction.done(), pages: reachableBytes(before) })
    }
    if (rng.chance(0.15)) readers.shift()?.done()
    const reply = rig.returner.step({ keepBytes: rng.pick([0, 50_000]), isUrgent: false }, () => rng.chance(0.2))
    if (reply.failure !== undefined) throw new Error(reply.failure)
    returnedBytes += reply.returnedBytes
    const held = [...[0, PAGE_BYTES].map(meta => reachableBytes(before, meta)), ...readers.map(({ pages }) => pages)]
    const after = readFileSync(rig.path)
    changed.push(...held.flatMap(pages => changedPages(after, pages)))
  }
  for (const reader of readers) reader.done()
  rig.returner.stop()
  t.same(changed, [])
  t.ok(returnedBytes > MIB, `${returnedBytes} bytes were returned`)
})

t.test('a steady queue reuses its own pages, and leaves the holes alone', async t => {
  const rig = new Rig(t)
  rig.commit([0, 1024, ROW_BYTES])
  rig.commit([0, 1024, 0])
  rig.commit()
  rig.pass()
  // It writes twice the size of the file, 256 KiB at a time.
  for (let from = 16; from < 2048; from += 16) rig.commit([from, from + 16, ROW_BYTES], [from - 16, from, 0])
  t.ok(rig.allocated < 1.5 * MIB, `${rig.allocated} bytes have blocks`)
})

for (const [name, damage, failure] of [
  ['a free list that names a page in use', 'list', /names page \d+, which is in use/],
  ['a corrupt leaf', 'leaf', /Page \d+ of the store is corrupt/],
] as const) {
  t.test(`nothing is returned from a store with ${name}`, async t => {
    const first = new Rig(t)
    first.commit([0, 64, ROW_BYTES])
    first.commit([0, 32, 0])
    first.commit()
    const file = removeSeals(readFileSync(first.path))
    const pages = pagesOf(file)
    const [leaf, value] = ['leaf', 'large'].map(kind => pages.find(one => one.tree === 'heads' && one.kind === kind)!)
    const [record] = pages.find(({ tree }) => tree === 'free')!.nodes
    if (damage === 'leaf') file.fill(0, leaf.at, leaf.at + PAGE_BYTES)
    else file.writeBigInt64LE(BigInt(value.at / PAGE_BYTES + 1), record.valueAt + 8)
    const dir = tempDir(t)
    writeFileSync(join(dir, 'data.mdb'), file)
    const rig = new Rig(t, dir)
    t.match(rig.pass(), { returnedBytes: 0, failure })
    t.ok(readFileSync(rig.path).equals(file))
  })
}

t.test('a page set agrees with an array', async t => {
  const rng = seeded()
  const [set, model] = [new PageSet(100), Array.from({ length: 100 }, () => false)]
  const [found, expected]: number[][] = [[], []]
  for (let i = 0; i < 500; i++) {
    const [first, isAdded] = [rng.below(100), rng.chance(0.5)]
    const count = rng.below(Math.min(101 - first, 30))
    set[isAdded ? 'addRun' : 'deleteRun'](first, count)
    model.fill(isAdded, first, first + count)
    const from = rng.below(100)
    const end = rng.between(from, 100)
    found.push(set.nextPresent(from, end), set.nextAbsent(from, end))
    for (const wanted of [true, false]) {
      const at = model.indexOf(wanted, from)
      expected.push(at < 0 ? end : Math.min(at, end))
    }
  }
  t.same(found, expected)
})
