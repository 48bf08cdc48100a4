// A reply gets its memory in turn, so the bound holds and no client is closed for it.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { adding, entries, run } from '../../support/long-stream.js'
import type { RespClient } from '../../support/resp-client.js'
import { noise } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { until } from '../../support/until.js'
import { BOUND, started } from './stuck-readers.js'

const READERS = 8
const LARGE = noise(1 << 20)
const QUEUED = '+QUEUED\r\n'
const script = (line: string): string[] => ['EVAL', 'return redis.call(unpack(ARGV))', '0', ...line.split(' ')]

/** Each key has about a megabyte. */
async function fill(client: RespClient): Promise<void> {
  await run(client, [...adding('log', 1, 300), ...adding('paged', 1, 300)])
  await client.text('XADD', 'paged', '301-1', 'f', LARGE.subarray(0, 60_000))
  await client.text('XADD', 'files', '1-0', 'f', LARGE)
  await client.text('SET', 'string', LARGE)
  await client.text('HSET', 'hash', 'f', LARGE)
  await client.text('RPUSH', 'list', ...Array(300).fill(LARGE.subarray(0, 3000)))
  await client.text('SAVE')
}

const READS = [
  'XRANGE log - +',
  'XRANGE paged - +',
  'XREVRANGE files + -',
  'XSCAN files - +',
  'GET string',
  'HGET hash f',
  'LRANGE list 0 -1',
]
const MORE_READS = [
  'XREAD MAXCOUNT 999 STREAMS log 0',
  'XINFO STREAM files',
  'XINFO STREAM log FULL COUNT 0',
  'SORT_RO list BY nosort',
  'DUMP string',
]

t.test('large replies of any kind stay within the bound, and all arrive', SLOW, async t => {
  const { server, budget, client, say, reader } = await started(t)
  await fill(client)
  const isPacked = (key: string): boolean => server.keyspace.databases[0].findEvenExpired(key)!.isPacked
  t.same(['log', 'paged'].map(isPacked), [true, false])
  const requests = [...READS, ...MORE_READS].map(line => ({ line, lines: [line], head: '' }))
  for (const line of READS) {
    requests.push({
      line,
      lines: ['MULTI', 'SET touched 1', line, 'EXEC'],
      head: `+OK\r\n${QUEUED}${QUEUED}*2\r\n+OK\r\n`,
    })
    requests.push({ line, lines: [script(line) as never], head: '' })
  }
  for (const { line, lines, head } of requests) {
    const wanted = head + (await say(line))
    const readers = []
    for (let i = 0; i < READERS; i++) readers.push(await reader(...lines))
    const keptBytes = Iterator.from(server.registry).reduce((sum, { replyBytes }) => sum + replyBytes, 0)
    t.ok(keptBytes <= BOUND, `${lines} keep ${keptBytes} bytes`)
    t.equal(await say('XRANGE log 1 1'), entries(1, 1), 'a small reply does not wait')
    const replies = await Promise.all(readers.map(one => one.read(wanted.length)))
    t.ok(
      replies.every(reply => reply === wanted),
      String(lines),
    )
    await until('nothing is kept any more', async () => budget.bytes + budget.keepers.size === 0)
  }
  t.equal(server.stats.slowReaderDisconnections, 0)
})

t.test('scripts that write before they read take turns too, and their small replies do not wait', async t => {
  const { server, budget, client, say, reader } = await started(t)
  await client.text('SET', 'string', LARGE)
  const source = "redis.call('INCR', 'runs') return redis.call('GET', ARGV[1])"
  const wanted = await say('GET string')
  const readers = []
  for (let i = 0; i < READERS; i++) readers.push(await reader(['EVAL', source, '0', 'string']))
  t.ok(Iterator.from(server.registry).reduce((sum, { replyBytes }) => sum + replyBytes, 0) <= BOUND)
  t.ok(budget.waiting > 0)
  const runs = READERS - budget.waiting
  t.equal(await client.text('EVAL', "return redis.call('INCR', 'runs')", 0), `:${runs + 1}\r\n`)
  t.same(
    await Promise.all(readers.map(async one => (await one.read(wanted.length)) === wanted)),
    Array(READERS).fill(true),
  )
  t.equal(await say('GET runs'), `$1\r\n${READERS + 1}\r\n`, 'each ran once')
})

t.test('a command that destroys what it returns changes nothing before its turn', async t => {
  const { budget, client, say, reader } = await started(t)
  await fill(client)
  await client.text('RPUSH', 'popped', LARGE)
  await client.text('XADD', 'jobs', '1-0', 'f', LARGE)
  await say('XGROUP CREATE jobs g 0')
  const [field, job] = [await say('HGET hash f'), await say('XRANGE jobs - +')]
  const holders = []
  while (budget.waiting === 0) holders.push(await reader('HGET hash f'))
  const [pop, claim] = [
    await reader('LPOP popped 1'),
    await reader('XREADGROUP GROUP g c NOACK CLAIM 0 STREAMS jobs >'),
  ]
  t.same([await say('LLEN popped'), budget.waiting], [':1\r\n', 3])
  t.match(await say('XINFO GROUPS jobs'), /last-delivered-id\r\n\$3\r\n0-0/)
  t.match(await say('INFO clients'), /replies_waiting:3\r/)
  for (const holder of holders) holder.socket.destroy()
  t.ok((await pop.read(field.length + 4)) === `*1\r\n${field}`)
  t.ok((await claim.read(job.length)).includes(LARGE.latin1Slice(0, 1e6)))
})

t.test('a transaction sends what it has read, although it then changes the data and the protocol', async t => {
  const { client, say, reader } = await started(t)
  await run(client, [...adding('log', 1, 1500), 'SAVE', ...adding('log', 1501, 1600)])
  await client.text('SET', 'string', Buffer.concat(Array(3).fill(LARGE)))
  const value = await say('GET string')
  const lines = ['XRANGE log - +', 'XDEL log 700-1 1550-1', 'GET string', 'DEL string log', 'HELLO 3', 'GET string']
  const slow = await reader('MULTI', ...lines, 'EXEC')
  await say('SAVE')
  const wanted = `+OK\r\n${QUEUED.repeat(6)}*6\r\n${entries(1, 1600)}:2\r\n${value}:2\r\n%`
  t.ok((await slow.read(wanted.length)) === wanted)
  t.match(await slow.ask('GET', 'string'), /\r\n_\r\n_\r\n$/)
})

t.test('in a transaction, no write follows a read that has found no memory', async t => {
  const { client, say } = await started(t)
  await run(client, ['SETRANGE string 8400000 x', 'SAVE', 'MULTI'])
  await client.text('MGET', ...Array(2100).fill('string'))
  await say('DEL string')
  t.match(await say('EXEC'), /^\*2\r\n-OOM [^\r]+\r\n-OOM /)
  t.equal(await say('EXISTS string'), ':1\r\n')
})

t.test('woken readers stay within the bound too', SLOW, async t => {
  const { server, client, say, reader } = await started(t)
  await run(client, [...adding('log', 1, 600), 'SAVE'])
  const readers = []
  for (let i = 0; i < READERS; i++) {
    await say(`XGROUP CREATE log g${i} $`)
    readers.push(await reader(`XREADGROUP GROUP g${i} c BLOCK 0 STREAMS log >`))
  }
  await run(client, ['MULTI', ...readers.map((_, i) => `XGROUP SETID log g${i} 0`), ...adding('log', 601, 601), 'EXEC'])
  await sleep(50)
  t.ok(Iterator.from(server.registry).reduce((sum, { replyBytes }) => sum + replyBytes, 0) <= BOUND)
  const wanted = `*1\r\n*2\r\n$3\r\nlog\r\n${entries(1, 601)}`
  for (const slow of readers) t.ok((await slow.read(wanted.length)) === wanted)
})

t.test('readers that have stopped hold up no range of small entries, however many they are', SLOW, async t => {
  const { budget, client, say, reader } = await started(t)
  await run(client, [...adding('log', 1, 600), 'XGROUP CREATE log g 0', 'SAVE'])
  for (let i = 0; i < 200; i++) await reader('XRANGE log - +')
  t.ok((await say('XRANGE log - +')) === entries(1, 600))
  t.ok((await say('XREADGROUP GROUP g c COUNT 500 STREAMS log >')).endsWith(entries(1, 500)))
  t.ok(budget.bytes <= BOUND, `${budget.bytes} bytes`)
})
