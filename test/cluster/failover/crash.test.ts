// A primary that refuses its replicas is replaced although no timeout ever fires, and nothing less causes an election.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { presenceKey } from '../../../src/cluster/records.js'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { reservePort } from '../../support/ports.js'
import { add, idsOf, LONG, PATIENT, shows } from '../recovery/support.js'

const HOST = '127.0.0.1'

/** Carries a replica's link. It can cut the replica off and refuse it, while the primary sees nothing. */
async function firewall(t: Test, primary: ClusterNode, replica: ClusterNode) {
  const port = await reservePort()
  const [nears, fars] = [new Set<Socket>(), new Set<Socket>()]
  const server = createServer(near => {
    const far = connect(primary.port, HOST)
    nears.add(near.on('error', () => undefined))
    fars.add(far.on('error', () => undefined).on('close', () => near.destroy()))
    near.pipe(far, { end: false }).pipe(near)
  })
  const open = () => once(server.listen(port, HOST), 'listening')
  const reject = (): void => {
    server.close()
    for (const near of nears) near.destroy()
  }
  t.teardown(() => {
    reject()
    for (const far of fars) far.destroy()
  })
  await open()
  await replica.call('CONFIG', 'SET', 'cluster-test-link-map', `${primary.address}=${HOST}:${port}`)
  await shows(replica, 'master_port', port)
  return { open, reject }
}

async function shardOf(t: Test, replicas: number, light?: true) {
  const cluster = await startCluster(t, { replicas, light, args: [...PATIENT, '--repl-timeout', '3600'] })
  const ids = await add(cluster, 'q', 10)
  const epoch = async () => (await cluster.shardOf('q')).epoch
  const presenceOf = async (id: string) => (await cluster.topology()).presence.get(id)
  const idOf = (node: ClusterNode) => node.call<string>('CLUSTER', 'MYID')
  return {
    cluster,
    epoch,
    presenceOf,
    idOf,
    /** The primary is first. Its presence is taken off its lease, which could expire on a slow machine. */
    async roles() {
      await cluster.healthy()
      const shard = await cluster.shardOf('q')
      const key = presenceKey(shard.primary)
      await until('it is pinned', () =>
        cluster.store.update(view => view.get(key) && { write: { [key]: view.get(key) } }),
      )
      return cluster.nodesOf(shard)
    },
    /** Until a write succeeds. */
    async hasAll(t: Test, expectedEpoch: number) {
      ids.push(...(await add(cluster, 'q', 1)))
      t.same([await idsOf(cluster, 'q'), await epoch()], [ids, expectedEpoch])
    },
    /** Until the node has had its chance to report and to elect, which a change of its presence shows. */
    async hasActed(node: ClusterNode) {
      const id = await idOf(node)
      await node.call('CONFIG', 'SET', 'replica-priority', 101)
      await until(`${node.name} has acted`, async () => (await presenceOf(id))?.priority === 101)
    },
    async reports(node: ClusterNode, suspects: boolean) {
      const id = await idOf(node)
      await until(`${node.name} reports`, async () => (await presenceOf(id))?.report?.suspects === suspects)
    },
  }
}

/** Resets the link of a replica, and waits until it has a new one. */
async function resetLink(primary: ClusterNode, replica: ClusterNode): Promise<void> {
  const before = Number((await primary.info()).sync_partial_ok)
  await replica.call('CLIENT', 'KILL', 'TYPE', 'master')
  await shows(primary, 'sync_partial_ok', before + 1)
  await shows(replica, 'master_link_status', 'up')
}

t.test('a shard of three', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const { cluster, epoch, roles, hasAll, reports, hasActed } = await shardOf(t, 2)

  await t.test('replaces a killed primary', LONG, async t => {
    const [[primary], before] = [await roles(), await epoch()]
    await primary.kill()
    await hasAll(t, before + 1)
    await primary.start()
    await cluster.healthy()
    t.not(await cluster.primaryOf('q'), primary)
  })

  await t.test('keeps a primary that one replica reaches, and fences one that none does', LONG, async t => {
    const [[primary, ...replicas], before] = [await roles(), await epoch()]
    const walls = await Promise.all(replicas.map(replica => firewall(t, primary, replica)))
    await hasAll(t, before)

    walls[0].reject()
    await reports(replicas[0], true)
    await reports(replicas[1], false)
    await hasActed(replicas[0])
    await walls[0].open()
    await hasAll(t, before)

    // The primary keeps its links, and does not learn of the election.
    await roles()
    primary.pause()
    for (const wall of walls) wall.reject()
    await until('it is replaced', async () => (await epoch()) > before)
    await hasAll(t, before + 1)
    const stale = [
      ['XLEN', 'q'],
      ['XADD', 'q', '*', 'never', 'acknowledged'],
    ].map(command => {
      const client = new NodeClient(primary.port)
      t.teardown(() => client.close())
      return client.call(...command).catch((error: Error) => error.message)
    })
    primary.resume()
    for (const reply of stale) t.match(await reply, /^(UNCONFIRMED|MOVED) /)
    await cluster.healthy()
    await hasAll(t, before + 1)
  })
})

t.test('a shard of two', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const { cluster, epoch, roles, hasAll, hasActed, presenceOf, idOf } = await shardOf(t, 1, true)

  await t.test('keeps its primary when the link is reset', LONG, async t => {
    const [[primary, replica], before] = [await roles(), await epoch()]
    for (let i = 0; i < 3; i++) await resetLink(primary, replica)
    await hasAll(t, before)
  })

  await t.test('replaces a killed primary', LONG, async t => {
    const [[primary], before] = [await roles(), await epoch()]
    await primary.kill()
    await hasAll(t, before + 1)
    await primary.start()
  })

  await t.test('waits for a primary that was shut down and could not hand over', LONG, async t => {
    await cluster.healthy()
    const shard = await cluster.shardOf('q')
    const [primary, replica] = cluster.nodesOf(shard)
    // The replica is refused only when the presence has gone, however slow etcd is.
    const wall = await firewall(t, primary, replica)
    await cluster.healthy()
    await primary.call('CONFIG', 'SET', 'cluster-min-in-sync', 2)
    await primary.kill('SIGTERM')
    await until('it is offline', async () => (await presenceOf(shard.primary)) === undefined)
    wall.reject()
    await shows(replica, 'master_link_last_error', /ECONNREFUSED/)
    await hasActed(replica)
    t.same([await epoch(), (await presenceOf(await idOf(replica)))?.report], [shard.epoch, undefined])
    await wall.open()
    await primary.start()
    await hasAll(t, shard.epoch + 1)
    t.equal(await cluster.primaryOf('q'), primary)
  })
})
