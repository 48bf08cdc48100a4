// Nodes at other addresses than before, as when their containers are recreated.

import { createServer } from 'node:net'
import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { LightNode, needsEtcd, startCluster, until } from '../harness.js'
import { reservePort } from '../../support/ports.js'

const KEYS = ['a', 'b']

t.test(
  'a cluster keeps its data, members and slots when all nodes change address',
  { ...SLOW, ...needsEtcd },
  async t => {
    const cluster = await startCluster(t, { shards: 2, replicas: 1, light: true })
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
        const node = (cluster.nodes[i] = new LightNode(name, to[i], dir, args))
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
  },
)

t.test('nodes dial the link address, and clients are sent to the announced one', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { replicas: 1, args: ['--cluster-announce-link-ip', '127.0.0.1'] })
  // Nothing listens there, as at the address that a stale name gives.
  const stale = '127.0.0.2'
  for (const node of cluster.nodes) await node.call('CONFIG', 'SET', 'cluster-announce-ip', stale)
  await until('both announce it', async () =>
    [...(await cluster.topology()).nodes.values()].every(({ host }) => host === stale),
  )
  await cluster.healthy()
  t.equal(await cluster.call('k', 'INCR', 'k'), 1)
  const [primary, replica] = cluster.nodesOf(await cluster.shardOf('k'))
  t.has(await replica.info(), { master_host: '127.0.0.1', master_link_status: 'up' })
  await until('the replica redirects to the announced address', () =>
    replica.call('INCR', 'k').catch((error: Error) => error.message.endsWith(` ${stale}:${primary.port}`)),
  )

  await replica.kill('SIGTERM')
  await until('it is offline', async () => (await cluster.topology()).presence.size === 1)
  let isDialed = false
  const listener = createServer(socket => {
    isDialed = true
    socket.destroy()
  }).listen(replica.port, stale)
  t.teardown(() => void listener.close())
  await t.resolves(
    until(async () => (await primary.call('PUBLISH', 'channel', 'message'), isDialed)),
    'messages for an offline node go to its name, since its address may be reused',
  )
})
