// Followed streams on a cluster: a set spans the slots of one node, and loses only the keys whose slot has moved.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { Follower } from '../../server/follow/follower.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { LONG, move, must, PATIENT } from '../recovery/support.js'
import { startShards } from './fixture.js'

const moved = (key: string, { port }: { port: number }): string => `MOVED ${hashSlot(key)} 127.0.0.1:${port}`

t.test('routing, holds and a change of owner', { ...SLOW, ...needsEtcd }, async t => {
  const { nodes, setOwnerOfC } = await startShards(t)
  const [node, owner, replica] = nodes
  const [reader, copy, writer] = [new Follower(t, node), new Follower(t, replica), new Follower(t, node)]
  t.equal(await reader.run('XFOLLOW STREAMS b a 0 0'), moved('a', owner))
  t.equal(await reader.run('XFOLLOW STREAMS b c 0 0'), 2)
  t.equal(await copy.run('XFOLLOW STREAMS b c 0 0'), moved('b', node))
  t.equal(await copy.run('READONLY; XFOLLOW STREAMS b c 0 0'), 2)
  await writer.run('XADD c 1 f v; XADD b 1 f v')

  const release = node.server.cluster!.router.hold([hashSlot('c')])
  t.equal(await reader.read(), 'b=1', 'a held slot is passed over')
  const { reply } = await reader.block()
  release()
  t.equal(await reply, 'c=1')
  t.equal(await copy.read('COUNT', 1, 'BLOCK', 0), 'c=1')
  t.equal(await copy.read('BLOCK', 0), 'b=1')

  const waits = [await reader.block(), await copy.block()]
  await setOwnerOfC(1)
  for (const wait of waits) t.equal(await wait.reply, `c!(${moved('c', owner)})`)
  await writer.add('b', 2)
  for (const client of [reader, copy]) t.equal(await client.read('BLOCK', 0), 'b=2')
  t.equal(await reader.run('XUNFOLLOW STREAMS a b c'), 1)
})

t.test('a client follows its stream through a slot move without a gap', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { spares: 1, args: PATIENT, light: true })
  const [[first], [second]] = [cluster.nodes, cluster.spares]
  const [before, after] = [new Follower(t, first), new Follower(t, second)]
  await before.run('XFOLLOW STREAMS a b 0 0; XADD b 1 f v')
  t.equal(await before.read(), 'b=1')
  await before.add('b', 2)
  await must(cluster, 'add', second.address)
  await move(cluster, 'b', second)
  await until('the old owner redirects', async () => (await before.run('XLEN b')) === moved('b', second))
  await before.add('a', 1)
  t.equal(await before.read(), `b!(${moved('b', second)}) a=1`)
  await after.run('XFOLLOW STREAMS b 1')
  t.equal(await after.read(), 'b=2')
})
