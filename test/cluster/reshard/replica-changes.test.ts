// Adding and removing replicas must neither stop a shard's writes nor discard its last copy.

import t from 'tap'
import { nodeKey, presenceKey, shardKey } from '../../../src/cluster/records.js'
import { needsEtcd, startCluster, until } from '../harness.js'

t.test('replica changes', needsEtcd, async t => {
  // No replica can log in, so none catches up.
  const c = await startCluster(t, { spares: 2, args: ['--masterauth', 'wrong'], light: true })
  const [[primary], [second, third]] = [c.nodes, c.spares]
  await until('all nodes have registered', async () => (await c.topology()).nodes.size === 3)

  const added = await c.cli('add', '--timeout', '0', '--shard', primary.address, second.address, third.address)
  t.match(added, { status: 1, err: `adding ${third.address} would stop writes` })
  t.equal((await c.shardOf('k')).nodes.length, 2)
  t.equal(await c.call('k', 'SET', 'k', 'v'), 'OK')

  // The records of a shard whose primary is back with an empty disk, while its in-sync replica is down.
  await Promise.all([primary, second, third].map(node => node.kill()))
  const shard = await c.shardOf('k')
  const [wiped, intact] = shard.nodes.map(id => c.store.topology.nodes.get(id)!)
  const write = {
    [shardKey(shard.id)]: { ...shard, inSync: { ...shard.inSync, [intact.id]: intact.incarnation } },
    [nodeKey(wiped.id)]: { ...wiped, incarnation: 'other.0' },
    [presenceKey(wiped.id)]: { id: wiped.id },
  }
  await until('etcd takes them', () => c.store.update(() => ({ write })))
  t.match(await c.cli('remove', second.address), { status: 1, err: /may hold the last copy/ })
})
