// On a Btrfs with redundant data, the server's files keep their checksums. The images need root and btrfs-progs.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool, restoreTool } from '../../src/cli/admin/backup.js'
import { checkTool } from '../../src/cli/admin/check.js'
import { compactTool } from '../../src/cli/admin/compact.js'
import { vacuumTool } from '../../src/cli/admin/vacuum.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { startInProcess } from '../support/in-process.js'
import '../support/slow-setup.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'
import { btrfs } from './btrfs-image.js'

const WARNING = 'Btrfs keeps no checksums'
const READER_TABLE = 'store/lock.mdb'

/** Leaves out the reserve, which has no contents, and the journal's marks, which recovery can do without. */
function withoutChecksums(dir: string): string[] {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter(name => !/(reserve|[A-Z]+)$/.test(name))
  const listing = execFileSync('lsattr', ['-d', ...names.sort()], { cwd: dir, encoding: 'utf8' })
  return Array.from(listing.matchAll(/^\S*C\S* (.*)/gm), ([, name]) => name)
}

/** Runs a server that increments a counter. Returns the count, and what the server said about data.mdb. */
async function visit(t: Test, dir: string, primaryPort?: number): Promise<unknown[]> {
  const { server, lines, connect } = await startInProcess(t, dir)
  const client = await connect()
  if (primaryPort !== undefined) {
    await client.text('REPLICAOF', '127.0.0.1', primaryPort)
    await until('the sync', async () => (await client.text('INFO')).includes('master_link_status:up'))
    await client.text('REPLICAOF', 'NO', 'ONE')
  }
  const count = Number((await client.text('INCR', 'visits')).slice(1))
  await server.close()
  return [count, ...(lines.join('').match(/Btrfs (copies|keeps no checksums)/g) ?? [])]
}

t.test('with redundant data, only the reader table is overwritten in place', async t => {
  const dir = (await btrfs(t, 'dup'))?.path('data')
  if (dir === undefined) return
  t.same(await visit(t, dir), [1])
  t.same(withoutChecksums(dir), [READER_TABLE])
})

t.test('a store without checksums is reported, and every new copy of it has them', async t => {
  const disk = await btrfs(t, 'single')
  if (disk === undefined) return
  const [dir, replica, old] = ['data', 'replica', 'old'].map(disk.path)
  for (const one of [dir, replica]) t.same(await visit(t, one), [1])
  await runTool(backupTool, dir, old)
  mkdirSync(join(dir, 'journal/inherited'))
  for (const name of ['store/data.mdb', 'journal/inherited']) t.ok(withoutChecksums(dir).includes(name), name)

  disk.addRedundancy()
  t.same(await visit(t, dir), [2, WARNING])
  t.same(withoutChecksums(dir), ['store/data.mdb', READER_TABLE])
  const [backup, restored, repaired] = ['backup', 'restored', 'repaired'].map(disk.path)
  await runTool(backupTool, dir, backup)
  await runTool(restoreTool, old, restored)
  await runTool(checkTool, dir, '--repair', repaired)
  await runTool(compactTool, dir)
  await visit(t, replica, (await startInProcess(t, tempDir(t))).port)
  for (const one of [backup, restored, repaired, dir, replica]) {
    t.same(
      withoutChecksums(one).filter(name => name !== READER_TABLE),
      [],
      one,
    )
  }
  t.same([await visit(t, dir), await visit(t, restored)], [[3], [2]])
})

t.test('VACUUM says what remains to be done where the store is copied on write', async t => {
  for (const profile of ['dup', 'single'] as const) {
    const dir = (await btrfs(t, profile))?.path('data')
    if (dir === undefined) return
    const { server, lines } = await startInProcess(t, dir)
    const { status, out } = await runTool(vacuumTool, '--port', String(server.tcpPort))
    const remedy = /copies on write\..* remains on the device\..*"millrace compact".*"fstrim"/
    t.same([status, remedy.test(out), remedy.test(lines.join(''))], [0, profile === 'dup', profile === 'dup'], profile)
    await server.close()
  }
})
