// A real server at the end of its disk or quota: producers are refused, consumers and deletions run, writes resume.

import { execFileSync } from 'node:child_process'
import { createCipheriv } from 'node:crypto'
import { cpSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { createLog } from '../../src/base/log.js'
import { isWhole } from '../../src/cli/admin/check.js'
import { checkDirectory } from '../../src/cli/admin/directory-check.js'
import { compactTool } from '../../src/cli/admin/compact.js'
import { DiskSpace } from '../../src/storage/disk/disk-space.js'
import type { Environment } from '../../src/storage/lmdb/environment.js'
import { DATA_FILE } from '../../src/storage/lmdb/store-files.js'
import { TABLE_COUNT } from '../../src/storage/row.js'
import { runTool } from '../server/cli/admin/tool-run.js'
import { RespClient } from '../support/resp-client.js'
import { sized } from '../support/seeded.js'
import { SLOW } from '../support/slow.js'
import { FILE_SYSTEM, smallDisk, UNUSABLE_BYTES } from '../support/small-disk.js'
import type { SmallDisk } from '../support/small-disk.js'
import { startServer } from '../support/start-server.js'
import type { StartOptions } from '../support/start-server.js'
import { tempDir } from '../support/temp-dir.js'
import { until } from '../support/until.js'
import { startOnDisk } from './disk-server.js'

t.setTimeout(300_000)
const MIB = 1 << 20
const OK = '+OK\r\n'
const REFUSED = /^-MISCONF The disk .*Commands that add data are refused/
const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16))
const incompressible = (bytes: number) => noise.update(Buffer.alloc(bytes * 0.75)).toString('base64')

async function serve(t: Test, options: StartOptions) {
  const server = await startServer(options)
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  return { server, client }
}

/** For the cases that test no process. */
async function serveOn(t: Test, disk: SmallDisk, values?: { diskReserveBytes: number }) {
  const server = await startOnDisk(t, disk, values)
  const client = await RespClient.connect(server.port)
  t.teardown(() => client.close())
  return { server, client }
}

async function untilInfo(client: RespClient, line: string): Promise<void> {
  await until(`INFO shows ${line}`, async () => (await client.text('INFO', 'storage')).includes(line))
}

/** Adds entries of 10 kB to the stream `s` until one is refused. */
async function fill(t: Test, client: RespClient): Promise<number> {
  for (let added = 0; ; added++) {
    const reply = await client.text('XADD', 's', '*', 'f', incompressible(10_000))
    if (reply.startsWith('$')) continue
    t.match(reply, REFUSED)
    return added
  }
}

async function drain(t: Test, client: RespClient, entries: number): Promise<void> {
  t.equal(await client.text('XGROUP', 'CREATE', 's', 'g', 0), OK)
  let acknowledged = 0
  for (;;) {
    const read = await client.text('XREADGROUP', 'GROUP', 'g', 'a', 'COUNT', 50, 'STREAMS', 's', '>')
    const ids = read.match(/^\d+-\d+/gm)
    if (ids === null) break
    const claimed = await client.text('XCLAIM', 's', 'g', 'b', 0, ...ids, 'JUSTID')
    acknowledged += Number((await client.text('XACK', 's', 'g', ...(claimed.match(/^\d+-\d+/gm) ?? []))).slice(1))
  }
  t.equal(acknowledged, entries, 'every entry was read, claimed and acknowledged')
}

t.test('a disk that the server fills is emptied and filled again', SLOW, async t => {
  const disk = await smallDisk(t, 8)
  if (disk === undefined) return
  const { server, client } = await serve(t, { dir: disk.inside, through: disk.through })
  let entries = await fill(t, client)
  await drain(t, client, entries)
  for (const command of ['XTRIM s MAXLEN 0', 'DEL s', 'FLUSHALL']) {
    t.match(await client.text(...command.split(' ')), /^[:+]/, command)
    await untilInfo(client, 'disk_full:0')
    entries = await fill(t, client)
    t.ok(entries > 400, `${entries} entries fit again`)
  }
  t.notMatch(server.output(), /failed|Errors/)
  await server.kill9()
  const again = await serve(t, { dir: disk.inside, through: disk.through })
  t.equal(await again.client.text('XLEN', 's'), `:${entries}\r\n`)
  await again.server.kill9()
  const copy = join(tempDir(t), 'copy')
  cpSync(disk.outside, copy, { recursive: true })
  t.ok(isWhole(await checkDirectory(copy, { out: () => undefined, err: () => undefined })))
})

t.test('scheduled entries larger than the reserve fill a disk, and are all delivered', SLOW, async t => {
  const disk = await smallDisk(t, 16)
  if (disk === undefined) return
  const { client } = await serveOn(t, disk, { diskReserveBytes: 512 << 10 })
  await client.text('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM')
  await client.text('XADD', 's', '*', 'holds', 'the others back')
  await client.text('XCFGSET', 's', 'MAXLEN', 0, 'MAXBACKLOG', 1)
  t.match(
    await client.text('XSCHEDULE', 's', 'IN', 0, 'f', incompressible(4 * MIB)),
    /^-MISCONF This write does not fit/,
  )
  let left = 1
  while ((await client.text('XSCHEDULE', 's', 'IN', 0, 'f', incompressible(600_000))).startsWith('$')) {
    left++
    await client.text('SAVE')
  }
  t.ok(left > 10, `${left} entries fit`)
  for (; left > 0; left--) {
    const read = await client.text('XREADGROUP', 'GROUP', 'g', 'a', 'COUNT', 1, 'BLOCK', 0, 'STREAMS', 's', '>')
    await client.text('XACK', 's', 'g', /^\d+-\d+/m.exec(read)![0])
  }
  await untilInfo(client, 'disk_full:0')
})

t.test('entries with scattered delays fill a disk, and are all delivered', SLOW, async t => {
  const mib = sized(8, 16)
  const disk = await smallDisk(t, mib)
  if (disk === undefined) return
  const { client, server } = await serveOn(t, disk, { diskReserveBytes: (mib * MIB) / 32 + UNUSABLE_BYTES })
  await client.text('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM')
  await client.text('XADD', 's', '*', 'holds', 'the others back')
  await client.text('XCFGSET', 's', 'MAXLEN', 0, 'MAXBACKLOG', 1)
  let left = 1
  const add = (n: number) =>
    client.text('XSCHEDULE', 's', 'IN', 1100 + ((n * 7919) % 4000), 'f', noise.update(Buffer.alloc(400)))
  for (let added = 1; added > 0; left += added) {
    const replies = await Promise.all(Array.from({ length: 500 }, (_, i) => add(left + i)))
    added = replies.filter(reply => reply.startsWith('$')).length
    await client.text('SAVE')
  }
  t.ok(left > mib * 625, `${left} entries fit`)
  await client.text('XCFGSET', 's', 'MAXBACKLOG', 1_000_000)
  while (left > 0) {
    const read = await client.text('XREADGROUP', 'GROUP', 'g', 'a', 'COUNT', 100, 'BLOCK', 0, 'STREAMS', 's', '>')
    const ids = read.match(/^\d{13}-\d+/gm)!
    left -= Number((await client.text('XACK', 's', 'g', ...ids)).slice(1))
  }
  await untilInfo(client, 'disk_full:0')
  const failures = server.output().match(/.*(failed|Errors).*/g) ?? []
  t.same(failures, [], `nothing has failed ${failures[0] ?? ''}`)
})

for (const [what, journalBytes, rows] of [
  ['new entries', 115 << 10, 20],
  ['scattered changes', 10 << 10, 45],
] as const) {
  t.test(`a checkpoint of ${what} gets its blocks, in case it can use no free page`, async t => {
    const disk = await smallDisk(t, 4)
    if (disk === undefined) return
    const [fileBytes, freeBytes, reserveBytes] = [2 * MIB, 400 << 10, 320 << 10]
    const file = join(disk.outside, DATA_FILE)
    writeFileSync(file, noise.update(Buffer.alloc(fileBytes)))
    const tables = Array.from({ length: TABLE_COUNT }, () => ({ rows: 0, bytes: 0 }))
    const usage = { fileBytes, freeBytes, tables, treeBytes: tables.map(() => 0) }
    const environment = { pageBytes: 4096, fileBytesMax: Infinity, refresh: () => undefined, space: () => usage }
    const space = new DiskSpace({
      dir: { store: disk.outside, journal: disk.outside },
      environment: environment as unknown as Environment,
      log: createLog('warning', { write: () => undefined }),
      backlogFault: () => undefined,
      sink: { opened: { bytes: journalBytes, bufferedBytes: 0, openBytes: 0 } },
    })
    space.configure(0, reserveBytes)
    disk.fill(0)
    space.transactionEnded(undefined)
    t.equal(space.fault, undefined)
    const costBytes = space.checkpointCost(journalBytes, rows)
    space.transactionStarted()
    const lentBytes = statSync(file).size - fileBytes
    // Btrfs gets the blocks through the file system.
    t.ok(FILE_SYSTEM === 'btrfs' || lentBytes >= costBytes, `${lentBytes} bytes were lent`)
    t.ok(space.reserve.bytes >= reserveBytes / 4, 'the journal keeps a part')
  })
}

t.test('more dead letters than the disk has room to copy are written and redriven in parts', SLOW, async t => {
  const disk = await smallDisk(t, 16)
  if (disk === undefined) return
  const { client } = await serveOn(t, disk)
  const ids = Array.from({ length: 100 }, (_, i) => `${i + 1}-0`)
  await client.text('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM')
  await client.text('XCFGSET', 's', 'GROUP', 'g', 'DEADLETTER', 'dead')
  await client.text('XCFGSET', 's', 'MAXLEN', 0)
  for (const id of ids) {
    await client.text('XADD', 's', id, 'f', noise.update(Buffer.alloc(90_000)))
    await client.text('XREADGROUP', 'GROUP', 'g', 'a', 'STREAMS', 's', '>')
    await client.text('SAVE')
  }
  t.equal(await client.text('XNACK', 's', 'g', 'FATAL', 'IDS', ids.length, ...ids), ':100\r\n')
  while ((await client.text('XLEN', 'dead')) !== ':100\r\n') await sleep(10)
  for (let reply = ''; reply !== ':0\r\n'; reply = await client.text('XREDRIVE', 's', 'g')) await client.text('SAVE')
  t.equal(await client.text('XACK', 's', 'g', ...ids), ':100\r\n')
})

t.test('another program fills the disk, and the log is on it', SLOW, async t => {
  const disk = await smallDisk(t, 16)
  if (disk === undefined) return
  const args = ['--logfile', join(disk.inside, 'log'), '--appendfsync', 'always']
  const options = { dir: join(disk.inside, 'data'), through: disk.through, args }
  const first = await serve(t, options)
  for (let i = 0; i < 400; i++) await first.client.text('XADD', 's', '*', 'f', incompressible(10_000))
  t.equal(await first.client.text('SAVE'), OK)
  disk.fill(0)
  await untilInfo(first.client, 'disk_full:1')
  t.equal(await fill(t, first.client), 0)
  const logs = "for i = 1, 50 do redis.log(redis.LOG_WARNING, string.rep('x', 200)) end return 1"
  t.equal(await first.client.text('EVAL', logs, 0), ':1\r\n')
  await drain(t, first.client, 400)
  t.equal(await first.server.stop(), 0)

  disk.fill(0)
  const { client } = await serve(t, options)
  t.equal(await fill(t, client), 0)
  t.equal(await client.text('XTRIM', 's', 'MAXLEN', 10), ':390\r\n')
  await untilInfo(client, 'disk_full:0')
  t.ok((await fill(t, client)) > 200)
})

t.test('the reserve works after a sparse copy', SLOW, async t => {
  const disk = await smallDisk(t, 16)
  if (disk === undefined) return
  const original = tempDir(t)
  const first = await serve(t, { dir: original, args: ['--max-disk-bytes', '32mb'] })
  for (let i = 0; i < 100; i++) await first.client.text('XADD', 's', '*', 'f', incompressible(10_000))
  await first.server.stop()
  execFileSync('cp', ['-a', '--sparse=always', `${original}/.`, disk.outside])
  const reserve = join(disk.outside, 'store/reserve')
  execFileSync('truncate', ['-s', '2M', reserve])
  t.equal(statSync(reserve).blocks, 0)

  const options = { dir: disk.inside, through: disk.through }
  const { server, client } = await serve(t, options)
  await untilInfo(client, `disk_reserve_file_bytes:${2 * MIB + UNUSABLE_BYTES}`)
  t.ok(statSync(reserve).blocks * 512 >= 2 * MIB)
  t.equal(server.output().includes('Btrfs copies store/data.mdb'), FILE_SYSTEM === 'btrfs')
  disk.fill(0)
  await untilInfo(client, 'disk_full:1')
  await drain(t, client, 100)
  t.equal(await client.text('SAVE'), OK)
  t.equal(await server.stop(), 0)

  disk.release()
  await runTool(compactTool, disk.outside)
  const compacted = await serve(t, options)
  await untilInfo(compacted.client, `space_return_enabled:${FILE_SYSTEM === 'btrfs' ? 0 : 1}`)
  t.notMatch(compacted.server.output(), 'Btrfs copies')
})

t.test('max-disk-bytes', SLOW, async t => {
  const dir = tempDir(t)
  const { server, client } = await serve(t, { dir, args: ['--max-disk-bytes', '4mb'] })
  t.match(await client.text('SET', 'large', 'x'.repeat(5 * MIB)), /^-MISCONF This write does not fit/)
  const entries = await fill(t, client)
  t.equal(await client.text('SAVE'), OK)
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  const bytes = names.reduce((sum, name) => sum + statSync(join(dir, name)).size, 0)
  t.ok(bytes > 3 * MIB && bytes <= 4 * MIB, `the directory has ${bytes} bytes`)
  await drain(t, client, entries)

  const set = "return redis.call('SET', KEYS[1], ARGV[1])"
  t.match(await client.text('EVAL', set, 1, 'k', 'v'), REFUSED)
  t.equal(await client.text('EVAL', `#!lua flags=allow-oom\n${set}`, 1, 'k', 'v'), OK)
  t.equal(await client.text('EVAL', "#!lua\nreturn redis.call('DEL', KEYS[1])", 1, 'k'), ':1\r\n')
  let reply = OK
  for (let i = 0; reply === OK && i < 1000; i++) {
    reply = await client.text('EVAL', `redis.call('DEL', KEYS[1]) ${set}`, 1, i, incompressible(10_000))
  }
  t.match(reply, REFUSED, 'a script that deletes first cannot add data without end')

  await client.text('MULTI')
  t.match(await client.text('SET', 'k', 'v'), REFUSED)
  t.match(await client.text('EXEC'), /^-EXECABORT/)
  await client.text('MULTI')
  await client.text('DEL', 's')
  t.equal(await client.text('EXEC'), '*1\r\n:1\r\n')
  await untilInfo(client, 'disk_full:0')
  t.equal(await client.text('SET', 'k', 'v'), OK)

  const other = await RespClient.connect(server.port)
  t.teardown(() => other.close())
  await client.text('MULTI')
  await client.text('DEL', 'k')
  await client.text('SET', 'new', 'v')
  t.equal(await other.text('CONFIG', 'SET', 'max-disk-bytes', 1), OK)
  t.match(await client.text('EXEC'), /^-EXECABORT .*max-disk-bytes/)
  t.equal(await client.text('EXISTS', 'k'), ':1\r\n')
  t.equal(await other.text('CONFIG', 'SET', 'max-disk-bytes', 0), OK)
  t.equal(await client.text('SET', 'new', 'v'), OK)
})

t.test('on a full disk, a move that does not fit changes nothing, and smaller ones lose nothing', SLOW, async t => {
  const disk = await smallDisk(t, 24)
  if (disk === undefined) return
  const args = ['--appendfsync', 'always', '--disk-reserve-bytes', '2mb']
  const options = { dir: disk.inside, through: disk.through, args }
  const { server, client } = await serve(t, options)
  const sizes = (reader = client) => reader.lines(['LLEN list', 'LLEN list2', 'ZCARD zset', 'ZCARD zset2'])
  const counts = (...numbers: number[]) => numbers.map(count => `:${count}\r\n`)
  const elements = Array.from({ length: 200 }, () => incompressible(10_000))
  for (const element of elements) await client.text('RPUSH', 'list', element)
  const members = Array.from({ length: 5000 }, () => incompressible(400))
  for (let i = 0; i < members.length; i += 100) {
    await client.text('ZADD', 'zset', ...members.slice(i, i + 100).flatMap((member, j) => [i + j, member]))
  }
  await client.text('SET', 'number', 1)
  t.equal(await client.text('SAVE'), OK)
  await fill(t, client)
  t.equal(await client.text('SAVE'), OK)
  disk.fill(MIB)
  await untilInfo(client, 'disk_full:1')

  const large = [
    'LMOVEM list list2 LEFT RIGHT COUNT 200 BULK',
    'BLMOVEM list list2 LEFT RIGHT 0 EXACTLY 200 OBO',
    'ZMOVE zset zset2 BYSCORE -inf +inf',
    'BZMOVE zset zset2 MIN 0 COUNT 5000',
    `ZMOVEMEMBER zset zset2 MEMBERS ${members.length} ${members.join(' ')}`,
    'INCREX number',
  ]
  for (const command of large) t.match(await client.text(...command.split(' ')), /^-MISCONF /, command.slice(0, 20))
  t.same(await sizes(), counts(200, 0, 5000, 0))
  t.match(await client.text('LMOVEM', 'list', 'list2', 'LEFT', 'RIGHT', 'COUNT', 2, 'BULK'), /^\*2\r/)
  t.match(await client.text('ZMOVE', 'zset', 'zset2', 'MIN', 'COUNT', 10), /^\*10\r/)
  await server.kill9()

  disk.release()
  const again = await serve(t, options)
  const read = async (...commands: string[]) => (await again.client.lines(commands)).join('').match(/^[\w+/]{400,}/gm)
  t.same(await sizes(again.client), counts(198, 2, 4990, 10))
  t.ok(String(await read('LRANGE list2 0 -1', 'LRANGE list 0 -1')) === String(elements), 'every element is in order')
  t.ok(String(await read('ZRANGE zset2 0 -1', 'ZRANGE zset 0 -1')) === String(members), 'every member is in order')
})
