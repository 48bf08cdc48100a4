// What a cold read costs: its waits, its exceptions, and what it leaves in memory. A second server, which has all its
// data in memory, gives the expected replies.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Test } from 'tap'
import { CommandEntry } from '../../../src/commands/table/table.js'
import { ColdReads } from '../../../src/exec/scheduler/cold-reads.js'
import { OpenKeys } from '../../../src/keyspace/open-keys.js'
import { splitInline } from '../../../src/resp/inline-request.js'
import { ColdAccess } from '../../../src/storage/cache/cold-access.js'
import { Table } from '../../../src/storage/row.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { startInProcess } from '../../support/in-process.js'
import { countCalls, fixGetter } from '../../support/light-spies.js'
import { encodeCommand } from '../../support/resp-client.js'
import type { RespClient } from '../../support/resp-client.js'
import { seeded, sized } from '../../support/seeded.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { unloadEverything } from '../../support/unload.js'

const random = seeded()
t.comment(`SEED=${random.seed}`)
const times = (count: number, make: (i: number) => string): string[] => Array.from({ length: count }, (_, i) => make(i))
const text = (i: number, bytes: number): string => `${i}`.padEnd(bytes, String.fromCharCode(97 + (i % 26)))

async function run(client: RespClient, commands: readonly string[]): Promise<string> {
  const wordsOf = (command: string) => (command.includes('"') ? splitInline(command)! : command.split(' '))
  client.send(Buffer.concat(commands.map(command => encodeCommand(wordsOf(command)))))
  let replies = ''
  for (let i = 0; i < commands.length; i++) replies += (await client.reply()).toString('latin1')
  return replies
}

const { server, connect } = await startInProcess(t, tempDir(t), { appendfsync: 'no' })
const [client, model] = [await connect(), await (await startInProcess(t, tempDir(t), { appendfsync: 'no' })).connect()]
const device = emptyKernelCache(t)
const { cache, packed } = server.keyspace.rows
const ofTable = (table: Table, names: string[]) => names.filter(name => name.startsWith(`${table}:`))

/** Runs the commands one by one on both servers, and returns those whose replies differ. */
async function differing(commands: readonly string[]): Promise<string[]> {
  const found: string[] = []
  for (const command of commands) {
    if ((await run(client, [command])) !== (await run(model, [command]))) found.push(command)
    // A reader that catches up with the threads would wait for pages that were asked for in time.
    await device.idle()
  }
  return found
}

async function fillCold(commands: readonly string[]): Promise<void> {
  await Promise.all([client, model].map(one => run(one, ['FLUSHALL', ...commands])))
  await device.idle()
  await unloadEverything(server)
  device.clear()
}

/** The waits of commands from now on, and how many of them began with an exception. */
function countWaits(t: Test): () => { waits: number; thrown: number } {
  const missed = countCalls(t, ColdReads.prototype, 'missed')
  const suspended = countCalls(t, ColdAccess.prototype, 'suspend')
  return () => ({ waits: missed.count, thrown: missed.count - suspended.count })
}

const LOG = times(3200, i => `XADD log ${i + 1}-0 f ${text(i, 2000)}`)

await t.test('a cold range waits once for its pages, throws nothing, and leaves only index bytes', async t => {
  await fillCold(LOG)
  await run(client, ['XLEN log'])
  const [waitsOf, before] = [countWaits(t), cache.bytesUsed]
  const ranges = times(100, i => `XRANGE log ${1 + ((i * 37) % 100) * 32 + (i % 8)} + COUNT 10`)
  t.same(await differing(ranges), [])
  const blocks = ofTable(Table.Blocks, device.fetched).length
  t.same(waitsOf(), { waits: ranges.length + blocks, thrown: 0 })
  // Ten entries lie in three pages only if the first entry is the last of its page.
  t.equal(ofTable(Table.Pages, device.fetched).length, 200 + 12)
  t.same([device.blocking, device.readAhead], [[], []])
  t.ok(cache.bytesUsed - before < 40 * (3200 / 8), `${cache.bytesUsed - before} bytes are cached`)

  t.same(await differing(ranges), [])
  t.ok(cache.bytesUsed - before > 212 * 16_000, 'the second use caches the pages')
  const reads = server.durability.figures().coldReadsAtOnce
  t.same(await differing(ranges), [])
  t.equal(server.durability.figures().coldReadsAtOnce, reads)
})

await t.test('a cold range also waits once for the chunks that a promotion took over', async t => {
  await fillCold(LOG.toSpliced(100, 0, 'SAVE'))
  await run(client, ['XLEN log'])
  const waitsOf = countWaits(t)
  const ranges = times(10, i => `XRANGE log ${20 + ((i * 7) % 10) * 32} + COUNT 10`)
  t.same(await differing(ranges), [])
  // The start of a block has its Huffman code, which takes another wait when it is new.
  const codes = ofTable(Table.Records, device.fetched).filter(name => name.endsWith('+0')).length
  const { waits, thrown } = waitsOf()
  const blocks = ofTable(Table.Blocks, device.fetched).length
  t.same([waits - thrown, thrown <= codes, device.blocking], [ranges.length + blocks, true, []])
  t.same(ofTable(Table.Pages, device.fetched), [])
})

await t.test('a range that waits twice does not count its second run as a second use of its pages', async t => {
  // The gap after each page's IDs makes its last entry look like its first, so the next page is requested late.
  const adds = times(400, i => `XADD log ${1000 * (i >> 3) + (i % 8) + 1} f ${text(i, 2000)}`)
  await fillCold(['CONFIG SET packed-max-bytes 0', ...adds, 'CONFIG SET packed-max-bytes 32kb'])
  await run(client, ['XLEN log'])
  const [waitsOf, before] = [countWaits(t), cache.bytesUsed]
  t.same(await differing(times(10, i => `XRANGE log ${4000 * (10 - i) + 8} + COUNT 2`)), [])
  t.ok(waitsOf().waits >= 20)
  t.ok(cache.bytesUsed - before < 16_000, `${cache.bytesUsed - before} bytes are cached`)
})

await t.test('cold ranges are right however the IDs are spread, with deletions, deltas and long replies', async t => {
  let [ms, sequence] = [1, 0]
  const ids = times(2500, () => {
    if (random.chance(0.3)) [ms, sequence] = [ms + random.pick([1, 5, 2 ** 30]), 0]
    return `${ms}-${(sequence += random.pick([1, 1, 1000]))}`
  })
  await fillCold([
    ...ids.map((id, i) => `XADD s ${id} f ${text(i, random.pick([5, 300, 300, 3000]))}`),
    ...times(200, () => `XDEL s ${random.pick(ids)}`),
    ...LOG.slice(0, 700),
    'XGROUP CREATE s g 0',
  ])
  const bound = () => random.pick(['-', '+', `(${random.pick(ids)}`, random.pick(ids), random.pick(ids).split('-')[0]])
  const count = () => random.pick([1, 2, 10, 40, 300, 5000])
  for (let round = 0; round < sized(4, 8); round++) {
    await differing([`CONFIG SET appendfsync ${round % 4 === 3 ? 'always' : 'no'}`])
    const commands = times(40, i =>
      random.pick([
        `XRANGE s ${bound()} ${bound()} COUNT ${count()}`,
        `XREVRANGE s ${bound()} ${bound()} COUNT ${count()}`,
        `XRANGE s ${ids[i * 60]} ${ids[i * 60 + random.below(50)]}`,
        `XREAD COUNT ${count()} STREAMS log s ${random.pick([0, 690])} ${random.pick(ids)}`,
        `XREADGROUP GROUP g c COUNT ${random.between(1, 60)} STREAMS s >`,
        `EVAL "return redis.call('XRANGE', 's', ARGV[1], '+', 'COUNT', 9)" 0 ${random.pick(ids)}`,
        `XADD s ${++ms}-1 f v`,
      ]),
    )
    t.same(await differing(commands), [])
    await unloadEverything(server)
    device.clear()
  }
  await differing(['CONFIG SET appendfsync no'])
})

await t.test('a packed record is requested before its command runs, and stays from its second use on', async t => {
  await fillCold(times(300, i => `XADD inbox${i} 1-0 f ${text(i, 5000)}`))
  await run(client, ['XLEN inbox0'])
  const performed = countCalls(t, CommandEntry.prototype, 'perform')
  const reads = times(299, i => `XRANGE inbox${i + 1} - +`)
  fixGetter(t, OpenKeys.prototype, 'hasManyPacked', true)
  const bytesKept = () => (server.keyspace.releaseCursors(), packed!.arena.usedBytes)
  t.same(await differing(reads), [])
  // Each server runs each command once, except that a block whose code was not guessed takes a second read.
  const reruns = performed.count - 2 * reads.length
  t.ok(reruns < 10 && device.fetched.length >= reads.length, `${reruns} reruns`)
  t.ok(bytesKept() < 30_000, 'a few records may be taken for repeated ones')
  t.same(await differing(reads), [])
  t.ok(bytesKept() > reads.length * 5000)
})

await t.test('a group that has just been loaded is read ahead of from its first read', async t => {
  await fillCold([...LOG, 'XGROUP CREATE log g 1000'])
  const read = 'XREADGROUP GROUP g c COUNT 20 NOACK STREAMS log >'
  t.same(await differing([read]), [])
  const [before, pages] = [cache.bytesUsed, ofTable(Table.Pages, device.fetched).length]
  t.same(await differing(times(100, () => read)), [])
  const waited = ofTable(Table.Pages, device.fetched).length - pages
  t.ok(waited < 40 && device.readAhead.length < 250 + 64, `${waited} waited for, ${device.readAhead.length} ahead`)
  t.same(device.blocking, [])
  t.ok(cache.bytesUsed - before < 100_000, 'pages that one read begins and the next finishes are not cached')
})

await t.test('a fair group is read ahead of', async t => {
  await fillCold([
    'XGROUP CREATE fair g 0 MKSTREAM',
    'XCFGSET fair GROUP g FAIRBY t',
    ...times(4000, i => `XADD fair ${i + 1}-0 t ${Math.floor(i / 10)} f ${text(i, 2000)}`),
  ])
  for (const one of [client, model]) {
    while (!(await one.text('XCFGGET', 'fair', 'GROUP', 'g')).includes('unindexed\r\n:0\r')) await sleep(10)
  }
  await unloadEverything(server)
  device.clear()
  const read = 'XREADGROUP GROUP g c COUNT 10 STREAMS fair >'
  t.same(await differing([read]), [])
  const waitsOf = countWaits(t)
  t.same(await differing(times(39, () => read)), [])
  const { waits } = waitsOf()
  // A new server waits ten times. The state that the random cases leave can add a few waits.
  t.ok(waits <= 15, `${waits} waits`)
})

for (const [name, fill, pop] of [
  ['a sorted set', (key: string, id: number) => `ZADD ${key} ${id} ${id}`, "redis.call('ZPOPMIN', KEYS[2])[1]"],
  ['a list', (key: string, id: number) => `LPUSH ${key} ${id}`, "redis.call('RPOPLPUSH', KEYS[2], 'active')"],
] as const) {
  await t.test(`a script that takes a job's ID from ${name} stops blocking on the job, in every queue`, async t => {
    const queues = ['app:mail', 'app:long-name']
    const jobs = (queue: string) => times(150, i => `HSET ${queue}:job:${i}:data n 0 body ${text(i, 500)}`)
    await fillCold(queues.flatMap(queue => [...jobs(queue), ...times(3000, i => fill(`${queue}:waiting`, i))]))
    const script = `redis.call('INCR', KEYS[1]) local job = ARGV[1] .. ':job:' .. ${pop} .. ':data'
      redis.call('HINCRBY', job, 'n', 1) return redis.call('HGET', job, 'body')`
    const take = (queue: string) => `EVAL "${script.replace(/\s+/g, ' ')}" 2 taken ${queue}:waiting ${queue}`
    t.same(await differing(times(5, () => take(queues[0]))), [])
    t.ok(device.blocking.length > 0, 'the first runs teach')
    device.blocking = []
    const waitsOf = countWaits(t)
    t.same(await differing(times(200, i => take(queues[i % 2]))), [])
    const { waits } = waitsOf()
    t.ok(device.blocking.length <= 2 && waits < 40, `${device.blocking.length} blocking reads, ${waits} waits`)
  })
}

await t.test('clients that pop one cold set wait in line, while the next members are read ahead', async t => {
  const member = (i: number) => text(i * 7919, 200)
  await fillCold(times(8000, i => `ZADD due ${i} ${member(i)}`))
  const clients = await Promise.all(Array.from({ length: 20 }, () => connect()))
  await run(client, ['ZPOPMIN due'])
  const waitsOf = countWaits(t)
  const popped: number[] = []
  const popTen = async (one: RespClient) => {
    for (let i = 0; i < 10; i++) popped.push(Number((await run(one, ['ZPOPMIN due'])).split('\r\n')[4]))
  }
  await Promise.all(clients.map(popTen))
  t.same(
    popped.sort((a, b) => a - b),
    Array.from({ length: 200 }, (_, i) => i + 1),
  )
  t.ok(waitsOf().waits <= 220, 'a pop waits about once at most')
  t.ok(device.readAhead.length > device.fetched.length, `${device.readAhead.length}, ${device.fetched.length}`)
  t.same(device.blocking, [])
})

await t.test('a read with NOACK that waits for its entries trims nothing until it has run', async t => {
  await fillCold([...LOG.slice(0, 100), 'XGROUP CREATE log g 0', 'XCFGSET log MAXLEN 0'])
  // All that a trim needs is in memory, and the pages of the next entries are not.
  const ends = ['XRANGE log 2 5', 'XRANGE log 100 +']
  t.same(await differing(['XTRIM log MINID 2', 'XINFO GROUPS log', ...ends, ...ends]), [])
  const commands = ['XGROUP SETID log g 3', 'XREADGROUP GROUP g c COUNT 50 NOACK STREAMS log >']
  t.equal(await run(client, commands), await run(model, commands))
})

await t.test('a command that has waited requests its other records, however many commands ran meanwhile', async t => {
  const keys = times(100, i => `inbox${i}`)
  await fillCold(keys.map((key, i) => `XADD ${key} 1-0 f ${text(i, 500)}`))
  const [other, pings] = [await connect(), times(70, () => 'PING')]
  let busy = run(other, pings)
  await busy
  const { duringFetch } = device
  t.teardown(() => void Object.assign(device, { duringFetch }))
  device.duringFetch = () => (busy = busy.then(() => run(other, pings)))
  const waitsOf = countWaits(t)
  t.same(await differing([`XREAD STREAMS ${keys.join(' ')} ${times(100, () => '0').join(' ')}`]), [])
  const { waits } = waitsOf()
  t.ok(waits < 10 && device.blocking.length === 0, `${waits} waits, ${device.blocking.length} blocking reads`)
})

await t.test('pops of large elements have at most 1 MiB of pages fetched ahead', async t => {
  await fillCold(times(40, i => `RPUSH large ${text(i, 300_000)}`))
  for (let i = 0; i < 20; i++) t.same(await differing(['RPOP large']), [])
  t.ok(device.inFlightMax <= 1 + 3, `${device.inFlightMax} pages at once`)
  t.same(device.blocking, [])
})

await t.test('INFO says whether the file system takes RWF_NOWAIT', async t => {
  t.match(await client.text('INFO', 'all'), /\r\ncold_reads_nowait:[01]\r\n/)
})
