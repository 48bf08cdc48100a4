// `millrace read`, `write` and `erase` reach every shard from the URL of one node.

import { Cluster } from 'ioredis'
import type { Redis } from 'ioredis'
import t from 'tap'
import { readTool } from '../../../src/cli/events/read.js'
import { linesOf, numbered, placesOf, Rig } from '../../server/cli/events/rig.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'

t.test('the tools work on all shards, and --follow goes on after a failover', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1, light: true })
  await cluster.healthy()
  const { port } = cluster.nodes[0]
  const rig = new Rig(t, new Cluster([{ host: '127.0.0.1', port }]) as unknown as Redis, `redis://127.0.0.1:${port}`)
  const keys = ['p:{a}', 'p:{b}', 'p:plain', 'p:{odd']
  await cluster.nodes[0].call('XPREFIXSET', 'p:', 'GROUP', 'g', 'DEADLETTER', 'dead')
  await until(async () => (await cluster.nodes[1].call<unknown[]>('XPREFIXLIST')).length > 0)
  for (const [i, key] of keys.entries()) {
    const file = rig.file(`{"id":"${i + 1}-0","fields":{"n":1}}\n{"id":"${i + 5}-0","fields":{"n":2}}`)
    await rig.write(key, file, '--keep-ids')
    await cluster.call(key, 'XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>')
    await cluster.call(key, 'XNACK', key, 'g', 'FATAL', 'IDS', 1, i + 1)
  }
  const { out } = await rig.read('--prefix', 'p:')
  t.same(
    placesOf(out),
    [...keys, ...keys].map((key, i) => `${key} ${i + 1}-0`),
  )

  await cluster.call(keys[0], 'DEL', keys[0])
  const erased = await rig.erase('--prefix', 'p:', '--where', 'n=1', '--yes', '--vacuum')
  t.match(erased.out, /^Erased 3 entries, 4 dead letters.*\n(.*: done.*\n){4}$/)

  const { said, ended } = rig.start(readTool, [keys[1], '--follow', '--count', '2'])
  await until(() => said.out !== '')
  const [primary, replica] = cluster.nodesOf(await cluster.shardOf(keys[1]))
  t.equal((await cluster.cli('failover', replica.address)).status, 0)
  await primary.kill()
  await cluster.call(keys[1], 'XADD', keys[1], '9-0', 'n', '3')
  await ended
  t.same(
    linesOf(said.out).map(line => line.id),
    ['6-0', '9-0'],
  )
  t.match(
    (await new Rig(t, rig.redis, `redis://${replica.address}`).write(keys[1], rig.file(numbered(3)))).out,
    'Added 3',
  )
})
