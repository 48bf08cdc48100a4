// The API, metrics and access control of one running server.

import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { GetRoutes, PostRoutes } from '../../../src/http/api.js'
import { GET_SCHEMAS, POST_SCHEMAS } from '../../../src/http/worker/schemas.js'
import { noise } from '../../support/seeded.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric, NEEDS_PROMTOOL, startHttp } from './fixture.js'

const { server, http, redis, run } = await startHttp(t, ['--http-stuck-seconds', '600'])
const stream = { db: 0, stream: 'jobs' }
const group = { ...stream, group: 'g' }
const LABELS = '{db="0",stream="jobs",group="g"}'
const idsOf = ({ items }: { items: readonly { id: string }[] }) => items.map(({ id }) => id)

t.beforeEach(async () => {
  await run('CONFIG SET requirepass ', 'FLUSHALL', 'XGROUP CREATE jobs g 0 MKSTREAM')
  for (const n of [1, 2, 3, 4, 5]) await run(`XADD jobs ${n}-0 n ${n}`)
  await run('XREADGROUP GROUP g ann COUNT 3 STREAMS jobs >')
})

t.test('entries page in both directions, from an ID or a time', async t => {
  const first = await http.get('/api/entries', { ...stream, count: 3 })
  t.same(idsOf(first), ['5-0', '4-0', '3-0'])
  const rest = await http.get('/api/entries', { ...stream, count: 2, cursor: first.next! })
  t.same([idsOf(rest), rest.next], [['2-0', '1-0'], null])
  t.same(idsOf(await http.get('/api/entries', { ...stream, order: 'asc', from: '4' })), ['4-0', '5-0'])
  t.same(idsOf(await http.get('/api/entries', { ...stream, from: '1' })), ['1-0'])
  t.same(idsOf(await http.get('/api/entries', { ...stream, order: 'asc', cursor: '5-0' })), [])
  await run('XSCHEDULE jobs IN 8000000 a 1', 'XSCHEDULE jobs IN 9000000 b 2')
  const { next } = await http.get('/api/scheduled', { ...stream, count: 1 })
  t.has(await http.get('/api/scheduled', { ...stream, cursor: next! }), { items: [{ fields: [{ name: 'b' }] }] })
})

t.test('named schedules page by name, and have their rules', async t => {
  await redis.call('XSCHEDULE', 'jobs', 'NAME', Buffer.of(97, 255), 'CRON', '@yearly', 'TZ', 'Asia/Tokyo', 'n', 1)
  await run('XSCHEDULE jobs NAME b EVERY 9000000 n 2', 'XSCHEDULE jobs IN 8000000 n 3')
  const first = await http.get('/api/schedules', { ...stream, count: 1 })
  t.hasStrict(first.items, [{ name: 'a\\xff', everyMs: null, cron: '@yearly', timeZone: 'Asia/Tokyo' }])
  for (const start of [{ cursor: first.next! }, { from: 'b' }]) {
    const { items, next } = await http.get('/api/schedules', { ...stream, ...start })
    t.hasStrict([items.length, items[0], next], [1, { name: 'b', everyMs: 9_000_000, fields: [{ name: 'n' }] }, null])
  }
})

t.test('large, wide and binary payloads are cut to bounded replies', async t => {
  await redis.xadd('jobs', '6-0', 'text', '€'.repeat(1_000_000), 'raw', Buffer.of(255, 0), 'n'.repeat(1e6), '')
  await redis.call('XADD', ['jobs', '7-0'].concat(Array(20_000).fill('x')))
  const page = await http.get('/api/entries', stream)
  const [wide, { fields }] = page.items
  t.same(fields[0].value, { encoding: 'utf8', data: '€'.repeat(1365), bytes: 3_000_000, truncated: true })
  t.same(fields[1].value, { encoding: 'base64', data: '/wA=', bytes: 2, truncated: false })
  t.equal(wide.fields.length + wide.fieldsOmitted, 10_000)
  t.ok(JSON.stringify(page).length < 100_000)
  t.equal((await http.get('/api/entry', { ...stream, id: '6-0' })).fields[0].value.data.length, 87_381)
})

t.test('actions change what the next request shows', async t => {
  t.same(await http.post('/api/add', { ...stream, id: '6-0', fields: [{ name: 'é', value: 'ü' }] }), { id: '6-0' })
  t.same(await run('XRANGE jobs 6 6'), [['6-0', ['é', 'ü']]])
  t.same(await http.post('/api/ack', { ...group, ids: ['2-0', '9-0'] }), { count: 1 })
  t.same(await http.post('/api/release', { ...group, entries: [{ id: '3-0', consumer: 'ann', deliveries: 1 }] }), {
    count: 1,
  })
  t.same(await http.post('/api/trim', { ...stream, minId: '3', ackedOnly: true }), { count: 1 })
  t.same(await http.post('/api/trim', { ...stream, maxLen: 4 }), { count: 1 })
  t.has((await http.get('/api/pending', group)).items, [
    { id: '1-0', consumer: 'ann', trimmed: true },
    { id: '3-0', consumer: null, trimmed: false },
  ])
  t.same(idsOf(await http.get('/api/pending', { ...group, trimmedOnly: true })), ['1-0'])
  t.same(idsOf(await http.get('/api/pending', { ...group, consumer: 'bob' })), [])
  await http.post('/api/rewind', { ...group, from: '3' })
  t.has(await http.get('/api/group', group), { lag: 4, trimmedPending: 1, consumerList: [{ name: 'ann', pending: 1 }] })
  await http.post('/api/stream-policy', { ...stream, policy: { maxLen: 100, drop: 'any', fsync: 'always' } })
  await http.post('/api/stream-policy', { ...stream, policy: { drop: null } })
  t.has(await http.get('/api/stream', stream), { length: 4, pending: 2, policy: { maxLen: 100, drop: 'acked' } })
  t.notMatch(await run('CLIENT LIST'), /name=http/)
})

t.test('dead letters are listed for their own group and redriven', async t => {
  const policy = { maxDeliver: 3, deadLetter: 'dead', backoff: { minMs: 1, maxMs: 2 } }
  await http.post('/api/group-policy', { ...group, policy })
  await run('XADD dead * other entry', 'XNACK jobs g FATAL IDS 3 1-0 2-0 3-0', 'XTRIM jobs MAXLEN 0')
  t.has(await http.get('/api/group', group), { policy, reasons: ['3 dead letters are waiting'] })
  const { items } = await http.get('/api/dead-letters', group)
  t.equal(items.length, 3)
  t.has(items[0], { originalId: '1-0', consumer: 'ann', reason: 'fatal', fields: [{ name: 'n' }] })
  await run('ACL SETUSER jobs on nopass ~jobs +@all')
  await t.rejects(http.basic('jobs', '').get('/api/dead-letters', group), /403/)
  t.same(await http.post('/api/redrive', group), { count: 3 })
  t.has((await http.get('/api/groups')).groups, [{ severity: 'ok', deadLetters: 0, deadLettered: 3 }])
})

t.test('the ranking and the capped series begin with the worst groups', async t => {
  await run(`XADD old ${Date.now() - 3 * 3_600_000}-0 a 1`, 'XGROUP CREATE old g 0')
  t.has((await http.get('/api/groups')).groups, [
    {
      stream: 'old',
      reasons: ['the group has no consumers for 1 waiting entry', 'the oldest unread entry has waited 3 hours'],
    },
    { stream: 'jobs', severity: 'ok' },
  ])
  const figures = async (query = '') => {
    const scrape = await http.text(`/metrics${query}`)
    return [`group_lag${LABELS}`, `group_pending${LABELS}`, 'groups_omitted'].map(series => metric(scrape, series))
  }
  t.same(await figures(), [2, 3, 0])
  await run('CONFIG SET http-metrics-max-groups 1')
  t.same(await figures(), [undefined, undefined, 1])
  t.same(await figures('?stream=j*'), [2, 3, 0])
  await run('CONFIG SET http-health-streams j*')
  t.same(await figures(), [2, 3, 0])
  await run('CONFIG SET http-health-streams * http-metrics-max-groups 1000', 'XGROUP DESTROY old g')
  await run('XCLAIM jobs g ann 0 2-0 IDLE 7200000', 'RENAME jobs moved', 'SWAPDB 0 3')
  const { groups } = await http.get('/api/groups')
  t.same(
    groups.map(each => [each.db, each.stream, each.reasons]),
    [[3, 'moved', ['an entry has been pending for 2 hours']]],
  )
})

t.test('a rewind cannot skip unread entries', async t => {
  await t.rejects(http.post('/api/rewind', { ...group, from: '5' }), /^409.*skipped/)
  await t.rejects(http.post('/api/rewind', { ...group, group: 'absent', from: '1' }), /^404/)
  t.has(await http.get('/api/group', group), { lastDeliveredId: '3-0' })
})

t.test('released entries are reported if only a claim delivers them', async t => {
  const reasonsAfter = (line: string) => run(line).then(async () => (await http.get('/api/group', group)).reasons)
  const waiting = ['1 released entry waits to be claimed']
  t.same(await reasonsAfter('XNACK jobs g SILENT IDS 1 1-0'), waiting)
  t.same(await reasonsAfter('XNACK jobs g SILENT IDS 1 2-0 DELAY 9000000'), waiting)
  t.same(await reasonsAfter('XCFGSET jobs GROUP g MAXDELIVER 9'), [])
})

t.test('a stream does not inherit the age of the one that it replaces', async t => {
  const old = `${Date.now() - 3_600_000}-0`
  for (const removal of ['DEL jobs', 'FLUSHALL']) {
    for (const id of [old, '*']) {
      await run(removal, `XADD jobs ${id} a 1`, 'XGROUP CREATE jobs g 0')
      t.equal((await http.get('/api/group', group)).severity, id === old ? 'stuck' : 'ok', removal)
    }
  }
})

t.test('a primary reports that it lacks the replicas to write', async t => {
  for (const needed of [1, 0]) {
    await run(`CONFIG SET min-replicas-to-write ${needed}`)
    t.equal(metric(await http.text('/metrics'), 'replication_writes_refused'), needed)
    t.equal((await http.get('/api/overview')).writeRefusal?.split(' ')[0], needed ? 'NOREPLICAS' : undefined)
  }
})

async function addOddNames(): Promise<number> {
  const names = ['', '\xff', '\xfe', '\\xff', 'a"b\n', '<b>', '__proto__'].map(name => [name, name])
  names.push(['b,stream:c', 'a'], ['c', 'a,stream:b'])
  for (const [key, name] of names)
    await redis.xgroup('CREATE', Buffer.from(key, 'latin1'), Buffer.from(name, 'latin1'), 0, 'MKSTREAM')
  return names.length + 1
}

t.test('binary names stay distinct, and lead back to their groups', async t => {
  const count = await addOddNames()
  t.equal(new Set((await http.text('/metrics')).match(/^millrace_group_lag\{.*/gm)).size, count)
  for (const { db, stream, group } of (await http.get('/api/groups')).groups) {
    t.has(await http.get('/api/group', { db, stream, group }), { stream, group })
    t.equal((await http.get('/api/streams', { db, search: stream })).items[0].stream, stream)
  }
  const seen: string[] = []
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await http.get('/api/streams', { db: 0, count: 2, ...(cursor && { cursor }) })
    for (const item of page.items) seen.push(item.stream)
    cursor = page.next
  }
  t.same([seen.length, new Set(seen).size], [count, count])
})

t.test('promtool accepts the metrics, the rules and the queries of the dashboard', NEEDS_PROMTOOL, async t => {
  await addOddNames()
  const scrape = await http.text('/metrics')
  const check = (args: string[], input?: string) => {
    const { status, stdout, stderr } = spawnSync('promtool', ['check', ...args], { input, encoding: 'utf8' })
    t.equal(status, 0, args[0], { stdout, stderr })
  }
  check(['metrics'], scrape)
  t.notMatch(scrape, / (nan|undefined)$/im)
  const [alerts, dashboard] = ['deploy/prometheus-alerts.yml', readFileSync('deploy/grafana-dashboard.json', 'utf8')]
  const panels: { targets: { expr: string }[] }[] = JSON.parse(dashboard.replaceAll('$__rate_interval', '1m')).panels
  const rules = panels.flatMap(panel => panel.targets).map(({ expr }, i) => ({ record: `query${i}`, expr }))
  const queries = join(tempDir(t), 'queries.yml')
  writeFileSync(queries, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }))
  check(['rules', alerts, queries])
  const exported = new Set(scrape.match(/millrace_\w+/g))
  const used = (readFileSync(alerts, 'utf8') + dashboard).match(/millrace_(?!cluster_|host_)\w+/g)!
  t.same(
    used.filter(name => !exported.has(name)),
    [],
  )
})

t.test('counters and plots follow the commands', async t => {
  await run('CONFIG RESETSTAT', 'XLEN jobs', 'XLEN jobs')
  const scrape = await http.text('/metrics')
  t.equal(metric(scrape, 'commands_total{command="xlen"}'), 2)
  t.equal(metric(scrape, 'command_duration_seconds_count{command="xlen"}'), 2)
  const sample = await eventually(async () => {
    await run('XADD jobs * a 1')
    return (await http.get('/api/overview')).samples.find(({ adds, latencyP99Us }) => adds > 0 && latencyP99Us! > 0)
  })
  t.ok(sample.memoryBytes > 0 && sample.diskBytes > 0)
  t.equal(sample.storeLiveBytes + sample.journalBytes, sample.diskBytes)
  t.ok(sample.storeFreeBytes >= 0 && sample.storeReturnedBytes === 0)
})

t.test('every route needs a login, its command and its key', async t => {
  await run('CONFIG SET requirepass sé:cret', 'XGROUP CREATE own g 0 MKSTREAM', 'ACL SETUSER none on >p ~*')
  await run('ACL SETUSER other on >p ~own +@all', 'ACL SETUSER reader on >p %R~* +@all', 'XPREFIXSET p: GROUP g')
  await run('XCFGSET jobs GROUP g FAIRBY tenant', 'XJOBSET jobs g job', 'XJOBADD jobs 0 job a')
  await run('XGROUP CREATE plain g 5 MKSTREAM')
  const values = { ...group, prefix: 'p:', id: '1-0', ids: ['1-0'], from: '1', fields: [{ name: 'a', value: 'b' }] }
  const jobValues = { job: 'a', state: 'dead', change: 'retry', cursor: '0', jobs: [{ job: 'a', atMs: 1 }] }
  const entries = [{ id: '1-0', consumer: null, deliveries: 1 }]
  const extras: Record<string, object> = {
    '/api/trim': { maxLen: 0 },
    '/api/trim-preview': { maxLen: 0 },
    '/api/rewind-preview': { stream: 'plain' },
    '/api/release': { entries },
    '/api/hand-over': { to: 'ann', entries },
    '/api/tenant-purge-preview': { tenant: 'a' },
    '/api/delete-letters': { letters: ['1-0'] },
    '/api/prefix-group-policy': { policy: { pauseMs: 1 } },
    '/api/prefix-policy': { policy: { maxTotalBytes: 1 } },
    '/api/tenant': { tenant: 'a' },
    '/api/tenant-limits': { tenant: 'a', limits: { pauseMs: 1 } },
    '/api/tenant-purge': { tenant: 'a', bound: { lastId: '0-0', atMs: 0, retries: [], withDelayed: false } },
    '/api/stream-policy': { policy: { maxLen: 0 } },
    '/api/group-policy': { policy: { maxDeliver: 1 } },
  }
  for (const [route, schema] of Object.entries({ ...GET_SCHEMAS, ...POST_SCHEMAS })) {
    if (/session|log/.test(route)) continue
    const required = Object.entries({ ...values, ...jobValues }).filter(([name]) =>
      (schema.required as string[]).includes(name),
    )
    const input = { ...Object.fromEntries(required), ...extras[route] }
    const call = (client: typeof http) =>
      route in GET_SCHEMAS ? client.get(route as keyof GetRoutes, input) : client.post(route as keyof PostRoutes, input)
    await t.rejects(call(http), /^401/, route)
    await t.rejects(call(http.basic('none', 'p')), /^403/, route)
    if ('stream' in input || 'prefix' in input) await t.rejects(call(http.basic('other', 'p')), /^403/, route)
    if (route in POST_SCHEMAS) await t.rejects(call(http.basic('reader', 'p')), /^403/, route)
    else await t.resolves(call(http.basic('reader', 'p')), route)
  }
  t.same((await http.basic('reader', 'p').get('/api/group', group)).allowed, [])
  for (const path of ['/metrics', '/api/groups', '/api/groups?by=lag', '/api/streams?db=0', '/api/sizes?db=0']) {
    t.same([...new Set((await http.basic('other', 'p').text(path)).match(/"(jobs|own)"/g))], ['"own"'], path)
  }
  t.match(await http.send('/metrics'), { status: 401, headers: { 'www-authenticate': /^Basic/ } })
  t.equal(await http.basic('none', 'p').status('/metrics'), 403)
  t.equal(await http.basic('default', 'wrong').status('/metrics'), 401)
  t.match(JSON.stringify(await run('ACL LOG 1')), /"auth".*name=http/)
  t.equal(await http.basic('', 'sé:cret').status('/metrics'), 200)
  t.equal(await http.status('/healthz'), 200)
})

t.test('a login follows changes of its user', async t => {
  const changes = {
    'SETUSER u >more': 200,
    'SETUSER u -info': 403,
    'SETUSER u <p >q': 401,
    'SETUSER u off': 401,
    'DELUSER u': 401,
  }
  for (const [change, status] of Object.entries(changes)) {
    await run('ACL SETUSER u reset on >p +info')
    const session = await http.logIn('u', 'p')
    await run(`ACL ${change}`)
    t.equal(await session.status('/api/overview'), status, change)
    if (status === 401) t.match((await session.get('/api/session')).loginEnded, 'its password was removed', change)
  }
  const session = await http.logIn('', '')
  t.has(await session.get('/api/session'), { user: 'default', loggedIn: true })
  t.match((await session.send('/api/logout', {})).headers['set-cookie'], [/Max-Age=0.*HttpOnly; SameSite=Strict/])
  t.equal(await session.status('/api/overview'), 401)
  t.equal(await session.basic('', '').status('/metrics'), 200, 'an ended login does not block Basic authentication')
})

t.test('foreign origins and bad input are refused, and change nothing', async t => {
  const trim = (headers: Record<string, string>) => http.with(headers).status('/api/trim', { ...stream, maxLen: 0 })
  for (const host of ['other.test', '127.0.0.1.other.test', 'a@localhost']) t.equal(await trim({ host }), 403)
  for (const origin of ['http://other.test', 'null', 'http://127.0.0.1:1']) t.equal(await trim({ origin }), 403)
  t.equal(await trim({ 'sec-fetch-site': 'same-site' }), 403)
  t.equal(await trim({ 'content-type': 'text/plain' }), 415)
  t.equal(await trim({ 'content-length': '2000000' }), 413)
  for (const input of [{}, { maxLen: null }, { maxLen: '' }, { maxLen: -1 }, { maxLen: 0, acked: true }]) {
    t.equal(await http.status('/api/trim', { ...stream, ...input }), 400)
  }
  t.equal(await http.status('/api/trim', '{'), 400)
  t.equal(await http.status('/api/add', { ...stream, fields: [{ name: 'a', value: '?', encoding: 'base64' }] }), 400)
  t.equal(await http.status('/api/add', { ...stream, id: '1', fields: [{ name: 'a', value: '' }] }), 409)
  t.equal(await http.status(`/api/entries?db=0&stream=jobs&from=${'9'.repeat(20)}`), 400)
  for (const query of ['db=99&stream=jobs&group=g', 'db=0&stream=x&group=g', 'db=0&stream=jobs&group=x']) {
    t.equal(await http.status(`/api/group?${query}`), 404)
  }
  await t.rejects(http.get('/api/entry', { ...stream, id: 'abc' }), /^400.*That is not a valid ID/)
  t.equal(await http.status('/../millrace.js'), 404)
  t.equal(await run('XLEN jobs'), 5)
  t.equal(await trim({ host: 'localhost:80', origin: 'http://localhost:80' }), 200)
  t.match((await http.send('/')).headers['content-security-policy'], "default-src 'none'")
  t.notMatch(server.output(), /HTTP:|failed/)
})

t.test('health checks tell a busy thread and a full disk apart', async t => {
  t.equal(await http.reaches('ready'), 200)
  await run('CONFIG SET busy-reply-threshold 10')
  const looping = redis.duplicate()
  const ended = looping.eval('while true do end', 0).catch(() => looping.disconnect())
  t.equal(await http.reaches('busy'), 503)
  t.equal(await http.status('/healthz'), 200)
  await eventually(() => run('SCRIPT KILL'))
  await ended
  await redis.set('filler', noise(2 << 20))
  await run('CONFIG SET max-disk-bytes 1mb')
  t.equal(await http.reaches('disk-full'), 503)
  t.equal(metric(await http.text('/metrics'), 'state{state="disk-full"}'), 1)
})
