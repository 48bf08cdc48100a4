// What a stream with chunks writes and reads, and that its space comes back.

import { createHash } from 'node:crypto'
import t from 'tap'
import { Table } from '../../../src/storage/row.js'
import { startNode, until } from '../../server/replication/harness.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import {
  adds,
  assertSound,
  body,
  entries,
  isPacked,
  promote,
  range,
  storedChunks,
  storeOf,
  withChunks,
} from './piles.js'

t.test('streams that gain one entry between checkpoints are written less than three times', SLOW, async t => {
  const node = await startNode(t)
  const { table } = storeOf(node).packed
  const added = t.capture(table, 'add', table.add)
  await node.say('XPREFIXSET q: GROUP g ACKWAIT 30000')
  for (const n of range(1, 40))
    await node.say(...range(1, 50).map(k => `XADD q:${k} * b ${body(50 * n + k).slice(500)}`), 'SAVE')
  const factor = added().reduce((sum, { args }) => sum + args[3], 0) / (40 * 50 * 500)
  t.ok(factor > 0.75 && factor < 2.8, `${factor} bytes for each byte`)
})

t.test('incompressible entries keep that bound after every round, although sealing copies them', SLOW, async t => {
  const node = await startNode(t)
  const { table } = storeOf(node).packed
  const added = t.capture(table, 'add', table.add)
  const noise = (n: number) =>
    createHash('shake256', { outputLength: 500 }).update(`${n}`).digest('hex').replace(/../g, '\\x$&')
  let written = 0
  for (const n of range(1, 8)) {
    await node.say(...range(1, 2000).map(k => `XADD q${k} * b "${noise(2000 * n + k)}"`), 'SAVE')
    written += added().reduce((sum, { args }) => sum + args[3], 0)
    const factor = written / (n * 2000 * 500)
    t.ok(factor > 1 && factor < 2.8, `${factor} bytes for each byte after ${n} rounds`)
  }
})

t.test('deliveries and acknowledgements write no chunk, and a trim drops whole ones without a read', async t => {
  const node = await withChunks(t)
  const before = storedChunks(node)
  t.equal(await node.say('XREADGROUP GROUP g c COUNT 9 STREAMS q >'), `q ${entries(range(1, 9))}`)
  await node.say('XACK q g 1 5', 'XDEL q 1', 'DEBUG RELOAD', 'XLEN q')
  t.same(storedChunks(node), before)
  const reads = storeOf(node).attempt.reads.count
  t.equal(await node.say('XTRIM q MINID 17', 'XINFO GROUPS q').then(text => text.replace(/ .* lag/, '')), '15 54')
  t.equal(storeOf(node).attempt.reads.count, reads)
  await node.say('SAVE')
  t.same(storedChunks(node), before.slice(2))
})

t.test('a small inbox stays one record', async t => {
  const node = await startNode(t)
  for (const n of range(1, 10)) await node.say(`XADD slow * b ${body(n).slice(900)}`, 'SAVE')
  await node.say(...adds('burst', 1, 25), 'SAVE')
  t.same(storedChunks(node), [])
})

for (const [length, others] of [
  [3, 0],
  [20, 8],
]) {
  t.test(`a cold inbox that slowly gained ${length} KB, beside ${others} times that, is one read`, SLOW, async t => {
    const node = await startNode(t)
    await node.say(...adds('busy', 1, 300))
    for (const n of range(1, length)) {
      const busy = range(1, others).map(k => `XADD busy * b ${body(k)}`)
      await node.say(...range(1, 100).flatMap(k => [...busy, ...adds(`q${k}`, n, n)]), 'SAVE')
    }
    await until('the checkpoint has ended', () => !storeOf(node).checkpoints.running)
    await unloadEverything(node.server)
    const device = emptyKernelCache(t)
    for (const k of range(1, 100)) t.ok((await node.say(`XRANGE q${k} - +`)) === entries(range(1, length)))
    // The start of a block has the Huffman code, which the records share.
    t.same([device.fetched.filter(name => !name.endsWith('+0')).length, device.blocking], [100, []])
  })
}

t.test('the purge before a copy waits for the first chunks of many trimmed streams together', SLOW, async t => {
  const node = await startNode(t)
  const keys = range(1, 128).map(k => `q${k}`)
  await node.say(...keys.flatMap(key => adds(key, 1, 70)), 'SAVE')
  await node.say(...keys.map(key => `XTRIM ${key} MINID 2`), 'SAVE')
  await unloadEverything(node.server)
  const [before, device] = [storedChunks(node), emptyKernelCache(t)]
  const fetches = t.capture(storeOf(node), 'fetch', storeOf(node).fetch)
  await node.server.dataset.purgeForCopy(new AbortController().signal)
  const waits = fetches().length
  t.ok(waits > 0 && waits < keys.length / 4, `${waits} waits`)
  t.same(device.blocking, [])
  t.equal(new Set(before).difference(new Set(storedChunks(node))).size, keys.length, 'each is rewritten')
})

t.test('a promotion neither reads nor copies stored chunks, and the pages free them later', async t => {
  const node = await withChunks(t)
  await node.say('XTRIM q MINID 3', 'DEBUG RELOAD', 'XLEN q')
  const [before, reads] = [storedChunks(node), storeOf(node).attempt.reads.count]
  await node.say(...adds('q', 71, 1500), 'SAVE')
  const adopted = storedChunks(node)
  t.same([isPacked(node, 'q'), storeOf(node).attempt.reads.count, adopted.slice(0, 10)], [false, reads, before])
  await node.say('DEBUG RELOAD')
  t.ok((await node.say('XRANGE q - +')) === entries(range(3, 1500)))
  await node.say('XDEL q 30', 'XTRIM q MINID 10', 'DEBUG RELOAD')
  t.same(storedChunks(node), adopted.slice(1).toSpliced(3, 1), 'a chunk that is trimmed in part stays')
  t.equal(await node.say('XRANGE q - 75'), entries(range(10, 75).filter(n => n !== 30)))
  await assertSound(t, node)
})

for (const isPaged of [false, true]) {
  t.test(`no command waits for a cold chunk on the main thread, ${isPaged ? 'paged' : 'packed'}`, SLOW, async t => {
    const node = await withChunks(t)
    await node.say('XREADGROUP GROUP g c COUNT 10 STREAMS q >')
    if (isPaged) promote(node, 'q')
    const device = emptyKernelCache(t)
    for (const line of [
      'XRANGE q - +',
      'XREVRANGE q + - COUNT 20',
      'XREAD COUNT 9 STREAMS q 20',
      'XREADGROUP GROUP g c STREAMS q 0',
      'XREADGROUP GROUP g d COUNT 9 STREAMS q >',
      'XREADGROUP GROUP g d COUNT 9 CLAIM 0 STREAMS q >',
      'XCLAIM q g e 0 2 9',
      'XAUTOCLAIM q g f 0 0',
      'XINFO STREAM q',
      'XDEL q 40 60',
      'MULTI;SET a 1;XREADGROUP GROUP g c COUNT 9 STREAMS q >;EXEC',
      'DEL q',
    ]) {
      await node.say('SAVE')
      await until('the checkpoint has ended', () => !storeOf(node).checkpoints.running)
      await unloadEverything(node.server)
      device.clear()
      t.notMatch(await node.say(...line.split(';')), /^-/)
      t.same([device.blocking, device.fetched.length > 0], [[], true], line)
    }
  })

  for (const how of ['DEL q', 'FLUSHALL', 'PEXPIRE q 1', 'SET q 1', 'XTRIM q MAXLEN 0', 'COPY q r;RENAME r q;DEL q']) {
    t.test(
      `${how} frees the chunks of a cold ${isPaged ? 'paged' : 'packed'} stream, across a crash`,
      SLOW,
      async t => {
        let node = await withChunks(t)
        if (isPaged) promote(node, 'q')
        await node.say('DEBUG RELOAD', ...how.split(';'))
        await node.server.close({ save: false })
        node = await startNode(t, {}, node.dir)
        await until('the blocks are free', async () => {
          await node.say('SAVE')
          return storeOf(node).packed.table.weight < 1000
        })
        t.same([...storeOf(node).scan(Table.Deltas, Buffer.alloc(0))].length <= 1 && storedChunks(node), [])
        await assertSound(t, node)
      },
    )
  }
}

t.test('streams that keep one entry of a chunk return the rest of its space', SLOW, async t => {
  const node = await startNode(t)
  const keys = range(1, 200).map(k => `q${k}`)
  for (const key of keys) await node.say(...adds(key, 1, 35))
  await node.say('SAVE', ...keys.map(key => `XTRIM ${key} MAXLEN 1`))
  await until('the chunks are compacted', async () => {
    await node.say('SAVE')
    return storeOf(node).packed.table.liveWeight < 200 * 1500
  })
  t.equal(await node.say('DEBUG RELOAD', 'XRANGE q7 - +'), `OK ${entries([35])}`)
  await assertSound(t, node)
})

t.test(
  'large lists are promoted once each change costs a rewrite, and stay packed while changes share one',
  SLOW,
  async t => {
    const node = await startNode(t)
    const keys = range(1, 900).map(k => `l${k}`)
    const push = (times: number) =>
      node.say(...range(1, times).flatMap(() => keys.map(key => `RPUSH ${key} x`)), 'SAVE')
    await node.say(...keys.map(key => `RPUSH ${key} ${'x'.repeat(12_000)}`), 'SAVE')
    for (const times of [3, 3, 1]) await push(times)
    t.ok(keys.every(key => isPacked(node, key)))
    await push(1)
    t.same([keys.some(key => isPacked(node, key)), await node.say('LLEN l1')], [false, '9'])
  },
)

t.test('an add to a full record has room for the field names of a sealed entry', async t => {
  const node = await startNode(t, { packedMaxBytes: 48 * 1024 })
  await node.say(
    `XADD k 1 ${'n'.repeat(24_000)} v`,
    `XADD k 2 a ${'v'.repeat(2000)}`,
    'XDEL k 2',
    'XGROUP CREATE k g 0',
  )
  await node.say(...range(1, 42).map(n => `XGROUP CREATECONSUMER k g ${String(n).padEnd(1000, 'c')}`))
  t.equal(await node.say('XADD k 3 a b', 'XLEN k'), '3-0 2')
  await assertSound(t, node)
})
