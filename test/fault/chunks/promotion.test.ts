// Promotions in the middle of a fill, while no checkpoint has stored the stream's latest chunks.

import t from 'tap'
import type { Stream } from '../../../src/types/stream/stream.js'
import { startNode, until } from '../../server/replication/harness.js'
import { SLOW } from '../../support/slow.js'
import { adds, assertSound, entries, isPacked, promote, range, storedChunks, storeOf, withChunks } from './piles.js'
import { ID_MAX, ID_MIN } from '../../../src/base/stream-id.js'

t.test('a promotion copies no unwritten chunk, and a long reply has all entries', SLOW, async t => {
  const node = await withChunks(t)
  await node.say(...adds('q', 71, 700))
  const { chunks } = storeOf(node).packed
  const before = chunks.count
  promote(node, 'q')
  t.equal(chunks.count, before)
  await node.say(...adds('q', 701, 5000))
  t.equal(storedChunks(node).length, 10)
  const views = t.capture(storeOf(node), 'view', storeOf(node).view)
  t.ok((await node.say('XRANGE q - +')) === entries(range(1, 5000)))
  t.equal(views().length, 1, 'the reply comes from a snapshot')
  t.ok((await node.say('DEBUG RELOAD', 'XRANGE q - +')) === `OK ${entries(range(1, 5000))}`)
  await assertSound(t, node)
})

t.test('stalled replies share the unwritten chunks, and keep them through a deletion', SLOW, async t => {
  const node = await withChunks(t)
  await node.say(...adds('q', 71, 1500))
  const stream = node.server.keyspace.databases[0].findEvenExpired('q')!.value as Stream
  const { chunks } = storeOf(node).packed
  const reads = t.capture(chunks, 'read', chunks.read)
  const open = () => stream.range(ID_MIN, ID_MAX, 1500).open()
  const first = open()
  t.ok(reads().length > 50)
  const second = open()
  t.same([reads().length, second.cost.pinnedBytes > 1_400_000], [0, true])
  await node.say('XDEL q 100', 'XTRIM q MINID 300', 'SAVE', 'DEL q', 'SAVE')
  for (const snapshot of [first, second]) {
    const ids: number[] = []
    while (snapshot.next(run => ids.push(...Array.from(run.singly(), ({ firstId }) => firstId.msLo))));
    t.same([ids, snapshot.cost.pinnedBytes], [range(1, 1500), 0])
    snapshot.close()
  }
})

for (const save of ['PING', 'BGSAVE']) {
  for (const how of ['DEL q', 'FLUSHALL', 'XTRIM q MAXLEN 0', 'COPY q r;RENAME r q;DEL q']) {
    t.test(`${how} after ${save} leaves none of the chunks that a promotion took over`, SLOW, async t => {
      const node = await withChunks(t)
      await node.say(...adds('q', 71, 700), save, ...adds('q', 701, 1000), ...how.split(';'))
      await until('the chunks are gone', async () => {
        await node.say('SAVE')
        return storedChunks(node).length + storeOf(node).packed.chunks.count === 0
      })
      await assertSound(t, node)
    })
  }
}

t.test('a checkpoint does not bring the promotions of many streams together', SLOW, async t => {
  const node = await startNode(t)
  const keys = range(1, 30).map(k => `q${k}`)
  for (const key of keys) await node.say(...adds(key, 1, 820))
  await node.say('SAVE')
  for (const key of keys) await node.say(...adds(key, 821, 830))
  const promoted = keys.filter(key => !isPacked(node, key)).length
  t.ok(promoted <= 8, `${promoted} of 30 in ten rounds`)
})
