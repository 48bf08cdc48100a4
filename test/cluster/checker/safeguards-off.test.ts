// The history checker finds losses once a safeguard is off.

import t from 'tap'
import { Seeded, seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, until } from '../harness.js'
import { Checker } from './checker.js'
import { crashAndLoseTail } from './disk-faults.js'

const { seed } = seeded()
t.comment(`SEED=${seed}`)

/** The long timeout rules out an election before the fault. */
const ONE_SHARD = { seed, shards: 1, etcdMembers: 1, nodeTimeoutMs: 600_000, log: () => undefined }

t.test('with fencing off, the checker finds what an isolated primary loses', { ...SLOW, ...needsEtcd }, async t => {
  const args = ['--cluster-test-fencing', 'no']
  const checker = await Checker.start(t, { ...ONE_SHARD, args, light: true })
  await checker.startLoad()
  const { nodes, network, etcd } = checker.cluster
  const [[primary], [stream]] = [nodes, checker.streams]
  const { added, acks } = stream.history
  network.partition([primary], [...nodes, ...etcd.members])
  await checker.setNodeTimeout(2000)
  await stream.writeAfter(performance.now(), node => node !== primary)
  await stream.writeAfter(performance.now(), node => node === primary)
  const known = added.length
  await until('the old primary has delivered a new entry', () =>
    added.slice(known).some(({ id, source }) => [source, acks.get(id)].every(one => one?.startsWith(primary.name))),
  )
  const rules = new Set((await checker.check([stream])).map(({ rule }) => rule))
  for (const rule of ['acknowledged XADD lost', 'delivered entry vanished', 'ID given twice'] as const) {
    t.ok(rules.has(rule), rule)
  }
})

if (sized(false, true)) {
  t.test(
    'with evidence off, the checker finds what a journal without its tail overwrites',
    { ...SLOW, ...needsEtcd },
    async t => {
      const args = ['--cluster-test-evidence', 'no']
      const checker = await Checker.start(t, { ...ONE_SHARD, args })
      await checker.startLoad()
      const { cluster, streams } = checker
      const [[primary, ...replicas], [stream]] = [cluster.nodes, streams]
      const { epoch } = await cluster.shardOf(stream.key)
      t.ok(
        (await crashAndLoseTail(cluster.nodes, primary, { stream, random: new Seeded(seed) })) > 0,
        'records are gone',
      )
      await primary.start()
      await primary.call('CONFIG', 'SET', 'cluster-node-timeout', 500)
      await until('it has elected itself', async () => (await cluster.shardOf(stream.key)).epoch > epoch)
      await primary.call('CONFIG', 'SET', 'cluster-node-timeout', 600_000)
      await Promise.all(replicas.map(node => node.start()))
      await checker.settle()
      t.ok((await checker.check([stream])).some(({ rule }) => rule === 'acknowledged XADD lost'))
    },
  )
}
