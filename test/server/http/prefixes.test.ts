// A prefix group as one queue: its routes and metrics.

import t from 'tap'
import { toName } from '../../../src/http/names.js'
import '../../support/slow-setup.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric } from './fixture.js'
import { startLinked } from './linked.js'

const HOUR_MS = 3_600_000
const ago = (ms: number) => `${Date.now() - ms}-0`
const HOOKS = { db: 0, prefix: 'hooks:' }
const QUEUE = '{db="0",prefix="hooks:",group="send"}'

const { http, redis, run } = await startLinked(t)
const queueOf = async (input = HOOKS) => (await http.get('/api/prefix', input)).queue!

t.test('a prefix shows its options, its totals and its worst streams', async t => {
  await run('XPREFIXSET hooks: MAXLEN 1000', 'XPREFIXSET hooks: GROUP send MAXPENDING 1', 'XPREFIXSET logs: MAXLEN 5')
  await run(`XADD hooks:down ${ago(2 * HOUR_MS)} a 1`, `XADD hooks:down ${ago(HOUR_MS)} a 1`, 'XADD hooks:down * a 1')
  await run(`XADD hooks:slow ${ago(HOUR_MS)} a 1`, 'XADD hooks:new * a 1', 'XADD other * a 1', 'XADD logs:1 * a 1')
  const detail = await http.get('/api/prefix', HOOKS)
  t.has(detail, { groups: ['send'], streams: 3, policy: { maxLen: 1000 }, queue: { policy: { maxPending: 1 } } })
  t.has(detail.queue, { backlog: 5, lag: 5, pending: 0, readyStreams: 3, stuckStreams: 2, idleMs: null })
  t.same(
    detail.queue!.worst.map(({ stream, severity }) => `${stream} ${severity}`),
    ['hooks:down stuck', 'hooks:slow stuck', 'hooks:new ok'],
  )
  t.ok(Math.abs(detail.queue!.oldestMs! - 2 * HOUR_MS) < HOUR_MS / 2)
  t.has(await http.get('/api/prefixes'), {
    queues: [{ ...HOOKS, group: 'send', severity: 'warning', reasons: ['2 streams are stuck'] }],
    plain: [{ db: 0, prefix: 'logs:' }],
    truncated: false,
  })
  t.has(await http.get('/api/prefix', { db: 0, prefix: 'logs:' }), { streams: 1, queue: null })
  const scrape = await http.text('/metrics')
  t.equal(metric(scrape, `prefix_backlog${QUEUE}`), 5)
  t.equal(metric(scrape, `prefix_worst_entries${QUEUE.replace('}', ',stream="hooks:down"}')}`), 3)
  t.notMatch(scrape, /prefix_worst.*hooks:new/, 'a healthy stream makes no series')
  t.notMatch(await http.text('/metrics?stream=other'), /prefix="/)
})

t.test('streams that a working pool has not reached are behind, not stuck', async t => {
  await run('XREADPREFIX hooks: send w COUNT 1')
  const queue = await queueOf()
  t.has(queue, { backlog: 5, lag: 4, pending: 1, stuckStreams: 0, warningStreams: 2 })
  t.has(queue.worst[0], { stream: 'hooks:down', limitedBy: 'maxpending' })
  t.same(queue.worst[1].reasons, ['the oldest unread entry has waited 60 minutes'])
})

t.test('the figures follow renames, deletions, swaps and definitions', async t => {
  await run('RENAME hooks:slow gone', 'DEL hooks:down', `XADD late ${ago(HOUR_MS)} a 1`, 'RENAME late hooks:late')
  const worst = async (db: number) => (await queueOf({ ...HOOKS, db })).worst.map(({ stream }) => stream)
  t.same(await worst(0), ['hooks:late', 'hooks:new'])
  await run('SWAPDB 0 2')
  t.same(await worst(2), ['hooks:late', 'hooks:new'])
  t.equal(await http.status('/api/prefix?db=0&prefix=hooks:'), 404)
  await run('SWAPDB 0 2', 'XPREFIXSET hooks:l GROUP send')
  const nested = { db: 0, prefix: 'hooks:l' }
  t.has(await eventually(async () => (await queueOf(nested)).worst.at(0)), { stream: 'hooks:late' })
  t.same(await worst(0), ['hooks:late', 'hooks:new'])
  await run('XPREFIXDEL hooks:l', 'FLUSHALL')
  t.has(await queueOf(), { severity: 'ok', streams: 0, backlog: 0, warningStreams: 0, oldestMs: null })
  t.same(await worst(0), [])
})

t.test('bad input is refused', async t => {
  t.equal(await http.status('/api/prefix?db=0&prefix=none'), 404)
  t.equal(await http.status('/api/prefix?db=0&prefix=hooks:&group=none'), 404)
  t.equal(await http.status('/api/prefix?db=99&prefix=hooks:'), 404)
  t.equal(await http.status('/api/prefix?db=0'), 400)
  t.equal(await http.status(`/api/prefix?db=0&prefix=${'x'.repeat(5000)}`), 400)
  t.equal(await http.status('/api/prefixes?count=0'), 400)
})

t.test('binary and empty names stay text', async t => {
  const raw = 'a"\\\n\xff*'
  await redis.call('XPREFIXSET', Buffer.from(raw, 'latin1'), 'GROUP', '')
  await redis.xadd(Buffer.from(`${raw}}`, 'latin1'), ago(HOUR_MS), 'a', 1)
  t.has(await queueOf({ db: 0, prefix: toName(raw) }), { group: '', worst: [{ stream: toName(`${raw}}`) }] })
  const labels = `{db="0",prefix=${JSON.stringify(toName(raw))},group=""}`
  t.equal(metric(await http.text('/metrics'), `prefix_lag${labels}`), 1)
  await redis.call('XPREFIXDEL', Buffer.from(raw, 'latin1'))
})

t.test('a user sees the prefixes of which it may read every key', async t => {
  await run(`XADD hooks:1 ${ago(HOUR_MS)} a 1`, 'XPREFIXSET mail: GROUP send')
  await run('ACL SETUSER whole on >p %R~hooks:* +@read', 'ACL SETUSER part on >p %R~hooks:1* +@read')
  await run('ACL SETUSER totals on >p %R~* +xprefixget', 'ACL SETUSER info on >p ~* +info')
  const [whole, part, totals, info] = ['whole', 'part', 'totals', 'info'].map(user => http.basic(user, 'p'))
  const list = await whole.get('/api/prefixes')
  t.same([list.queues.map(({ prefix }) => prefix), list.plain, list.truncated], [['hooks:'], [], false])
  t.equal(await whole.status('/api/prefix?db=0&prefix=mail:'), 403)
  t.same((await part.get('/api/prefixes')).queues, [])
  t.equal(await part.status('/api/prefix?db=0&prefix=hooks:'), 403)
  t.notMatch(await part.text('/metrics'), /prefix="/)
  t.same((await totals.get('/api/prefix', HOOKS)).queue!.worst, [])
  t.notMatch(await totals.text('/metrics'), /hooks:1/)
  t.equal(await info.status('/api/prefixes'), 403)
  t.notMatch(await info.text('/metrics'), /millrace_prefix/)
})

t.test('series are capped, worst first', async t => {
  for (let i = 0; i < 9; i++) await run(`XADD mail:${i} ${ago(HOUR_MS)} a 1`)
  t.equal((await http.text('/metrics')).match(/^millrace_prefix_worst_entries.*mail:/gm)!.length, 5)
  await run('CONFIG SET http-metrics-max-groups 1')
  const scrape = await http.text('/metrics')
  t.same(scrape.match(/(?<=^millrace_prefix_(lag|worst_entries).*prefix=")\w+/gm), ['mail', 'mail'])
  t.equal(metric(scrape, 'prefixes_omitted'), 1)
})

t.test('a pool that stops makes its queue stuck, on the primary only', async t => {
  const primary = await startLinked(t, { httpStuckSeconds: 1, httpHealthStreams: ['none'] })
  const replica = await startLinked(t, { httpStuckSeconds: 1 })
  await replica.run(`REPLICAOF 127.0.0.1 ${primary.port}`)
  await primary.run('XPREFIXSET hooks: GROUP send', 'XREADPREFIX hooks: send w', 'XADD hooks:1 * a 1')
  const stuck = (node: typeof primary) =>
    eventually(async () => {
      const { queue } = await node.http.get('/api/prefix', HOOKS)
      return queue!.stuckStreams === 1 && queue!.oldestReadyMs! > 1000 && queue!
    })
  t.match(await stuck(primary), { severity: 'stuck', reasons: [/^no worker has read for/], backlog: 1 })
  t.same((await primary.http.get('/api/groups')).groups, [], 'whatever http-health-streams selects')
  t.has(await stuck(replica), { severity: 'warning', backlog: 1, worst: [{ stream: 'hooks:1' }] })
})

for (const packedMaxBytes of [32_768, 0]) {
  t.test(`a restart finds old trouble and opens no idle stream, packing up to ${packedMaxBytes}`, async t => {
    const dir = tempDir(t)
    const first = await startLinked(t, { packedMaxBytes }, dir)
    await first.run('XPREFIXSET hooks: GROUP send')
    await first.redis.eval(`for i = 1, 300 do redis.call('XADD', 'hooks:' .. i, '1-0', 'a', 1) end`, 0)
    await first.run('XREADPREFIX hooks: send w COUNT 300')
    await first.redis.eval(`for i = 2, 300 do redis.call('XACK', 'hooks:' .. i, 'send', '1-0') end`, 0)
    await first.run(`XCLAIM hooks:1 send dead 0 1-0 IDLE ${HOUR_MS}`, 'XGROUP CREATE hooks:2 own 0')
    await first.run('XREADGROUP GROUP own c STREAMS hooks:2 >', `XCLAIM hooks:2 own dead 0 1-0 IDLE ${HOUR_MS / 2}`)
    for (let i = 0; i < 20; i++) await first.run(`XGROUP CREATE hooks:3 g${i} $`, `XGROUP CREATE hooks:4 g${i} $`)
    await first.http.get('/api/groups')
    await first.run('XGROUP SETID hooks:4 g7 0', 'XREADGROUP GROUP g7 c STREAMS hooks:4 >')
    await first.run(`XCLAIM hooks:4 g7 dead 0 1-0 IDLE ${HOUR_MS / 4}`)
    const packed = async (node: typeof first) => /packed_keys:(\d+)/.exec(await node.redis.info('storage'))![1]
    await first.run('SAVE')
    const before = await packed(first)
    await first.server.close({ save: true })

    const second = await startLinked(t, { packedMaxBytes }, dir)
    await eventually(async () => !(await second.http.get('/api/groups')).scanning)
    t.has((await second.http.get('/api/prefix', HOOKS)).queue, { streams: 300, pending: 1, stuckStreams: 1 })
    // A stream that had been read would be listed as healthy.
    const { groups } = await second.http.get('/api/groups')
    t.same(
      groups
        .filter(({ stream, severity }) => stream !== 'hooks:4' || severity !== 'ok')
        .map(({ stream, group, severity }) => [stream, group, severity]),
      [
        ['hooks:1', 'send', 'stuck'],
        ['hooks:2', 'own', 'stuck'],
        ['hooks:4', 'g7', 'stuck'],
        ['hooks:2', 'send', 'ok'],
      ],
    )
    await second.run('SAVE')
    t.same([before, await packed(second)], Array(2).fill(packedMaxBytes === 0 ? '0' : '300'), 'none is promoted')
  })
}
