// Shards, roles and lag in the API and the metrics of cluster nodes.

import { Redis } from 'ioredis'
import t from 'tap'
import { needsEtcd, startCluster } from '../../cluster/harness.js'
import { SLOW } from '../../support/slow.js'
import { eventually, metric, onFreePort } from './fixture.js'

t.test('a primary and its replica report their shard', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { shards: 0, create: false, args: ['--cluster-node-timeout', '120000'] })
  const start = () => onFreePort(port => cluster.addNode(['--http-port', String(port)]))
  const [[first, primary], [second, replica]] = await Promise.all([start(), start()])
  t.has(await eventually(() => primary.get('/api/cluster')), { enabled: true, ok: false })
  t.equal(metric(await primary.text('/metrics'), 'cluster_shards'), 0, 'a spare is no shard')
  const created = await cluster.cli('create', '--timeout', '200', '--replicas', '1', first.address, second.address)
  t.equal(created.status, 0, 'created', created)

  const entry = { db: 0, stream: 'jobs', fields: [{ name: 'a', value: '1' }] }
  await eventually(() => primary.post('/api/add', entry))
  await t.rejects(replica.post('/api/add', entry), /^421.*MOVED/)
  const { groups, allowed } = await eventually(() => replica.get('/api/stream', { db: 0, stream: 'jobs' }))
  t.same({ groups, allowed }, { groups: 0, allowed: [] })

  const { shards } = await eventually(async () => {
    const view = await primary.get('/api/cluster')
    const { lag, inSync } = view.shards[0].nodes[1]
    return view.ok && view.etcdConnected === true && inSync === true && lag === 0 && view
  })
  const nodes = [
    { address: first.address, role: 'primary', self: true },
    { address: second.address, role: 'replica' },
  ]
  t.has(shards, [{ slots: [[0, 16383]], nodes }])
  const scrape = await primary.text('/metrics')
  t.equal(metric(scrape, `cluster_shard_slots{shard="${shards[0].id}"}`), 16384)
  t.equal(scrape.match(/^millrace_cluster_node_in_sync\{/gm)?.length, 2)
  for (const http of [primary, replica]) t.equal(await http.reaches('ready'), 200)

  const redis = new Redis(first.address, { retryStrategy: null })
  await redis.call('XPREFIXSET', 'jo', 'GROUP', 'g').finally(() => redis.disconnect())
  for (const http of [primary, replica]) {
    const queue = await eventually(async () => {
      const detail = await http.get('/api/prefix', { db: 0, prefix: 'jo' })
      return detail.queue!.worst.length > 0 && detail.queue!
    })
    t.has(queue, { backlog: 1, worst: [{ stream: 'jobs' }] }, "a prefix has the streams of the node's shard")
  }

  const client = new Redis(first.address, { retryStrategy: null })
  await client.call('XPREFIXSET', 'h:', 'GROUP', 'g', 'DEADLETTER', 'dead')
  for (const [i, key] of ['h:1', 'h:2'].entries()) {
    await client.xadd(key, '1-0', 'n', '1')
    await client.xreadgroup('GROUP', 'g', 'c', 'STREAMS', key, '>')
    await client.call('XNACK', key, 'g', 'FATAL', 'IDS', 1, '1-0')
    await client.del(key)
    const series = 'prefix_dead_letters_waiting{db="0",prefix="h:",group="g"}'
    for (const http of [primary, replica])
      await eventually(async () => metric(await http.text('/metrics'), series) === i + 1)
  }
  client.disconnect()
  const { items } = await primary.get('/api/prefix-letters', { db: 0, prefix: 'h:', group: 'g' })
  t.has(items, [{ storedIn: 'dead:{h:1}' }, { storedIn: 'dead:{h:2}' }], 'the letters of a family of streams')
  t.same(await primary.post('/api/redrive', { db: 0, stream: 'h:2', group: 'g', letters: [items[1].id] }), { count: 1 })

  await Promise.all([second.kill(), first.wipe(), cluster.etcd.members[0].kill()])
  await first.start()
  t.equal(await eventually(() => primary.reaches('joining')), 503, 'without etcd')
  await cluster.etcd.members[0].start()
  await eventually(async () => (await primary.get('/api/cluster')).shards.length === 1)
  t.equal(await primary.reaches('joining'), 503, 'as a primary that has lost its data')
  t.equal(metric(await primary.text('/metrics'), 'cluster_ok'), 0)
})
