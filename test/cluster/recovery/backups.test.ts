// A cluster comes back from backups of its shards.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import type { ToolRun } from '../../../src/base/tool.js'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { needsEtcd, startCluster } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { add, idsOf, killAll, LONG, move, must, PATIENT, replaceEtcd, shows, startAll, statusOf } from './support.js'

async function run(tool: ToolRun, ...args: string[]): Promise<string> {
  let out = ''
  if ((await tool(args, { out: text => (out += text), err: () => undefined })) !== 0) throw new Error(out)
  return out
}

t.test('backups', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1, args: PATIENT, light: true, proxied: true })
  const { nodes } = cluster
  const addresses = nodes.map(({ address }) => address)
  const [early, ofSource, ofTarget] = ['early', 'source', 'target'].map(name => join(tempDir(t), name))
  const ids = { q: await add(cluster, 'q', 10), a: await add(cluster, 'a', 10), b: await add(cluster, 'b', 10) }
  const source = await cluster.primaryOf('q')
  const target = nodes.slice(0, 2).find(node => node !== source)!
  await run(backupTool, source.dir, early)
  await move(cluster, 'q', target)
  ids.q.push(...(await add(cluster, 'q', 10)))
  await run(backupTool, source.dir, ofSource)
  t.match(await run(backupTool, target.dir, ofTarget), new RegExp(`; slots .*\\b${hashSlot('q')}\\b`))

  const restore = async (...pairs: [backup: string, node: ClusterNode][]) => {
    for (const [backup, node] of pairs) {
      await node.wipe()
      await run(restoreTool, backup, node.dir)
    }
  }
  const wipeAll = () => Promise.all(nodes.map(node => node.wipe()))
  const newCluster = async () => {
    await wipeAll()
    await replaceEtcd(cluster)
    await startAll(nodes)
    await must(cluster, 'create', '--replicas', '1', ...addresses)
    await killAll(nodes)
  }
  const hasAll = async (t: { same(a: unknown, b: unknown): void }) => {
    await cluster.healthy()
    for (const [key, expected] of Object.entries(ids)) t.same(await idsOf(cluster, key), expected)
    const { state, shards } = await statusOf(cluster)
    t.same([state, ...shards.map((shard: { nodes: [] }) => shard.nodes.length)], ['ok', 2, 2])
  }

  await t.test('from before and after a move, with an empty etcd', async t => {
    await wipeAll()
    await replaceEtcd(cluster)
    await restore([early, nodes[3]], [ofTarget, nodes[0]])
    await startAll([nodes[0]])
    t.match(await cluster.cli('recover', '--yes', addresses[0]), { status: 1, out: /no node of which answered/ })
    await startAll(nodes)
    t.match(await must(cluster, 'recover', '--yes', ...addresses), /restored from a backup.*deletes what a move left/s)
    await hasAll(t)
  })

  await t.test('in a new cluster, neither serve under its slots nor are overwritten', async t => {
    await newCluster()
    await restore([ofSource, nodes[0]], [ofTarget, nodes[2]])
    await startAll(nodes)
    for (const node of [nodes[0], nodes[2]]) await shows(node, 'cluster_conflict', 1)
    // The empty nodes read the new records late, and until then show their own shard's epoch, which is high enough.
    const empty = [nodes[1], nodes[3]]
    for (const node of empty) await must(cluster, 'failover', '--force', node.address)
    for (const node of empty) await shows(node, 'cluster_my_epoch', /^[2-9]/)
    const heal = cluster.network.block(cluster.etcd.members, empty)
    const served = Promise.all([nodes[0], nodes[2]].map(node => shows(node, 'cluster_conflict', 0)))
    await Promise.all([must(cluster, 'recover', '--yes'), served.then(() => sleep(1000)).finally(heal)])
    await hasAll(t)
  })

  await t.test('of an earlier release have no slots, so their keys decide', async t => {
    for (const backup of [ofSource, ofTarget])
      for (const file of ['shard.json', 'journal.mark']) rmSync(join(backup, file))
    await newCluster()
    await restore([ofSource, source], [ofTarget, target])
    await startAll(nodes)
    for (const node of [source, target]) {
      await shows(node, 'cluster_my_epoch', /^[1-9]/)
      await must(cluster, 'failover', '--force', node.address)
    }
    await cluster.healthy()
    await shows(target, 'cluster_keys_outside_slots', 1)
    t.match(await must(cluster, 'status'), /1 keys are hidden .*Cluster degraded/s)
    await t.rejects(move(cluster, 'q', target), /hidden keys in slots \d+, which the move would delete/)
    t.match(await must(cluster, 'recover', '--yes'), /alone has keys in them/)
    await hasAll(t)
  })
})
