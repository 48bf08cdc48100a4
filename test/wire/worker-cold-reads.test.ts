// Counts, per command, the records that the main thread reads from the store without a prefetch.

import t from 'tap'
import { KernelCache } from '../../src/storage/cache/kernel-cache.js'
import { Environment } from '../../src/storage/lmdb/environment.js'
import { rowName } from '../../src/storage/lmdb/table-name.js'
import { ScanPace } from '../../src/exec/scheduler/scan-pace.js'
import { startInProcess } from '../support/in-process.js'
import type { RespClient } from '../support/resp-client.js'
import { tempDir } from '../support/temp-dir.js'
import { unloadEverything } from '../support/unload.js'

const fetched = new Set<string>()
let blocking: string[] = []
let kernelHoldsAll = false
let scanSlices = 0
/** Runs while a command waits for its fetch. */
let duringFetch = async (): Promise<unknown> => undefined

KernelCache.prototype.probablyHolds = () => kernelHoldsAll
ScanPace.prototype.scanned = () => void scanSlices++
const { read, scan } = Environment.prototype
Environment.prototype.prefetch = async (table, keys) => {
  await new Promise(resolve => setImmediate(resolve))
  await duringFetch()
  for (const key of keys) fetched.add(`${table}:${key.toString('hex')}`)
}
Environment.prototype.read = function (table, key, transaction) {
  if (!fetched.has(`${table}:${key.toString('hex')}`)) blocking.push(rowName(table, key))
  return read.call(this, table, key, transaction)
}
Environment.prototype.scan = function (table, prefix, behind) {
  if (!fetched.has(`${table}:${(behind ?? prefix).toString('hex')}00`)) blocking.push(`scan of table ${table}`)
  return scan.call(this, table, prefix, behind)
}

const times = (count: number, make: (i: number) => string): string[] => Array.from({ length: count }, (_, i) => make(i))
const SCATTERED = times(50, i => `${1 + i * 59}-0`).join(' ')
const INBOXES = times(50, i => `inbox${i}`)
const READ = 'XREADGROUP GROUP g'

async function run(client: RespClient, commands: readonly string[]): Promise<string> {
  client.send(commands.map(command => `${command}\r\n`).join(''))
  let replies = ''
  for (let i = 0; i < commands.length; i++) replies += (await client.reply()).toString('latin1')
  return replies
}

const { server, connect } = await startInProcess(t, tempDir(t), { streamNodeMaxEntries: 10, appendfsync: 'no' })
const [client, reader, other] = [await connect(), await connect(), await connect()]
await run(client, [
  ...times(7000, i => `XADD model ${i + 1}-0 f ${'x'.repeat(300)}`),
  ...['g 0', 'second 0', 'idle $'].map(group => `XGROUP CREATE model ${group}`),
  ...times(30, i => `${READ} ${'abc'[i % 3]} COUNT 100 STREAMS model >`),
  'XREADGROUP GROUP second a COUNT 2000 STREAMS model >',
  'XDEL model 60-0 6500-0',
  ...INBOXES.flatMap(key => [`XADD ${key} 1-0 f v`, `XGROUP CREATE ${key} g 0`]),
  'XADD crowd 1-0 f v',
  ...times(300, i => `XGROUP CREATE crowd g${i} 0`),
  ...times(300, i => `XGROUP CREATECONSUMER crowd g7 c${i}`),
  'SET text hello',
  'HSET hash f world',
])

async function makeCold(): Promise<void> {
  await unloadEverything(server)
  fetched.clear()
  blocking = []
  scanSlices = 0
  duringFetch = async () => {
    server.keyspace.unloadAll()
  }
}

async function block(command: string): Promise<{ reply: Promise<string> }> {
  const reply = run(reader, [command])
  while (!(await client.text('INFO', 'clients')).includes('blocked_clients:1'));
  return { reply }
}

/** A name, commands, the expected replies, and commands to run beforehand. */
const CASES: [string, string[], RegExp, string[]?][] = [
  ['new entries', [`${READ} a COUNT 500 STREAMS s >`], /\*500\r.*3500-0/s],
  ['a new consumer', [`${READ} new COUNT 500 STREAMS s >`], /\*500\r/],
  ['NOACK', [`${READ} a COUNT 500 NOACK STREAMS s >`], /\*500\r/],
  ['MAXSIZE', [`${READ} a MAXSIZE 100000 STREAMS s >`], /3250-0/],
  ['a reply above 1 MiB', [`${READ} a STREAMS s >`], /\*3999\r.*7000-0/s],
  ['redelivery', [`${READ} a COUNT 900 STREAMS s >`], /\*900\r/, ['XGROUP SETID s g 0']],
  ['history', [`${READ} b STREAMS s 0`], /\*1000\r/],
  ['CLAIM', [`${READ} a COUNT 3100 CLAIM 0 STREAMS s >`], /\*3100\r/],
  ['several streams', [`${READ} a STREAMS ${INBOXES.join(' ')}${' >'.repeat(50)}`], /^\*50\r/],
  ['many groups and consumers', ['XREADGROUP GROUP g7 c299 STREAMS crowd >'], /1-0/],
  ['XAUTOCLAIM', ['XAUTOCLAIM s g a 0 0 COUNT 2500'], /2501-0\r\n\*2499\r/],
  ['XAUTOCLAIM of nothing', ['XAUTOCLAIM s g new 99999999 0 COUNT 300'], /\*0\r\n\*1\r/],
  ['XCLAIM', [`XCLAIM s g a 0 ${SCATTERED} 5000-0 FORCE LASTID 4000-0`], /^\*50\r/],
  ['XACK of one', ['XACK s g 700-0'], /^:1\r/],
  ['XACK of a run', [`XACK s g ${times(2000, i => `${i + 1}-0`).join(' ')}`], /^:2000\r/],
  ['XACK of scattered IDs', [`XACK s g ${SCATTERED}`], /^:50\r/],
  ['XNACK', [`XNACK s g FAIL IDS 50 ${SCATTERED}`], /^:50\r/],
  ['XACKDEL', [`XACKDEL s g DELREF IDS 50 ${SCATTERED}`], /^\*50\r\n:1\r/],
  ['XACKDEL ACKED', [`XACKDEL s g ACKED IDS 50 ${SCATTERED}`], /^\*50\r\n:2\r.*:1\r\n$/s, ['XGROUP SETID s second $']],
  ['XDELEX', [`XDELEX s DELREF IDS 50 ${SCATTERED}`], /^\*50\r\n:1\r/],
  ['XDEL', [`XDEL s ${SCATTERED}`], /^:49\r/],
  ['XPENDING', ['XPENDING s g - + 500 b'], /^\*500\r/],
  [
    'a transaction',
    ['MULTI', `XACK s g ${SCATTERED}`, `${READ} a COUNT 200 STREAMS s >`, 'GET text', 'HGET hash f', 'EXEC'],
    /:50\r.*3200-0.*hello.*world/s,
  ],
  [
    'a transaction that selects a database',
    ['MULTI', 'SELECT 1', 'GET text', 'SELECT 0', 'EXEC'],
    /hello/,
    ['COPY text text DB 1'],
  ],
  [
    'a script',
    [
      `EVAL "return {redis.call('XREADGROUP','GROUP','g','a','COUNT',10,'STREAMS',KEYS[1],'>'),` +
        `redis.call('GET',KEYS[2]),redis.call('HGET',KEYS[3],'f')}" 3 s text hash`,
    ],
    /3010-0.*hello.*world/s,
  ],
  [
    'a function',
    ['FCALL get 1 text'],
    /hello/,
    [`FUNCTION LOAD "#!lua name=l\\nredis.register_function('get',function(k) return redis.call('GET',k[1]) end)"`],
  ],
]

for (const [name, commands, expected, before = []] of CASES) {
  await t.test(`no blocking read: ${name}`, async t => {
    await run(client, ['COPY model s REPLACE', ...before])
    await makeCold()
    const replies = await run(client, commands)
    t.ok(expected.test(replies), 'the reply', { start: replies.slice(0, 80) })
    t.same({ blocking, scanSlices, cold: fetched.size > 0 }, { blocking: [], scanSlices: 0, cold: true })
  })
}

await t.test('one fetch serves many deliveries of a backlog', async t => {
  await run(client, ['COPY model s REPLACE'])
  await makeCold()
  const before = server.durability.figures().coldReadsFetched
  t.ok(
    (
      await run(
        client,
        times(80, () => `${READ} a COUNT 50 STREAMS s >`),
      )
    ).includes('7000-0'),
  )
  const fetches = server.durability.figures().coldReadsFetched - before
  t.ok(fetches < 30, `${fetches} fetches`)
  t.same(blocking, [])
})

await t.test('a long XINFO reply keeps its stream loaded until it ends', async t => {
  await run(
    client,
    times(1100, i => `XGROUP CREATECONSUMER crowd g8 c${i}`),
  )
  const open = new Set<number>()
  t.capture(ScanPace.prototype, 'scanned', () => {
    server.keyspace.unloadAll()
    if (Array.from(server.sessions()).some(session => session.streaming)) open.add(server.keyspace.openKeys)
  })
  await makeCold()
  const replies = await run(client, ['XINFO CONSUMERS crowd g8', 'XINFO STREAM crowd FULL'])
  t.equal(replies.split('c1099').length, 3)
  t.same([...open], [1])
  await t.resolves(unloadEverything(server))
})

await t.test('the counters notice blocking reads and scans', async t => {
  await makeCold()
  await run(client, [`EVAL "return redis.call('GET','text')" 0`, 'XRANGE model - + COUNT 500'])
  t.equal(blocking.length, 1)
  t.ok(scanSlices > 0)
})

await t.test('what the kernel has cached is read without a retry, however long the pipeline', async t => {
  await makeCold()
  kernelHoldsAll = true
  t.teardown(() => void (kernelHoldsAll = false))
  const runs = t.capture(server.keyspace.rows.misses, 'arm', server.keyspace.rows.misses.arm)
  const commands = INBOXES.flatMap(key => [`XADD ${key} 2-0 f v`, `${READ} a STREAMS ${key} >`, `XACK ${key} g 2-0`])
  await run(client, commands)
  t.same([runs.calls.length, fetched.size], [commands.length, 0])
})

const IDLE_READ = 'XREADGROUP GROUP idle w COUNT 300 BLOCK 0'
const WAKES: [string, string, string[], RegExp][] = [
  ['XADD', `${IDLE_READ} STREAMS s >`, ['XADD s 8000-0 f v'], /8000-0/],
  ['a rewound group', `${IDLE_READ} STREAMS s >`, ['XGROUP SETID s idle 0', 'XADD s 8000-0 f v'], /\*300\r/],
  ['XNACK', `${IDLE_READ} CLAIM 99999 STREAMS s >`, ['XNACK s idle FAIL IDS 1 900-0 FORCE'], /900-0/],
  ['RENAME', 'XREAD COUNT 300 BLOCK 0 STREAMS renamed 0', ['RENAME s renamed'], /\*300\r/],
]
for (const [name, wait, commands, expected] of WAKES) {
  await t.test(`no blocking read: a reader woken by ${name}`, async t => {
    await run(client, ['COPY model s REPLACE'])
    const { reply } = await block(wait)
    await makeCold()
    await run(client, commands)
    t.ok(expected.test(await reply))
    t.same({ blocking, scanSlices, cold: fetched.size > 0 }, { blocking: [], scanSlices: 0, cold: true })
  })
}

await t.test('a woken reader that waits for the disk does not delay other keys, and can be unblocked', async t => {
  await run(client, ['COPY model s REPLACE'])
  const id = (await reader.text('CLIENT', 'ID')).slice(1, -2)
  const { reply } = await block(`${IDLE_READ} STREAMS s >`)
  await makeCold()
  await run(client, ['XREVRANGE s + - COUNT 1'])
  duringFetch = () => reply
  await run(client, ['XADD s 8000-0 f v'])
  t.match(await run(other, ['INCR counter', 'INFO clients']), /^:1\r.*blocked_clients:1/s)
  t.equal(await other.text('CLIENT', 'UNBLOCK', id), ':0\r\n', 'its entry came first')
  t.match(await reply, /8000-0/)
})

for (const next of ['XREADGROUP GROUP idle rival STREAMS s >', 'XDEL s 8000-0', 'MULTI;DEL s;EXEC', 'FLUSHALL']) {
  await t.test(`a woken reader is served before ${next}`, async t => {
    await run(client, ['COPY model s REPLACE'])
    const { reply } = await block(`${IDLE_READ} STREAMS s >`)
    await makeCold()
    await run(client, ['XADD s 8000-0 f v', ...next.split(';')])
    t.match(await reply, /8000-0/)
  })
}
