// The health index of a server with more groups than it holds, and more keys than a request scans.

import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { eventually, metric, startHttp } from './fixture.js'

t.test('a stuck group among many unloaded streams is found after a restart', SLOW, async t => {
  const dir = tempDir(t)
  const old = `${Date.now() - 86_400_000}-0`
  const first = await startHttp(t, [], dir)
  const script = `for i = 1, 4500 do redis.call('XGROUP', 'CREATE', 's' .. i, 'g', 0, 'MKSTREAM') end
    for i = 1, 1500 do redis.call('XGROUP', 'CREATE', 's1', i, 0) end
    for i = 1, 1500 do redis.call('XGROUP', 'CREATECONSUMER', 's2', 'g', i) end
    for i = 1, 16000 do redis.call('SET', i, i) end`
  await first.redis.eval(script, 0)
  await first.run(`XADD s4321 ${old} a 1`)
  await first.server.stop()

  const { server, http, run } = await startHttp(t, [], dir)
  await eventually(async () => !(await http.get('/api/groups')).scanning)
  t.has(await eventually(() => http.get('/api/groups')), {
    truncated: true,
    groups: [{ stream: 's4321', severity: 'stuck' }],
  })
  const scrape = await eventually(() => http.text('/metrics'))
  t.equal(scrape.match(/^millrace_group_lag\{/gm)!.length, 1000)
  t.ok(metric(scrape, 'groups_omitted')! >= 5000)
  t.ok(metric(scrape, 'open_keys')! < 10, 'scans leave the streams unloaded')
  t.has(await eventually(() => http.get('/api/stream', { db: 0, stream: 's1' })), { groups: 1501, pending: null })
  t.has(await eventually(() => http.get('/api/group', { db: 0, stream: 's2', group: 'g' })), { consumers: 1500 })

  await run('XGROUP SETID s4321 g $', `XADD late ${old} a 1`, 'XGROUP CREATE late g 0')
  const stuck = async () => (await http.get('/api/groups')).groups.filter(each => each.severity === 'stuck')
  await eventually(async () => (await stuck()).map(each => each.stream).join() === 'late')
  await run('FLUSHALL')
  await eventually(async () => metric(await http.text('/metrics'), 'groups_omitted') === 0)
  t.notMatch(server.output(), /HTTP:|failed/)
})

t.test('groups outside a full index get into it by time alone, and when the worst recover', SLOW, async t => {
  const { server, http, redis, run } = await startHttp(t, ['--http-stuck-seconds', '2'])
  // With the old ones, these are more keys than a request scans.
  const idle = sized(14_000, 21_000)
  const script = `for i = 1, ${idle} do redis.call('XGROUP', 'CREATE', 'idle' .. i, 'g', 0, 'MKSTREAM') end
    for i = 1, 6500 do
      redis.call('XGROUP', 'CREATE', 'old' .. i, 'g', 0, 'MKSTREAM')
      redis.call('XADD', 'old' .. i, ARGV[1], 'a', 1)
    end`
  await redis.eval(script, 0, `${Date.now() - 86_400_000}-0`)
  const stuck = async () =>
    (await http.get('/api/groups')).groups.filter(each => each.severity === 'stuck').map(each => each.stream)
  await eventually(async () => !(await http.get('/api/groups')).scanning && (await stuck()).length === 50)

  await run('XADD idle1 * a 1', 'XREADGROUP GROUP g dead STREAMS idle1 >', 'XADD idle2 5-0 a 1')
  await run('XADD idle3 * a 1', 'XREADGROUP GROUP g dead STREAMS idle3 >', 'XGROUP CREATE idle3 second $')
  await run(`XCLAIM idle3 g dead 0 ${(await redis.xrange('idle3', '-', '+'))[0][0]} TIME 0`)
  await eventually(async () => (await stuck())[0] === 'idle3')
  await redis.eval(`for i = 1, 6500 do redis.call('XGROUP', 'SETID', 'old' .. i, 'g', '$') end`, 0)
  await eventually(async () => (await stuck()).sort().join() === 'idle1,idle2,idle3')
  await run(
    'XPREFIXSET hook: GROUP g DEADLETTER letters',
    'XADD hook:1 1-0 a 1',
    'XREADPREFIX hook: g w',
    'XNACK hook:1 g FATAL IDS 1 1-0',
  )
  const { queue } = await eventually(async () => {
    const detail = await http.get('/api/prefix', { db: 0, prefix: 'hook:' })
    return detail.queue!.worst.length > 0 && detail
  })
  t.has(queue, { backlog: 0, worst: [{ reasons: ['1 dead letter is waiting'] }] })
  t.ok(metric(await http.text('/metrics'), 'groups_omitted')! > idle + 5000)
  t.notMatch(server.output(), /HTTP:|failed/)
})
