// VACUUM where it meets other things: callers, readers, replicas, the archive, writers, earlier releases and disks.

import { execFile } from 'node:child_process'
import { appendFileSync, cpSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Redis } from 'ioredis'
import { systemClock } from 'millrace-shared/clock'
import t from 'tap'
import type { Test } from 'tap'
import { MAIN } from '../../../bench/harness/programs.js'
import { millraceMailbox, StreamDispatchLog } from '../../../client/src/mailbox/index.js'
import { serviceOf } from '../../../client/test/mailbox/contract/service.js'
import { backupTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { compactTool } from '../../../src/cli/admin/compact.js'
import { vacuumTool } from '../../../src/cli/admin/vacuum.js'
import type { ConfigValues } from '../../../src/config/config.js'
import { ValuePurge } from '../../../src/keyspace/value-purge.js'
import { BackgroundRun } from '../../../src/storage/cache/step-run.js'
import type { Store } from '../../../src/storage/store.js'
import { policyOf } from '../../../src/types/queue/accessors.js'
import { JOB_TREE } from '../../../src/types/queue/jobs/job-indexes.js'
import type { StreamValue } from '../../../src/types/stream/stream-api.js'
import { needsEtcd, startCluster } from '../../cluster/harness.js'
import { unpack } from '../../compatibility/formats/archive.js'
import { blocksOf } from '../../support/document-program.js'
import { startInProcess } from '../../support/in-process.js'
import { PAGE_BYTES } from '../../support/lmdb-layout.js'
import { RespClient } from '../../support/resp-client.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { smallDisk } from '../../support/small-disk.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { archived, info, shows } from '../archive/support.js'
import { runTool } from '../cli/admin/tool-run.js'
import { caughtUp, info as replicationInfo, startNode } from '../replication/harness.js'
import { lastCommitOf, newMarker, search, slackOf, storeOf, strayPages } from './search.js'

const random = seeded()
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
const filler = (bytes: number): string => random.bytes(bytes / 2).toString('hex')
const OK = '+OK\r\n'

/** Stores a marker beside a live one, and deletes it. */
async function plant(client: RespClient): Promise<string> {
  const marker = newMarker(random)
  await client.lines([`SET ${marker} ${marker}`, `SET live ${newMarker(random)}`, 'SAVE', `DEL ${marker}`])
  return marker
}

/** A paged stream whose first page has a trimmed marker. */
function trimmed(key: string, marker: string): string[] {
  return [...times(1100, i => `XADD ${key} ${i + 1}-0 f ${i === 0 ? marker : i}`), 'SAVE', `XTRIM ${key} MINID 2`]
}

/** A server whose patience the test ends, by moving its monotonic clock. */
async function impatient(t: Test, values: Partial<ConfigValues> = {}) {
  const dir = tempDir(t)
  let aheadUs = 0
  const clock = Object.assign(Object.create(systemClock), { monotonicUs: () => systemClock.monotonicUs() + aheadUs })
  const { server, connect } = await startInProcess(t, dir, values, undefined, { clock })
  const [client, watcher] = [await connect(), await connect()]
  const waitsFor = (cause: RegExp) => until(async () => cause.test((await info(watcher)).vacuum_waits_for))
  return { dir, client, watcher, connect, waitsFor, store: server.durability as Store, giveUp: () => (aheadUs += 31e6) }
}

t.test('the procedure of the manual erases a user', async t => {
  const node = await startNode(t)
  const [letter, line, other] = times(3, () => newMarker(random))
  await node.say(`XADD inbox:alice * text ${letter}`, `XADD room:lobby 1700000000000-0 text ${line}`)
  await node.say(`XADD room:lobby * text ${other}`, 'SAVE')
  t.same([...search(node.dir).keys()].sort(), [letter, line, other].sort())
  const [script] = blocksOf('docs/operations/durability.md#erasure', 'sh')
  const alias = `millrace() { "${process.execPath}" "${MAIN}" "$@"; }`
  const program = `${alias}\n${script.replaceAll('6379', String(node.port))}`
  const { stdout, stderr } = await promisify(execFile)('sh', ['-ec', program])
  t.equal(stdout, `1\n1\n127.0.0.1:${node.port}: done\n`)
  t.match(stderr, /\[#{20}\] 100 %\n$/)
  t.same([...search(node.dir).keys()], [other])
  t.notOk(storeOf(node.dir).includes('inbox:alice'))
  t.match(await info(node.client), { vacuum_in_progress: '0', vacuum_last_status: 'ok', vacuum_last_time: /^[1-9]/ })
})

t.test('after eraseUser, it leaves no event of that user in a file', async t => {
  const node = await startNode(t)
  const redis = new Redis(node.port, '127.0.0.1')
  t.teardown(() => redis.disconnect())
  const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 86_400, durability: 'trusted' })
  const service = serviceOf(mailbox, new StreamDispatchLog(redis))
  const markers = times(4, () => newMarker(random))
  for (const [i, marker] of markers.entries()) {
    await service.send(`m${i}`, [i === 0 ? 'bob' : 'alice'], Date.now(), Buffer.from(marker))
    if (i < 3) await service.own()
    await node.say('SAVE')
  }
  t.same(await service.store.eraseUser({ shard: 0, user: 'alice' }), { isLogErased: true })
  t.equal(search(node.dir).size, 4)
  t.equal(await node.say('VACUUM'), 'OK')
  t.same([...search(node.dir).keys()], [markers[0]])
})

t.test('it is refused in a transaction or script, without the right, and beside foreign files', async t => {
  const node = await startNode(t)
  t.match(await node.say('MULTI', 'VACUUM', 'EXEC'), /not allowed inside a transaction.*EXECABORT/)
  t.match(await node.say(`EVAL "return redis.call('VACUUM')" 0`), /not allowed from script/)
  for (const name of ['set-aside-3.resp', 'dump.rdb']) {
    writeFileSync(join(node.dir, name), '')
    t.match(await node.say('VACUUM'), `-ERR VACUUM is not complete: ${name} may hold removed data`)
    await t.rejects(runTool(vacuumTool, '--port', String(node.port)), { name: 'UsageError', message: name })
    rmSync(join(node.dir, name))
  }
  t.match(await info(node.client), { vacuum_last_status: 'failed', vacuum_last_time: '0' })
  t.equal(await node.say('VACUUM'), 'OK', 'a new directory')
  node.server.integrity.report('a page is bad')
  t.match(await node.say('VACUUM'), /not complete: the data is corrupt/)
  t.match(await node.say('ACL SETUSER default -@dangerous', 'VACUUM'), /NOPERM/)
})

t.test('it is refused while the data directory holds an archive or a backup', SLOW, async t => {
  const dir = tempDir(t)
  const node = await startNode(t, { archiveDir: join(dir, 'old/archive') }, dir)
  await archived(node.client)
  t.match(await node.say('VACUUM'), 'not complete: old may hold removed data')
  await node.server.close({ save: false })
  const other = await startNode(t)
  await runTool(backupTool, dir, join(other.dir, 'copy'))
  t.match(await other.say('VACUUM'), 'not complete: copy may hold removed data')
})

t.test('a replica waits for the removal of an expired field, and not for one that is gone', SLOW, async t => {
  const [primary, replica, marker] = [await startNode(t), await startNode(t), newMarker(random)]
  await replica.follow(primary)
  await primary.say('DEBUG SET-ACTIVE-EXPIRE 0', `HSET hash kept 1 doomed ${marker}`)
  const atMs = Date.now() + 200
  await primary.say(`HPEXPIREAT hash ${atMs} FIELDS 1 doomed`)
  await caughtUp(primary.client, replica.client)
  await until(() => Date.now() > atMs + 1)
  let reply: string | undefined
  const ended = (await replica.connect()).text('VACUUM').then(text => (reply = text))
  await until(async () => reply !== undefined || (await info(replica.client)).vacuum_waits_for.includes('primary'))
  await primary.say('HGET hash doomed')
  t.equal(await ended, OK)
  t.notOk(search(replica.dir).has(marker))
})

t.test('a copy whose purge fails is whole, but its tool fails and says what it may hold', async t => {
  const [node, copy, marker] = [await startNode(t), tempDir(t), newMarker(random)]
  await node.say('SET key value', ...trimmed('log', marker))
  await node.server.close({ save: true })
  const { freemem } = os
  const setFreemem = (read: () => number) => (Object.assign(os, { freemem: read }), syncBuiltinESMExports())
  const withoutMemory = (...args: Parameters<typeof runTool>) => {
    setFreemem(() => 0)
    return runTool(...args).finally(() => setFreemem(freemem))
  }
  const failure = {
    status: 3,
    out: '"purgeFailure":"its keys do not fit in memory"',
    err: /is complete, but may hold removed data: .* names of deleted keys.*: its keys do not fit in memory\./,
  }
  t.match(await withoutMemory(backupTool, node.dir, copy, '--json'), failure)
  t.match(await withoutMemory(compactTool, copy, '--json'), failure)
  t.ok(search(copy).has(marker))
  t.match(await runTool(compactTool, copy), { status: 0 })
  t.notOk(search(copy).has(marker), 'the remedy works')
  t.equal(await (await startNode(t, {}, copy)).say('GET key'), 'value')
})

t.test('a backup that keeps an earlier format is whole, but its tool fails and says what it may hold', async t => {
  const [node, copy] = [await startNode(t), tempDir(t)]
  await node.say('SET key value')
  await node.server.close({ save: true })
  writeFileSync(join(node.dir, 'FORMAT'), 'millrace data folder, version 17\n')
  const err = /may hold removed data: .*: it must keep the format of an earlier release\./
  t.match(await runTool(backupTool, node.dir, copy), { status: 3, err })
  t.match(await runTool(compactTool, copy), { status: 0 })
  t.equal(await (await startNode(t, {}, copy)).say('GET key'), 'value')
})

t.test('the purge for a copy ends while clients keep renaming keys', async t => {
  const node = await startNode(t)
  const streams = { packed: 1, paged: 1000 }
  const keys = ['text', 'set', 'plain', ...Object.keys(streams)]
  await node.say('SET text 1', 'XADD plain * f v', ...times(300, i => `ZADD set ${i} ${filler(200)}`))
  const { keyspace, timers } = node.server
  // Only the purge is to delete the producers, which have expired because their entries are old.
  timers.manual = true
  for (const [key, length] of Object.entries(streams)) {
    await node.say(...times(length, i => `XADD ${key} 1700000000000-${i} f v`))
    await node.say(`XIDMPRECORD ${key} shop a 1700000000000-0`)
  }
  const nameOf = (key: string, step: number): string => (step === 0 ? key : `${key}:${step}`)
  const producers = (step: number): number[] =>
    Object.keys(streams).map(
      key => (keyspace.databases[0].peek(nameOf(key, step))!.value as StreamValue).idempotence.producerCount,
    )
  t.same(producers(0), [1, 1])
  let steps = 0
  const run = new BackgroundRun(new ValuePurge(keyspace).steps(), keyspace.rows.attempt)
  while (!run.isDone && steps < 1000) {
    let rows: ReturnType<typeof run.runSlice>
    node.server.executor.runner.background(() => void (rows = run.runSlice(() => true)))
    await keyspace.rows.fetch(rows ?? [])
    await node.say(...keys.map(key => `RENAME ${nameOf(key, steps)} ${nameOf(key, steps + 1)}`))
    steps++
  }
  t.ok(steps < 1000, `${steps} steps`)
  t.same(producers(steps), [0, 0], 'it has caught up with the streams')
})

t.test('it waits for a reader of the old pages, fails if that stays, and runs again for a later caller', async t => {
  const { dir, client, watcher, connect, waitsFor, store, giveUp } = await impatient(t)
  const first = newMarker(random)
  await client.text('SET', 'key', first)
  const snapshot = await store.snapshot()
  const failing = client.lines(['DEL key', 'VACUUM'])
  await waitsFor(/a reader of the store/)
  t.ok(search(dir).has(first), 'the reader keeps its pages')
  giveUp()
  t.match((await failing)[1], /^-ERR VACUUM is not complete: it has waited 30 s for a reader of the store/)

  const leaving = await connect()
  leaving.send('VACUUM\r\n')
  await waitsFor(/a reader of the store/)
  leaving.close()
  const second = await plant(watcher)
  const reply = client.text('VACUUM')
  const another = await connect()
  const replies = Promise.all([reply, another.text('VACUUM')])
  t.match(await info(watcher), { vacuum_in_progress: '1', vacuum_progress_percent: /^[5-9]\d$/ })
  snapshot.close()
  t.same(await replies, [OK, OK])
  t.same(
    [first, second].filter(marker => search(dir).has(marker)),
    [],
  )
})

t.test('a value that is renamed, copied or swapped during the scan is purged', async t => {
  const node = await startNode(t)
  const marker = newMarker(random)
  await node.say(...trimmed('from', marker), 'SELECT 1', 'SET other 1', 'SELECT 0', 'MOVE from 1', 'SAVE')
  const { keyspace } = node.server
  const run = new BackgroundRun(new ValuePurge(keyspace).steps(), keyspace.rows.attempt)
  // Database 0 is empty, so the scan has passed it after one step.
  run.advance()
  await node.say('SELECT 1', 'COPY from copy DB 0', 'RENAME from to', 'MOVE to 0', 'SWAPDB 0 2', 'SAVE')
  t.ok(search(node.dir).has(marker))
  while (!run.isDone) await keyspace.rows.fetch(run.runSlice(() => true) ?? [])
  t.equal((node.server.durability as Store).dirtyBytes > 0, true, 'the renamed stream is marked for a checkpoint')
  t.equal(await node.say('VACUUM', 'SELECT 2', 'XLEN to', 'XLEN copy'), 'OK OK 1099 1099')
  t.notOk(search(node.dir).has(marker))
})

t.test('it removes the IDs that expired jobs have left in a large index', SLOW, async t => {
  const node = await startNode(t)
  const ids = times(5000, () => newMarker(random))
  await node.say('XCFGSET q QUEUE GROUP g KEEP 1000')
  await node.say(
    ...ids.map(id => `XJOBADD q 0 job ${id}${'-'.repeat(230)}`),
    'XREADGROUP GROUP g c COUNT 250 STREAMS q >',
  )
  const entryIds = (await node.say('XPENDING q g - + 250')).match(/\d+-\d+/g)!
  await node.say(`XACKDEL q g IDS 250 ${entryIds.join(' ')}`)
  await until('the records have expired', async () => (await node.say('XJOBINFO q')).includes('ended 0'))
  const policy = policyOf(node.server.keyspace.databases[0].peek('q')!.value as StreamValue)!
  t.ok(policy.tree(JOB_TREE.IDS).count > 4750, 'the index has stale IDs')
  const digest = await node.say('DEBUG DIGEST')
  t.equal(await node.say('VACUUM', 'DEBUG DIGEST'), `OK ${digest}`)
  t.same([...search(node.dir).keys()].sort(), ids.slice(250).sort())
})

t.test('a reload ends it with an error, and the next one works', async t => {
  const { client, watcher, waitsFor, store } = await impatient(t)
  await client.text('SET', 'key', 'value')
  await store.snapshot()
  const reply = client.lines(['DEL key', 'VACUUM'])
  await waitsFor(/a reader/)
  t.equal(await watcher.text('DEBUG', 'RELOAD'), OK)
  t.match((await reply)[1], /not complete: the store (was|is) closed/)
  t.equal(await client.text('VACUUM'), OK)
})

t.test('its writes follow the removed data', SLOW, async t => {
  const node = await startNode(t)
  const fields = (count: number) => times(count, () => `HSET hash ${filler(16)} ${filler(100)}`)
  await node.say(...fields(20_000), ...times(4000, i => `XADD inbox:${i} * f ${filler(1000)}`))
  await node.say(...times(2000, () => `XADD log * f ${filler(2000)}`), 'VACUUM')
  // These go into the deltas of most pages, and remove nothing.
  await node.say(...fields(1000), 'VACUUM')
  const before = storeOf(node.dir)
  t.ok(Number((await info(node.client)).packed_blocks) > 50 && before.length > 8 << 20)
  await node.say('DEL inbox:7', 'XTRIM log MAXLEN 1999', 'VACUUM')
  const after = storeOf(node.dir)
  const pageOf = (file: Buffer, i: number) => file.subarray(i * PAGE_BYTES, (i + 1) * PAGE_BYTES)
  const changed = times(after.length / PAGE_BYTES, i => i).filter(i => !pageOf(before, i).equals(pageOf(after, i)))
  t.ok(changed.length < 150, `${changed.length} of ${after.length / PAGE_BYTES} pages have changed`)
})

t.test('it clears the backlog of a primary and of a replica, which stays connected', SLOW, async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  await replica.follow(primary)
  const marker = await plant(primary.client)
  for (const node of [primary, replica]) {
    await node.say('SAVE')
    t.ok(search(join(node.dir, 'journal/backlog')).has(marker))
    t.equal(await node.say('VACUUM'), 'OK')
    t.notOk(search(node.dir).has(marker))
  }
  await primary.say('SET later 1')
  await caughtUp(primary.client, replica.client)
  t.match(await replicationInfo(primary.client), { sync_full: '1', sync_partial_ok: '0' })
  t.equal(await replica.say('DEBUG DIGEST'), await primary.say('DEBUG DIGEST'))
})

t.test('it names a replica that lacks the deletion', SLOW, async t => {
  const { client, connect, waitsFor, giveUp } = await impatient(t)
  const silent = await connect()
  silent.send('REPLCONF listening-port 7777\r\nPSYNC ? -1\r\n')
  await until(async () => (await replicationInfo(client)).slave0?.includes('send_bulk'))
  await plant(client)
  const reply = client.text('VACUUM')
  await waitsFor(/the replica 127.0.0.1:7777/)
  giveUp()
  t.match(await reply, /not complete: it has waited 30 s for the replica/)
  silent.close()
  t.equal(await client.text('VACUUM'), OK)
})

t.test('it waits for a failing archive', SLOW, async t => {
  const archiveDir = join(tempDir(t), 'archive')
  const { dir, client, watcher, waitsFor } = await impatient(t, { archiveDir, archiveInterval: 1 })
  await archived(client)
  await until(() => (rmSync(archiveDir, { recursive: true }), writeFileSync(archiveDir, ''), true))
  await shows(watcher, 'archive_status', 'failing')
  const marker = await plant(client)
  const reply = client.text('VACUUM')
  await waitsFor(/the archive/)
  t.ok(search(join(dir, 'journal/unarchived')).has(marker))
  rmSync(archiveDir)
  t.equal(await reply, OK)
  t.notOk(search(dir).has(marker))
})

t.test('it clears what earlier releases left in the unused parts of pages and behind the last page', SLOW, async t => {
  for (const version of sized([6, 15], [1, 3, 6, 7, 12, 13, 15, 16])) {
    const [root, dir, marker] = [tempDir(t), tempDir(t), newMarker(random)]
    unpack(`version-${version}.tar.br`, root)
    cpSync(join(root, 'journal'), dir, { recursive: true })
    const file = storeOf(dir)
    for (const [from, to] of slackOf(file)) file.fill(marker, from, to)
    writeFileSync(join(dir, 'store/data.mdb'), file)
    appendFileSync(join(dir, 'store/data.mdb'), Buffer.alloc(1000 * PAGE_BYTES, marker))
    const node = await startNode(t, { databases: 300, packedMaxBytes: 0 }, dir)
    t.equal(await node.say('VACUUM'), 'OK', `version ${version}`)
    await node.server.close({ save: false })
    t.notOk(search(dir).has(marker))
    t.same(strayPages(dir, lastCommitOf(file)), [])
    t.match(await runTool(checkTool, dir), { status: 0 })
  }
})

t.test('writers go on meanwhile, and a crash in the middle loses nothing', SLOW, async t => {
  const dir = tempDir(t)
  const args = ['--enable-debug-command', 'yes', '--checkpoint-dirty-bytes', '1mb']
  const markers: string[] = []
  let digest: string | undefined
  for (let round = 0, rounds = sized(2, 12); round <= rounds; round++) {
    const server = await startServer({ dir, args })
    t.teardown(() => server.kill9())
    const [writer, caller] = [await RespClient.connect(server.port), await RespClient.connect(server.port)]
    if (digest !== undefined) t.equal(await writer.text('DEBUG', 'DIGEST'), digest)
    markers.push(newMarker(random))
    await writer.lines(trimmed(`stream:${round}`, markers[round]))
    markers.push(await plant(writer))
    let reply: string | undefined
    caller.text('VACUUM').then(
      text => (reply = text),
      () => undefined,
    )
    const killAt = round === rounds ? Infinity : random.between(30, 90)
    do {
      const key = () => random.below(300)
      await writer.lines(
        times(20, () => [`HSET hash ${key()} ${filler(400)}`, `XADD s:${key()} MAXLEN 3 * f ${filler(2000)}`]).flat(),
      )
    } while (reply === undefined && Number((await info(writer)).vacuum_progress_percent) < killAt)
    digest = await writer.text('DEBUG', 'DIGEST')
    await server.kill9()
    if (round === rounds) t.equal(reply, OK)
  }
  t.same(
    markers.filter(marker => search(dir).has(marker)),
    [],
  )
  t.match(await runTool(checkTool, dir), { status: 0 })
})

t.test('it works on a full disk that gets no holes', SLOW, async t => {
  for (const holes of sized(['no'], ['no', 'yes'])) {
    const disk = await smallDisk(t, 24)
    if (disk === undefined) return t.pass('a full disk', { skip: 'this system cannot mount one' })
    const args = ['--return-free-space', holes]
    const server = await startServer({ dir: join(disk.inside, 'data'), through: disk.through, args })
    t.teardown(() => server.kill9())
    const client = await RespClient.connect(server.port)
    const markers = times(2000, () => newMarker(random))
    await client.lines([...markers.map((marker, i) => `XADD inbox:${i} * f ${marker}${filler(1500)}`), 'SAVE'])
    await until('the disk is full', async () => {
      const replies = await client.lines(times(100, () => `XADD log * f ${filler(4000)}`))
      return replies.some(reply => reply.startsWith('-'))
    })
    disk.fill(0)
    await until('writes are refused', async () => (await info(client)).write_fault !== '')
    const doomed = times(100, i => i * 20)
    t.same(new Set(await client.lines(doomed.map(i => `DEL inbox:${i}`))), new Set([':1\r\n']))
    t.equal(await client.text('VACUUM'), OK)
    await server.kill9()
    const found = search(join(disk.outside, 'data'))
    t.same(
      markers.flatMap((marker, i) => (found.has(marker) ? [] : i)),
      doomed,
    )
  }
})

t.test('--cluster covers the primaries and their replicas', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { shards: 1, replicas: 1 })
  const marker = newMarker(random)
  await cluster.call('key', 'SET', 'key', marker)
  await cluster.call('key', 'DEL', 'key')
  const nodes = [await cluster.primaryOf('key'), ...(await cluster.replicasOf('key'))]
  t.same(
    nodes.map(({ dir }) => search(dir).has(marker)),
    [true, true],
  )
  const { out } = await runTool(vacuumTool, `redis://127.0.0.1:${nodes[1].port}`, '--cluster')
  t.equal(out, nodes.map(({ port }) => `127.0.0.1:${port}: done\n`).join(''))
  t.same(
    nodes.map(({ dir }) => search(dir).has(marker)),
    [false, false],
  )
})
