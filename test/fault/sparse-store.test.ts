// A store with holes, where it meets the tools, a replica, the archive, the quota and a full disk.

import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { isWhole } from '../../src/cli/admin/check.js'
import { compactTool } from '../../src/cli/admin/compact.js'
import { checkDirectory } from '../../src/cli/admin/directory-check.js'
import { copyDirectory } from '../../src/cli/admin/directory-copy.js'
import { repairDirectory } from '../../src/cli/admin/repair.js'
import { statsOf } from '../../src/cli/admin/stats.js'
import { allocatedBytes } from '../../src/storage/disk/holes.js'
import { Environment } from '../../src/storage/lmdb/environment.js'
import { PageReturner } from '../../src/storage/lmdb/page-returner.js'
import { archived, info, onlyTimeline, restore, shows } from '../server/archive/support.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { info as replicationInfo, startNode } from '../server/replication/harness.js'
import { preload } from '../support/preload.js'
import { RespClient } from '../support/resp-client.js'
import { noise } from '../support/seeded.js'
import '../support/slow-setup.js'
import { FILE_SYSTEM, smallDisk } from '../support/small-disk.js'
import { startServer } from '../support/start-server.js'
import type { StartOptions } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'

t.setTimeout(300_000)
const MIB = 1 << 20
const SILENT = { out: () => undefined, err: () => undefined }
const ENTRY = noise(60_000)

const storeOf = (dir: string) => join(dir, 'store', 'data.mdb')
const allocatedMib = (path: string) => allocatedBytes(statSync(path)) / MIB

/** A file of about 25 MiB, of which less than one has blocks. */
const original = await (async () => {
  const node = await startNode(t)
  for (let i = 0; i < 400; i++) await node.client.text('XADD', i % 50 === 25 ? 'kept' : 'drained', '*', 'f', ENTRY)
  await node.say('SAVE', 'XTRIM drained MAXLEN 0', 'SAVE', 'SET a 1', 'SAVE')
  const digest = await node.say('DEBUG DIGEST')
  await node.server.close({ save: false })
  const environment = new Environment(join(node.dir, 'store'))
  const returner = new PageReturner(environment)
  while (!returner.step({ keepBytes: 0, isUrgent: true }, () => false).isDone);
  await environment.close()
  return { dir: node.dir, digest }
})()

function sparseCopy(to: string): string {
  execFileSync('cp', ['-a', '--sparse=always', `${original.dir}/.`, to])
  return to
}

async function digestOf(t: Test, dir: string): Promise<string> {
  const node = await startNode(t, {}, dir)
  const digest = await node.say('DEBUG DIGEST')
  await node.server.close({ save: false })
  return digest
}

async function serve(t: Test, options: StartOptions) {
  const server = await startServer(options)
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  return { server, client }
}

/** Adds entries to the stream `s` until the disk is full, and returns how many. */
async function fill(client: RespClient): Promise<number> {
  for (let added = 0; ;) {
    const reply = await client.text('XADD', 's', '*', 'f', ENTRY)
    if (reply.startsWith('$')) added++
    else if (reply.includes('Commands that add data are refused')) return added
    else await client.text('SAVE')
  }
}

t.test('check, stats, backup, repair and compact', async t => {
  const dir = sparseCopy(tempDir(t))
  t.ok(statSync(storeOf(dir)).size > 20 * MIB && allocatedMib(storeOf(dir)) < 1)
  t.ok(isWhole(await checkDirectory(dir, SILENT)))
  t.ok((await statsOf(dir, 1)).returnedBytes > 20 * MIB)
  const [backup, repaired] = [join(tempDir(t), 'backup'), join(tempDir(t), 'repaired')]
  await copyDirectory(dir, backup, SILENT)
  await repairDirectory(dir, repaired, SILENT)
  await runTool(compactTool, dir)
  for (const copy of [backup, repaired, dir]) {
    t.ok(statSync(storeOf(copy)).size < MIB)
    t.equal(await digestOf(t, copy), original.digest)
  }
})

t.test('a full sync, a base backup and its restore keep the holes', async t => {
  const archiveDir = tempDir(t)
  const primary = await startNode(t, { archiveDir, archiveInterval: 1 }, sparseCopy(tempDir(t)))
  const replica = await startNode(t)
  await replica.follow(primary)
  t.equal(await replica.say('DEBUG DIGEST'), original.digest)
  t.ok(allocatedMib(storeOf(replica.dir)) < 1)
  t.ok(Number((await replicationInfo(primary.client)).total_net_repl_output_bytes) < 8 * MIB)

  await archived(primary.client)
  t.ok(allocatedMib(onlyTimeline(archiveDir).bases[0].path) < 2)
  const { dir } = await restore(t, archiveDir, '--until', 'latest')
  t.ok(allocatedMib(storeOf(dir)) < 1)
  t.equal(await digestOf(t, dir), original.digest)
})

t.test('the quota counts blocks, and not the length of the file', async t => {
  const { client, dir } = await startNode(t, { maxDiskBytes: 8 * MIB }, sparseCopy(tempDir(t)))
  const entries = await fill(client)
  t.ok(entries > 80, `${entries} entries fit`)
  await client.text('SAVE')
  t.ok(allocatedMib(storeOf(dir)) < 8)
})

const NEEDS_HOLES = { skip: FILE_SYSTEM === 'btrfs' && 'the server punches no holes on Btrfs' }

t.test('a disk that is smaller than the holes is filled, drained and filled again', NEEDS_HOLES, async t => {
  const disk = await smallDisk(t, 12)
  if (disk === undefined) return
  sparseCopy(disk.outside)
  const { server, client } = await serve(t, { dir: disk.inside, through: disk.through })
  const entries = await fill(client)
  t.ok(entries > 120, `${entries} entries fit`)
  await client.text('XGROUP', 'CREATE', 's', 'g', 0)
  await client.text('SAVE')
  disk.fill(0)
  let acknowledged = 0
  for (;;) {
    const read = await client.text('XREADGROUP', 'GROUP', 'g', 'a', 'COUNT', 20, 'STREAMS', 's', '>')
    const ids = read.match(/^\d{13}-\d+/gm)
    if (ids === null) break
    acknowledged += Number((await client.text('XACK', 's', 'g', ...ids)).slice(1))
    t.equal(await client.text('SAVE'), '+OK\r\n', 'the reserve pays for the holes that a checkpoint fills')
  }
  t.equal(acknowledged, entries)
  await client.text('DEL', 's')
  await shows(client, 'disk_full', '0')
  t.ok(Number((await info(client)).space_return_total_bytes) > MIB, 'the freed pages count once they are returned')
  await until('the pass has ended', async () => Number((await info(client)).store_free_bytes) < MIB)
  t.ok((await fill(client)) > 60)
  t.notMatch(server.output(), /failed|Errors/)
})

t.test('a file system without holes is logged, and free pages are still reused', async t => {
  const through = preload(
    t,
    `int fallocate(int fd, int mode, off_t at, off_t bytes) {
       if (mode & FALLOC_FL_PUNCH_HOLE) return errno = EOPNOTSUPP, -1;
       return REAL(fallocate)(fd, mode, at, bytes);
     }
     int fallocate64(int fd, int mode, off64_t at, off64_t bytes) { return fallocate(fd, mode, at, bytes); }`,
  )
  const { server, client } = await serve(t, { dir: tempDir(t), through, args: ['--max-disk-bytes', '4mb'] })
  await until('it is logged', () => server.output().includes('the file system cannot punch holes'))
  await shows(client, 'space_return_enabled', '0')
  await fill(client)
  await client.text('DEL', 's')
  await shows(client, 'disk_full', '0')
  t.ok((await fill(client)) > 30)
  t.equal(server.output().match(/cannot punch holes/g)?.length, 1)
})
