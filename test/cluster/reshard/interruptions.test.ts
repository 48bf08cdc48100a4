// Default dead letters and long commands meet a slot move and a failover.

import t from 'tap'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import { fields } from '../prefixes/support.js'
import { add, LONG, move, must, PATIENT } from '../recovery/support.js'

const PENDING = sized(1500, 4000)

t.test('a slot move and a failover lose no entry', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, spares: 1, args: PATIENT, light: true })
  const [[first, replica], [other]] = [cluster.nodes, cluster.spares]
  await cluster.healthy()
  await must(cluster, 'add', other.address)
  // They are all in one slot.
  const [keys, long] = [['jobs', 'own:{jobs}', 'h:{jobs}'], '{jobs}long']
  const call = <T>(...words: (string | number)[]) => cluster.call<T>('jobs', ...words)
  await call('XPREFIXSET', 'h:', 'GROUP', 'g', 'MAXDELIVER', 1)
  for (const key of [...keys.slice(0, 2), long]) {
    await call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
    await call('XCFGSET', key, 'GROUP', 'g', 'MAXDELIVER', key === long ? 99 : 1)
  }
  await add(cluster, long, PENDING)
  const changes = [() => must(cluster, 'failover', replica.address), () => move(cluster, 'jobs', other)]
  for (const node of [first, replica]) await node.call('CONFIG', 'SET', 'stream-step-entries', 1)

  for (const [round, change] of changes.entries()) {
    for (const key of keys) {
      const [id] = await add(cluster, key, 1)
      await call('XREADGROUP', 'GROUP', 'g', 'ann', 'STREAMS', key, '>')
      await call('XNACK', key, 'g', 'FAIL', 'IDS', 1, id)
    }
    const source = await cluster.primaryOf(long)
    const state = async () => fields(await cluster.primaryOf(long), 'XCFGGET', long, 'GROUP', 'g')
    await until('all are in flight', async () => {
      await call('XREADGROUP', 'GROUP', 'g', 'ann', 'COUNT', PENDING, 'STREAMS', long, '>')
      return (await state())['in-flight'] === PENDING
    })
    const client = new NodeClient(source.port)
    t.teardown(() => client.close())
    const outcome = client.call('XGROUP', 'DELCONSUMER', long, 'g', 'ann').catch(String)
    await until('it has begun', async () => (await state()).retrying !== 0)
    await change()
    t.match(
      String(await outcome),
      new RegExp(`^${PENDING}$|UNCONFIRMED|lost the`),
      'it finishes, or says that it has not',
    )
    await call('XGROUP', 'DELCONSUMER', long, 'g', 'ann')
    t.has(await state(), { 'in-flight': 0, retrying: PENDING })

    const primary = await cluster.primaryOf('jobs')
    t.not(primary, source)
    for (const key of keys) {
      const target = (await fields(primary, 'XCFGGET', key, 'GROUP', 'g')).deadletter as string
      t.match(target, key === 'jobs' ? /^jobs:dead:\d+$/ : /\}:dead$/)
      t.same([await call('XLEN', target), await call('XINFO', 'GROUPS', target)], [round + 1, []])
      await t.rejects(call('XADD', target, '*', 'f', 'v'), /takes only dead letters/)
    }
  }
  for (const key of keys) t.equal(await call('XREDRIVE', key, 'g'), changes.length)
})
