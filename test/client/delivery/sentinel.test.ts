// A prefix worker follows the primary that Sentinel names, although the old one stays up as a replica.

import { Redis } from 'ioredis'
import t from 'tap'
import { getPrefixGroup, PrefixWorker, setPrefixGroup } from '../../../src/sdk/delivery/index.js'
import { NodeClient } from '../../cluster/client.js'
import { until } from '../../cluster/harness.js'
import { startSentinel } from '../../support/deployments.js'
import { findRedisServer } from '../../support/redis-server.js'
import { SLOW } from '../../support/slow.js'
import { startServer } from '../../support/start-server.js'
import { tempDir } from '../../support/temp-dir.js'

const binary = findRedisServer()
const host = '127.0.0.1'

t.test('through a failover', { ...SLOW, skip: binary === undefined && 'redis-server is not installed' }, async t => {
  const nodes = await Promise.all([startServer(), startServer()])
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
  const worker = await PrefixWorker.start({ redis, prefix: 'q:', group: 'g', handler: one => handled.push(one.stream) })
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
