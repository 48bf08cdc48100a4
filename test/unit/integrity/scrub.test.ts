// The scrub on running servers whose store is corrupted behind their back.

import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startNode, until } from '../../server/replication/harness.js'
import { RespClient } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { smallDisk } from '../../support/small-disk.js'
import { startServer } from '../../support/start-server.js'
import { breakLeaf, flipText, markedStream, scrubbed, storage } from './corrupt-store.js'

t.setTimeout(300_000)

t.test('it finds a corrupt page that nobody reads; the finding lasts until the key is deleted', SLOW, async t => {
  const first = await startNode(t, { scrubInterval: 0 })
  const text = await markedStream(first, 'q')
  await first.say('SET other 1')
  await first.server.close()
  flipText(first.dir, text)

  const second = await startNode(t, { scrubInterval: 3 }, first.dir)
  await until('a pass has ended', async () => (await storage(second)).scrub_passes === '1')
  const found = await storage(second)
  t.match(found, { data_corrupt: '1', scrub_last_status: 'corrupt', damage_refusals: '0' })
  t.match(found.data_corruption, /^key "q" of database 0: /)
  t.match(second.lines.join(''), /The scrub found corrupt data: key .*q.* of database 0/)
  await second.server.close()

  const third = await startNode(t, { scrubRate: 0 }, first.dir)
  t.match(await storage(third), { data_corrupt: '1', data_corruption: found.data_corruption, scrub_in_progress: '1' })
  await third.say('DEL q')
  t.match(await scrubbed(third), { data_corrupt: '0', data_corruption: '', scrub_last_status: 'ok' })
  t.notOk(existsSync(join(first.dir, 'store/CORRUPT')))
  t.equal(await third.say('GET other'), '1')
})

t.test('a reader reports what it meets, and a repaired store is found to be sound', async t => {
  const node = await startNode(t, { scrubInterval: 0 })
  const text = await markedStream(node, 'q')
  await node.say('DEBUG RELOAD')
  const repair = flipText(node.dir, text)
  t.match(await node.say('XRANGE q - +'), /^-CORRUPT/)
  t.match(await storage(node), { data_corrupt: '1', scrub_enabled: '0', scrub_passes: '0' })
  repair()
  t.match(await scrubbed(node), { data_corrupt: '0', scrub_passes: '1' })
})

t.test('a corrupt page of LMDB is a finding, and the server goes on', async t => {
  const node = await startNode(t, { scrubInterval: 0 })
  await node.say('SET the-only-key 1', 'SAVE')
  breakLeaf(node.dir, 'the-only-key')
  t.match(await scrubbed(node), { data_corrupt: '1', data_corruption: /cannot be read \(MDB_CORRUPTED/ })
  t.equal(await node.say('PING'), 'PONG')
})

t.test('a slow pass begins again after a reload, and stops when it is turned off', async t => {
  const node = await startNode(t, { scrubInterval: 0, scrubRate: 1 })
  await markedStream(node, 'q')
  await node.say('CONFIG SET scrub-interval 1')
  const isRunning = async () => (await storage(node)).scrub_in_progress === '1'
  await until('a pass runs', isRunning)
  t.equal(await node.say('DEBUG RELOAD', 'FLUSHALL', 'SAVE'), 'OK OK OK')
  await until('it runs again', isRunning)
  await node.say('CONFIG SET scrub-rate 0')
  await until('it has stopped', async () => !(await isRunning()))
  t.match(await storage(node), { data_corrupt: '0', scrub_passes: '0', scrub_last_status: 'none' })
})

t.test('a quarantined key is a finding until it is deleted', SLOW, async t => {
  const first = await startNode(t, { scrubInterval: 0 })
  await first.say(`SET bad ${'the-old-value'.repeat(20)}`, 'SAVE', 'APPEND bad more')
  await first.server.close({ save: false })
  const repair = flipText(first.dir, 'the-old-value')
  const second = await startNode(t, { scrubInterval: 0 }, first.dir)
  repair()
  t.match(await scrubbed(second), { quarantined_keys: '1', data_corrupt: '1' })
  await second.say('DEL bad')
  t.match(await scrubbed(second), { quarantined_keys: '0', data_corrupt: '0' })
})

t.test('a periodic pass waits while the disk is full', SLOW, async t => {
  const node = await startNode(t, { scrubInterval: 0 })
  await node.say('SET key 1', 'SAVE', 'CONFIG SET max-disk-bytes 1')
  await until('the disk is full', async () => (await storage(node)).disk_full === '1')
  await until('a pass is overdue', async () => Number((await storage(node)).scrub_age_seconds) >= 1)
  await node.say('CONFIG SET scrub-interval 1')
  t.match(await storage(node), { scrub_enabled: '1', scrub_in_progress: '0', scrub_passes: '0' })
  await node.say('CONFIG SET max-disk-bytes 0')
  await until('a pass has ended', async () => (await storage(node)).scrub_passes !== '0')
})

t.test('on a nearly full disk, a periodic pass gives way to frequent checkpoints', SLOW, async t => {
  const disk = await smallDisk(t, 16)
  if (disk === undefined) return
  const args = ['--scrub-interval', '0', '--scrub-rate', '1']
  const server = await startServer({ dir: disk.inside, through: disk.through, args })
  const client = await RespClient.connect(server.port)
  t.teardown(() => (client.close(), server.kill9()))
  const node = { client }
  const checkpointTwice = () => client.lines(['INCR n', 'SAVE', 'INCR n', 'SAVE'])
  const isRunning = async () => (await storage(node)).scrub_in_progress === '1'
  await until('a pass is overdue', async () => Number((await storage(node)).scrub_age_seconds) >= 1)
  await checkpointTwice()
  const replies = await Promise.all([client.text('CONFIG', 'SET', 'scrub-interval', 1), storage(node)])
  t.match(replies[1], { disk_full: '0', scrub_enabled: '1', scrub_in_progress: '0' })
  await until('a pass starts on the idle disk', isRunning)
  await until('checkpoints have stopped the pass', async () => (await checkpointTwice(), !(await isRunning())))
  t.match(await storage(node), { scrub_passes: '0' })
  await client.text('CONFIG', 'SET', 'scrub-rate', '8mb')
  await until('a pass has ended', async () => (await storage(node)).scrub_last_status === 'ok')
})

t.test('on a full disk it works, and its finding survives a kill', SLOW, async t => {
  const disk = await smallDisk(t, 48)
  if (disk === undefined) return
  const start = async () => {
    const server = await startServer({ dir: disk.inside, through: disk.through, args: ['--scrub-interval', '0'] })
    const client = await RespClient.connect(server.port)
    t.teardown(() => (client.close(), server.kill9()))
    return { server, client }
  }
  const first = await start()
  await first.client.lines([`SET key ${'the-only-value'.repeat(20)}`, 'SAVE'])
  process.kill(first.server.pid, 'SIGSTOP')
  rmSync(join(disk.outside, 'store/reserve'))
  disk.fill(0)
  process.kill(first.server.pid, 'SIGCONT')
  t.match(await scrubbed(first), { data_corrupt: '0', scrub_last_status: 'ok' })
  flipText(disk.outside, 'the-only-value')
  t.match(await scrubbed(first), { data_corrupt: '1' })
  await first.server.kill9()
  t.match(await storage(await start()), { data_corrupt: '1' })
})
