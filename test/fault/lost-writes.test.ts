// A device that drops a write leaves an earlier page, whose seal and checksums hold. No reader may take it for current.

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { CorruptionError, UsageError } from '../../src/base/errors.js'
import { backupTool } from '../../src/cli/admin/backup.js'
import { checkTool } from '../../src/cli/admin/check.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { startInProcess } from '../support/in-process.js'
import { newerMeta, PAGE_BYTES, pagesOf } from '../support/lmdb-layout.js'
import { SLOW } from '../support/slow.js'
import { tempDir } from '../support/temp-dir.js'

t.setTimeout(600_000)
const SETTINGS = { packedMaxBytes: 64, scrubInterval: 0 }
const SIZES = { packed: 10, inLeaf: 300, onePage: 3000 }
const READS = [...Object.keys(SIZES).map(key => `GET ${key}`), 'HGET hash f']
const storeFile = (dir: string) => join(dir, 'store/data.mdb')
const writesOf = (letter: string) => [
  ...Object.entries(SIZES).map(([key, size]) => `SET ${key} ${letter.repeat(size)}`),
  `HSET hash f ${letter.repeat(200)}`,
  'SAVE',
]

function refusal(error: unknown): undefined {
  if (!(error instanceof CorruptionError || error instanceof UsageError)) throw error
}

/** The replies that show the data of an earlier checkpoint. */
async function staleReplies(t: Test, dir: string, letter: string): Promise<string[]> {
  const running = await startInProcess(t, dir, SETTINGS).catch(refusal)
  if (running === undefined) return []
  const replies = await (await running.connect()).lines(READS)
  await running.server.close({ save: false })
  return replies.filter(reply => /^\$\d/.test(reply) && !reply.endsWith(`${letter}\r\n`))
}

/** For each kind of page, a directory in which its last write is undone. An earlier page of that kind is preferred. */
async function directoriesWithLostWrites(t: Test) {
  const original = tempDir(t)
  const { server, connect } = await startInProcess(t, original, SETTINGS)
  const client = await connect()
  await client.lines(Array.from({ length: 40 }, (_, i) => `SET other${i} ${'o'.repeat(300)}`))
  const found = new Map<string, { dir: string; letter: string; isAlike: boolean }>()
  const kindAt = new Map<number, string>()
  for (const letter of 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMN') {
    const older = readFileSync(storeFile(original))
    await client.lines(writesOf(letter))
    const newer = readFileSync(storeFile(original))
    for (const { at, tree, kind } of [...pagesOf(newer), { at: newerMeta(newer), tree: 'file', kind: 'meta' }]) {
      const [name, was] = [`${kind} of ${tree}`, older.subarray(at, at + PAGE_BYTES)]
      const isAlike = kindAt.get(at) === name
      kindAt.set(at, name)
      if (was.length === 0 || was.equals(newer.subarray(at, at + PAGE_BYTES))) continue
      if (found.has(name) && (found.get(name)!.isAlike || !isAlike)) continue
      const dir = tempDir(t)
      cpSync(original, dir, { recursive: true, filter: path => !/\/(reserve|LOCK)$/.test(path) })
      writeFileSync(storeFile(dir), Buffer.from(newer).fill(was, at, at + PAGE_BYTES))
      found.set(name, { dir, letter, isAlike })
    }
  }
  await server.close({ save: false })
  return found
}

t.test('check finds a lost write of any page, and no server, repair or backup shows earlier data', SLOW, async t => {
  const found = await directoriesWithLostWrites(t)
  const kinds = ['leaf of heads', 'branch of heads', 'large of heads', 'leaf of tables', 'leaf of free', 'meta of file']
  t.same(
    kinds.filter(kind => !found.has(kind)),
    [],
  )
  for (const [name, { dir, letter, isAlike }] of found) {
    const what = `${name}, over ${isAlike ? 'its like' : 'another page'}`
    t.not((await runTool(checkTool, dir).catch(refusal))?.status, 0, `${what}: check`)
    const [repaired, backup] = [join(tempDir(t), 'repaired'), join(tempDir(t), 'backup')]
    const repair = await runTool(checkTool, dir, '--repair', repaired).catch(refusal)
    const goesBack = name === 'meta of file'
    if (goesBack) t.match(repair?.out, 'has lost a checkpoint', 'the repair says that it goes back')
    await runTool(backupTool, dir, backup).catch(refusal)
    for (const [use, copy] of Object.entries({ dir, backup, ...(!goesBack && { repaired }) })) {
      t.same(await staleReplies(t, copy, letter), [], `${what}: ${use}`)
      rmSync(copy, { recursive: true })
    }
  }
})
