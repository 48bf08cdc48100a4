// The scrub on running servers whose store is corrupted behind their back.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startNode, until } from '../replication/harness.js'
import { breakLeaf, flipText, markedStream, scrubbed, storage } from './corrupt-store.js'

t.setTimeout(300_000)

t.test('it finds a corrupt page that nobody reads; the finding lasts until the key is deleted', async t => {
  const first = await startNode(t, { scrubInterval: 0 })
  const text = await markedStream(first, 'q')
  await first.say('SET other 1')
  await first.server.close()
  flipText(first.dir, text)

  const second = await startNode(t, {}, first.dir)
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

t.test('a page that crashes LMDB is a finding, and the server goes on', async t => {
  const node = await startNode(t, { scrubInterval: 0 })
  await node.say('SET the-only-key 1', 'SAVE')
  breakLeaf(node.dir, 'the-only-key')
  t.match(await scrubbed(node), { data_corrupt: '1', data_corruption: /its reader ended with SIG/ })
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
