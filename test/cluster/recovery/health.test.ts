// Full and corrupt nodes, an etcd over its quota, and replica-priority.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { renameSync, rmSync } from 'node:fs'
import t from 'tap'
import { checkTool } from '../../../src/cli/admin/check.js'
import { SLOW } from '../../support/slow.js'
import { corruptStore } from '../checker/node-files.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { add, idsOf, LONG, must, PATIENT, setTimeouts, shows, statusOf } from './support.js'

t.test('a shard of three', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 2, args: PATIENT, light: true })
  const { nodes } = cluster
  const text = randomBytes(64).toString('hex')
  const ids = [
    ...(await add(cluster, 'q', 300)),
    ...(await add(cluster, 'q', 1, text)),
    ...(await add(cluster, 'q', 300)),
  ]
  const roles = async () => cluster.nodesOf(await cluster.shardOf('q'))
  const published = async (node: ClusterNode, field: 'priority' | 'diskFull', value: unknown) => {
    const id = await node.call<string>('CLUSTER', 'MYID')
    await until(`${field} is published`, async () => (await cluster.topology()).presence.get(id)?.[field] === value)
  }
  const setPriority = async (node: ClusterNode, priority: number) => {
    await node.call('CONFIG', 'SET', 'replica-priority', priority)
    await published(node, 'priority', priority)
  }
  const entriesOn = async (node: ClusterNode) => {
    await node.call('READONLY')
    return (await node.call<string[][]>('XRANGE', 'q', '-', '+')).map(([id]) => id)
  }

  await t.test('promotes by replica-priority, and never 0', async t => {
    const [primary, never, other] = await roles()
    await setPriority(never, 0)
    await primary.kill()
    await setTimeouts([never], 500)
    await shows(other, 'cluster_role', 'primary')
    await setTimeouts([never], 3_600_000)
    await primary.start()
    await cluster.healthy()
    await setPriority(never, 1)
    t.match(await must(cluster, 'failover', other.address), `${never.address} is the primary`)
    await setPriority(never, 100)
  })

  await t.test('shows a full disk, and passes over the node that has one', async t => {
    await cluster.healthy()
    const [primary, full, other] = await roles()
    const setQuota = (node: ClusterNode, bytes: string) => node.call('CONFIG', 'SET', 'max-disk-bytes', bytes)
    await setPriority(full, 1)
    await setQuota(full, '1kb')
    await published(full, 'diskFull', true)
    t.match(await cluster.cli('status'), { status: 0, out: /disk full.*Cluster degraded/s })
    await setQuota(primary, '1kb')
    await shows(primary, 'cluster_disk_full', 1)
    t.match(await cluster.cli('status'), { status: 2, out: /Cluster down: 0 of/ })
    t.match(await must(cluster, 'failover', primary.address), `${other.address} is the primary`)
    for (const node of nodes) await setQuota(node, '0')
    await setPriority(full, 100)
    await until('it is ok', async () => (await statusOf(cluster)).state === 'ok')
  })

  await t.test('moves away from a corrupt primary and rebuilds it, before any read', async t => {
    const [bad] = await roles()
    await bad.call('SAVE')
    corruptStore(bad.dir, text)
    await bad.call('SCRUB')
    await until('it is rebuilt', () => /no longer corrupt: a full sync/.test(bad.log))
    await cluster.healthy()
    t.not(await cluster.primaryOf('q'), bad)
    t.same(await entriesOn(bad), ids)
  })

  await t.test('does not count a repaired directory as a copy', async t => {
    const [, node] = await roles()
    const repaired = join(node.dir, '..', 'repaired')
    await node.kill('SIGTERM')
    corruptStore(node.dir, text)
    await checkTool([node.dir, '--repair', repaired], { out: () => undefined, err: () => undefined })
    rmSync(node.dir, { recursive: true })
    renameSync(repaired, node.dir)
    await node.start()
    await setTimeouts([(await roles())[0]], 2000)
    await shows(node, 'master_link_status', 'up')
    await until('it is in sync', async () => (await cluster.topology()).isInSync(await node.call('CLUSTER', 'MYID')))
    t.same(await entriesOn(node), ids)
    t.same(await idsOf(cluster, 'q'), ids)
  })
})

t.test('an etcd over its quota shows in the status and the metrics', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const port = await reservePort()
  const cluster = await startCluster(t, {
    etcdArgs: ['--quota-backend-bytes=1000000'],
    args: ['--http-port', `${port}`],
    light: true,
  })
  const metrics = async () => (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
  t.match(await metrics(), /^millrace_cluster_etcd_writable 1$/m)
  const fill = () => cluster.store.etcd.transact([], [{ key: '/other', value: 'x'.repeat(200_000) }])
  await until('etcd is full', () =>
    fill().then(
      () => false,
      error => /space exceeded/.test(error.message),
    ),
  )
  await shows(cluster.nodes[0], 'cluster_etcd_status', 'read-only')
  t.has(await statusOf(cluster), { state: 'degraded', etcd: 'read-only' })
  await until('the metrics show it', async () => /^millrace_cluster_etcd_writable 0$/m.test(await metrics()))
  t.match(await metrics(), /^millrace_cluster_etcd_connected 1$/m)
  t.equal((await add(cluster, 'q', 1)).length, 1)
})
