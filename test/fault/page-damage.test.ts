// A server and the tools on a data.mdb with a flipped bit or a zeroed page anywhere: each result is right or a clear
// error, and a repair keeps all that the server could read. Ten trials for each of DAMAGE_SAMPLES (2).

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { CorruptionError, UsageError } from '../../src/base/errors.js'
import { checkTool } from '../../src/cli/admin/check.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { startInProcess } from '../support/in-process.js'
import { newerMeta, PAGE_BYTES, pagesOf, zero } from '../support/lmdb-layout.js'
import type { RespClient } from '../support/resp-client.js'
import { seeded, sized } from '../support/seeded.js'
import '../support/slow-setup.js'
import { tempDir } from '../support/temp-dir.js'

t.setTimeout(3_600_000)
const TRIALS = Number(process.env.DAMAGE_SAMPLES ?? sized(0.5, 2)) * 10
const SETTINGS = { packedMaxBytes: 256, scrubInterval: 0 }
const range = (length: number) => Array.from({ length }, (_, i) => i)
const READS = [
  ...range(150).map(i => `GET text${i}`),
  ...range(150).map(i => `GET small${i}`),
  ...range(4).map(i => `GET large${i}`),
  ...range(12).map(i => `LRANGE list${i} 0 -1`),
  ...range(6).flatMap(i => [`XRANGE stream${i} - +`, ...range(20).map(group => `XPENDING stream${i} g${group}`)]),
]
const keyOf = (read: string) => read.split(' ')[1]
const storeFile = (dir: string) => join(dir, 'store/data.mdb')

/** Several checkpoints, so that the file also has older versions of its pages and rows. */
async function fill(client: RespClient): Promise<void> {
  for (const round of range(3)) {
    await client.lines([
      ...range(150).map(i => `SET text${i} ${`${round}-${i}.`.repeat(100)}`),
      ...range(4).map(i => `SET large${i} ${`${round}-${i}.`.repeat(3000)}`),
      ...range(12).flatMap(i => range(8).map(n => `RPUSH list${i} ${`${round}-${i}-${n}.`.repeat(900)}`)),
      ...range(6).flatMap(i => range(20).map(n => `XADD stream${i} ${round + 1}-${n} f ${'v'.repeat(20 * n + 1)}`)),
      ...range(6).flatMap(i => range(20).map(group => `XGROUP CREATE stream${i} g${group} 0`)),
      ...range(6).flatMap(i => range(20).map(n => `XREADGROUP GROUP g${n} c COUNT ${n + i + 1} STREAMS stream${i} >`)),
      'SAVE',
    ])
  }
  for (const block of range(15)) {
    await client.lines([...range(10).map(i => `SET small${block * 10 + i} ${`${block}-${i}.`.repeat(25)}`), 'SAVE'])
  }
}

const original = tempDir(t)
const first = await startInProcess(t, original, SETTINGS)
await fill(await first.connect())
const expected = await (await first.connect()).lines(READS)
await first.server.close({ save: true })
const intact = readFileSync(storeFile(original))
const pages = pagesOf(intact)
const pagesIn = (tree: string, kind: string) => pages.filter(page => page.tree === tree && page.kind === kind)

function corrupted(t: Test, change: (file: Buffer) => unknown): string {
  const dir = tempDir(t)
  cpSync(original, dir, { recursive: true })
  const file = Buffer.from(intact)
  change(file)
  writeFileSync(storeFile(dir), file)
  return dir
}

/** Undefined if the server refuses to start, and says why. */
function start(t: Test, dir: string) {
  return startInProcess(t, dir, SETTINGS).catch(error => {
    if (!(error instanceof CorruptionError)) throw error
  })
}

/** The keys that the server refuses. All other replies must be right. */
async function refusedKeys(t: Test, client: RespClient, what: string, deleted: readonly string[] = []) {
  const replies = await client.lines(READS)
  const differing = READS.filter((read, i) => replies[i] !== expected[i] && !deleted.includes(keyOf(read)))
  const wrong = differing.filter(read => !replies[READS.indexOf(read)].startsWith('-CORRUPT '))
  t.same(wrong, [], `${what}: no wrong reply`)
  return Array.from(new Set(differing.map(keyOf)))
}

/** The keys that a repair loses in whole or in part, and its report. Undefined if it refuses, and says why. */
async function repair(t: Test, dir: string) {
  const repaired = join(tempDir(t), 'repaired')
  const result = await runTool(checkTool, dir, '--repair', repaired).catch(error => {
    if (!(error instanceof UsageError && /table meta.*Restore a backup/.test(error.message))) throw error
  })
  if (result === undefined) return undefined
  const { server, connect } = await startInProcess(t, repaired, SETTINGS)
  const replies = await (await connect()).lines(READS)
  await server.close({ save: false })
  rmSync(repaired, { recursive: true })
  const lost = Array.from(new Set(READS.filter((_, i) => replies[i] !== expected[i]).map(keyOf)))
  const isReported = (key: string) =>
    result.out.includes(`key "${key}": `) || result.out.includes('their names unknown')
  t.same(
    lost.filter(key => !isReported(key)),
    [],
    'every loss is reported',
  )
  const strings = READS.filter(
    (read, i) => read.startsWith('GET') && replies[i] !== expected[i] && replies[i] !== '$-1\r\n',
  )
  t.same(strings, [], 'a string is right or gone')
  return { lost, out: result.out }
}

async function trial(t: Test, what: string, change: (file: Buffer) => unknown): Promise<void> {
  const dir = corrupted(t, change)
  const repaired = await repair(t, dir)
  const running = await start(t, dir)
  if (running === undefined) return t.pass(`${what}: the server refuses to start`)
  const client = await running.connect()
  const refused = await refusedKeys(t, client, what)
  t.same(repaired?.lost.filter(key => !refused.includes(key)) ?? [], [], `${what}: the repair keeps what was readable`)
  const writes = [`SET new ${'n'.repeat(5000)}`, 'SET tiny 1', ...refused.map(key => `DEL ${key}`)]
  const [saved] = (await client.lines([...writes, 'SAVE'])).slice(-1)
  t.match(saved, /^\+OK|MDB_CORRUPTED/, `${what}: a checkpoint works, or names the corruption`)
  await refusedKeys(t, client, `${what}, after a checkpoint`, refused)
  t.same(running.stopped, [])
  await running.server.close({ save: false })
  const again = await startInProcess(t, dir, SETTINGS)
  const reader = await again.connect()
  await refusedKeys(t, reader, `${what}, after a restart`, refused)
  t.match(await reader.text('GET', 'new'), /^\$5000\r\nn{5000}\r\n$|^-CORRUPT/)
  await again.server.close({ save: false })
  rmSync(dir, { recursive: true })
}

t.test('a flipped bit or a zeroed page anywhere', async t => {
  const rng = seeded()
  t.comment(`SEED=${rng.seed}`)
  const kinds = Array.from(new Set(pages.map(({ tree, kind }) => `${tree} ${kind}`)))
  for (let i = 0; i < TRIALS; i++) {
    // Most of the file is values and free pages, so most trials aim at LMDB's own bytes.
    const [tree, kind] = rng.pick(kinds).split(' ')
    const page = rng.pick(pagesIn(tree, kind))
    const node = page.nodes.length > 0 && rng.chance(0.7) ? rng.pick(page.nodes) : undefined
    const aimed = node === undefined ? page.at + rng.below(32) : rng.between(node.at, node.valueAt + 7)
    const at = i % 5 === 0 ? rng.below(intact.length) : Math.min(aimed, intact.length - 1)
    const [isZeroed, bit] = [rng.chance(0.3), rng.below(8)]
    const what = `${isZeroed ? 'zeros' : `bit ${bit}`} at ${at}${at === aimed ? ` (a ${kind} of ${tree})` : ''}`
    await trial(t, what, file => (isZeroed ? zero(file, { at: at - (at % PAGE_BYTES) }) : (file[at] ^= 1 << bit)))
  }
})

for (const tree of ['pages', 'heads', 'records', 'parts']) {
  t.test(`after a leaf of ${tree} is zeroed, deleting the refused keys keeps checkpoints working`, async t => {
    const leaves = pagesIn(tree, 'leaf')
    t.ok(leaves.length > 3)
    const dir = corrupted(t, file => zero(file, leaves[1]))
    let refused: string[] = []
    for (const round of ['first', 'second']) {
      const { server, connect } = await startInProcess(t, dir, SETTINGS)
      const client = await connect()
      if (round === 'first') refused = await refusedKeys(t, client, tree)
      t.ok(refused.length > 0 && refused.length < 50, `${refused.length} keys are refused`)
      t.notMatch((await client.lines(refused.map(key => `DEL ${key}`))).join(''), /^-/m)
      for (const i of range(3)) t.same(await client.lines([`SET ${round}${i} 1`, 'SAVE']), ['+OK\r\n', '+OK\r\n'])
      t.same(await refusedKeys(t, client, tree, refused), [])
      await server.close({ save: false })
    }
  })
}

t.test('a repair loses nothing to a page that holds no row', async t => {
  const metas = [newerMeta(intact), PAGE_BYTES - newerMeta(intact)].map(at => ({ at, tree: 'meta', kind: 'page' }))
  const branches = ['pages', 'directory'].map(tree => pagesIn(tree, 'branch')[0])
  for (const page of [...metas, pagesIn('tables', 'leaf')[0], pagesIn('free', 'leaf')[0], ...branches]) {
    const dir = corrupted(t, file => zero(file, page))
    t.not(
      await runTool(checkTool, dir).then(
        ({ status }) => status,
        () => 1,
      ),
      0,
      'check finds the page',
    )
    t.same((await repair(t, dir))?.lost, [], `a zeroed ${page.kind} of ${page.tree}`)
  }
})

t.test('a flipped bit in a leaf costs a repair at most the row that has it', async t => {
  const leaf = pagesIn('heads', 'leaf')[2]
  const node = leaf.nodes[1]
  for (const [at, losses] of [
    [leaf.at + 20, 0],
    [leaf.at + 23, 0],
    [node.at + 7, 1],
    [node.valueAt - 1, 1],
  ]) {
    const repaired = await repair(
      t,
      corrupted(t, file => (file[at] ^= 0x40)),
    )
    t.equal(repaired?.lost.length, losses, `byte ${at - leaf.at}`)
  }
})
