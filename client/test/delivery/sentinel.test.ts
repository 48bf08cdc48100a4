// Workers and queues follow the primary that Sentinel names, although the old one keeps its connections open.

import { Redis } from 'ioredis'
import t from 'tap'
import { getPrefixGroup, JobQueue, setPrefixGroup, Worker } from '../../src/delivery/index.js'
import { NodeClient } from '../../../test/cluster/client.js'
import { until } from '../../../test/cluster/harness.js'
import { startSentinel } from '../../../test/support/deployments.js'
import { startLightServer } from '../../../test/support/light-server.js'
import { findRedisServer } from '../../../test/support/redis-server.js'
import { SLOW } from '../../../test/support/slow.js'
import { startServer } from '../../../test/support/start-server.js'
import { tempDir } from '../../../test/support/temp-dir.js'

const binary = findRedisServer()
const host = '127.0.0.1'
const NEEDS_SENTINEL = { ...SLOW, skip: binary === undefined && 'redis-server is not installed' }

t.test('through a failover', NEEDS_SENTINEL, async t => {
  const nodes = await Promise.all([startLightServer(), startLightServer()])
  const servers = [...nodes, await startSentinel(binary!, nodes[0].port, tempDir(t))]
  const [old, next, sentinel] = servers.map(({ port }) => new NodeClient(port))
  const direct = new Redis(next.port, host)
  t.teardown(async () => {
    direct.disconnect()
    for (const client of [old, next, sentinel]) client.close()
    await Promise.all(servers.map(server => server.stop()))
  })
  const redis = new Redis({ sentinels: [{ host, port: sentinel.port }], name: 'primary' })
  await setPrefixGroup(redis, 'q:', 'g', { ackWaitMs: 3_600_000 })
  const handled: string[] = []
  const worker = await Worker.start({ redis, prefix: 'q:', group: 'g', handler: one => handled.push(one.stream) })
  redis.disconnect()
  const isDone = async () => (await getPrefixGroup(direct, 'q:', 'g'))?.backlog === 0

  await next.call('REPLICAOF', host, old.port)
  await old.call('XADD', 'q:before', '*', 'n', 1)
  await until('the replica has the acknowledgement', async () => (await next.call('EXISTS', 'q:before')) && isDone())
  await sentinel.call('SENTINEL', 'REMOVE', 'primary')
  await next.call('REPLICAOF', 'NO', 'ONE')
  await old.call('REPLICAOF', host, next.port)
  await sentinel.call('SENTINEL', 'MONITOR', 'primary', host, next.port, 1)
  await next.call('XADD', 'q:after', '*', 'n', 2)
  await until('the new primary has its acknowledgement', isDone)
  await worker.stop()
  t.same(handled, ['q:before', 'q:after'])
})

t.test('a JobQueue leaves a frozen primary', NEEDS_SENTINEL, async t => {
  const [old, next] = await Promise.all([startServer(), startLightServer()])
  const monitor = await startSentinel(binary!, old.port, tempDir(t))
  const [sentinel, direct] = [monitor, next].map(({ port }) => new NodeClient(port))
  const queue = new JobQueue('q', { redis: { sentinels: [{ host, port: monitor.port }], name: 'primary' } })
  queue.on('error', () => undefined)
  t.teardown(async () => {
    process.kill(old.pid, 'SIGCONT')
    await queue.close({ graceMs: 0 })
    for (const client of [sentinel, direct]) client.close()
    await Promise.all([old, next, monitor].map(server => server.stop()))
  })
  await queue.add(0)
  process.kill(old.pid, 'SIGSTOP')
  await sentinel.call('SENTINEL', 'REMOVE', 'primary')
  const added = queue.add(1, { id: 'a' })
  await sentinel.call('SENTINEL', 'MONITOR', 'primary', host, next.port, 1)
  t.strictSame([await added, await direct.call('XLEN', 'q')], [{ id: 'a', isNew: true }, 1])
})

t.test('all queues share one subscription, and heed only the failovers of their primary', NEEDS_SENTINEL, async t => {
  const [old, next] = await Promise.all([startLightServer(), startLightServer()])
  const monitor = await startSentinel(binary!, old.port, tempDir(t))
  const [sentinel, direct, replica] = [monitor, old, next].map(({ port }) => new NodeClient(port))
  const redis = () => ({ sentinels: [{ host, port: monitor.port }], name: 'primary' })
  const queues = ['a', 'b', 'c'].map(name => new JobQueue(name, { redis: redis() }))
  t.teardown(async () => {
    await Promise.all(queues.map(queue => queue.close({ graceMs: 0 })))
    for (const client of [sentinel, direct, replica]) client.close()
    await Promise.all([old, next, monitor].map(server => server.stop()))
  })
  const subscribers = async () => String(await sentinel.call('CLIENT', 'LIST')).match(/ sub=1 /g)?.length ?? 0
  const connections = async () => String(await direct.call('CLIENT', 'LIST')).match(/^id=\d+(?=.* cmd=xjobadd)/gm)
  /** Sentinel announces a failover when a peer tells it of a later configuration. */
  const announce = (name: string) =>
    sentinel.call(
      'PUBLISH',
      '__sentinel__:hello',
      `${host},${monitor.port},${'a'.repeat(40)},1,${name},${host},${next.port},1`,
    )
  await Promise.all(queues.map(queue => queue.add(1)))
  await until('the subscription', subscribers)
  t.equal(await subscribers(), 1)

  await sentinel.call('SENTINEL', 'MONITOR', 'other', host, monitor.port, 1)
  const before = await connections()
  await announce('other')
  for (let i = 0; i < 3; i++) await Promise.all(queues.map(queue => queue.add(1)))
  t.same([await connections(), before?.length], [before, queues.length])

  await announce('primary')
  await until('the new primary gets jobs', () => queues[0].add(1).then(() => replica.call('EXISTS', 'a')))
  await Promise.all(queues.map(queue => queue.close()))
  await until('the subscription ends', async () => (await subscribers()) === 0)
})
