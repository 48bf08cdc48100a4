// Counts, per command, the records that the main thread reads from the store without a prefetch.

import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { Environment } from '../../../src/storage/lmdb/environment.js'
import { splitInline } from '../../../src/resp/inline-request.js'
import { ColdReads } from '../../../src/exec/scheduler/cold-reads.js'
import { ScanThrottle } from '../../../src/exec/scheduler/scan-throttle.js'
import { CommandScheduler } from '../../../src/exec/scheduler/command-scheduler.js'
import { OpenKeys } from '../../../src/keyspace/open-keys.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { startInProcess } from '../../support/in-process.js'
import { countCalls, fixGetter } from '../../support/light-spies.js'
import '../../support/own-process.js'
import { encodeCommand } from '../../support/resp-client.js'
import type { RespClient } from '../../support/resp-client.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const device = emptyKernelCache(t)
let scanSlices = 0

ScanThrottle.prototype.scanned = () => void scanSlices++
const { scan } = Environment.prototype
Environment.prototype.scan = function (table, prefix, behind) {
  const first = `:${(behind ?? prefix).toString('hex')}00`
  if (!device.holdsAll && !device.fetched.some(name => name.endsWith(first))) device.blocking.push(`scan of ${table}`)
  return scan.call(this, table, prefix, behind)
}
const seen = () => ({ blocking: device.blocking, scanSlices, cold: device.fetched.length > 0 })

const times = (count: number, make: (i: number) => string): string[] => Array.from({ length: count }, (_, i) => make(i))
const SCATTERED = times(50, i => `${1 + i * 59}-0`).join(' ')
const INBOXES = times(50, i => `inbox${i}`)
const READ = 'XREADGROUP GROUP g'

async function run(client: RespClient, commands: readonly string[]): Promise<string> {
  const wordsOf = (command: string) => (command.includes('"') ? splitInline(command)! : command.split(' '))
  client.send(Buffer.concat(commands.map(command => encodeCommand(wordsOf(command)))))
  let replies = ''
  for (let i = 0; i < commands.length; i++) replies += (await client.reply()).toString('latin1')
  return replies
}

// A script that has taken long reads for itself, so time stands still during a command, however slow the machine is.
let heldMs: number | undefined
function nowMs(): number {
  if (heldMs === undefined) queueMicrotask(() => (heldMs = undefined))
  return (heldMs ??= Date.now())
}
const clock = Object.assign(Object.create(systemClock), { nowMs })
// So does a script whose command has entered the slow log.
const values = {
  streamNodeMaxEntries: 10,
  appendfsync: 'no',
  enableDebugCommand: 'yes',
  slowlogLogSlowerThan: -1,
} as const
const { server, connect } = await startInProcess(t, tempDir(t), values, undefined, { clock })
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
  ...times(2000, i => `HSET big f${i} ${'v'.repeat(200)}`),
  ...times(2000, i => `ZADD scores ${i} ${'m'.repeat(100)}${i}`),
  'SELECT 1',
  ...times(50, i => `SET t${i} ${i}`),
  'SELECT 0',
])

async function makeCold(): Promise<void> {
  await unloadEverything(server)
  // A read fetches ahead of its reply, and a fetch that ends later would count for the next case.
  while (server.durability.figures().coldReadsInFlight > 0) {
    await sleep(1)
    await unloadEverything(server)
  }
  await device.idle()
  await unloadEverything(server)
  device.clear()
  scanSlices = 0
  device.duringFetch = async () => {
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
  ['XCANCEL in flight', [`XCANCEL s g IDS 50 ${SCATTERED}`], /^\*50\r\n(:2\r\n)+$/],
  ['XCANCEL of unread entries', ['XCANCEL s g IDS 3 3001 3002 6000'], /^\*3\r\n(:1\r\n)+$/],
  ['XSTATUS', [`XSTATUS s g IDS 51 ${SCATTERED} 6000`], /running.*waiting/s],
  ['WITHDELIVERY', [`${READ} a COUNT 500 WITHDELIVERY STREAMS s >`], /\*500\r\n\*4\r/],
  ['a read past a cancelled entry', [`${READ} a COUNT 500 STREAMS s >`], /3501-0/, ['XCANCEL s g IDS 1 3200']],
  ['XACKDEL', [`XACKDEL s g DELREF IDS 50 ${SCATTERED}`], /^\*50\r\n:1\r/],
  ['XACKDEL ACKED', [`XACKDEL s g ACKED IDS 50 ${SCATTERED}`], /^\*50\r\n:2\r.*:1\r\n$/s, ['XGROUP SETID s second $']],
  ['XDELEX', [`XDELEX s DELREF IDS 50 ${SCATTERED}`], /^\*50\r\n:1\r/],
  ['XDEL', [`XDEL s ${SCATTERED}`], /^:49\r/],
  ['XTRIM', ['XTRIM s MAXLEN 1000'], /^:5998\r/],
  ['XTRIM by MINID', ['XTRIM s MINID ~ 900'], /^:889\r/],
  ['XTRIM with DELREF', ['XTRIM s MAXLEN 6950 DELREF'], /^:48\r/],
  ['a capped XADD', ['XADD s MAXLEN 3000 8000-0 f v'], /8000-0/],
  ['DEL', ['DEL s'], /^:1\r/],
  ['UNLINK of collections', ['UNLINK h z'], /^:2\r/, ['COPY big h REPLACE', 'COPY scores z REPLACE']],
  ['HDEL', [`HDEL h ${times(20, i => `f${i * 90}`).join(' ')}`], /^:20\r/, ['COPY big h REPLACE']],
  ['ZREM', [`ZREM z ${times(20, i => `${'m'.repeat(100)}${i * 90}`).join(' ')}`], /^:20\r/, ['COPY scores z REPLACE']],
  [
    'a script that does not declare its keys',
    [`EVAL "return redis.call('XADD',redis.call('GET','text'),'1-0','f',redis.call('XLEN','s'))" 0`],
    /1-0/,
  ],
  [
    'a function that does not declare its keys',
    ['FCALL undeclared 0'],
    /hello/,
    [
      `FUNCTION LOAD "#!lua name=u\\nlocal key = 'text' local function get() return redis.call('GET',key) end ` +
        `redis.register_function('undeclared',function() return get() end)"`,
    ],
  ],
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
    t.same(seen(), { blocking: [], scanSlices: 0, cold: true })
  })
}

for (const [name, command] of [
  ['a group', () => `${READ} a COUNT 50 STREAMS s >`],
  ['a reader of ranges', (i: number) => `XRANGE s ${3001 + 50 * i} + COUNT 50`],
] as const) {
  await t.test(`most pages are read ahead for ${name} that goes through a stream`, async t => {
    await run(client, ['COPY model s REPLACE'])
    await makeCold()
    let last = ''
    for (let i = 0; i < 80; i++) {
      last = await run(client, [command(i)])
      // A reader that catches up with the threads would wait for pages that were asked for in time.
      await device.idle()
    }
    t.match(last, /7000-0/)
    t.ok(device.readAhead.length > device.fetched.length, `${device.readAhead.length}, ${device.fetched.length}`)
    t.same(device.blocking, [])
  })
}

await t.test('short ranges at random places are foreground work, and read only their own pages', async t => {
  await makeCold()
  for (let i = 0; i < 20; i++) {
    await run(client, [
      // No range begins where a group has stopped, because that would continue its read.
      `XRANGE model ${2 + ((i * 7) % 20) * 300} + COUNT 10`,
      `XRANGE model ${150 + i * 300} ${160 + i * 300}`,
    ])
  }
  t.same([seen(), device.readAhead], [{ blocking: [], scanSlices: 0, cold: true }, []])
  t.ok(device.fetched.length < 80, `${device.fetched.length} rows`)
})

for (const [name, commands] of [
  ['small streams', INBOXES.map(key => `XRANGE ${key} - +`)],
  ['ranges of a long stream', times(50, i => `XRANGE model ${1 + i * 130} + COUNT 5`)],
  ['scattered claims', times(50, i => `XCLAIM s g ${i % 9 ? 'a' : 'b'} 0 ${1 + ((i * 1259) % 3000)}-0`)],
  [
    'claims of all kinds',
    times(60, i => {
      const id = `${1 + ((i * 1259) % 3000)}-0`
      const odd = [`s g a 0 ${id} JUSTID`, `s g a 0 ${id} 9999-0`, `s none a 0 ${id}`, `s g a x ${id}`]
      return `XCLAIM ${odd[i % 8] ?? `s g b 0 ${id}`}`
    }),
  ],
  ['fields of a large hash', times(50, i => `HGET big f${i * 37}`)],
  ['another database', ['GET text', 'SELECT 1', ...times(50, i => `GET t${i}`), 'SELECT 0']],
  ['the keys of one command', [`XREAD STREAMS ${INBOXES.join(' ')}${' 0'.repeat(50)}`]],
] as const) {
  await t.test(`a pipeline's later keys are fetched while the first waits: ${name}`, async t => {
    const expected = await run(client, commands)
    await makeCold()
    // However slow the machine, each turn looks at one more command.
    device.duringFetch = async () => {
      for (let turn = 0; turn < 20; turn++) await new Promise(resolve => setImmediate(resolve))
    }
    t.equal(await run(client, commands), expected)
    t.ok(device.inFlightMax >= 10, `${device.inFlightMax} in flight`)
    t.same(device.blocking, [])
  })
}

await t.test('a resumed pipeline lets others in when its turn is over, and keeps its order', async t => {
  const commands = INBOXES.flatMap(key => [`XLEN ${key}`, 'INCR turn'])
  await run(client, ['DEL turn'])
  await makeCold()
  fixGetter(t, CommandScheduler.prototype, 'isTurnOver', true)
  device.duringFetch = async () => undefined
  const replies = run(client, commands)
  const turns = new Set<string>()
  while (!turns.has('$2\r\n50\r\n')) turns.add(await run(other, ['GET turn']))
  t.equal(await replies, times(50, i => `:1\r\n:${i + 1}\r\n`).join(''))
  t.ok(turns.size > 5, `another client has seen ${turns.size} states`)

  await makeCold()
  const postpone = countCalls(t, ColdReads.prototype, 'postpone')
  await run(
    client,
    times(50, () => 'INCR turn'),
  )
  t.equal(postpone.count, 0, 'but not once its data are in memory')
})

await t.test('records that were read once are evicted before those that were used again', async t => {
  const reads = INBOXES.map(key => `XRANGE ${key} - +`)
  const repeated = reads.filter((_, i) => i % 5 === 0)
  await makeCold()
  device.duringFetch = async () => undefined
  // A record counts as used when it is opened, so each command has to open its own.
  fixGetter(t, OpenKeys.prototype, 'hasManyPacked', true)
  for (const read of [...reads, ...repeated]) await run(client, [read])
  const { keyspace } = server
  for (let i = repeated.length; i < reads.length; i++) keyspace.unloadPacked(1)
  device.clear()
  await run(client, repeated)
  t.same(device.fetched, [])
  await run(client, reads)
  t.equal(device.fetched.length, reads.length - repeated.length)
})

await t.test('the survey of INFO capacity has the packed records fetched', async t => {
  await makeCold()
  device.duringFetch = async () => undefined
  while ((await client.text('INFO', 'capacity')).includes('capacity_survey_running:1'));
  const records = (names: string[]) => names.filter(name => name.includes('+')).length
  t.ok(records(device.fetched) >= INBOXES.length)
  t.equal(records(device.blocking), 0)
})

await t.test('the turns of many tenants are fetched together', async t => {
  await run(client, [
    'XGROUP CREATE tenants g 0 MKSTREAM',
    'XCFGSET tenants GROUP g FAIRBY t',
    ...times(8000, i => `XADD tenants * t ${'t'.repeat(200)}${Math.floor(i / 100)} f v`),
  ])
  while (!(await client.text('XCFGGET', 'tenants', 'GROUP', 'g')).includes('unindexed\r\n:0\r')) await sleep(10)
  await makeCold()
  device.duringFetch = async () => undefined
  const missed = countCalls(t, ColdReads.prototype, 'missed')
  t.match(await run(client, [`${READ} a COUNT 60 STREAMS tenants >`]), /\*60\r/)
  t.ok(missed.count < 20, `${missed.count} waits`)
  t.ok(device.blocking.length < 10, `${device.blocking.length} blocking reads`)
})

await t.test('a prefetched record is not used once an earlier command has changed it', async t => {
  await run(client, ['SET one a', 'SET two b'])
  await makeCold()
  const commands = ['GET one', 'APPEND two c', 'SAVE', 'GET two', 'DEL two', 'GET two']
  t.equal(await run(client, commands), '$1\r\na\r\n:2\r\n+OK\r\n$2\r\nbc\r\n:1\r\n$-1\r\n')
})

const calls = async (name: string): Promise<number> =>
  Number(new RegExp(`cmdstat_${name}:calls=(\\d+)`).exec(await client.text('INFO', 'commandstats'))?.[1] ?? 0)

await t.test('a script that is run again counts its commands once, and cannot catch its abort', async t => {
  const script = `local n = 0
    for i = 0, 39 do
      pcall(function() coroutine.wrap(function() n = n + redis.pcall('XLEN', 'inbox' .. i) end)() end)
    end
    return {n, redis.call('INCR', 'runs')}`
  await makeCold()
  const before = [await calls('xlen'), await calls('eval')]
  t.equal(await client.text('EVAL', script, '0'), '*2\r\n:40\r\n:1\r\n')
  t.same([await calls('xlen'), await calls('eval')], [before[0] + 40, before[1] + 1])
})

for (const [name, first] of [
  ['written', "redis.call('INCR', 'count')"],
  ['published', "redis.call('PUBLISH', 'channel', 'x')"],
  ['logged', "redis.log(redis.LOG_DEBUG, 'x')"],
]) {
  await t.test(`a script that has ${name} runs once, and waits for one read of the record`, async t => {
    await run(client, ['DEL count'])
    await makeCold()
    t.equal(await client.text('EVAL', `${first} return redis.call('GET', 'text')`, '0'), '$5\r\nhello\r\n')
    t.same([device.blocking.length, device.fetched.length], [1, 0])
    t.equal(await client.text('GET', 'count'), name === 'written' ? '$1\r\n1\r\n' : '$-1\r\n')
  })
}

for (const [state, change] of [
  ['local n = 0', 'n = n + 1 local runs = n'],
  ['local t = {n = 0}', 't.n = t.n + 1 local runs = t.n'],
  ['local n = 0 local function count() n = n + 1 return n end', 'local runs = count()'],
]) {
  await t.test(`a function with state in its library runs once: ${state}`, async t => {
    const body = `${state} redis.register_function('f', function() ${change} redis.call('GET', 'text') return runs end)`
    t.match(await client.text('FUNCTION', 'LOAD', 'REPLACE', `#!lua name=stateful\n${body}`), /stateful/)
    await makeCold()
    t.equal(await client.text('FCALL', 'f', '0'), ':1\r\n')
  })
}

for (const [name, commands, done] of [
  [
    'keys',
    ['COPY model s REPLACE', 'PEXPIRE s 1'],
    () => server.keyspace.databases[0].findEvenExpired('s') === undefined,
  ],
  [
    'fields',
    ['HSET e f v g w', 'HPEXPIRE e 50 FIELDS 2 f g'],
    () => !server.keyspace.databases[0].findEvenExpired('e'),
  ],
] as const) {
  await t.test(`no blocking read: the expiry of ${name}`, async t => {
    await run(client, ['DEBUG SET-ACTIVE-EXPIRE 0', ...commands])
    await makeCold()
    await run(client, ['DEBUG SET-ACTIVE-EXPIRE 1'])
    while (!done()) await run(client, ['PING'])
    t.same(seen(), { blocking: [], scanSlices: 0, cold: true })
  })
}

await t.test('a long XINFO reply keeps its stream loaded until it ends', async t => {
  await run(
    client,
    times(1100, i => `XGROUP CREATECONSUMER crowd g8 c${i}`),
  )
  const open = new Set<number>()
  t.capture(ScanThrottle.prototype, 'scanned', () => {
    server.keyspace.unloadAll()
    if (Array.from(server.sessions()).some(session => session.longReply)) open.add(server.keyspace.openKeys)
  })
  await makeCold()
  const replies = await run(client, ['XINFO CONSUMERS crowd g8', 'XINFO STREAM crowd FULL'])
  t.equal(replies.split('c1099').length, 3)
  t.same([...open], [1])
  await t.resolves(unloadEverything(server))
})

await t.test('the counters notice blocking reads and scans', async t => {
  await makeCold()
  await run(client, [`EVAL "redis.call('SET','x',1) return redis.call('GET','text')" 0`, 'ZRANGE scores 0 -1'])
  t.equal(device.blocking.length, 1)
  t.ok(scanSlices > 0)
})

await t.test('what the kernel has cached is read without a retry, however long the pipeline', async t => {
  await makeCold()
  device.holdsAll = true
  t.teardown(() => void (device.holdsAll = false))
  const runs = countCalls(t, server.keyspace.rows.attempt, 'arm')
  const commands = INBOXES.flatMap(key => [`XADD ${key} 2-0 f v`, `${READ} a STREAMS ${key} >`, `XACK ${key} g 2-0`])
  await run(client, commands)
  t.same([runs.count, device.fetched.length], [commands.length, 0])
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
    t.same(seen(), { blocking: [], scanSlices: 0, cold: true })
  })
}

await t.test('a woken reader that waits for the disk does not delay other keys, and can be unblocked', async t => {
  await run(client, ['COPY model s REPLACE'])
  const id = (await reader.text('CLIENT', 'ID')).slice(1, -2)
  const { reply } = await block(`${IDLE_READ} STREAMS s >`)
  await makeCold()
  await run(client, ['XREVRANGE s + - COUNT 1'])
  device.duringFetch = () => reply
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

await t.test('readers that contend for a cold backlog take turns, also when the first one leaves', async t => {
  await run(client, [
    'XGROUP CREATE fair g 0 MKSTREAM',
    'XCFGSET fair GROUP g FAIRBY tenant',
    ...times(4000, i => `XADD fair ${i + 1}-0 tenant ${Math.floor(i / 20)} f ${'x'.repeat(1000)}`),
  ])
  while (!(await client.text('XCFGGET', 'fair', 'GROUP', 'g')).includes('unindexed\r\n:0\r')) await sleep(10)
  const readers = await Promise.all(Array.from({ length: 20 }, () => connect()))
  const leaver = await connect()
  await makeCold()
  const { missed } = ColdReads.prototype
  t.teardown(() => void (ColdReads.prototype.missed = missed))
  const events = new EventEmitter()
  const allWait = once(events, 'all')
  let misses = 0
  ColdReads.prototype.missed = function (...call) {
    missed.apply(this, call)
    if (++misses === 1 + readers.length) events.emit('all')
  }
  device.duringFetch = () => allWait
  const read = `${READ} c COUNT 5 STREAMS fair >`
  leaver.send(encodeCommand(splitInline(read)!))
  while (misses === 0) await run(other, ['PING'])
  leaver.close()
  const replies = await Promise.all(readers.map(one => run(one, [read])))
  t.equal(new Set(replies.join('').match(/\d+-0/g)).size, 5 * readers.length)
  t.ok(misses < 4 * readers.length, `${misses} misses`)
  t.same(device.blocking, [])
})

await t.test('a checkpoint between a fetch and its use causes no blocking read', async t => {
  await makeCold()
  t.teardown(() => void (device.duringFetch = async () => undefined))
  device.duringFetch = async () => {
    await run(other, [`XADD churn * f ${'x'.repeat(40_000)}`])
    await server.durability.checkpoint()
  }
  t.match(await run(client, ['XRANGE fair 2000 + COUNT 5']), /\*5\r/)
  t.same(device.blocking, [])
})

await t.test('a script that runs again publishes its keyspace events once', async t => {
  const listener = await connect()
  await run(listener, ['SUBSCRIBE __keyevent@0__:keymiss'])
  await run(client, ['HSET hash f world', 'CONFIG SET notify-keyspace-events Em'])
  await makeCold()
  const script = "redis.call('GET', 'absent') return redis.call('HGET', 'hash', 'f')"
  t.match(await client.text('EVAL', script, 0), 'world')
  await run(client, ['GET last', 'CONFIG SET notify-keyspace-events ""'])
  t.match([String(await listener.reply()), String(await listener.reply())], [/absent/, /last/])
})
