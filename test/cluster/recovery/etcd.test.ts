// etcd is restored from an old snapshot, or loses its data.

import t from 'tap'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { add, idsOf, killAll, LONG, move, must, PATIENT, replaceEtcd, setTimeouts, shows } from './support.js'
import { snapshot, startAll, statusOf } from './support.js'

t.test('a snapshot from before a failover', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, args: PATIENT, light: true })
  const [old, next] = cluster.nodes
  const ids = await add(cluster, 'q', 10)
  const restore = await snapshot(cluster)
  await old.kill()
  await setTimeouts([next], 300)
  await shows(next, 'cluster_writable', 1)
  ids.push(...(await add(cluster, 'q', 10)))
  await next.kill()

  await t.test('stops the old primary, although that has seen nothing newer', async t => {
    await restore()
    await startAll([old, next])
    await shows(next, 'cluster_last_error', /epoch 1, but this node has seen 2; run 'millrace cluster recover'/)
    await shows(old, 'cluster_conflict', 1)
    await setTimeouts([old, next], 100)
    await t.rejects(old.call('XLEN', 'q'), /^CLUSTERDOWN .*millrace cluster recover/)
    await setTimeouts([old, next], 3_600_000)
    t.has(await statusOf(cluster), { state: 'down' })
    t.match(await cluster.cli('failover', next.address), { status: 1, err: /cluster recover/ })
  })

  await t.test('is repaired only once the plan is accepted', async t => {
    t.match(await cluster.cli('recover', '--name', 'typo', '--yes', old.address), {
      status: 1,
      err: /cluster-name 'default'/,
    })
    const plan = await must(cluster, 'recover')
    t.match(plan, new RegExp(`starts epoch 3, slots 0-16383\\n  ${next.address} +primary .*Nothing was changed`, 's'))
    t.equal((await cluster.shardOf('q')).epoch, 1)
    await must(cluster, 'recover', '--yes')
    await cluster.healthy()
    t.same(await idsOf(cluster, 'q'), ids)
    t.match(await must(cluster, 'recover', '--yes'), /nothing to recover/)
  })
})

t.test('an old primary that has served from a snapshot', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, args: PATIENT, light: true })
  const [old, next] = cluster.nodes
  await add(cluster, 'q', 10)
  const restore = await snapshot(cluster)
  const serveAlone = async (node: typeof old, key: string) => {
    await setTimeouts([node], 200)
    await shows(node, 'cluster_writable', 1)
    await node.call('SET', key, 1)
    await node.kill()
  }
  await old.kill()
  await serveAlone(next, 'of-next')
  await restore()
  // Two elections lift its epoch above the one that `next` has seen, so that only the journals can tell.
  for (const key of ['of-old', 'also-of-old']) await old.start().then(() => serveAlone(old, key))
  await startAll([old, next])
  await shows(old, 'cluster_last_error', /the primary lacks record/)
  await shows(next, 'cluster_conflict', 1)
  t.same([(await old.info()).cluster_role, (await old.info()).sync_full], ['none', '0'])
  t.match(await cluster.cli('recover', '--yes'), {
    status: 1,
    out: /MAY LOSE WRITES: .* has writes that/,
    err: /--force/,
  })
  await must(cluster, 'failover', '--force', next.address)
  await cluster.healthy()
  t.same([await next.call('EXISTS', 'of-next'), await next.call('EXISTS', 'of-old')], [1, 0])
})

t.test('a snapshot from before a move', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { shards: 2, args: PATIENT, proxied: true, light: true })
  const { nodes, network, etcd } = cluster
  const ids = await add(cluster, 'q', 10)
  const restore = await snapshot(cluster)
  const source = await cluster.primaryOf('q')
  const target = nodes.find(node => node !== source)!
  await move(cluster, 'q', target)
  ids.push(...(await add(cluster, 'q', 10)))

  await t.test('with a bumped revision leaves running nodes on the view that they have', async t => {
    const { revision } = await cluster.topology()
    const heal = network.partition(nodes, etcd.members)
    await restore()
    for (let i = 0; i <= revision; i++) await cluster.store.etcd.transact([], [{ key: '/other', value: '' }])
    heal()
    for (const node of nodes) await shows(node, 'cluster_last_error', /older slot map/)
    ids.push(await target.call('XADD', 'q', '*', 'f', 'v'))
    await t.rejects(source.call('XLEN', 'q'), new RegExp(`^MOVED \\d+ ${target.address}`))
  })

  await t.test('is refused at startup, also after a start against an empty etcd', async t => {
    await killAll(nodes)
    await replaceEtcd(cluster)
    await startAll(nodes)
    for (const node of nodes) await shows(node, 'cluster_last_error', /etcd has no shard/)
    await until('status gives advice', async () => /cluster recover/.test((await cluster.cli('status')).err))
    await killAll(nodes)
    await restore()
    await startAll(nodes)
    for (const node of nodes) await shows(node, 'cluster_last_error', /older slot map/)
    t.match(await cluster.cli('failover', '--force', source.address), { status: 1, err: /cluster recover/ })
    t.equal((await source.info()).cluster_role, 'none')
  })

  await t.test('is not needed: one address leads to all nodes', async t => {
    await replaceEtcd(cluster)
    await until('both have registered', async () => (await cluster.topology()).presence.size === 2)
    await must(cluster, 'recover', '--yes', source.address)
    t.equal(await cluster.primaryOf('q'), target)
    t.same(await idsOf(cluster, 'q'), ids)
    await move(cluster, 'q', source)
    t.same(await idsOf(cluster, 'q'), ids)
  })
})

t.test('a snapshot with an older in-sync set needs no operator', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 2, args: PATIENT, light: true })
  const [primary, replica, stale] = cluster.nodes
  const ids = await add(cluster, 'q', 10)
  const restore = await snapshot(cluster)
  await stale.kill()
  await setTimeouts([primary], 1000)
  await shows(primary, 'cluster_in_sync', 2)
  await setTimeouts([primary], 3_600_000)
  ids.push(...(await add(cluster, 'q', 10)))
  await killAll([primary, replica])
  await restore()
  await startAll(cluster.nodes)
  await setTimeouts([stale], 1000)
  await cluster.healthy()
  t.same(await idsOf(cluster, 'q'), ids)

  await t.test('also if a wiped node has registered in an empty etcd in between', async t => {
    const [, wiped] = cluster.nodesOf(await cluster.shardOf('q'))
    const id = await wiped.call('CLUSTER', 'MYID')
    await setTimeouts([stale], 3_600_000)
    const restoreLatest = await snapshot(cluster)
    await wiped.wipe()
    await replaceEtcd(cluster)
    await wiped.start()
    await until('all have registered', async () => (await cluster.topology()).presence.size === 3)
    t.not(await wiped.call('CLUSTER', 'MYID'), id)
    await restoreLatest()
    await until('it has its id again', async () => (await wiped.call('CLUSTER', 'MYID')) === id)
    await shows(wiped, 'master_link_status', 'up')
    await until('it is in sync', async () => (await cluster.topology()).isInSync(id as string))
    t.same(await idsOf(cluster, 'q'), ids)
  })
})
