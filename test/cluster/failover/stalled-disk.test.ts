// A shard whose disks stop finishing syncs, one at a time or all together.

import t from 'tap'
import type { SmallDisk } from '../../support/small-disk.js'
import { SLOW } from '../../support/slow.js'
import { stallingDisks } from '../../support/stalling-disk.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { add, idsOf, LONG, PATIENT, shows, statusOf } from '../recovery/support.js'

t.test('a shard with stalling disks', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const [make, dir] = [stallingDisks(t), tempDir(t)]
  const stalling = [make(), make(), make()]
  const disks = stalling.map(({ through }) => ({ through, inside: dir, outside: dir }) as SmallDisk)
  const cluster = await startCluster(t, { replicas: 2, disks, args: PATIENT })
  const diskOf = (node: ClusterNode) => stalling[cluster.nodes.indexOf(node)]
  const limit = (node: ClusterNode, seconds: number) => node.call('CONFIG', 'SET', 'sync-stall-timeout', seconds)
  const [, defaultLimit] = await cluster.nodes[0].call<string[]>('CONFIG', 'GET', 'sync-stall-timeout')
  /** Resolves with the IDs of the stream's three entries. */
  const reset = async (policy: string): Promise<string[]> => {
    for (const node of cluster.nodes) {
      await node.call('CONFIG', 'SET', 'sync-stall-timeout', defaultLimit, 'appendfsync', policy)
    }
    await until('all stalls are over', async () => (await statusOf(cluster)).state === 'ok')
    await cluster.healthy()
    await cluster.call('q', 'DEL', 'q')
    return add(cluster, 'q', 3)
  }

  await t.test('a primary keeps its shard while the disks of its replicas are as slow', LONG, async t => {
    await reset('everysec')
    const { epoch } = await cluster.shardOf('q')
    const [primary, ...replicas] = cluster.nodesOf(await cluster.shardOf('q'))
    for (const node of cluster.nodes) await limit(node, 0).then(() => diskOf(node).stall())
    await add(cluster, 'q', 1)
    for (const node of replicas) await limit(node, 1)
    const stalledCount = async () =>
      [...(await cluster.topology()).presence.values()].filter(one => one.diskStalled).length
    await until('the replicas have published their stalls', async () => (await stalledCount()) === 2)
    // A primary that has yet to hear of their stalls would rightly hand over.
    const revision = Math.max(...Array.from((await cluster.topology()).records.values(), record => record.revision))
    await until(
      'the primary knows of them',
      async () => Number((await primary.info()).cluster_etcd_revision) >= revision,
    )
    await limit(primary, 1)
    await shows(primary, 'cluster_disk_stalled', 1)
    const client = await primary.connect()
    t.teardown(() => client.close())
    const write = client.text('XADD', 'q', '*', 'f', 'v')
    t.equal(await Promise.race([write, shows(primary, 'blocked_clients', 1).then(() => 'waits')]), 'waits')
    await until('the primary has published its stall', async () => (await stalledCount()) === 3)
    // The primary's disk is the first to answer, or a replica might rightly take over.
    diskOf(primary).resume()
    await shows(primary, 'cluster_disk_stalled', 0)
    for (const node of replicas) diskOf(node).resume()
    t.match(await write, /^\$\d+\r\n\d+-\d+/)
    t.equal((await cluster.shardOf('q')).epoch, epoch)
  })

  for (const policy of ['everysec', 'always']) {
    await t.test(`under ${policy}, a stalled primary hands over, and redirects its clients`, LONG, async t => {
      const ids = await reset(policy)
      const primary = await cluster.primaryOf('q')
      await limit(primary, policy === 'always' ? 1 : 0)
      diskOf(primary).stall()
      const write = primary.call('XADD', 'q', '*', 'f', 'x'.repeat(40_000))
      if (policy === 'always') await t.rejects(write, 'the connection of a write that is not synced is closed')
      else await write.then(() => limit(primary, 1))
      await until('another node is the primary', async () => (await cluster.primaryOf('q')) !== primary)
      const client = await primary.connect()
      t.teardown(() => client.close())
      t.match(await client.text('XADD', 'q', '*', 'f', 'v'), /^-MOVED /)
      const later = await add(cluster, 'q', 3)
      t.equal((await statusOf(cluster)).state, 'degraded')
      diskOf(primary).resume()
      await cluster.healthy()
      const stored = await idsOf(cluster, 'q')
      t.same([...stored.slice(0, 3), ...stored.slice(4)], [...ids, ...later])
    })
  }
})
