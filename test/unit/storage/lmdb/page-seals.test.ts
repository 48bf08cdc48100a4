// LMDB's own pages: the project's build seals them, and verifies them before it trusts them.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { CorruptionError, unlessCorrupt } from '../../../../src/base/errors.js'
import { scrubFreeList } from '../../../../src/integrity/free-list-scrub.js'
import { addon } from '../../../../src/native/addon.js'
import { lmdb } from '../../../../src/storage/lmdb/binding.js'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { isCorruption, unlessPageIsCorrupt } from '../../../../src/storage/lmdb/lmdb-errors.js'
import { verifyMetaPages } from '../../../../src/storage/lmdb/meta-pages.js'
import { Table } from '../../../../src/storage/row.js'
import { isSealed, newerMeta, PAGE_BYTES, pagesOf, removeSeals, zero } from '../../../support/lmdb-layout.js'
import { seeded } from '../../../support/seeded.js'
import { SLOW } from '../../../support/slow.js'
import { putRow } from '../../../support/stored-row.js'
import { tempDir } from '../../../support/temp-dir.js'

const TRIALS = Number(process.env.DAMAGE_SAMPLES ?? 2) * 100
const ROWS = 1200
/** Long keys make a tree of three levels. */
const keyOf = (i: number) => Buffer.from(`${String(i).padStart(5, '0')}${'k'.repeat(150)}`)
const valueOf = (i: number) => `value ${i};`.repeat(i % 40 === 0 ? 700 : 1)
const open = (dir: string) => new Environment(dir, 'both', undefined, { noSync: true })

function storeOf(t: Test, file: Buffer, dir = tempDir(t)): string {
  writeFileSync(join(dir, 'data.mdb'), file)
  return dir
}

/** A file that also has older versions of its pages, and a free list with a large record. */
async function intactFile(t: Test): Promise<Buffer> {
  const dir = tempDir(t)
  const environment = open(dir)
  const write = (work: () => unknown) => environment.root.transactionSync(() => void work())
  write(() => putRow(environment, Table.Blocks, keyOf(0), Buffer.alloc(300 * PAGE_BYTES)))
  for (const value of [() => 'old', valueOf]) {
    write(() => Array.from({ length: ROWS }, (_, i) => putRow(environment, Table.Metadata, keyOf(i), value(i))))
  }
  write(() => environment.tables[Table.Blocks].removeSync(keyOf(0)))
  await environment.close()
  return readFileSync(join(dir, 'data.mdb'))
}

const intact = await intactFile(t)
const pages = pagesOf(intact)
const heads = (kind: string) => pages.filter(page => page.tree === 'heads' && page.kind === kind)

t.test('every bit of a page that LMDB follows or compares is covered by its seal', t => {
  t.ok(heads('branch').length > 2 && pages.some(({ tree, kind }) => tree === 'free' && kind === 'large'))
  const samples = [heads('branch')[1], heads('leaf')[0], ...pages.filter(({ tree }) => /free|tables/.test(tree))]
  for (const { at, tree, kind, nodes } of samples.filter(page => page.kind !== 'large')) {
    const page = Buffer.from(intact.subarray(at, at + PAGE_BYTES))
    const isAccepted = () => addon.isLmdbTreePage(page, at / PAGE_BYTES, 2 ** 40, tree === 'free' ? 1 : 0) === 1
    t.ok(isAccepted())
    const valueBytes = (node: (typeof nodes)[0]) =>
      node.isLarge ? 24 : kind === 'leaf' && tree !== 'heads' ? intact.readUInt32LE(node.at) : 0
    const ranges = [[at, at + 24 + 2 * nodes.length], ...nodes.map(node => [node.at, node.valueAt + valueBytes(node)])]
    const unnoticed: string[] = []
    for (const [from, to] of ranges) {
      for (let bit = (from - at) * 8; bit < (to - at) * 8; bit++) {
        page[bit >> 3] ^= 1 << (bit & 7)
        if (isAccepted()) unnoticed.push(`${bit >> 3}.${bit & 7}`)
        page[bit >> 3] ^= 1 << (bit & 7)
      }
    }
    t.same(unnoticed, ['19.0'], `a ${kind} of ${tree}: only the flag that announces the seal, which changes nothing`)
  }
  t.end()
})

t.test('no flipped bit in the roots or counts of a meta page opens another state', t => {
  const path = join(tempDir(t), 'data.mdb')
  const file = Buffer.from(intact)
  writeFileSync(path, file)
  const unnoticed = []
  for (let bit = (newerMeta(file) + 48) * 8; bit < (newerMeta(file) + 160) * 8; bit++) {
    file[bit >> 3] ^= 1 << (bit & 7)
    writeFileSync(path, file.subarray(0, 2 * PAGE_BYTES), { flag: 'r+' })
    if (unlessCorrupt(() => (verifyMetaPages(path), true), false)) unnoticed.push(bit)
    file[bit >> 3] ^= 1 << (bit & 7)
  }
  t.same(unnoticed, [])
  t.end()
})

for (const hasSeals of [true, false]) {
  t.test(`reads, writes and copies survive a corrupt page ${hasSeals ? 'with' : 'without'} seals`, SLOW, async t => {
    const rng = seeded()
    const [dir, copy] = [tempDir(t), tempDir(t)]
    const original = hasSeals ? intact : removeSeals(Buffer.from(intact))
    const wrong: string[] = []
    let refusals = 0
    const refuse = (error: unknown): void => {
      if (!(error instanceof CorruptionError) && !isCorruption(error)) throw error
      refusals++
    }
    for (let trial = 0; trial < TRIALS; trial++) {
      const file = Buffer.from(original)
      const { tree, kind } = rng.pick(
        rng.chance(0.5) ? pages : pages.filter(page => page.tree !== 'heads' || page.kind === 'branch'),
      )
      const page = rng.pick(pages.filter(one => one.tree === tree && one.kind === kind))
      const node = page.nodes.length > 0 && rng.chance(0.6) ? rng.pick(page.nodes) : undefined
      const at =
        node === undefined
          ? page.at + rng.below(40)
          : rng.chance(0.5)
            ? node.at + rng.below(13)
            : node.valueAt + rng.below(24)
      if (trial % 8 === 0) zero(file, page)
      else file[at] ^= 1 << rng.below(8)
      let environment: Environment | undefined
      try {
        const opened = (environment = open(storeOf(t, file, dir)))
        const near = Number(page.nodes.at(-1)?.key.toString('latin1', 0, 5)) || 0
        const sample = Array.from({ length: 60 }, (_, i) => (i < 40 ? near + ROWS + 10 - i : rng.below(ROWS)) % ROWS)
        for (const i of sample) {
          const value = unlessCorrupt(() => String(opened.read(Table.Metadata, keyOf(i))), valueOf(i))
          if (value !== valueOf(i))
            wrong.push(`trial ${trial}, a ${kind} of ${tree}: row ${i} is ${value.slice(0, 20)}`)
        }
        unlessCorrupt(() => Array.from(opened.keys(Table.Metadata)), [])
        if (trial % 10 === 0) {
          mkdirSync(join(copy, String(trial)))
          await opened.root.backup(join(copy, String(trial)), true).catch(({ message }) => t.match(message, /^MDB_/))
        }
        for (const round of [0, 1, 2]) {
          opened.refresh()
          opened.root.transactionSync(() => {
            for (const i of sample) putRow(opened, Table.Metadata, keyOf(i), valueOf(i + round))
            for (const i of sample.slice(round * 20)) opened.tables[Table.Metadata].removeSync(keyOf(i))
          })
        }
      } catch (error) {
        refuse(error)
      }
      await environment?.close()
    }
    t.ok(refusals > TRIALS / 8, `${refusals} trials met the page`)
    // Without a seal, a flipped bit in a branch can hide a row or lead to an older leaf.
    if (hasSeals) t.same(wrong, [])
  })
}

t.test('writes survive a reference without a seal that leads to any other page', SLOW, async t => {
  const dir = tempDir(t)
  const original = removeSeals(Buffer.from(intact))
  const lastNodes = heads('branch').map(({ nodes }) => nodes.at(-1)!)
  const last = lastNodes.sort((a, b) => a.key.compare(b.key)).at(-1)!
  const rows = Array.from({ length: 40 }, (_, i) => ROWS - 1 - 5 * i)
  let refusals = 0
  for (let number = 2; number < intact.length / PAGE_BYTES; number++) {
    const file = Buffer.from(original)
    file.writeUInt32LE(number, last.at)
    const environment = open(storeOf(t, file, dir))
    try {
      for (let round = 0; round < 3; round++) {
        environment.root.transactionSync(() => {
          for (const i of rows) putRow(environment, Table.Metadata, keyOf(i), valueOf(i + round))
          for (const i of rows.slice(round * 15)) environment.tables[Table.Metadata].removeSync(keyOf(i))
        })
      }
    } catch (error) {
      if (!isCorruption(error)) throw error
      refusals++
    }
    await environment.close()
  }
  t.ok(refusals > 300, `${refusals} references were refused`)
})

for (const kind of ['leaf', 'branch']) {
  t.test(`removals beside a corrupt ${kind} are given up one by one, and the transaction commits`, async t => {
    const environment = open(storeOf(t, zero(Buffer.from(intact), heads(kind)[2])))
    const remove = (i: number) => unlessPageIsCorrupt(() => environment.tables[Table.Metadata].removeSync(keyOf(i)))
    const kept = environment.root.transactionSync(() => {
      putRow(environment, Table.Parts, keyOf(0), 'new')
      return Array.from({ length: ROWS }, (_, i) => i).filter(i => !remove(i))
    })
    environment.refresh()
    t.equal(String(environment.read(Table.Parts, keyOf(0))), 'new')
    t.equal(environment.countOf(Table.Metadata), kept.length)
    t.ok(kept.length > 0 && kept.length < (kind === 'leaf' ? 60 : ROWS * 0.7), `${kept.length} rows stay`)
    await environment.close()
  })
}

t.test('a large value with a corrupt header frees no page when it goes, and the store can still be copied', async t => {
  const file = Buffer.from(intact)
  zero(file, heads('large')[0])
  file[heads('large')[1].at + 20] ^= 0x40
  const [environment, copy] = [open(storeOf(t, file)), tempDir(t)]
  environment.tables[Table.Metadata].removeSync(keyOf(0))
  putRow(environment, Table.Metadata, keyOf(40), valueOf(40))
  for (let i = 0; i < 5; i++) putRow(environment, Table.Blocks, keyOf(i), Buffer.alloc(100 * PAGE_BYTES))
  await environment.root.backup(copy, true)
  await environment.close()
  const copied = new Environment(copy, 'read')
  const values = Array.from(copied.scan(Table.Metadata, Buffer.alloc(0)), ({ value }) => String(value))
  t.same(
    values,
    Array.from({ length: ROWS - 1 }, (_, i) => valueOf(i + 1)),
  )
  await copied.close()
})

t.test('a copy has seals only if its original has them, and creating the tables seals nothing', async t => {
  const sealsIn = (dir: string) => {
    const file = readFileSync(join(dir, 'data.mdb'))
    const seals = pagesOf(file).flatMap(page => (page.kind === 'large' ? [] : isSealed(file, page)))
    return new Set([...seals, file.readUInt32LE(newerMeta(file) + 96) !== 0])
  }
  for (const hasSeals of [true, false]) {
    const [environment, copy] = [open(storeOf(t, hasSeals ? intact : removeSeals(Buffer.from(intact)))), tempDir(t)]
    await environment.root.backup(copy, true)
    await environment.close()
    t.same(sealsIn(copy), new Set([hasSeals]))
  }
  const dir = tempDir(t)
  await open(dir).close()
  t.same(sealsIn(dir), new Set([false]))
})

t.test('a program that uses lmdb itself gets another copy of it, which seals nothing', async t => {
  const theirs = createRequire(import.meta.url)('lmdb')
  t.not(theirs, lmdb())
  const dir = tempDir(t)
  const database = theirs.open({ path: dir, noSubdir: false, pageSize: PAGE_BYTES, overlappingSync: false })
  database.putSync('key', 'value')
  await database.close()
  const file = readFileSync(join(dir, 'data.mdb'))
  t.equal(file.readUInt32LE(newerMeta(file) + 96), 0)
})

t.test('every reference keeps the version of its page through splits and merges', async t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const dir = storeOf(t, intact)
  const environment = open(dir)
  const scrub = scrubFreeList({ environment }, 1)
  const wrong: number[] = []
  for (const share of [0.3, 0.9, 0.1, 0.02, 0.5, 0.002, 0, 0.7]) {
    environment.root.transactionSync(() => {
      for (let i = 0, end = rng.pick([ROWS / 2, ROWS]); i < end; i++) {
        if (rng.chance(share)) putRow(environment, Table.Metadata, keyOf(i), valueOf(i))
        else environment.tables[Table.Metadata].removeSync(keyOf(i))
      }
    })
    scrub.next()
    const file = readFileSync(join(dir, 'data.mdb'))
    for (const { tree, kind, nodes } of pagesOf(file)) {
      for (const { at, valueAt } of kind === 'branch' || tree === 'tables' ? nodes : []) {
        const [numberAt, versionAt] = kind === 'branch' ? [at, at + 4] : [valueAt + 40, valueAt]
        const number = file.readInt32LE(numberAt)
        if (number < 0) continue
        if (file.readUInt16LE(versionAt) !== (file.readUInt16LE(number * PAGE_BYTES + 8) | 0x8000)) wrong.push(number)
      }
    }
  }
  t.same(wrong, [])
  t.doesNotThrow(() => Array.from(scrub), 'the scrub does not mistake reused pages for a wrong free list')
  await environment.close()
})
