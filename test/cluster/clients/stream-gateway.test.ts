// A StreamGateway on a cluster follows each stream on its primary, through a slot move and a failover.

import { Cluster } from 'ioredis'
import t from 'tap'
import { openGateway, range } from '../../../client/test/delivery/gateway-listeners.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { LONG, move, PATIENT, setTimeouts } from '../recovery/support.js'

t.test('no entry is missed or repeated, and none is a gap', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1, args: PATIENT, light: true })
  const [first, second, , replica] = cluster.nodes
  const redis = new Cluster([{ host: '127.0.0.1', port: first.port }], { keyPrefix: 'p:', lazyConnect: true })
  const { listen } = openGateway(t, redis)
  // The first shard has the tags {b} and {c}.
  const keys = ['{a}', '{b}', '{c}']
  const listeners = keys.map(key => listen(key, '0'))
  let last = 0
  async function addToAll(): Promise<void> {
    last++
    for (const key of keys) await cluster.call(`p:${key}`, 'XADD', `p:${key}`, last, 'f', 'v')
  }
  async function allHear(what: string): Promise<void> {
    await addToAll()
    const all = range(1, last).join(' ')
    t.same(await Promise.all(listeners.map(one => one.upTo(last))), [all, all, all], what)
  }
  const reads = (node: typeof first) =>
    until(`${node.name} has one link`, async () => {
      const clients = await node.call<string>('CLIENT', 'LIST')
      return clients.match(/flags=b .*cmd=xreadfollowed/g)?.length === 1
    })

  await Promise.all([reads(first), reads(second)])
  await allHear('on two shards')

  const single = openGateway(t, { host: '127.0.0.1', port: first.port })
  single.gateway.follow('{a}', '0', { onEntries() {} })
  t.match(await until(() => single.errors[0]), { message: /^MOVED/ }, 'a client that is no Cluster is told')

  let isMoved = false
  const moving = move(cluster, '{b}', second).finally(() => (isMoved = true))
  await until('the slot has moved', () => addToAll().then(() => isMoved))
  await moving
  await allHear('through a slot move')

  const offset = Number((await second.call<string>('INFO', 'replication')).match(/master_repl_offset:(\d+)/)![1])
  await until('the replica has all entries', async () => {
    return Number((await replica.call<string>('INFO', 'replication')).match(/slave_repl_offset:(\d+)/)![1]) >= offset
  })
  await setTimeouts([replica], 2000)
  await second.kill()
  await allHear('through a failover')
  await reads(replica)
  t.same(
    listeners.flatMap(({ failures }) => failures),
    [],
  )
})
