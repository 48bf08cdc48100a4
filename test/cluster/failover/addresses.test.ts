// All nodes come back at other addresses, as when their containers are recreated.

import t from 'tap'
import { ClusterNode, needsEtcd, startCluster } from '../harness.js'
import { reservePort } from '../network.js'

const KEYS = ['a', 'b']

t.test('a cluster keeps its data, members and slots when all nodes change address', needsEtcd, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1 })
  const args = ['--cluster-enabled', 'yes', '--cluster-etcd', cluster.etcd.urls]
  const layout = async (): Promise<unknown> => {
    const { shards, nodes, ranges } = await cluster.topology()
    return [Array.from(shards.values(), shard => shard.nodes.toSorted()), [...nodes.keys()].sort(), ranges]
  }
  const before = await layout()
  for (const key of KEYS) await cluster.call(key, 'XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
  const ports = cluster.nodes.map(({ port }) => port)
  const moves = [
    { signal: 'SIGKILL', to: [...ports.slice(1), ports[0]], what: "each other's addresses, after a crash" },
    { signal: 'SIGTERM', to: await Promise.all(ports.map(() => reservePort())), what: 'new ones, after a stop' },
  ] as const
  for (const [round, { signal, to, what }] of moves.entries()) {
    for (const key of KEYS) {
      await cluster.call(key, 'XADD', key, `${round + 1}-0`, 'f', 'v')
      await cluster.call(key, 'XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>')
    }
    await Promise.all(cluster.nodes.map(node => node.kill(signal)))
    for (const [i, { name, dir }] of cluster.nodes.entries()) {
      const node = (cluster.nodes[i] = new ClusterNode(name, to[i], dir, args))
      t.teardown(() => node.kill())
    }
    await Promise.all(cluster.nodes.map(node => node.start()))
    await cluster.healthy()
    t.same(await layout(), before, what)
    for (const key of KEYS) {
      const pending = await cluster.call(key, 'XPENDING', key, 'g')
      t.same(pending, [round + 1, '1-0', `${round + 1}-0`, [['c', String(round + 1)]]])
      const [primary, replica] = cluster.nodesOf(await cluster.shardOf(key))
      await t.rejects(replica.call('XLEN', key), new RegExp(`^MOVED \\d+ ${primary.address}$`))
    }
  }
})
