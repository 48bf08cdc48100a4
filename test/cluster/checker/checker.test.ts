// The history checker at CI size: faults lose nothing, and the same checker finds losses once fencing is off.

import t from 'tap'
import { seeded } from '../../support/seeded.js'
import { needsEtcd, until } from '../harness.js'
import { Checker } from './checker.js'

t.test('two shards and a three-member etcd', needsEtcd, async t => {
  const { seed } = seeded()
  t.comment(`SEED=${seed}`)
  const checker = await Checker.start(t, { seed, shards: 2, nodeTimeoutMs: 1500, log: line => t.comment(line) })
  const { cluster } = checker

  await t.test('nothing acknowledged or delivered is lost', async t => {
    await checker.startLoad()
    await checker.run({ faults: ['kill', 'isolate'], move: true })
    await checker.run({ faults: ['block-inbound', 'pause'] })
    await checker.run({ faults: ['block-outbound', 'wipe'], etcd: 'pause-all' })
    await until('every stream has been consumed', () => checker.streams.every(({ history }) => history.acks.size > 0))
    t.same(await checker.check(), [])
    t.comment(JSON.stringify({ failovers: checker.failovers, ...checker.totals }))
  })

  await t.test('with fencing off, an isolated primary acknowledges writes that the checker finds lost', async t => {
    const setAll = (...pair: string[]) => Promise.all(cluster.nodes.map(node => node.call('CONFIG', 'SET', ...pair)))
    // No election may come between the choice of the primary and its isolation.
    await setAll('cluster-node-timeout', '600000')
    await checker.startLoad()
    const [stream] = checker.streams
    const { added, acks } = stream.history
    const primary = await cluster.primaryOf(stream.key)
    await primary.call('CONFIG', 'SET', 'cluster-test-fencing', 'no')
    const heal = cluster.network.partition([primary], [...cluster.nodes, ...cluster.etcd.members])
    await setAll('cluster-node-timeout', '1500')
    await stream.writeAfter(performance.now(), node => node !== primary)
    await stream.writeAfter(performance.now(), node => node === primary)
    const known = added.length
    await until('the old primary has delivered a new entry', () =>
      added.slice(known).some(({ id, source }) => [source, acks.get(id)].every(one => one?.startsWith(primary.name))),
    )
    await primary.kill()
    heal()
    await stream.writeAfter(performance.now())
    const rules = new Set((await checker.check([stream])).map(({ rule }) => rule))
    for (const rule of ['acknowledged XADD lost', 'delivered entry vanished', 'ID given twice'] as const) {
      t.ok(rules.has(rule), rule)
    }
  })
})
