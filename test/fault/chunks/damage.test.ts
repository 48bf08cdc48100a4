// A corrupt chunk costs its own entries and nothing else, and every kind of copy has the chunks.

import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { checkTool } from '../../../src/cli/admin/check.js'
import { ChunkSnapshot } from '../../../src/storage/chunks.js'
import { Table } from '../../../src/storage/row.js'
import { chunkSpans } from '../../../src/types/stream/packed/sealed-entries.js'
import { damage, flip, remove } from '../../server/cli/admin/damage.js'
import { runTool } from '../../server/cli/admin/tool-run.js'
import { caughtUp, startNode, words } from '../../server/replication/harness.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { scrubbed } from '../../unit/integrity/corrupt-store.js'
import { adds, assertSound, entries, isPacked, promote, range, storeOf, withChunks } from './piles.js'

async function repaired(t: Test, dir: string) {
  t.equal((await runTool(checkTool, dir)).status, 2)
  const target = join(tempDir(t), 'repaired')
  await runTool(checkTool, dir, '--repair', target)
  t.equal((await runTool(checkTool, target)).status, 0)
  return startNode(t, {}, target)
}

/** Block 1 has the record, and block 2 begins with the first chunks, uncompressed. */
const inSecondChunk = (block: Buffer) => Buffer.from(block).fill(0, 10_000, 10_001)

for (const isPaged of [false, true]) {
  for (const [what, table, isChosen, change] of [
    ['a bad byte in a chunk', Table.Records, (key: Buffer) => key.readUInt32BE() === 2, inSecondChunk],
    ['a lost row of a chunk', Table.Deltas, (_: Buffer, place: number) => place === 1, remove],
  ] as const) {
    t.test(`${what} of a ${isPaged ? 'paged' : 'packed'} stream is refused, found and repaired`, SLOW, async t => {
      const first = await withChunks(t)
      await first.say('XREADGROUP GROUP g c COUNT 7 STREAMS q >', 'PEXPIREAT q 4000000000000')
      if (isPaged) promote(first, 'q')
      await first.server.close({ save: true })
      await damage(join(first.dir, 'store'), table, isChosen, change)
      const state = ['XPENDING q g', 'PEXPIRETIME q']
      const copy = await repaired(t, first.dir)
      t.equal(await copy.say('XRANGE q - +'), entries([...range(1, 7), ...range(15, 70)]))
      t.equal(await copy.say(...state), '7 1-0 7-0 c 7 4000000000000')
      await assertSound(t, copy)

      const node = await startNode(t, { scrubInterval: 0 }, first.dir)
      t.match(await scrubbed(node), { data_corrupt: '1', data_corruption: /7 entries from 8-0/ })
      for (const line of ['XRANGE q 9 9', 'XREADGROUP GROUP g c STREAMS q >', 'XDEL q 3 9', 'COPY q r']) {
        t.match(await node.say(line), /^-CORRUPT/, line)
      }
      t.equal(await node.say('XLEN q', ...state), `70 7 1-0 7-0 c 7 4000000000000`)
      await node.say(...adds('q', 71, 72), 'XTRIM q MAXLEN 58')
      t.equal(await node.say('XRANGE q - +'), entries(range(15, 72)))
      await assertSound(t, node)
    })
  }
}

for (const isPaged of [false, true]) {
  t.test(
    `a command that meets a corrupt chunk of a ${isPaged ? 'paged' : 'packed'} stream changes nothing`,
    async t => {
      const first = await withChunks(t)
      await first.say('XGROUP CREATE q h 0', 'XREADGROUP GROUP g c STREAMS q >', 'XREADGROUP GROUP h c STREAMS q >')
      await first.say('XACK q g 1 3 9', 'XACK q h 1 3 9 11')
      if (isPaged) promote(first, 'q')
      await first.server.close({ save: true })
      await damage(join(first.dir, 'store'), Table.Records, key => key.readUInt32BE() === 2, inSecondChunk)
      const node = await startNode(t, { scrubInterval: 0 }, first.dir)
      for (const line of [
        'XTRIM q MAXLEN 0 ACKED',
        'XADD q ACKED MAXLEN 1 99 a b',
        `XACKDEL q g ACKED IDS 70 ${range(1, 70).join(' ')}`,
        `XACKDEL q g IDS 70 ${range(1, 70).join(' ')}`,
        `XDELEX q ACKED IDS 70 ${range(1, 70).join(' ')}`,
        'XCLAIM q g d 0 2 10',
        'XAUTOCLAIM q g d 0 0',
        'XREADGROUP GROUP g c STREAMS q 0',
        'XREADGROUP GROUP g c CLAIM 0 STREAMS q >',
      ]) {
        t.match(await node.say(line), /^-CORRUPT/, line)
        t.equal(await node.say('XLEN q', 'XPENDING q g'), '70 67 2-0 70-0 c 67', line)
      }
    },
  )
}

t.test('repair loses no entry with the key list of a block of chunks', SLOW, async t => {
  const node = await withChunks(t)
  await node.server.close({ save: true })
  await damage(join(node.dir, 'store'), Table.KeyLists, key => key.readUInt32BE() > 1, flip)
  t.equal(await (await repaired(t, node.dir)).say('XRANGE q - +'), entries(range(1, 70)))
})

t.test('a stream with a corrupt record can be deleted', SLOW, async t => {
  const first = await withChunks(t)
  await first.server.close({ save: true })
  await damage(join(first.dir, 'store'), Table.Records, key => key.readUInt32BE() === 1, flip)
  const node = await startNode(t, {}, first.dir)
  t.match(await node.say('XLEN q'), /^-CORRUPT/)
  t.equal(await node.say('DEL q', 'SAVE', 'EXISTS q'), '1 OK 0')
})

t.test('a replica, a backup and a restored dump have the entries in chunks', SLOW, async t => {
  const [node, replica] = [await withChunks(t), await startNode(t)]
  await replica.follow(node)
  await node.say(...adds('q', 71, 90), 'XREADGROUP GROUP g c COUNT 9 STREAMS q >', 'XDEL q 30')
  await node.say(`EVAL "return redis.call('RESTORE', 'r', 0, redis.call('DUMP', 'q'))" 0`)
  await caughtUp(node.client, replica.client)
  const [backup, restored] = [join(tempDir(t), 'backup'), join(tempDir(t), 'restored')]
  await runTool(backupTool, node.dir, backup)
  await runTool(restoreTool, backup, restored)
  for (const copy of [replica, await startNode(t, {}, restored)]) {
    t.equal(await copy.say('DEBUG DIGEST'), await node.say('DEBUG DIGEST'))
    t.equal(await copy.say('XRANGE r - +'), entries(range(1, 90).filter(n => n !== 30)))
    t.ok(isPacked(copy, 'q') && isPacked(copy, 'r'))
    await assertSound(t, copy)
  }
})

t.test('a snapshot reads chunks that have since grown or been deleted', async t => {
  const node = await withChunks(t)
  await node.say(...adds('q', 71, 73))
  const ids = chunkSpans(node.server.keyspace.databases[0].findEvenExpired('q')!.value.record!).map(({ id }) => id)
  const snapshot = new ChunkSnapshot(storeOf(node), ids)
  await node.say(...adds('q', 74, 75), 'DEL q', 'SAVE', 'SAVE')
  t.equal(ids.map(id => words(snapshot.read(id))).join(' '), entries(range(1, 73)))
  snapshot.close()
})

t.test('a snapshot reads chunks that a running checkpoint has not committed yet', async t => {
  const node = await withChunks(t)
  await node.say(...adds('q', 71, 90))
  const ids = chunkSpans(node.server.keyspace.databases[0].findEvenExpired('q')!.value.record!).map(({ id }) => id)
  const store = storeOf(node)
  let snapshot: ChunkSnapshot | undefined
  store.beforeSnapshot(() => queueMicrotask(() => void (snapshot ??= new ChunkSnapshot(store, ids))))
  await node.say('SAVE')
  t.equal(ids.map(id => words(snapshot!.read(id))).join(' '), entries(range(1, 90)))
  snapshot!.close()
})
