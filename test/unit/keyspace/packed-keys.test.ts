// Which values are packed, and what that saves. That both forms answer alike is the subject of
// test/compatibility/differential.

import { queryObjects } from 'node:v8'
import t from 'tap'
import { startNode, until } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const isPacked = ({ server }: Node, key: string) => server.keyspace.database(0).info(key)?.isPacked
const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
const GROW: Record<string, (i: number, text: string) => string> = {
  string: (_, text) => `APPEND string ${text}`,
  hash: (i, text) => `HSET hash f${i} ${text}`,
  list: (_, text) => `RPUSH list ${text}`,
  set: (i, text) => `SADD set ${text}${i}`,
  zset: (i, text) => `ZADD zset ${i} ${text}${i}`,
  stream: (i, text) => `XADD stream ${i + 1}-0 f ${text}`,
}

t.test('each type is packed up to the bound and paged beyond it, across restarts', SLOW, async t => {
  const dir = tempDir(t)
  const reference = await startNode(t, { packedMaxBytes: 0 })
  let node = await startNode(t, { packedMaxBytes: 1000 }, dir)
  for (const [round, packed] of [true, true, false].entries()) {
    const commands = Object.values(GROW).flatMap(grow =>
      times(packed ? 3 : 300, i => grow(round * 3 + i, 'x'.repeat(50))),
    )
    t.equal(await node.say(...commands), await reference.say(...commands))
    await node.server.close({ save: round !== 1 })
    node = await startNode(t, { packedMaxBytes: 1000 }, dir)
    for (const key of Object.keys(GROW)) t.same([isPacked(node, key), isPacked(reference, key)], [packed, false], key)
    t.equal(await node.say('DEBUG DIGEST'), await reference.say('DEBUG DIGEST'))
  }
})

t.test('streams that grow in step are promoted a few at a time', SLOW, async t => {
  const [node, reference] = [await startNode(t), await startNode(t, { packedMaxBytes: 0 })]
  const keys = times(30, k => `key${k}`)
  const promotions: number[] = []
  for (let round = 0, packed = keys.length; packed > 0; round++) {
    const lines = keys.map(key => GROW.stream(round, 'x'.repeat(100)).replace('stream', key))
    await Promise.all([node.say(...lines), reference.say(...lines)])
    promotions.push(packed - (packed = keys.filter(key => isPacked(node, key)).length))
  }
  t.ok(promotions.length > 800 && promotions.length < 960, `${promotions.length} entries`)
  t.ok(Math.max(...promotions) <= 4)
  t.equal(await node.say('DEBUG DIGEST'), await reference.say('DEBUG DIGEST'))
})

t.test('the longest packed stream has room for all its entries to become pending', SLOW, async t => {
  const node = await startNode(t, { packedMaxBytes: 48 << 10 })
  const forms = new Set()
  for (const [count, bytes] of [
    [255, 145],
    [820, 1000],
    [820, 1],
    [961, 1],
  ]) {
    const ids = times(count, i => `${i + 1}-0`)
    const fill = ['XGROUP CREATE s g 0 MKSTREAM', ...ids.map(id => `XADD s ${id} f ${'x'.repeat(bytes)}`)]
    await node.say('FLUSHALL', ...fill, 'XREADGROUP GROUP g c STREAMS s >')
    forms.add(isPacked(node, 's'))
    t.equal(await node.say('DEBUG RELOAD', 'XLEN s', `XACK s g ${ids.join(' ')}`), `OK ${count} ${count}`)
  }
  t.same([...forms], [true, false])
})

t.test('at the highest bound, no argument takes a record beyond its cell', SLOW, async t => {
  const limits = { hashMaxListpackValue: 1 << 20, zsetMaxListpackValue: 1 << 20, setMaxIntsetEntries: 1 << 20 }
  const nodes = await Promise.all([0, 48 << 10].map(packedMaxBytes => startNode(t, { ...limits, packedMaxBytes })))
  const ids = times(255, i => `${i + 1}-0`)
  for (const length of [15_000, 24_000, 33_000, 48_900, 49_152, 65_500]) {
    const [a, b] = ['a', 'b'].map(letter => letter.repeat(length))
    const lines = [
      `XADD fields 1-0 ${a} v; XADD fields 2-0 ${b} v; XADD value 1-0 f ${a}; XADD value 2-0 ${b} v`,
      `XGROUP CREATE groups ${a} 0 MKSTREAM; XGROUP CREATE groups ${b} 0; XGROUP CREATECONSUMER groups ${a} ${b}`,
      ...ids.map(id => `XADD pel ${id} f v`),
      ...times(8, i => `XGROUP CREATE pel g${i} 0`),
      `XREADGROUP GROUP g0 ${a} STREAMS pel >; XCLAIM pel g1 ${b} 0 ${ids.join(' ')} FORCE JUSTID`,
      ...times(
        6,
        i => `XNACK pel g${i + 2} FAIL IDS 255 ${ids.join(' ')} FORCE; XAUTOCLAIM pel g${i + 2} ${a} 0 0 JUSTID`,
      ),
      `HSET hash ${a} 1; HPEXPIREAT hash 9999999999999 FIELDS 1 ${a}; HINCRBY hash ${b} 1; HSET hash ${a} ${b}`,
      `SADD set ${a} ${b}; ZADD zset 1 ${a} 2 ${b}; RPUSH list ${a} x; LSET list 1 ${b}; LINSERT list AFTER ${a} ${b}`,
      `SADD integers ${times(length / 8, i => i).join(' ')}; SADD integers ${a}`,
      `SET string ${a}; APPEND string ${b}; SETRANGE sparse ${length} ${a}; SETBIT bits ${8 * length} 1`,
      // The digest would include the times of deliveries.
      'SAVE; XINFO GROUPS pel; DEL pel; DEBUG DIGEST; FLUSHALL',
    ]
    const commands = lines.flatMap(line => line.split('; ')).map(command => command.split(' '))
    const replies = await Promise.all(
      nodes.map(({ client }) => Promise.all(commands.map(words => client.text(...words)))),
    )
    const differing = commands.filter((_, i) => replies[0][i] !== replies[1][i] || replies[0][i].startsWith('-'))
    t.same(
      differing.map(([name, key]) => `${name} ${key}`),
      [],
      `arguments of ${length} bytes`,
    )
  }
})

t.test('the worker cycle, reads and inspection leave a stream packed', SLOW, async t => {
  const node = await startNode(t)
  await node.say('XGROUP CREATE s g 0 MKSTREAM', 'XGROUP CREATE s other 0')
  const cycle = (i: number) => [
    `XADD s MAXLEN 20 ${i}-0 f v`,
    `XADD s MAXLEN ~ 20 ${i}-1 f v`,
    `XREADGROUP GROUP g c${i % 3} COUNT 5 STREAMS s >`,
    'XREADGROUP GROUP other c NOACK STREAMS s >',
    'XREADGROUP GROUP g c0 STREAMS s 0',
    'XAUTOCLAIM s g rescuer 0 0',
    `XCLAIM s g c1 0 ${i}-0`,
    `XNACK s g FAIL IDS 1 ${i}-1`,
    'XPENDING s g',
    'XPENDING s g IDLE 0 - + 10',
    'XINFO STREAM s FULL',
    'XINFO GROUPS s',
    'XINFO CONSUMERS s g',
    'XRANGE s - +',
    'XREVRANGE s + -',
    'XREAD STREAMS s 0',
    'XLEN s',
    'XCFGGET s',
    'MEMORY USAGE s',
    `XACK s g ${i}-0`,
    `XACKDEL s g ACKED IDS 1 ${i}-1`,
    `XTRIM s MINID ${Math.max(i - 10, 0)}`,
    'EXPIRE s 1000',
  ]
  for (let i = 1; i <= sized(100, 300); i++) {
    const errors = (await node.client.lines(cycle(i))).filter(reply => reply.startsWith('-'))
    if (errors.length > 0) return t.same(errors, [])
    if (i % sized(33, 100) === 0) await unloadEverything(node.server)
  }
  await node.client.command('DUMP', 's')
  await node.say('COPY s copy', 'RENAME copy renamed', 'INFO all')
  t.same([isPacked(node, 's'), isPacked(node, 'renamed')], [true, true])
  t.equal(await node.say('XCFGSET s GROUP g ACKWAIT 1000'), 'OK')
  t.equal(isPacked(node, 's'), true)
  t.equal(await node.say('XCFGSET s IDMP-MAXSIZE 10'), 'OK')
  t.equal(isPacked(node, 's'), true)
  await node.say('XSCHEDULE s IDMP p i IN 1000 f v')
  t.equal(isPacked(node, 's'), false, 'receipts need pages')
})

t.test('no heap object stays per key, dirty or clean', SLOW, async t => {
  const KEYS = 10_000
  const node = await startNode(t, { checkpointReplayRecords: 0, checkpointInterval: 3600 })
  const fill = async (from: number): Promise<void> => {
    for (let at = from; at < from + KEYS; at += 1000) {
      const commands = times(500, i => [
        `HSET job:${at + i} name mail data ${i}`,
        `EXPIRE job:${at + i} 1000`,
        `XGROUP CREATE inbox:${at + i} g 0 MKSTREAM`,
        `XADD inbox:${at + i} * f v`,
        `XREADGROUP GROUP g c STREAMS inbox:${at + i} >`,
      ])
      await node.client.lines(commands.flat())
    }
  }
  const objects = (): number => queryObjects(Object, { format: 'count' })
  await fill(0)
  await node.say('SAVE')
  const before = objects()
  for (const round of [1, 2, 3]) await fill(round * KEYS)
  const dirty = objects()
  await node.say('SAVE')
  const clean = objects()
  for (const count of [dirty, clean]) t.ok(count - before < (3 * KEYS) / 10, `${count - before} objects`)
  t.equal(await node.say('DBSIZE'), String(4 * KEYS))
})

t.test('when writes pause after a burst, a checkpoint spares the next start their replay', SLOW, async t => {
  const node = await startNode(t, { checkpointReplayRecords: 1000, checkpointInterval: 3600 })
  await node.say(...times(1000, i => `SET k${i} ${'v'.repeat(1000)}`))
  await until('a checkpoint', () => node.server.durability.figures().packedKeys === 1000)
  await node.server.durability.checkpoint()
  await node.server.close({ save: false })
  t.equal((await startNode(t, {}, node.dir)).server.dataset.replayedRecords, 0)
})

t.test('a higher bound packs what is below it, and nothing else', SLOW, async t => {
  const dir = tempDir(t)
  let node = await startNode(t, { packedMaxBytes: 0 }, dir)
  await node.say(...Object.values(GROW).flatMap(grow => times(3, i => grow(i, 'x'))), 'EXPIRE hash 1000')
  await node.say('XGROUP CREATE stream g 0', 'XREADGROUP GROUP g c STREAMS stream >', 'XNACK stream g FAIL IDS 1 2-0')
  await node.say(...times(1000, i => `XADD long * n ${i}`), 'XADD ruled * f v', 'XCFGSET ruled MAXLEN 5')
  const state = ['DEBUG DIGEST', 'XINFO STREAM stream FULL', 'PEXPIRETIME hash']
  const before = await node.say('SAVE', ...state)
  await node.say('CONFIG SET packed-max-bytes 4kb')
  await until('all is converted', () => node.server.keyspace.rows.packed!.table.converted)
  t.equal(await node.say('SAVE', ...state), before)
  await node.server.close({ save: false })
  node = await startNode(t, {}, dir)
  t.equal(await node.say('SAVE', ...state), before)
  const keys = [...Object.keys(GROW), 'long', 'ruled']
  t.same(
    keys.filter(key => !isPacked(node, key)),
    ['long'],
  )
})

t.test('a key with a very long name is not packed, and a small value may be renamed to one', SLOW, async t => {
  const node = await startNode(t)
  const name = 'n'.repeat(1025)
  await node.say('XADD s 1-0 f v', `RENAME s ${name}`, `SET ${name.slice(1)} v`, 'DEBUG RELOAD')
  t.same([isPacked(node, name), isPacked(node, name.slice(1))], [false, true])
  t.equal(await node.say(`XRANGE ${name} - +`, `GET ${name.slice(1)}`), '1-0 f v v')
})
