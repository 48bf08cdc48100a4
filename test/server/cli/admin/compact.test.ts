import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, watch, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { checkTool } from '../../../../src/cli/admin/check.js'
import { compactTool } from '../../../../src/cli/admin/compact.js'
import { Environment } from '../../../../src/storage/lmdb/environment.js'
import { Proof, proofOf } from '../../../../src/storage/lmdb/row-checksum.js'
import { decompressed } from '../../../../src/storage/lmdb/stored-page.js'
import { Table } from '../../../../src/storage/row.js'
import { DATA_FORMAT_VERSION } from '../../../../src/storage/data-directory.js'
import { unpack } from '../../../compatibility/formats/archive.js'
import { isSealed, pagesOf, zero } from '../../../support/lmdb-layout.js'
import { RespClient } from '../../../support/resp-client.js'
import { SLOW } from '../../../support/slow.js'
import { ROOT } from '../../../support/sources.js'
import { startServer } from '../../../support/start-server.js'
import { tempDir } from '../../../support/temp-dir.js'
import { fill } from './damage.js'
import { runTool } from './tool-run.js'

t.setTimeout(300_000)

t.test('compact returns space, keeps the store and the journal, and survives being killed', SLOW, async t => {
  const dir = tempDir(t)
  const store = join(dir, 'store')
  const start = async () => {
    const server = await startServer({ dir, args: ['--enable-debug-command', 'yes'] })
    const client = await RespClient.connect(server.port)
    t.teardown(() => (client.close(), server.kill9()))
    return { server, client }
  }
  const { server, client } = await start()
  await fill(client)
  await client.text('EVAL', "for i = 1, 400 do redis.call('SET', 'big' .. i, string.rep('x', 60000)) end", 0)
  await client.text('SAVE')
  await client.text('EVAL', "for i = 1, 400 do redis.call('DEL', 'big' .. i) end", 0)
  await client.text('SAVE')
  await client.text('SET', 'journaled', 'only')
  const digest = await client.text('DEBUG', 'DIGEST')
  t.match(digest, /[0-9a-f]{40}/)
  await t.rejects(runTool(compactTool, dir), /is in use/)
  await server.kill9()
  const before = statSync(join(store, 'data.mdb')).size

  const child = spawn(join(ROOT, 'dist/millrace.js'), ['compact', dir])
  const watcher = watch(store, (_, name) => name === 'compacting' && child.kill('SIGKILL'))
  await once(child, 'exit')
  watcher.close()
  t.equal((await runTool(checkTool, dir)).status, 0)
  // As after a crash just before the rename.
  mkdirSync(join(store, 'compacting'), { recursive: true })
  cpSync(join(store, 'data.mdb'), join(store, 'compacting', 'data.mdb'))
  rmSync(join(store, 'lock.mdb'), { force: true })

  const { bytesAfter } = JSON.parse((await runTool(compactTool, dir, '--json')).out) as { bytesAfter: number }
  t.ok(bytesAfter < before / 4, `from ${before} to ${bytesAfter} bytes`)
  t.match(statSync(join(store, 'data.mdb')), { size: bytesAfter })
  t.equal(statSync(join(store, 'data.mdb')).mode & 0o007, 0)
  t.notOk(readdirSync(store).includes('compacting'))
  const after = await start()
  t.equal(await after.client.text('DEBUG', 'DIGEST'), digest)
  t.equal(await after.client.text('SAVE'), '+OK\r\n')
  t.equal((await runTool(checkTool, dir)).status, 0)
})

t.test(
  'a store of format 11 gains the protection of format 12, and is repaired with its older checksums',
  SLOW,
  async t => {
    const root = tempDir(t)
    unpack('version-11.tar.br', root)
    const [dir, broken] = [join(root, 'store'), join(root, 'journal')]
    const protection = async () => {
      const environment = new Environment(join(dir, 'store'), 'read')
      const proofs = environment.tables.flatMap((rows, table) =>
        Array.from(environment.keys(table), key => {
          const stored = rows.getBinary(key)!
          return proofOf(table, key, table === Table.Pages ? decompressed(stored) : stored)
        }),
      )
      await environment.close()
      const file = readFileSync(join(dir, 'store/data.mdb'))
      const seals = pagesOf(file).flatMap(page => (page.kind === 'large' ? [] : isSealed(file, page)))
      return { proofs: new Set(proofs), seals: new Set(seals) }
    }
    const contents = async (folder: string) => {
      const { whole, keys, pages } = JSON.parse((await runTool(checkTool, folder, '--json')).out)
      return { whole, keys, pages }
    }
    const before = await contents(dir)
    t.same(await protection(), { proofs: new Set([Proof.Value]), seals: new Set([false]) })
    await runTool(compactTool, dir)
    t.same(await protection(), { proofs: new Set([Proof.ValueAndPlace]), seals: new Set([true]) })
    t.match(readFileSync(join(dir, 'FORMAT'), 'latin1'), `version ${DATA_FORMAT_VERSION}`)
    // The purge deletes the expired producer of a packed stream, whose record moves to a new block.
    t.same(await contents(dir), { ...before, pages: before.pages + 1, whole: true })

    const intact = await contents(broken)
    const file = readFileSync(join(broken, 'store/data.mdb'))
    writeFileSync(
      join(broken, 'store/data.mdb'),
      zero(
        file,
        pagesOf(file).find(({ kind }) => kind === 'branch')!,
      ),
    )
    await t.rejects(runTool(compactTool, broken), /cannot be read|cannot be compacted/)
    await runTool(checkTool, broken, '--repair', join(root, 'repaired'))
    t.match(await contents(join(root, 'repaired')), { whole: true, keys: intact.keys })
  },
)
