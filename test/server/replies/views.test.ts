// A long reply keeps only what it still needs of its own keys, so it stands in the way of no other deletion.

import t from 'tap'
import { FREE_REPLY_BYTES } from '../../../src/exec/clients/reply-budget.js'
import { adding, run } from '../../support/long-stream.js'
import { noise } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'
import { started } from './stuck-readers.js'

const VALUE = 'v'.repeat(3000)
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

const READS = [
  'XREVRANGE paged + -',
  'XRANGE paged - +',
  'XREADGROUP GROUP g c STREAMS paged 0',
  'XCLAIM paged g c 0 ' +
    numbers(900)
      .map(n => `${n}-1`)
      .join(' '),
  'HGETALL hash',
  'LRANGE list 0 -1',
  'SMEMBERS set',
  'ZRANGE zset 0 -1',
  'GET string',
  'XRANGE log - +',
  'XREVRANGE log + -',
  'XREADGROUP GROUP g c STREAMS log 0',
]
/** Each changes a little of what a reply has yet to send. */
const CHANGES = [
  'XDEL log 150-1',
  'XDEL paged 450-1',
  'XACK paged g 500-1',
  'XACK many g 29000-1',
  'XGROUP DELCONSUMER many g last',
  ...adding('log', 901, 901),
  ...adding('paged', 901, 901),
  'HSET hash 5 new',
  'LSET list 800 new',
  'SADD set new',
  'ZADD zset 800 new',
  'SETRANGE string 2500000 new',
]

t.test('VACUUM ends beside unread replies of every type, whose own keys change too', SLOW, async t => {
  const { server, budget, client, say, reader } = await started(t)
  await client.text('XADD', 'paged', '0-1', 'f', noise(60_000))
  for (const key of ['log', 'paged']) {
    const count = key === 'log' ? 300 : 900
    await run(client, [...adding(key, 1, count), `XGROUP CREATE ${key} g 0`, `XREADGROUP GROUP g c STREAMS ${key} >`])
  }
  for (const line of ['HSET hash %', 'RPUSH list', 'SADD set', 'ZADD zset %'])
    await run(
      client,
      numbers(900).map(n => `${line.replace('%', String(n))} ${n}${line.startsWith('Z') ? VALUE + VALUE : VALUE}`),
    )
  await client.text('SET', 'string', noise(3e6))
  await client.text('EVAL', "for i = 1, 30000 do redis.call('XADD', 'many', i .. '-1', 'f', 'v') end", 0)
  await run(client, ['XGROUP CREATE many g 0', 'XREADGROUP GROUP g c COUNT 29990 STREAMS many >'])
  await run(client, [
    'XREADGROUP GROUP g last STREAMS many >',
    'SAVE',
    'HSET hash 7 unsaved',
    ...adding('other', 1, 10),
  ])
  t.same(
    ['log', 'paged'].map(key => server.keyspace.databases[0].findEvenExpired(key)!.isPacked),
    [true, false],
  )
  const wanted = []
  for (const line of READS) wanted.push(await say(line))
  // No reply is then short enough to be sent at once.
  Object.defineProperty(budget, 'room', { value: FREE_REPLY_BYTES, configurable: true })
  const readers = []
  for (const line of READS) readers.push(await reader(line))
  const pending = await reader('XPENDING many g - + 30000')
  await until('every reply is long', async () => server.longReplies.count === READS.length + 1)
  Object.defineProperty(budget, 'room', { value: 4 << 20 })
  await run(client, [...CHANGES, 'DEL other'])
  t.equal(await say('VACUUM'), '+OK\r\n')
  for (const [i, slow] of readers.entries())
    t.ok((await slow.read(wanted[i].length)) === wanted[i], READS[i].slice(0, 30))
  const rows = await pending.ask('PING')
  t.same([rows.match(/\r\nlast\r\n/g)?.length, rows.includes('29000-1'), rows.slice(0, 6)], [10, true, '*30000'])
  t.equal(server.stats.slowReaderDisconnections, 0)
})

t.test('the only copy of a value arrives, although its view fills the disk', SLOW, async t => {
  const { server, client, say, reader } = await started(t)
  const value = noise(8e6)
  Object.defineProperty(server.dataset.store.disk, 'spareBytes', { value: 4e6 })
  for (const lines of [['GETDEL string'], ['MULTI', 'GET string', 'DEL string', 'EXEC']]) {
    t.equal(await client.text('SET', 'string', value), '+OK\r\n')
    await say('SAVE')
    const slow = await reader(...lines)
    const [running] = Iterator.from(server.registry).flatMap(({ longReply }) => (longReply ? [longReply] : []))
    await until('the view keeps the value', async () => (await say('SAVE'), running.cost.diskBytes > 6e6))
    t.ok((await slow.ask('PING')).includes(value.latin1Slice()), String(lines))
    await say('VACUUM')
  }
  t.equal(server.stats.slowReaderDisconnections, 0)
})

t.test('a reply frees its stored pages, also if it renews its view before they are marked clean', async t => {
  const { server, client, say, reader } = await started(t)
  await client.text('SET', 'string', noise(3e6))
  await run(client, adding('paged', 1, 900))
  for (const line of ['GET string', 'XRANGE paged - +']) await reader(line)
  const replies = Array.from(server.registry).flatMap(({ longReply }) => longReply ?? [])
  const pinned = (): boolean[] => replies.map(({ cost }) => cost.pinnedBytes > 1e6)
  const renew = (): void => replies.forEach(reply => reply.renew(0))
  t.same(pinned(), [true, true])
  const { checkpoints, disk } = server.dataset.store
  const { committed } = disk.output
  disk.output.committed = () => (renew(), committed.call(disk.output))
  await say('SAVE')
  await until('the records are clean', () => checkpoints.cleaned === checkpoints.completed)
  renew()
  t.same(pinned(), [false, false])
})
