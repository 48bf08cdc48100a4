// Both nodes of a shard die, the primary with a record that its replica lacks, and the replica's store is corrupt.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { dumpStreamTool } from '../../../src/cli/admin/stream-dump.js'
import { loadStreamTool } from '../../../src/cli/admin/stream-load.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { corruptStore } from '../checker/node-files.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { add, idsOf, LONG, must, PATIENT, setTimeouts, shows, statusOf } from './support.js'

const QUIET = { out: () => undefined, err: () => undefined }

async function deadShard(t: Test) {
  const cluster = await startCluster(t, { replicas: 1, args: PATIENT, proxied: true, light: true })
  await cluster.healthy()
  const [good, bad] = cluster.nodesOf(await cluster.shardOf('q'))
  const text = randomBytes(64).toString('hex')
  const ids = await add(cluster, 'q', 1, text)
  ids.push(...(await add(cluster, 'q', 600, 'v'.repeat(100))))
  await bad.call('SAVE')
  // It keeps its link, so the primary journals the next write and waits for it.
  const heal = cluster.network.partition([good], [bad])
  const before = Number((await good.info()).cluster_journal_offset)
  const unconfirmed = new NodeClient(good.port).call('SET', 'unconfirmed', 1).catch(String)
  await until('it is journaled', async () => Number((await good.info()).cluster_journal_offset) > before)
  await good.kill()
  await bad.kill()
  await unconfirmed
  heal()
  corruptStore(bad.dir, text)
  await bad.start()
  await bad.call('SCRUB')
  await shows(bad, 'cluster_corrupt', 1)
  return { cluster, good, bad, ids }
}

/** The corrupt node is elected before the other returns. */
async function stuckShard(t: Test) {
  const { cluster, good, bad, ids } = await deadShard(t)
  const advice = async (): Promise<string> => (await statusOf(cluster)).shards[0].advice
  await setTimeouts([bad], 200)
  await shows(bad, 'cluster_writable', 1)
  await setTimeouts([bad], 5000)
  t.match(await advice(), `no intact copy answers. Start a node that has one, or delete the corrupt keys on`)
  await good.start()
  await shows(good, 'master_link_last_error', /copy is corrupt/)
  return { cluster, good, bad, ids, advice }
}

t.test('the status names a failover that loses no acknowledged write', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const { cluster, good, bad, ids, advice } = await stuckShard(t)
  const { out } = await cluster.cli('status')
  const [, command] = /has every acknowledged write.* run 'millrace cluster (failover .*)'/.exec(out) ?? []
  t.equal(command, `failover --force ${good.address}`)
  await must(cluster, 'failover', ...command.split(' ').slice(1))
  await shows(bad, 'cluster_corrupt', 0)
  await cluster.healthy()
  t.same(await idsOf(cluster, 'q'), ids)
  t.equal(await advice(), undefined)
})

t.test(
  'after a write on the corrupt primary, it says how to keep that too',
  { ...SLOW, ...needsEtcd, ...LONG },
  async t => {
    const { cluster, good, bad, ids, advice } = await stuckShard(t)
    await bad.call('SET', 'later', 1)
    t.match(await advice(), `--force ${good.address}', which LOSES`)
    t.match(await advice(), `delete the corrupt keys on ${bad.address} and run SCRUB there`)
    const file = join(tempDir(t), 'q.stream')
    await good.call('SAVE')
    await dumpStreamTool([good.dir, 'q', file], QUIET)
    // A restart cuts short the pause that follows a corrupt copy.
    await good.kill()
    await bad.call('DEL', 'q')
    await bad.call('SCRUB')
    await shows(bad, 'cluster_corrupt', 0)
    await loadStreamTool([file, '--port', String(bad.port)], QUIET)
    await good.start()
    await cluster.healthy()
    await good.call('READONLY')
    t.same((await good.call<string[]>('KEYS', '*')).sort(), ['later', 'q'])
    t.same(await idsOf(cluster, 'q'), ids)
  },
)

t.test(
  'a good copy that lost power wins if it is back for the election',
  { ...SLOW, ...needsEtcd, ...LONG },
  async t => {
    const { cluster, good, bad, ids } = await deadShard(t)
    const id = await bad.call<string>('CLUSTER', 'MYID')
    await good.cutPower()
    await until('the corruption is published', async () => (await cluster.topology()).presence.get(id)?.corrupt)
    await good.start()
    await shows(bad, 'cluster_corrupt', 0)
    t.equal(await cluster.primaryOf('q'), good)
    t.same(await idsOf(cluster, 'q'), ids)
  },
)
