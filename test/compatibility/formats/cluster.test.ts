// What a released cluster stored, in etcd and on its nodes, still works. See generate-cluster.ts.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import t from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { EtcdClient } from '../../../src/cluster/etcd/client.js'
import { RECORD_VERSION } from '../../../src/cluster/records.js'
import { needsEtcd, runCli, startEtcd, until } from '../../cluster/harness.js'
import { startInProcess } from '../../support/in-process.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { fixturesOf, unpack } from './archive.js'
import { policiesOf } from './policy-workload.js'
import { run, streamOf } from './workload.js'

for (const fixture of fixturesOf('cluster', RECORD_VERSION)) {
  t.test(`${fixture}: nodes replay imported streams and finish a planned move`, { ...SLOW, ...needsEtcd }, async t => {
    const root = tempDir(t)
    unpack(fixture, root)
    const expected = JSON.parse(readFileSync(join(root, 'expected.json'), 'utf8'))
    const clock = Object.assign(Object.create(systemClock), { nowMs: () => expected.nowMs })
    const { urls } = await startEtcd(t)
    const etcd = new EtcdClient({ urls })
    t.teardown(() => etcd.close())
    // Nodes refuse an etcd whose revision is lower than they have seen.
    for (let i = 0; i < expected.revision; i++) await until('etcd is filled', () => etcd.transact([], expected.records))

    // The recorded answers show the default of the writing release for a stream without limits.
    const values = { clusterEnabled: true, clusterEtcd: urls, clusterNodeTimeout: 60_000, streamIdmpMaxsize: 100 }
    const nodes = []
    for (const name of ['node0', 'node1'])
      nodes.push(await startInProcess(t, join(root, name), values, undefined, { clock }))
    t.ok(nodes[1].server.dataset.replayedRecords > 20)
    for (const { server, port } of nodes) {
      await until('the node has found its shard', () => server.clusterNode!.shard)
      // Unpacked files are copies, which no node trusts by itself.
      t.match(await runCli(['failover', '--etcd', urls, '--force', `127.0.0.1:${port}`]), { status: 0 })
    }

    const client = new Redis(nodes[0].port, '127.0.0.1', { protocol: 2 })
    t.teardown(() => client.disconnect())
    await until('the slot has moved back', () => client.exists('{b}stream'))
    t.same(await streamOf(client, '{b}stream', true), expected.stream)
    t.has(await policiesOf(client, '{b}policies'), expected.policies)
    t.equal(await run(client, 'XADD {b}stream IDMP producer once * n last', 'XLEN {b}stream'), 299)
    if (expected.prefixes) t.same(await run(client, 'XPREFIXLIST'), expected.prefixes)
    await t.rejects(run(client, 'XIMPORT {b}stream CREATE'), /unknown command 'XIMPORT'/)
  })
}
