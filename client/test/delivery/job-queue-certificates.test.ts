// The calls of a JobQueue when a cluster's nodes or the sentinels have certificates that the client refuses.

import { Cluster, Redis } from 'ioredis'
import type { ClusterOptions } from 'ioredis'
import { Cluster as Cluster5, Redis as Redis5 } from 'ioredis5'
import t from 'tap'
import type { Test } from 'tap'
import { JobQueue } from '../../src/delivery/index.js'
import { sized } from '../../../test/support/seeded.js'
import { SLOW } from '../../../test/support/slow.js'
import { until } from '../../../test/support/until.js'
import { NEEDS_OPENSSL } from '../../../test/unit/net/tls/fixture.js'
import { TlsCluster } from './tls-cluster.js'

const CODES = {
  stranger: 'DEPTH_ZERO_SELF_SIGNED_CERT',
  expired: 'CERT_HAS_EXPIRED',
  misnamed: 'ERR_TLS_CERT_ALTNAME_INVALID',
} as const
/** What a short run leaves to the other version of ioredis. */
const LEFT_OUT: Record<string, string> = { 5: 'misnamed', 6: 'stranger' }
const UNTRUSTED = { code: CODES.stranger }
const ADDED = { isNew: true }

async function prepare(parent: Test, Client: typeof Cluster) {
  const start = await TlsCluster.prepare(parent)
  return async (t: Test, options: ClusterOptions = {}) => {
    const cluster = await start(t)
    const redis = new Client(
      cluster.primaries.map(({ address }) => address),
      {
        lazyConnect: true,
        clusterRetryStrategy: () => 20,
        redisOptions: { tls: { ca: cluster.read('ca.crt') } },
        ...options,
      },
    ).on('error', () => undefined)
    const queues = ['{b}', '{a}'].map(name => new JobQueue(name, { redis }))
    for (const queue of queues) queue.on('error', () => undefined)
    t.teardown(() => Promise.all(queues.map(queue => queue.close({ graceMs: 0 }))).then(() => redis.disconnect()))
    return { cluster, nodes: cluster.nodes, queues, redis }
  }
}

t.test("a refused certificate fails only the calls for its node's queues", NEEDS_OPENSSL, async t => {
  const { nodes, queues } = await (await prepare(t, Cluster))(t)
  nodes[0].state = 'stranger'
  await Promise.all([t.rejects(queues[0].add(1), UNTRUSTED), t.resolveMatch(queues[1].add(1), ADDED)])
  nodes[0].state = 'server'
  t.has(await queues[0].add(1), ADDED)
})

for (const [version, Client] of Object.entries({ 6: Cluster, 5: Cluster5 as unknown as typeof Cluster })) {
  t.test(`certificates on a Cluster of ioredis ${version}`, { ...SLOW, ...NEEDS_OPENSSL }, async t => {
    const open = await prepare(t, Client)

    for (const [certificate, code] of Object.entries(CODES) as [keyof typeof CODES, string][]) {
      if (certificate === sized(LEFT_OUT[version], undefined)) continue
      await t.test(`calls reject from the start, until the certificate is replaced: ${certificate}`, async t => {
        const { nodes, queues } = await open(t, { lazyConnect: false })
        const [queue] = queues
        for (const node of nodes) node.state = certificate
        const calls = [queue.add(1), queue.counts(), queue.result('x'), queue.work(() => 1)]
        await Promise.all(calls.map(call => t.rejects(call, { code })))
        await t.rejects(queue.add(1), { code })
        for (const node of nodes) node.state = 'server'
        t.has(await queue.add(1), ADDED)
      })

      await t.test(`calls and waits reject when a node's certificate turns bad: ${certificate}`, async t => {
        const { nodes, queues } = await open(t, { maxRedirections: certificate === 'expired' ? 10_000 : 16 })
        const [queue, other] = queues
        const result = t.rejects(queue.result((await queue.add(1)).id), { code })
        await queue.counts()
        nodes[0].restart(certificate)
        await result
        await Promise.all([t.rejects(queue.add(1), { code }), t.resolveMatch(other.add(1), ADDED)])
        nodes[1].restart(certificate)
        await Promise.all(queues.map(one => t.rejects(one.add(1), { code })))
      })
    }

    for (const isConnected of [false, true]) {
      await t.test(`calls outlast an outage beside a bad node, ${isConnected ? 'later' : 'at first'}`, async t => {
        const { nodes, queues } = await open(t)
        if (isConnected) await Promise.all(queues.map(queue => queue.add(1)))
        nodes[0].restart('down')
        nodes[1].restart('stranger')
        const [added, { accepted }] = [queues[0].add(1), nodes[1]]
        await until(() => nodes[1].accepted > accepted + 20)
        nodes[0].state = 'server'
        t.has(await added, ADDED)
      })
    }

    await t.test('a call outlasts an outage that follows a refusal', async t => {
      const { nodes, queues } = await open(t)
      for (const node of nodes) node.state = 'stranger'
      await t.rejects(queues[0].add(1), UNTRUSTED)
      for (const node of nodes) node.restart('down')
      const { accepted } = nodes[0]
      await until(() => nodes[0].accepted > accepted + 1)
      const added = queues[0].add(1)
      await until(() => nodes[0].accepted > accepted + 20)
      for (const node of nodes) node.state = 'server'
      t.has(await added, ADDED)
    })

    await t.test('a call follows a slot that has left the bad node', async t => {
      const { cluster, nodes, queues } = await open(t, { retryDelayOnFailover: 0 })
      await Promise.all(queues.map(queue => queue.add(1)))
      nodes[0].restart('stranger')
      cluster.primaries[0] = nodes[2]
      t.has(await queues[0].add(1), ADDED)
    })

    await t.test('an open connection outlasts its certificate', async t => {
      const { nodes, queues, redis } = await open(t)
      await queues[0].add(1)
      for (const node of nodes) node.state = 'expired'
      await redis
        .nodes('master')
        .find(({ status }) => status === 'ready')!
        .client('PAUSE', 600, 'WRITE')
      const added = queues[0].add(1)
      redis.refreshSlotsCache()
      t.has(await added, ADDED)
    })
  })
}

t.test('calls reject if every sentinel is refused, and wait if one is down', { ...SLOW, ...NEEDS_OPENSSL }, async t => {
  const cluster = await (await TlsCluster.prepare(t))(t)
  const { nodes } = cluster
  const sentinels = nodes.map(({ address }) => address)
  const target = { name: 'm', sentinels, sentinelTLS: { ca: cluster.read('ca.crt') }, sentinelRetryStrategy: () => 20 }
  for (const Client of [undefined, Redis, Redis5 as unknown as typeof Redis]) {
    for (const node of nodes) node.state = 'stranger'
    const borrowed = Client && new Client(target).on('error', () => undefined)
    const queue = new JobQueue('q', { redis: borrowed ?? target })
    queue.on('error', () => undefined)
    const close = () => queue.close({ graceMs: 0 }).then(() => borrowed?.disconnect())
    t.teardown(close)
    await t.rejects(queue.add(1), UNTRUSTED)
    nodes[1].restart('down')
    const { accepted } = nodes[1]
    await until(() => nodes[1].accepted > accepted)
    const added = queue.add(1)
    await until(() => nodes[1].accepted > accepted + 20)
    nodes[1].state = 'server'
    t.has(await added, ADDED)
    await close()
  }
})
