// A journal loses its tail, or a data directory is put back, without a reboot.

import { cpSync, readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { listSegments } from '../../../src/storage/wal/journal-segment.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { add, idsOf, killAll, LONG, must, PATIENT, setTimeouts, shows, startAll } from './support.js'

function cutJournal({ dir }: ClusterNode): void {
  const { path } = listSegments(join(dir, 'journal')).at(-1)!
  truncateSync(path, readFileSync(path).findLastIndex(byte => byte !== 0) >> 1)
}

const args = [...PATIENT, '--appendfsync', 'no', '--checkpoint-interval', '3600']

t.test(
  'a node that lost its tail is not elected, however long it is alone',
  { ...SLOW, ...needsEtcd, ...LONG },
  async t => {
    const cluster = await startCluster(t, { replicas: 1, args, light: [1] })
    const [cut, whole] = cluster.nodes
    const ids = await add(cluster, 'q', 200)
    await killAll(cluster.nodes)
    cutJournal(cut)
    await cut.start()
    await setTimeouts([cut], 100)
    await shows(cut, 'cluster_last_error', /no primary/)
    t.match(cut.log, /its journal has lost records/)
    t.notOk((await cluster.topology()).isInSync(await cut.call('CLUSTER', 'MYID')))
    await setTimeouts([cut], 3_600_000)
    await whole.start()
    await cluster.healthy()
    t.equal(await cluster.primaryOf('q'), whole)
    t.same(await idsOf(cluster, 'q'), ids)
  },
)

t.test('the only copy serves without its tail only by force', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { args, light: true })
  const [node] = cluster.nodes
  // Without a pipeline, each entry has a record of its own.
  const ids: string[] = []
  while (ids.length < 200) ids.push(await node.call('XADD', 'q', '*', 'f', 'v'))
  await node.kill()
  cutJournal(node)
  // The evidence outlasts a further restart.
  for (let i = 0; i < 2; i++) {
    await node.kill()
    await node.start()
    await setTimeouts([node], 100)
    await shows(node, 'cluster_last_error', /no primary.*cluster recover/)
  }
  t.match(await cluster.cli('recover', '--yes'), { status: 1, out: /had 20\d.*has lost records/s })
  await must(cluster, 'recover', '--yes', '--force')
  const kept = await idsOf(cluster, 'q')
  t.ok(kept.length < ids.length)
  t.same(kept, ids.slice(0, kept.length))
  await node.kill()
  await node.start()
  t.same(await idsOf(cluster, 'q'), kept)
})

t.test(
  'a rollback that leaves no evidence on the node is found by its replica',
  { ...SLOW, ...needsEtcd, ...LONG },
  async t => {
    const cluster = await startCluster(t, { replicas: 1, args, light: true })
    const [rolledBack, whole] = cluster.nodes
    const ids = await add(cluster, 'q', 10)
    const copy = `${rolledBack.dir}.copy`
    cpSync(rolledBack.dir, copy, { recursive: true })
    ids.push(...(await add(cluster, 'q', 10)))
    await shows(whole, 'cluster_confirmed_offset', (await rolledBack.info()).cluster_journal_offset)
    await rolledBack.call('XLEN', 'q')
    await killAll(cluster.nodes)
    for (const path of [join(copy, 'journal.mark'), ...listSegments(join(copy, 'journal')).map(({ path }) => path)]) {
      writeFileSync(path.replace(copy, rolledBack.dir), readFileSync(path))
    }
    await rolledBack.start()
    await setTimeouts([rolledBack], 200)
    await shows(rolledBack, 'cluster_writable', 1)
    await whole.start()
    await shows(rolledBack, 'cluster_last_error', /the primary lacks record/)
    t.equal((await rolledBack.info()).sync_full, '0')
    await setTimeouts([rolledBack], 3_600_000)
    await must(cluster, 'recover', '--yes')
    t.same(await idsOf(cluster, 'q'), ids)
  },
)

t.test('a replica takes no write, whatever replica-read-only says', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, args: [...PATIENT, '--replica-read-only', 'no'], light: true })
  const [primary, replica] = cluster.nodes
  const ids = await add(cluster, 'q', 10)
  await t.rejects(replica.call('FLUSHALL'), /^READONLY /)
  await t.rejects(replica.call('EVAL', "return redis.call('FLUSHALL')", 0), /^READONLY /)
  await primary.kill()
  await startAll([primary])
  t.same(await idsOf(cluster, 'q'), ids)
})
