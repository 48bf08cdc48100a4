// The files of a data directory under damage, limits, full disks, killed tools and other users.

import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool, restoreTool } from '../../src/cli/admin/backup.js'
import { checkTool } from '../../src/cli/admin/check.js'
import { compactTool } from '../../src/cli/admin/compact.js'
import { statsTool } from '../../src/cli/admin/stats.js'
import { dumpStreamTool } from '../../src/cli/admin/stream-dump.js'
import { replaceFile } from '../../src/config/config-file.js'
import { DataDirectory } from '../../src/storage/data-directory.js'
import { Environment } from '../../src/storage/lmdb/environment.js'
import { filledFolder } from '../server/cli/admin/damage.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { RespClient } from '../support/resp-client.js'
import '../support/slow-setup.js'
import { smallDisk } from '../support/small-disk.js'
import { ROOT } from '../support/sources.js'
import { startServer } from '../support/start-server.js'
import type { StartOptions } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'

t.setTimeout(300_000)
const MAIN = join(ROOT, 'dist/millrace.js')
const original = await filledFolder(t)

function copy(t: Test): string {
  const dir = tempDir(t)
  fs.cpSync(original, dir, { recursive: true })
  return dir
}

function run(...[program, ...args]: string[]) {
  return spawnSync(program, args, { encoding: 'utf8', cwd: ROOT })
}

async function serve(t: Test, options: StartOptions): Promise<RespClient> {
  const server = await startServer(options)
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  return client
}

t.test('damaged meta pages are a clear error and the file is left alone', async t => {
  const dir = copy(t)
  const file = join(dir, 'store', 'data.mdb')
  const whole = fs.readFileSync(file)
  const damaged = [0, 100, 4096, 5000, 8192].map(length => whole.subarray(0, length))
  for (const page of [4096, 0]) {
    for (const at of [0, 18, 24, 28, 49, 52, 92, 100, 140, 148, 156]) {
      damaged.push(Buffer.from(whole).fill(0x55, page + at, page + at + 1))
    }
    damaged.push(Buffer.from(whole).fill(0, page, page + 4096))
  }
  const message = /data\.mdb is damaged: .*Restore/
  for (const bytes of damaged) {
    fs.writeFileSync(file, bytes)
    t.throws(() => new Environment(join(dir, 'store')), message)
    t.ok(fs.readFileSync(file).equals(bytes))
  }
  const target = join(tempDir(t), 'target')
  for (const tool of [checkTool, statsTool, compactTool]) await t.rejects(runTool(tool, dir), message)
  for (const tool of [backupTool, restoreTool]) await t.rejects(runTool(tool, dir, target), message)
  await t.rejects(runTool(dumpStreamTool, dir, 'stream', target), message)
  await t.rejects(startServer({ dir }), /exited with 1 [^]*meta page 0 is invalid/)
})

t.test('a crash while the store is being created is not damage', async t => {
  const store = tempDir(t)
  for (const name of ['creating', 'data.mdb']) fs.writeFileSync(join(store, name), '')
  await new Environment(store).close()
  t.same(fs.readdirSync(store).sort(), ['data.mdb', 'lock.mdb'])
})

t.test('server and tools work under an address space limit', async t => {
  const dir = copy(t)
  const through = ['prlimit', '--as=4096000000']
  const client = await serve(t, { dir, through })
  const length = Number((await client.text('XLEN', 'stream')).slice(1))
  await client.text('XADD', 'stream', '*', 'f', 'v')
  t.equal(await client.text('SAVE'), '+OK\r\n')
  t.equal(await client.text('XLEN', 'stream'), `:${length + 1}\r\n`)
  t.match(run(...through, MAIN, 'backup', dir, tempDir(t), '--check'), { status: 0, stdout: /verified/ })
})

t.test('a reader that was killed does not make the file grow', async t => {
  const dir = copy(t)
  const client = await serve(t, { dir })
  const reader = `require('lmdb').open({ path: process.argv[1], readOnly: true }).useReadTransaction()
    process.kill(process.pid, 'SIGKILL')`
  t.equal(run(process.execPath, '-e', reader, join(dir, 'store')).signal, 'SIGKILL')
  const size = () => fs.statSync(join(dir, 'store', 'data.mdb')).size
  const before = size()
  for (let i = 0; i < 30; i++) {
    await client.text('SET', 'rewritten', String(i % 10).repeat(50_000))
    await client.text('SAVE')
  }
  t.ok(size() - before < 500_000, `it grew by ${size() - before} bytes`)
})

t.test('other users can read nothing in a backup or an opened directory', async t => {
  const all = (dir: string) =>
    ['', ...fs.readdirSync(dir, { recursive: true, encoding: 'utf8' })].map(name => join(dir, name))
  const exposed = (dir: string) => all(dir).filter(path => (fs.statSync(path).mode & 0o006) !== 0)
  t.same(exposed(original), [])
  const dir = copy(t)
  for (const path of all(dir)) fs.chmodSync(path, 0o777)
  const backup = join(tempDir(t), 'backup')
  await runTool(backupTool, dir, backup)
  t.same(exposed(backup), [])
  new DataDirectory(dir).release()
  t.same(exposed(dir), [])
})

t.test('restore onto a mount point, and tools on a full disk', async t => {
  const disk = await smallDisk(t, 8)
  if (disk === undefined) return
  fs.mkdirSync(join(disk.outside, 'lost+found'))
  t.equal(run(...disk.through, MAIN, 'restore', original, disk.inside).status, 0)
  disk.fill(20_000)
  await t.rejects(runTool(backupTool, original, join(disk.outside, 'backup')), /No space left/)
  await t.rejects(runTool(compactTool, disk.outside), /Compacting needs \d+ bytes/)
  t.same(fs.readdirSync(disk.outside).sort(), [
    'FORMAT',
    'LOCK',
    'RETENTION-PAUSED',
    'filler',
    'journal',
    'lost+found',
    'store',
  ])
  t.equal((await runTool(checkTool, disk.outside)).status, 0)
})

t.test('CONFIG REWRITE and ACL SAVE that do not fit leave the old files', async t => {
  const disk = await smallDisk(t, 1)
  if (disk === undefined) return
  const files = {
    conf: `${'# comment\n'.repeat(1000)}timeout 0\n`,
    acl: `user default on nopass ~${'k'.repeat(9000)} +@all\n`,
  }
  for (const [name, text] of Object.entries(files)) fs.writeFileSync(join(disk.outside, name), text)
  const withConfig = ['sh', '-c', 'main=$1; shift; exec "$main" "$0" "$@"', join(disk.inside, 'conf')]
  const client = await serve(t, {
    dir: tempDir(t),
    through: [...disk.through, ...withConfig],
    args: ['--aclfile', join(disk.inside, 'acl')],
  })
  disk.fill(4096)
  t.match(await client.text('CONFIG', 'REWRITE'), /^-ERR .*space/)
  t.match(await client.text('ACL', 'SAVE'), /^-ERR .*save/)
  for (const [name, text] of Object.entries(files)) t.equal(fs.readFileSync(join(disk.outside, name), 'utf8'), text)
  t.same(fs.readdirSync(disk.outside).sort(), ['acl', 'conf', 'filler'])
})

t.test('a replaced file keeps its mode and the link to it', async t => {
  const [file, link] = [join(tempDir(t), 'file'), join(tempDir(t), 'link')]
  fs.writeFileSync(file, 'old', { mode: 0o600 })
  fs.symlinkSync(file, link)
  replaceFile(link, 'new')
  t.same([fs.readFileSync(file, 'utf8'), fs.statSync(file).mode & 0o777], ['new', 0o600])
})

/** Fails a write at the file size limit, and prints lmdb's message. */
const FAILING_WRITE = `
  const db = require('lmdb').open({ path: process.argv[1], encoding: 'binary', overlappingSync: false })
  db.putSync('first', Buffer.alloc(2e6))
  const { size } = fs.statSync(process.argv[1] + '/data.mdb')
  child_process.execFileSync('prlimit', ['--pid', String(process.pid), '--fsize=' + size])
  try {
    db.transactionSync(() => { for (let i = 0; i < 50; i++) db.putSync(i, Buffer.alloc(1e6)) })
  } catch ({ message }) {
    console.log(message)
  }`

t.test('lmdb describes a failed write in full', async t => {
  const build = `LMDB_PREBUILD=${process.cwd()}/native/build/lmdb`
  const { stdout } = run('env', build, process.execPath, '-e', FAILING_WRITE, tempDir(t))
  t.match(stdout, /^File too large: Attempting to write page .*, buffer sizes \d+ \d+ \d{7}\n/)
})
