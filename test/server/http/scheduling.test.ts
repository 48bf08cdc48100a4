// Scheduling options, tenants and limits in the HTTP API.

import t from 'tap'
import { metric } from './fixture.js'
import { startLinked } from './linked.js'

const { http, redis, run } = await startLinked(t)
const group = { db: 0, stream: 'jobs', group: 'g' }
const HOUR_MS = 3_600_000
/** The entry `n` of an hour ago. */
const START_MS = Date.now() - HOUR_MS
const idOf = (n: number) => `${START_MS + n}-0`
const setPolicy = (policy: object) => http.post('/api/group-policy', { ...group, policy })
const detail = () => http.get('/api/group', group)

t.beforeEach(async () => {
  await run('FLUSHALL', 'XGROUP CREATE jobs g 0 MKSTREAM', `XADD jobs ${idOf(1)} type a`)
  for (const n of [2, 3, 4]) await redis.xadd('jobs', idOf(n), 'type', 'a', 'tenant', Buffer.from('big\xff', 'latin1'))
  await run(`XADD jobs ${idOf(5)} type a tenant small`)
})

t.test('options are set, shown and cleared, with binary names', async t => {
  const before = await detail()
  const policy = {
    fairBy: 'tenant',
    weights: { 'big\\xff': 3, '': 2 },
    priorityBy: 'größe',
    maxPendingPer: 2,
    rate: { count: 100, periodMs: 1000 },
    ratePer: { count: 10, periodMs: 500 },
    filter: { field: 'type', values: ['\\x00', 'a'] },
  }
  await setPolicy(policy)
  const after = await detail()
  t.strictSame(after.policy, { ...before.policy, ...policy })
  t.has(after.counters, { tenants: 3, indexed: 5, 'weighted-tenants': 2, 'limited-by': null })
  t.notOk(Object.values(after.counters).some(Array.isArray))
  t.strictSame(await http.get('/api/tenants', { ...group, count: 1 }), {
    tenants: [{ value: 'big\\xff', waiting: 3, inFlight: 0, weight: 3, oldestId: idOf(2), limitedBy: null }],
  })
  const { tenants } = await http.get('/api/tenants', { ...group, by: 'age' })
  t.strictSame(
    tenants.map(({ value }) => value),
    [null, 'big\\xff', 'small'],
  )
  await setPolicy({ weights: { '': null } })
  t.strictSame((await detail()).policy!.weights, { 'big\\xff': 3 })
  await setPolicy(Object.fromEntries(Object.keys(policy).map(option => [option, null])))
  t.strictSame((await detail()).policy, before.policy)
  t.strictSame(await http.get('/api/tenants', group), { tenants: [] })
})

t.test('one tenant is found, paused and purged, under a binary name', async t => {
  const tenant = { ...group, tenant: 'big\\xff' }
  await t.rejects(http.get('/api/tenant', tenant), /^409.*FAIRBY/)
  await setPolicy({ fairBy: 'tenant' })
  await http.post('/api/tenant-limits', { ...tenant, limits: { pauseMs: HOUR_MS, maxPending: 2 } })
  const found = await http.get('/api/tenant', tenant)
  t.hasStrict(found, { backlog: 3, inFlight: 0, limitedBy: 'pause', limits: { maxPending: 2, rate: null } })
  const { bound } = await http.get('/api/tenant-purge-preview', tenant)
  t.strictSame(await http.post('/api/tenant-purge', { ...tenant, bound }), { count: 3 })
  t.equal((await detail()).lag, 2)
})

t.test('the longest lists come back whole', async t => {
  const names = Array.from({ length: 1000 }, (_, n) => String(n).padStart(64, 'x'))
  const weights = Object.fromEntries(names.map(name => [name, 2]))
  await setPolicy({ fairBy: 'tenant', weights, filter: { field: 'type', values: names } })
  const { policy } = await detail()
  t.strictSame([policy!.weights, [...policy!.filter!.values].sort()], [weights, names.sort()])
})

t.test('bad input is refused and changes nothing', async t => {
  const before = (await detail()).policy
  for (const policy of [
    { rate: { count: 1 } },
    { rate: 5 },
    { weights: {} },
    { weights: { a: '2' } },
    { filter: { field: 'type', values: [] } },
    { pauseMs: -1 },
  ]) {
    await t.rejects(setPolicy(policy), /^400/, JSON.stringify(policy))
  }
  await t.rejects(setPolicy({ fairBy: 'n\\x6fne' }), /^400.*FAIRBY cannot take the name NONE/)
  await t.rejects(setPolicy({ maxDeliver: 2, maxPendingPer: 1 }), /^409.*FAIRBY/)
  t.strictSame((await detail()).policy, before)
  await t.rejects(http.get('/api/tenants', { ...group, count: 101 }), /^400/)
  await t.rejects(http.get('/api/tenants', { ...group, group: 'absent' }), /^404/)
})

t.test('a paused or limited group is named as such, and is not stuck', async t => {
  const stuck = async () => metric(await http.text('/metrics'), 'group_stuck{db="0",stream="jobs",group="g"}')
  const verdict = async () => {
    const { severity, limitedBy, reasons } = await detail()
    return [severity, limitedBy, reasons[0]]
  }
  t.equal(await stuck(), 1)
  await setPolicy({ pauseMs: HOUR_MS })
  t.same(await verdict(), ['warning', 'pause', 'deliveries are paused by PAUSE'])
  t.equal(await stuck(), 0)
  await setPolicy({ pauseMs: null, rate: { count: 1, periodMs: HOUR_MS } })
  t.same(await verdict(), ['stuck', null, 'the group has no consumers for 5 waiting entries'])
  await run('XREADGROUP GROUP g ann STREAMS jobs >')
  t.same(await verdict(), ['warning', 'rate', 'deliveries are limited by RATE'])
  await setPolicy({ rate: null, maxPending: 1 })
  t.same(await verdict(), ['warning', 'maxpending', 'deliveries are paused at MAXPENDING'])
  await setPolicy({ maxPending: null, fairBy: 'tenant', ratePer: { count: 1, periodMs: HOUR_MS } })
  await run('XREADGROUP GROUP g ann STREAMS jobs >')
  t.same(await verdict(), ['warning', 'rateper', 'the waiting tenants are limited by RATEPER'])
  await run('XADD jobs * tenant new')
  t.equal((await detail()).limitedBy, null, 'a tenant within its limits waits for a worker')
})

t.test("a purge's preview names the entries that the purge then takes", async t => {
  await setPolicy({ fairBy: 'tenant' })
  const ids = []
  for (const tenant of ['x', 'x', 'y', 'x', 'x', 'y']) ids.push(await run(`XADD other * tenant ${tenant}`))
  await run('XGROUP CREATE other g 0', 'XCFGSET other GROUP g FAIRBY tenant BACKOFF 9000000 9000000')
  await run('XREADGROUP GROUP g ann COUNT 1 STREAMS other >', `XNACK other g FAIL IDS 1 ${ids[0]}`)
  const target = { ...group, stream: 'other', tenant: 'x' }
  const preview = (retries: boolean) => http.get('/api/tenant-purge-preview', { ...target, retries })
  const [plain, withRetries] = [await preview(false), await preview(true)]
  t.has(plain, { count: 3, firstId: ids[1], lastId: ids[4] })
  t.has(withRetries, { count: 4, firstId: ids[0], lastId: ids[4] })
  const later = [await run('XADD other * tenant x'), await run('XADD other * tenant x')]
  t.same(await http.post('/api/tenant-purge', { ...target, bound: plain.bound }), { count: 3 })
  t.has(await preview(false), { count: 2, firstId: later[0], lastId: later[1] })
  await run('XREADGROUP GROUP g ann STREAMS other >', `XNACK other g FAIL IDS 1 ${later[0]}`)
  t.same(await http.post('/api/tenant-purge', { ...target, bound: withRetries.bound }), { count: 1 })
  t.has(await preview(true), { count: 1, firstId: later[0], lastId: later[0] }, 'a later retry stays')
  t.has(await preview(false), { count: 0, firstId: null, lastId: null })
})

t.test('a rewind cannot skip entries that wait for their turn', async t => {
  await setPolicy({ fairBy: 'tenant' })
  await run('XREADGROUP GROUP g ann COUNT 3 STREAMS jobs >')
  await t.rejects(http.post('/api/rewind', { ...group, from: String(START_MS + 4) }), /^409.*could be skipped/)
  const { lag, oldestUnreadMs, nowMs } = await detail()
  t.same([lag, nowMs - oldestUnreadMs!], [2, START_MS + 3])
  await redis.xack('jobs', 'g', ...[1, 2, 5].map(idOf))
  await http.post('/api/rewind', { ...group, from: String(START_MS) })
  t.equal((await detail()).lag, 5)
})
