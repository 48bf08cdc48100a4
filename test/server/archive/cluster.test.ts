// A cluster comes back from its shards' archives, as it was before, during and after a slot move and a failover.

import t from 'tap'
import { restoreTool } from '../../../src/cli/admin/backup.js'
import { restoreStreamTool } from '../../../src/cli/admin/stream-restore.js'
import { SLOW } from '../../support/slow.js'
import { runTool } from '../cli/admin/tool-run.js'
import { needsEtcd, startCluster, until } from '../../cluster/harness.js'
import { add, idsOf, LONG, move, must, PATIENT, replaceEtcd, startAll } from '../../cluster/recovery/support.js'
import { tempDir } from '../../support/temp-dir.js'
import { history, moment } from './support.js'

t.test('a cluster', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const archive = tempDir(t)
  const args = [...PATIENT, '--archive-dir', archive, '--archive-interval', '1']
  const cluster = await startCluster(t, { shards: 2, replicas: 1, args })
  const { nodes } = cluster
  const hasBases = () =>
    until('all archive', async () =>
      (await Promise.all(nodes.map(node => node.info()))).every(one => one.archive_status === 'ok'),
    )
  await hasBases()
  const shards = [...(await cluster.topology()).shards.keys()]
  const ids = { q: await add(cluster, 'q', 10), a: await add(cluster, 'a', 10), b: await add(cluster, 'b', 10) }
  await cluster.call('q', 'XGROUP', 'CREATE', 'q', 'g', '0')
  const source = await cluster.primaryOf('q')
  const target = nodes.slice(0, 2).find(node => node !== source)!
  const before = { ms: await moment(), ids: structuredClone(ids) }
  await move(cluster, 'q', target)
  ids.q.push(...(await add(cluster, 'q', 5)))
  await must(cluster, 'failover', (await cluster.replicasOf('q'))[0].address)
  await cluster.healthy()
  ids.q.push(...(await add(cluster, 'q', 5)))
  const after = { ms: await moment(), ids }
  await cluster.call('q', 'DEL', 'q')

  for (const [name, { ms, ids }] of Object.entries({ before, after })) {
    const flags = ['--until', String(ms), '--as', name, '--port', String(source.port)]
    t.match((await runTool(restoreStreamTool, archive, 'q', ...flags)).out, '1 groups')
    t.same(await idsOf(cluster, name), ids.q, `one stream from ${name} the move`)
  }
  await t.rejects(runTool(restoreTool, archive, tempDir(t), '--until', 'latest'), /Choose one with --shard/)
  await until('the deletion is archived', async () =>
    (await history(archive, '--key', 'q')).some(one => one.command === 'DEL q'),
  )
  // The nodes are about to be killed, and each shard archives at its own pace.
  await until('both primaries have archived the last moment', async () => {
    const primaries = (await Promise.all(nodes.map(node => node.info()))).filter(({ role }) => role === 'master')
    return primaries.length === 2 && primaries.every(one => Number(one.archive_through_ms) >= after.ms)
  })
  const writes = await history(archive, '--key', 'q', '--all')
  const timeOf = (start: string) => writes.find(({ command }) => command.startsWith(start))!.timeMs
  const moments = {
    'while the slot was copied': { ...before, ms: timeOf('XIMPORT') },
    after,
    ...(process.env.LONG && { before, 'before the source deleted its keys': { ...before, ms: timeOf('UNLINK') - 1 } }),
  }

  for (const [name, { ms, ids }] of Object.entries(moments)) {
    await t.test(name, async t => {
      await Promise.all(nodes.map(node => node.wipe()))
      if (name !== 'while the slot was copied') await replaceEtcd(cluster)
      for (const [i, shard] of shards.entries()) {
        await runTool(restoreTool, archive, nodes[i].dir, '--until', String(ms), '--shard', shard.slice(0, 8))
      }
      await startAll(nodes)
      await must(cluster, 'recover', '--yes', ...nodes.map(({ address }) => address))
      await cluster.healthy()
      for (const [key, expected] of Object.entries(ids)) t.same(await idsOf(cluster, key), expected)
    })
  }
})
