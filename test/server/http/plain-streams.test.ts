// The guards and previews of the actions on plain streams, and the rankings by size and by lag.

import t from 'tap'
import { DAY_S, millraceMailbox, StreamDispatchLog, systemClock } from '../../../client/src/mailbox/index.js'
import { serviceOf } from '../../../client/test/mailbox/contract/service.js'
import { statsOf } from '../../../src/cli/admin/stats.js'
import type { TrimRequest } from '../../../src/http/api.js'
import { SizeTally } from '../../../src/keyspace/stream-sizes.js'
import { fc } from '../../support/fast-check.js'
import { noise, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric } from './fixture.js'
import { startLinked } from './linked.js'
import { endJobs, jobsLike } from './sample-queue.js'

const { http, redis, run } = await startLinked(t)
const stream = { db: 0, stream: 's' }
const group = { ...stream, group: 'g' }
const LAST_MONTH = String(Date.now() - 30 * 86_400_000)
const idsIn = async (key: string) => (await redis.xrange(key, '-', '+')).map(([id]) => id)
const fill = (key: string, length: number) =>
  redis.eval(`for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i, 'n', i) end`, 1, key, length)

async function trimRuns(request: TrimRequest, runs: TrimRequest['runs']): Promise<number> {
  if (!runs?.length) return 0
  const { count, rest } = await http.post('/api/trim', { ...request, runs })
  return count + (await trimRuns(request, rest))
}

/** Returns the preview, and what the trim then deletes in the same form. */
async function trim(request: TrimRequest) {
  const { count, firstId, lastId, runs } = await http.get('/api/trim-preview', request)
  const preview = { count, firstId, lastId }
  const before = await idsIn(request.stream)
  await trimRuns(request, runs)
  const kept = new Set(await idsIn(request.stream))
  const gone = before.filter(id => !kept.has(id))
  return [preview, { count: gone.length, firstId: gone.at(0) ?? null, lastId: gone.at(-1) ?? null }]
}

t.beforeEach(() => run('FLUSHALL'))

t.test('a time names no place in a stream whose IDs are not times', async t => {
  await fill('s', 5)
  await run('XADD packed 281474976710657-0 a 1', 'XGROUP CREATE packed g $', 'XADD timed * a 1')
  await t.rejects(http.post('/api/trim', { ...stream, minId: LAST_MONTH }), /^409.*not times/)
  await t.rejects(http.post('/api/rewind', { ...group, stream: 'packed', from: LAST_MONTH }), /^409.*not times/)
  for (const minId of ['20270108', '2027-01', '1799564487', '20270108-1200']) {
    await t.rejects(http.get('/api/trim-preview', { ...stream, minId }), /^409.*not times/, minId)
    await t.rejects(http.get('/api/trim-preview', { db: 0, stream: 'timed', minId }), /^409.*no ID of this/, minId)
  }
  await t.rejects(http.post('/api/trim', { db: 0, stream: 'packed', minId: '20270108' }), /^409.*full ID/)
  await t.rejects(http.post('/api/add', { ...stream, fields: [{ name: 'a', value: '' }] }), /^409.*above 5-0/)
  t.has(await http.get('/api/stream', stream), { length: 5, hasTimeIds: false })
  t.same(await http.post('/api/trim', { db: 0, stream: 'timed', minId: LAST_MONTH }), { count: 0 })
})

t.test("a mailbox's log is never trimmed past its owner", async t => {
  const mailbox = millraceMailbox(redis, { clock: systemClock, retentionS: 7 * DAY_S })
  const service = serviceOf(mailbox, new StreamDispatchLog(redis))
  const log = { db: 0, stream: 'mblog:{0}' }
  for (const id of 'ab') await service.send(id)
  t.same(await http.post('/api/trim', { ...log, maxLen: 0 }), { count: 0 }, 'without an owner')
  await service.own()
  for (const id of 'cde') await service.send(id)
  t.match(await http.get('/api/trim-preview', { ...log, maxLen: 0 }), { note: /its owner has not copied/ })
  for (const limit of [{ minId: '5-0' }, { maxLen: 0 }]) {
    const [preview, gone] = await trim({ ...log, ...limit })
    t.same([preview, await idsIn(log.stream)], [gone, ['3-0', '4-0', '5-0']])
  }
  const inbox = { db: 0, stream: (await redis.keys('mbstream:*'))[0] }
  await t.rejects(http.post('/api/trim', { ...inbox, maxLen: 0 }), /^409.*mailbox/)
  for (const target of [log, inbox]) {
    for (const policy of [{ maxLen: 1 }, { idleTtlMs: 1000 }])
      await t.rejects(http.post('/api/stream-policy', { ...target, policy }), /^409.*mailbox/)
    await t.rejects(http.post('/api/add', { ...target, fields: [{ name: 'a', value: '' }] }), /^409.*mailbox/)
  }
  await run('DEL mblog:{0} mblog:{0}:end')
  await service.send('f')
  t.same(await http.post('/api/trim', { ...log, maxLen: 0 }), { count: 0 }, 'a log that began anew')
})

t.test('a retention limit deletes what its preview shows', async t => {
  const check = async (key: string, limits: { maxAgeMs?: number; maxLen?: number; maxBytes?: number }, n: number) => {
    const before = await idsIn(key)
    const preview = await http.get('/api/retention-preview', { db: 0, stream: key, ...limits })
    t.same(preview, { count: n, firstId: before[0], lastId: before[n - 1] })
    await http.post('/api/stream-policy', { db: 0, stream: key, policy: { maxLen: null, ...limits } })
    await eventually(async () => (await redis.xlen(key)) <= before.length - n)
    t.same(await idsIn(key), before.slice(n))
  }
  await run(`XADD mixed ${LAST_MONTH} a 1`, 'XADD mixed * a 1', 'XADD mixed 281474976710657 a 1')
  await check('mixed', { maxAgeMs: 86_400_000 }, 1)
  await fill('s', 9)
  await check('s', { maxBytes: 1 }, 8)
  await run('XPREFIXSET p: MAXLEN 2', 'XADD p:s 0-1 n 0', 'XCFGSET p:s MAXLEN 100')
  await fill('p:s', 9)
  await check('p:s', {}, 8)
  await run('XPREFIXDEL p:')
  await fill('replayed', 9)
  await run('XGROUP CREATE replayed g 0', 'XCFGSET replayed GROUP g HOLD NO')
  await check('replayed', { maxLen: 4 }, 5)
})

t.test('sizes and rankings leave out the streams that the user may not read', async t => {
  for (const key of ['mine:a', 'secret:a']) {
    await fill(key, 3)
    await run(`XGROUP CREATE ${key} g 0`)
  }
  await run('ACL SETUSER mine on >p %R~mine:* +@all')
  const mine = http.basic('mine', 'p')
  t.has(await http.get('/api/sizes', { db: 0 }), { streams: 2 })
  const sizes = await mine.get('/api/sizes', { db: 0 })
  t.same([sizes.streams, sizes.diskBytes], [1, sizes.largest[0].diskBytes])
  t.notMatch(JSON.stringify([sizes, await mine.get('/api/groups', { by: 'lag' })]), /secret/)
  t.has(await mine.get('/api/sizes', { db: 0, prefix: 'secret:' }), { streams: 0, diskBytes: 0 })
})

t.test('a trim by length keeps the newest entries, and stops where its preview did', async t => {
  await fill('s', 100)
  await run('XGROUP CREATE s g 0', 'XREADGROUP GROUP g ann COUNT 10 STREAMS s >', 'XGROUP SETID s g $')
  const request = { ...stream, maxLen: 10, ackedOnly: true }
  const preview = await http.get('/api/trim-preview', request)
  t.has(preview, { count: 80, firstId: '11-0', lastId: '90-0', holders: { groups: [{ group: 'g', pending: 10 }] } })
  await run('XADD s 101 n 1', 'XGROUP SETID s g $', 'XACK s g 1 5')
  t.equal(await trimRuns(request, preview.runs), 80)
  t.same((await idsIn('s')).slice(9, 11), ['10-0', '91-0'])
  await run('XADD s 18446744073709551615-18446744073709551615 n 1')
  t.same(await http.post('/api/trim', { ...stream, maxLen: 0 }), { count: 22 }, 'up to the highest ID')
})

t.test('a trim deletes exactly what its preview shows', async t => {
  const reader = fc.record({
    read: fc.nat(1500),
    acked: fc.nat(1500),
    every: fc.integer({ min: 1, max: 700 }),
    isFair: fc.boolean(),
  })
  const script = `
    local read = redis.call('XREADGROUP', 'GROUP', ARGV[1], 'c', 'COUNT', ARGV[2] + 1, 'STREAMS', 's', '>')
    local id = read[1][2]
    for i = 1, math.min(#id, ARGV[3]) do if i % ARGV[4] ~= 0 then redis.call('XACK', 's', ARGV[1], id[i][1]) end end`
  const cases = [
    fc.integer({ min: 1, max: 1500 }),
    fc.array(reader, { maxLength: 2 }),
    fc.nat(300),
    fc.boolean(),
  ] as const
  const property = fc.property(...cases, async (length, readers, maxLen, ackedOnly) => {
    await run('DEL s')
    await fill('s', length)
    for (const [name, { read, acked, every, isFair }] of readers.entries()) {
      await run(`XGROUP CREATE s ${name} 0`, ...(isFair ? [`XCFGSET s GROUP ${name} FAIRBY n`] : []))
      await redis.eval(script, 1, 's', name, read, acked, every)
    }
    const [preview, gone] = await trim({ ...stream, maxLen, ackedOnly })
    return JSON.stringify(preview) === JSON.stringify(gone) && (await redis.xlen('s')) >= Math.min(maxLen, length)
  })
  await t.resolves(fc.assert(property, { numRuns: sized(15, 25) }))
})

t.test("a rewind shows what is delivered again, and is refused for a job queue's group", async t => {
  await fill('s', 9)
  await run('XGROUP CREATE s g 6')
  t.same(await http.get('/api/rewind-preview', { ...group, from: '3' }), { count: 4, firstId: '3-0', lastId: '6-0' })
  await endJobs(
    redis,
    'q',
    jobsLike('j', 3, () => ({})),
  )
  await t.rejects(http.post('/api/rewind', { db: 0, stream: 'q', group: 'workers', from: '0' }), /^409.*job queue/)
  t.equal(await run('XREADGROUP GROUP workers ann STREAMS q >'), null)
  t.has(await http.get('/api/queue-span', { db: 0, stream: 'q', state: 'done' }), {
    count: 3,
    firstId: 'j2',
    lastId: 'j0',
  })
  const entries = [{ id: '1-0', consumer: 'ann', deliveries: 1 }]
  await t.rejects(http.post('/api/hand-over', { db: 0, stream: 'q', group: 'workers', to: 'ann', entries }), /^409/)
})

t.test('a release and a hand-over leave alone what was claimed since', async t => {
  await fill('s', 5)
  await run('XGROUP CREATE s g 0', 'XREADGROUP GROUP g ann STREAMS s >', 'XGROUP CREATECONSUMER s g eve')
  const seen = async () =>
    (await http.get('/api/pending', group)).items.map(({ id, consumer, deliveries }) => ({ id, consumer, deliveries }))
  const owners = async () => (await seen()).map(({ consumer }) => consumer)
  const entries = await seen()
  await run('XCLAIM s g bob 0 1-0 JUSTID', 'XCLAIM s g ann 0 2-0', 'XDEL s 5-0')
  t.same(await http.post('/api/release', { ...group, entries: entries.slice(0, 3) }), { count: 1 })
  t.same(await owners(), ['bob', 'ann', null, 'ann', 'ann'])
  await t.rejects(http.post('/api/hand-over', { ...group, to: 'typo', entries }), /^404.*consumer/)
  await t.rejects(http.post('/api/hand-over', { ...group, to: 'ann', entries }), /^409.*present owner/)
  t.same(await http.post('/api/hand-over', { ...group, to: 'eve', entries }), { count: 1 })
  t.same(await http.post('/api/hand-over', { ...group, to: 'eve', entries: [(await seen())[2]] }), { count: 1 })
  t.same(await owners(), ['bob', 'ann', 'eve', 'eve', 'ann'])
  t.match(String(await run('XREADGROUP GROUP g eve STREAMS s 0')), /^s,3-0,n,3,4-0,n,4$/)
})

t.test('the group that is furthest behind is found, even outside the index and behind a worse group', SLOW, async t => {
  const old = Date.now() - 86_400_000
  const script = `for i = 1, 6100 do
      redis.call('XADD', 'old' .. i, ARGV[1], 'a', 1)
      redis.call('XGROUP', 'CREATE', 'old' .. i, 'g', 0)
    end`
  await redis.eval(script, 0, old)
  await eventually(async () => metric(await http.text('/metrics'), 'groups_omitted')! >= 5100)
  await run('XREADGROUP GROUP g gone STREAMS old7 >', `XCLAIM old7 g gone 0 ${old} TIME ${old}`)
  await redis.eval(`for i = 1, 500 do redis.call('XADD', 'old7', '*', 'a', 1) end`, 0)
  await run('XGROUP SETID old7 g $', `XGROUP CREATE old7 busy ${old}`, 'XREADGROUP GROUP busy c COUNT 1 STREAMS old7 >')
  await run(`XADD older ${old - 3_600_000} a 1`, 'XGROUP CREATE older g 0', 'XCFGSET older GROUP g PAUSE 9000000')
  const first = async (by?: 'lag' | 'age') => (await http.get('/api/groups', { count: 2, ...(by && { by }) })).groups[0]
  // A scan may have seen the stream between two of these commands, with a lag of 500.
  t.has(await eventually(async () => (await first('lag')).lag === 499 && first('lag')), {
    stream: 'old7',
    group: 'busy',
    lag: 499,
  })
  t.has(await eventually(async () => (await first('age')).stream === 'older' && first('age')), { severity: 'warning' })
  t.has(await first(), { severity: 'stuck' })
})

t.test(
  'streams are ranked and summed by their size on disk, as `millrace stats` does, and stay unloaded',
  SLOW,
  async t => {
    const dir = tempDir(t)
    const first = await startLinked(t, {}, dir)
    await first.redis.eval(
      `for i = 1, 3000 do redis.call('XADD', 'app:inbox:' .. i, 1, 'n', i) end
    for i = 1, 4000 do redis.call('XADD', 'app:log', i, 'line', string.rep('all is well ', 100)) end`,
      0,
    )
    const random = noise(2 << 20)
    await Promise.all(
      Array.from({ length: 2048 }, (_, i) =>
        first.redis.xadd('blobs', i + 1, 'b', random.subarray(i << 10, (i + 1) << 10)),
      ),
    )
    await first.server.close({ save: true })
    const stats = await statsOf(dir, 2)

    const { http: cold } = await startLinked(t, {}, dir)
    const measure = (prefix = '') =>
      eventually(async () => {
        const sizes = await cold.get('/api/sizes', { db: 0, prefix })
        return sizes.progress === null && sizes
      })
    const reads = async () => {
      const scrape = await cold.text('/metrics')
      return metric(scrape, 'cold_reads_total')! + metric(scrape, 'kernel_cache_reads_total')!
    }
    const before = await reads()
    const { largest, prefixes, streams, diskBytes } = await measure()
    t.ok((await reads()) - before < 1000, 'the small streams are not read')
    t.ok(metric(await cold.text('/metrics'), 'open_keys')! < 10)
    t.has(
      largest.slice(0, 2),
      stats.streams.map(({ key, diskBytes }) => ({ stream: key, diskBytes })),
    )
    t.same([largest[0].stream, largest[1].payloadBytes > 2 * largest[0].payloadBytes], ['blobs', true], 'text shrinks')
    t.has(stats.prefixes, [{ prefix: '', streams, diskBytes }, ...prefixes])
    const stored = Object.values(stats.tables).reduce((sum, { bytes }) => sum + bytes, 0)
    t.ok(Math.abs(diskBytes / stored - 1) < 0.25, `${diskBytes} is near the store's ${stored}`)
    t.has(await measure('app:'), { streams: 3001, prefixes: [{ prefix: 'app:inbox:', streams: 3000 }] })
    t.has((await statsOf(dir, 1, 'app:')).prefixes, [{ streams: 3001 }, { prefix: 'app:inbox:', streams: 3000 }])
  },
)

t.test('a large prefix keeps its sum among very many small ones', async t => {
  const tally = new SizeTally(1)
  for (let i = 0; i < 30_000; i++)
    tally.add(i % 1000 === 0 ? { key: `big/${i}`, diskBytes: 100 + i } : { key: `${i}:a`, diskBytes: 1 })
  t.same(tally.prefixes(1), [{ prefix: 'big/', streams: 30, diskBytes: 438_000 }])
  t.same(tally.largest(), [{ key: 'big/29000', diskBytes: 29_100 }])
  t.ok(tally.prefixes(Infinity).length <= 10_000)
})
