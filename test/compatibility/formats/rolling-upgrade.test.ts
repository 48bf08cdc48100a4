// A cluster of an earlier release is upgraded node by node under writes. RELEASE_MAIN names the program of that
// release, which scripts/build-release.sh builds.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { needsEtcd, startCluster, until } from '../../cluster/harness.js'

const release = process.env.RELEASE_MAIN
const skip = needsEtcd.skip || (release === undefined && 'RELEASE_MAIN names no earlier release')
const KEYS = Array.from({ length: 40 }, (_, i) => `inbox:${i}`)

for (const first of ['replicas', 'primaries']) {
  t.test(`with the ${first} first, and slots moving both ways, nothing acknowledged is lost`, { skip }, async t => {
    const cluster = await startCluster(t, { shards: 2, replicas: 2, release })
    await cluster.healthy()
    for (const key of KEYS) await cluster.call(key, 'XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
    const acknowledged = new Map(KEYS.map(key => [key, [] as string[]]))
    let isRunning = true
    const load = KEYS.map(async key => {
      for (; isRunning; await sleep(400)) {
        await cluster.call<string>(key, 'XADD', key, '*', 'f', 'v').then(
          id => acknowledged.get(key)!.push(id),
          () => undefined,
        )
        await cluster.call(key, 'XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>').catch(() => undefined)
      }
    })
    const moveSlotOf = async (key: string): Promise<void> => {
      const { id } = await cluster.shardOf(key)
      const other = [...(await cluster.topology()).shards.values()].find(shard => shard.id !== id)!
      const { status, err } = await cluster.cli('rebalance', '--slots', String(hashSlot(key)), '--to', other.id)
      t.equal(status, 0, `${key} has moved`, { err })
    }
    const order = first === 'replicas' ? cluster.nodes.toReversed() : [...cluster.nodes]
    for (const [i, node] of order.entries()) {
      await node.kill(i % 2 === 0 ? 'SIGTERM' : 'SIGKILL')
      await cluster.upgrade(node)
      await cluster.healthy()
      if (i === 0) {
        const upgraded = cluster.nodes.find(({ port }) => port === node.port)!
        await until('an upgraded primary has replicas of the earlier release', async () => {
          if ((await upgraded.info()).role === 'master') return true
          await upgraded.call('CLUSTER', 'FAILOVER')
          return sleep(1000, false)
        })
        await cluster.healthy()
        const define = () => upgraded.call('XPREFIXSET', 'inbox:', 'GROUP', 'all').then(() => true)
        // The reply is UNCONFIRMED while an old primary is slow to read the definition from etcd.
        await until('both releases have the prefix group', define)
      }
      await cluster.healthy()
      for (const key of KEYS.slice(2 * i, 2 * i + 2)) await moveSlotOf(key)
    }
    isRunning = false
    await Promise.all(load)
    for (const [key, ids] of acknowledged) {
      const stored = new Set((await cluster.call<[string][]>(key, 'XRANGE', key, '-', '+')).map(([id]) => id))
      t.ok(ids.length > 0 && ids.every(id => stored.has(id)), `${ids.length} entries of ${key}`)
    }
    for (const shard of (await cluster.topology()).shards.values()) {
      const [primary] = cluster.nodesOf(shard)
      await until('small values are packed', async () => {
        await primary.call('SAVE')
        return Number((await primary.call<string>('INFO', 'storage')).match(/packed_keys:(\d+)/)![1]) > 0
      })
    }
    for (const shard of (await cluster.topology()).shards.values()) {
      const [primary] = cluster.nodesOf(shard)
      t.ok(await until('the prefix group delivers', () => primary.call('XREADPREFIX', 'inbox:', 'all', 'c')))
    }
  })
}
