// Passes over the whole store leave the kernel's cache as they found it. fincore tells what is cached.

import { execFileSync } from 'node:child_process'
import { readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool } from '../../../src/cli/admin/backup.js'
import { addon } from '../../../src/native/addon.js'
import { readUncached } from '../../../src/storage/disk/uncached-file.js'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { UncachedEnvironment } from '../../../src/storage/lmdb/uncached-environment.js'
import { Table } from '../../../src/storage/row.js'
import { archived, onlyTimeline } from '../../server/archive/support.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import '../../support/slow-setup.js'
import { scrubbed, storeFile } from '../integrity/corrupt-store.js'
import { caughtUp, until } from '../../server/replication/harness.js'
import { cachedBytes, dropCache, whyNoCacheControl } from '../../support/file-cache.js'
import { RespClient } from '../../support/resp-client.js'
import { noise } from '../../support/seeded.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const MIB = 1 << 20
/** More than a writer leaves unsynced. */
const STORE_MIB = 36
const ENTRY_BYTES = 16 << 10
/** The kernel drops only whole folios, which are aligned and at most 2 MiB long. */
const WARM_MIB = 8
/** For what the server itself reads meanwhile, and what the kernel reclaims of its own accord. */
const SLACK_BYTES = 2 * MIB

/** Another process reads the file, and all but its start is dropped. */
function warmPart(path: string): void {
  dropCache(path)
  execFileSync('cat', [path], { stdio: 'ignore' })
  dropCache(path, WARM_MIB)
}

const skip = whyNoCacheControl(t)
const dir = tempDir(t)
const [store, file] = [join(dir, 'store'), storeFile(dir)]

/** Checks that the warm part is still cached, and little else. */
function checkOnlyWarm(t: Test): void {
  const all = cachedBytes(file)
  dropCache(file, WARM_MIB)
  const warm = cachedBytes(file)
  t.ok(warm >= WARM_MIB * MIB - SLACK_BYTES, 'what was warm is warm', { warm })
  t.ok(all - warm <= SLACK_BYTES, 'what was cold is cold', { cached: all - warm })
}

function checkCold(t: Test, path: string): void {
  t.ok(statSync(path).size > STORE_MIB * MIB, 'the copy has the data')
  t.ok(cachedBytes(path) <= SLACK_BYTES, 'the copy is not cached', { cached: cachedBytes(path) })
}

function readAll(environment: Environment): number {
  return Array.from(environment.scan(Table.Pages, Buffer.alloc(0))).reduce((sum, { value }) => sum + value.length, 0)
}

/** The built server starts its child processes much faster than one from source. */
async function start(t: Test, folder: string, ...args: string[]) {
  const server = await startServer({ dir: folder, args: ['--scrub-interval', '0', '--shutdown-timeout', '0', ...args] })
  const client = await RespClient.connect(server.port)
  t.teardown(async () => {
    client.close()
    await server.stop()
  })
  return { ...server, client }
}

t.test('a store is filled', { skip }, async t => {
  const { client, stop } = await start(t, dir)
  const bytes = noise(MIB)
  const entry = (i: number): Buffer => bytes.subarray((i * ENTRY_BYTES) % MIB).subarray(0, ENTRY_BYTES)
  const length = (STORE_MIB * MIB) / ENTRY_BYTES
  await Promise.all(Array.from({ length }, (_, i) => client.command('XADD', i % 7, '*', 'v', entry(i))))
  await stop()
  warmPart(file)
  checkOnlyWarm(t)
  const environment = new Environment(store, 'read')
  readAll(environment)
  await environment.close()
  t.ok(cachedBytes(file) > STORE_MIB * MIB, 'a plain pass leaves all of it in the cache')
})

t.test('pages are dropped while the pass goes on', { skip }, async t => {
  warmPart(file)
  const sweeper = addon.startSweeper(realpathSync(file, 'buffer'), 4 * MIB, 16 * MIB)
  const environment = new Environment(store, 'read')
  try {
    t.ok(readAll(environment) > STORE_MIB * MIB)
    await until('most pages are dropped', () => cachedBytes(file) < (STORE_MIB / 2) * MIB)
  } finally {
    addon.stopSweeper(sweeper)
    await environment.close()
  }
  checkOnlyWarm(t)
})

t.test('what another process reads during a pass stays', { skip }, async t => {
  dropCache(file)
  const environment = UncachedEnvironment.open(store, 'paced')
  warmPart(file)
  environment.read(Table.Pages, environment.keys(Table.Pages)[Symbol.iterator]().next().value)
  await environment.close()
  checkOnlyWarm(t)
})

t.test('a backup and its check', { skip }, async t => {
  const copy = join(tempDir(t), 'copy')
  warmPart(file)
  t.match(await runTool(backupTool, dir, copy, '--check'), { status: 0, out: /verified/ })
  checkOnlyWarm(t)
  checkCold(t, storeFile(copy))
})

t.test('the scrub, an RDB file, and a full sync on both sides', { skip }, async t => {
  const primary = await start(t, dir)
  warmPart(file)
  t.match(await scrubbed(primary), { scrub_last_status: 'ok' })
  checkOnlyWarm(t)

  const socket = connect(primary.port, '127.0.0.1')
  socket.resume().write('SYNC\r\n')
  await until('the RDB file has arrived', () => socket.bytesRead > STORE_MIB * MIB)
  socket.destroy()
  checkOnlyWarm(t)

  const replica = await start(t, tempDir(t), '--replicaof', '127.0.0.1', String(primary.port))
  await caughtUp(primary.client, replica.client)
  checkOnlyWarm(t)
  checkCold(t, storeFile(replica.dir))
})

t.test('the base and the segments of an archive', { skip }, async t => {
  const archiveDir = tempDir(t)
  warmPart(file)
  const node = await start(t, dir, '--archive-dir', archiveDir, '--archive-interval', '1')
  await node.client.command('SET', 'key', noise(MIB))
  await archived(node.client)
  checkOnlyWarm(t)
  const { bases, segments } = onlyTimeline(archiveDir)
  checkCold(t, bases[0].path)
  const large = segments.filter(({ path }) => statSync(path).size > MIB / 2)
  t.ok(large.length > 0 && large.every(({ path }) => cachedBytes(path) < MIB / 2), 'the segments are not cached')
})

t.test('a direct read gives the bytes of the file, and zeros past its end', async t => {
  const path = join(tempDir(t), 'file')
  writeFileSync(path, noise(200_001))
  // procfs refuses direct I/O.
  for (const source of [path, '/proc/version']) {
    const bytes = readFileSync(source)
    const chunks: Buffer[] = []
    for await (const chunk of readUncached(source, bytes.length + 70_000, 65_536)) chunks.push(Buffer.from(chunk))
    t.ok(Buffer.concat(chunks).equals(Buffer.concat([bytes, Buffer.alloc(70_000)])), source)
  }
})
