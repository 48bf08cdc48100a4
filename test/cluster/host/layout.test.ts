// A host through crashes, reboots and changes of its number of shards, and as it joins another host.

import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { backupTool, restoreTool } from '../../../src/cli/admin/backup.js'
import { ClusterStore } from '../../../src/cluster/store.js'
import { planOf } from '../../../src/cluster/reshard/plan.js'
import { startInProcess } from '../../support/in-process.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { NodeClient } from '../client.js'
import { needsEtcd, runCli, startEtcd, until } from '../harness.js'
import { TestHost, toolOutput } from './fixture.js'

const MIB = 2 ** 20

t.test('a host keeps its data', { ...SLOW, ...needsEtcd }, async t => {
  const host = await TestHost.reserve(t, ['--max-disk-bytes', '600mb'])
  const quotaOfFirst = async (): Promise<number> => {
    const client = new NodeClient(host.port)
    const [, bytes] = await client.call<string[]>('CONFIG', 'GET', 'max-disk-bytes').finally(() => client.close())
    return Number(bytes) / MIB
  }

  for (const step of [/etcd: .*starting/, ...sized([], [/shard-\d: .*Listening on/]), /Primary in epoch/]) {
    await host.start(2, ['--loglevel', 'verbose'], step)
    await host.crash()
  }
  await host.start(2)
  t.same(await host.slotCounts(), [8192, 8192], 'after crashes during the first start')
  await host.write()
  await host.balanced(2)
  t.equal(await quotaOfFirst(), 300)

  await host.crash()
  for (const name of ['shard-0', 'shard-1']) {
    const path = join(host.dir, name, 'cluster.json')
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), bootId: 'an earlier boot' }))
  }
  await host.start(3, [], /Added \S+ to shard/)
  await host.crash()
  await host.start(3)
  const store = new ClusterStore({ urls: host.etcd })
  t.teardown(() => store.close())
  await until('some slots have moved', async () => {
    const topology = await store.refresh()
    return topology.ranges.length > 2 || planOf(topology)?.movedSlots
  })
  await host.crash()
  await t.rejects(host.start(2), /this host has 3 shards, and --shards 2 would leave keys behind/)
  await host.start(3)
  await host.write()
  await host.balanced(3)
  t.same(await host.slotCounts(), [5461, 5461, 5462], 'after a reboot, and crashes during a rebalance')
  t.same(await host.lengths(), [2])
  await until('the first shard has its new share of the quota', async () => (await quotaOfFirst()) === 200)

  t.has(await runCli(['remove', '--etcd', host.etcd, '--shard', host.address(2)]), { status: 0 })
  t.equal(await host.stop(), 0)
  rmSync(join(host.dir, 'etcd'), { recursive: true })
  await host.start(2)
  t.match(host.process.log, /shard-2 is no longer used/)
  t.same(await host.slotCounts(), [8192, 8192], 'with a shard removed, and etcd lost')
  t.same(await host.lengths(), [2])

  const [backup, lost] = [tempDir(t), join(host.dir, 'shard-1')]
  await backupTool([host.dir, backup], toolOutput())
  await host.write()
  await host.stop()
  rmSync(lost, { recursive: true })
  await t.rejects(host.start(2), /shard-1 is missing/)
  await restoreTool([join(backup, 'shard-1'), lost], toolOutput())
  await host.start(2)
  t.same((await host.lengths()).sort(), [2, 3], 'with one shard restored')

  await host.stop()
  rmSync(lost, { recursive: true })
  await host.start(2, ['--replace-missing', 'yes'], /shard-1: .*The shard has no primary/)
  await until('the operator gives the keys up', async () => {
    return (await runCli(['recover', '--etcd', host.etcd, '--yes', '--force'])).status === 0
  })
  await until('the host is ready', () => /ready on/.test(host.process.log))
  t.same((await host.lengths()).sort(), [0, 3], 'the other shard has kept its keys')
})

t.test('a single server becomes a host, and the host joins another', { ...SLOW, ...needsEtcd }, async t => {
  const shards = sized(1, 2)
  const [first, second] = await Promise.all([TestHost.reserve(t), TestHost.reserve(t)])
  const single = await startInProcess(t, join(first.dir, 'shard-0'))
  const client = await single.connect()
  for (const key of ['a', 'b']) await client.text('SET', key, key)
  await single.server.close()
  await first.start(shards)
  await first.balanced(shards)
  t.same(await first.slotCounts(), Array(shards).fill(16384 / shards))
  await first.write()
  await first.stop()

  const { urls } = await startEtcd(t)
  const cli = async (name: string, ...args: string[]): Promise<void> =>
    void t.has(await runCli([name, '--etcd', urls, ...args]), { status: 0 }, name)
  first.args = second.args = ['--cluster-etcd', urls]
  await first.start(shards)
  await second.start(shards + 1)
  for (let i = 0; i < shards; i++) await cli('add', '--shard', first.address(i), second.address(i))
  await cli('add', second.address(shards))
  await cli('rebalance', '--slots', '0-1023', '--to', second.address(shards))
  await cli('status', '--wait')
  await first.write()

  t.equal(await first.stop(), 0)
  t.same(await second.lengths(), [2], 'the other host has taken over')
  t.same(await second.withClient(redis => Promise.all([redis.get('a'), redis.get('b')])), ['a', 'b'])
  await first.start(shards)
  await cli('status', '--wait')
  t.match(first.process.log, /has nodes of other hosts/)
  await first.stop()

  first.args = []
  await first.start(shards, [], /replicas may know more/)
  t.notMatch(first.process.log, /ready on/, 'its old etcd does not let it serve beside the other host')
})
