// Writes that meet corrupt data change nothing, or quarantine their keys. Replicas and restores keep the whole value.

import t from 'tap'
import type { Test } from 'tap'
import { CorruptionError } from '../../src/base/errors.js'
import type { Store } from '../../src/storage/store.js'
import type { Stream } from '../../src/types/stream/stream.js'
import { queuesOf } from '../../src/commands/queue/queues-of.js'
import { archived, askAt, restore } from '../server/archive/support.js'
import { SLOW } from '../support/slow.js'
import { flipText, markedStream, storage } from '../unit/integrity/corrupt-store.js'
import { caughtUp, startNode, until } from '../server/replication/harness.js'
import type { Node } from '../server/replication/harness.js'
import { tempDir } from '../support/temp-dir.js'

const MEMBERS = Array.from({ length: 3000 }, (_, i) => `member-${String(i).padStart(4, '0')}`)
const FEW = MEMBERS.filter((_, i) => i % 50 === 0)
/** No four of its characters recur, in it or in a member, so LZ4 stores it as it is. */
const mark = 'QWERTYUIOPASDFGHJKLZXCVBNMqwertyuiopasdfghjklzxcvbnmZAQXSWCD'

function forgetPages({ server }: Node): void {
  const rows = server.keyspace.rows as Store
  server.keyspace.unloadAll()
  rows.cache.shed(Infinity)
  rows.reader.refresh()
}

async function pair(t: Test, values = {}): Promise<[Node, Node]> {
  const primary = await startNode(t, { scrubInterval: 0, checkpointInterval: 0, ...values })
  const replica = await startNode(t)
  await replica.follow(primary)
  return [primary, replica]
}

/** Gives each key a page in its middle that holds `mark`. */
async function fill(node: Node): Promise<void> {
  const all = [...MEMBERS.slice(0, 1500), mark, ...MEMBERS.slice(1500)]
  await node.client.command('HSET', 'hash', ...all.flatMap(member => [member, '1']))
  await node.client.command('HSET', 'expiring', ...all.flatMap(member => [member, '1']))
  await node.client.command('HEXPIRE', 'expiring', 9999, 'FIELDS', all.length, ...all)
  await node.client.command('SADD', 'set', ...all)
  await node.client.command('ZADD', 'zset', ...all.flatMap((member, i) => [i, member]))
  await node.client.command('RPUSH', 'list', ...all)
  await node.say('SET target 1', 'SAVE')
}

t.test('a write that meets a corrupt page changes nothing, and a healthy replica keeps following', SLOW, async t => {
  const [primary, replica] = await pair(t)
  await fill(primary)
  const entryText = await markedStream(primary, 'q')
  const ids = (await primary.say('XRANGE q - +')).match(/\d+-\d+/g)!
  await primary.say('XGROUP CREATE q g $', 'SAVE')
  const undo = [flipText(primary.dir, mark.slice(20, 36)), flipText(primary.dir, entryText)]

  const fields = [...FEW, mark].join(' ')
  const counted = `FIELDS ${FEW.length + 1} ${fields}`
  for (const write of [
    'XADD q MAXLEN 600 * n 1',
    'XTRIM q MAXLEN 600',
    `XDEL q ${ids[0]} ${ids[600]}`,
    `HDEL hash ${fields}`,
    `HSET hash ${[...FEW, mark].map(field => `${field} 2`).join(' ')}`,
    `HSET expiring ${mark} 2`,
    `HGETDEL expiring ${counted}`,
    `HPERSIST expiring ${counted}`,
    `HEXPIRE expiring 99999 ${counted}`,
    `SREM set ${fields}`,
    `ZREM zset ${fields}`,
    'ZREMRANGEBYRANK zset 1000 1600',
    'LTRIM list 1500 -1',
    'LSET list 1500 x',
    'COPY zset target REPLACE',
    'COPY q target REPLACE',
  ]) {
    forgetPages(primary)
    t.match(await primary.say(write), /^-CORRUPT /, write.slice(0, 40))
  }
  t.equal((await storage(primary)).quarantined_keys, '0')
  await primary.say('XREADGROUP GROUP g c STREAMS q >', `HINCRBY hash ${MEMBERS[0]} 1`)
  await caughtUp(primary.client, replica.client)

  for (const heal of undo) heal()
  forgetPages(primary)
  t.equal(await primary.say('DEBUG DIGEST'), await replica.say('DEBUG DIGEST'))
  t.equal(await primary.say('XLEN q', 'HLEN hash', 'ZCARD zset', 'LLEN list', 'GET target'), '1201 3001 3001 3001 1')
})

t.test('DEL removes a hash whose due fields are corrupt, and the keys beside it', async t => {
  const node = await startNode(t, { scrubInterval: 0, checkpointInterval: 0 })
  await fill(node)
  await node.say('DEBUG SET-ACTIVE-EXPIRE 0', `HPEXPIRE expiring 500 FIELDS 1 ${mark}`, 'SET clock 1 PX 500', 'SAVE')
  flipText(node.dir, mark.slice(20, 36))
  forgetPages(node)
  await until('the field is due', async () => (await node.say('EXISTS clock')) === '0')
  t.equal(await node.say('DEL target expiring absent list'), '3')
  t.equal((await storage(node)).quarantined_keys, '0')
})

t.test('a write that fails after its first change quarantines its key on this server alone', SLOW, async t => {
  const archive = tempDir(t)
  const [primary, replica] = await pair(t, { archiveDir: archive, archiveInterval: 1, packedMaxBytes: 0 })
  await primary.say('XADD q 1 n 1', 'XADD other 1 n 1')
  await archived(primary.client)
  const { timers } = queuesOf(primary.server.keyspace)
  // XSCHEDULE gives the stream a policy record, and then enters it in the timer index.
  timers.setLocation = () => {
    throw new CorruptionError('A page of the timer index cannot be read.')
  }
  t.match(await primary.say('XSCHEDULE q IN 100000 n 2'), /^-CORRUPT /)
  for (const command of ['XLEN q', 'XADD q * n 3', 'SET q 1']) t.match(await primary.say(command), /quarantined/)
  t.match(await storage(primary), { quarantined_keys: '1', data_corrupt: '1' })
  t.match(primary.lines.join('\n'), /key 'q' of database 0 is quarantined/)

  t.equal(await primary.say('XADD other 2 n 2', 'SAVE'), '2-0 OK')
  await caughtUp(primary.client, replica.client)
  t.equal(await replica.say('XLEN q', 'XLEN other'), '1 2')
  t.equal(await askAt(t, archive, await archived(primary.client), 'XLEN q', 'XLEN other'), '1 2')
  t.equal(await primary.say('DEL q', 'XADD q 5 n 5'), '1 5-0')
})

t.test('a restore whose replay quarantines a key refuses, unless it is told not to check', SLOW, async t => {
  const archive = tempDir(t)
  const node = await startNode(t, { archiveDir: archive, archiveInterval: 1, packedMaxBytes: 0 })
  await archived(node.client)
  await node.say('XADD q 1 n 1', 'XADD q 2 n 2', 'XADD q 3 n 3', 'XGROUP CREATE q g 0', 'SET other 1')
  // Earlier releases could leave such a change out of the journal.
  const stream = node.server.keyspace.databases[0].findEvenExpired('q')!.value as Stream
  stream.delete(stream.firstId)
  await node.say('XREADGROUP GROUP g c STREAMS q >')
  const time = await archived(node.client)
  await t.rejects(restore(t, archive, '--until', time), /leaves 1 keys quarantined. --no-check restores the other/)
  t.match((await restore(t, archive, '--until', time, '--no-check')).err, /leaves 1 keys quarantined/)
})
