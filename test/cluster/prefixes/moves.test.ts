// Streams under a prefix move between shards with all their state, and only their owner serves them.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { LONG, move, must, PATIENT, shows } from '../recovery/support.js'
import { entriesIn, fields, HIGH, LOW, read } from './support.js'
import type { ReadReply } from './support.js'

const HOUR_MS = 3_600_000

t.test('prefix groups and slot moves', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { spares: 1, proxied: true, args: PATIENT, light: true })
  const [[first], [second]] = [cluster.nodes, cluster.spares]
  const add = (key: string, ...values: string[]) =>
    Promise.all(values.map(value => cluster.call<string>(key, 'XADD', key, `${value}-0`, 'n', value)))
  const totals = (node: ClusterNode, prefix: string) => fields(node, 'XPREFIXGET', prefix, 'GROUP', 'g')
  const packedKeys = async (node: ClusterNode) => {
    await node.call('SAVE')
    return Number((await node.info()).packed_keys)
  }

  await t.test('a new shard gets the definitions, and streams in every state', async t => {
    await first.call('XPREFIXSET', 'q:', 'GROUP', 'g', 'MAXPENDING', 1, 'ACKWAIT', HOUR_MS, 'DEADLETTER', 'q:dead')
    const keys = ['in-flight', 'delayed', 'retry', 'dead', 'own', 'ready'].map(name => `q:${LOW}${name}`)
    const [inFlight, delayed, retry, dead, own, ready] = keys
    for (const key of keys.slice(0, -1)) await add(key, '1').then(() => add(key, '2'))
    t.equal((await read(first, 'q:')).length, 5)
    await first.call('XNACK', delayed, 'g', 'FAIL', 'IDS', 1, '1-0', 'DELAY', HOUR_MS)
    await first.call('XNACK', retry, 'g', 'FAIL', 'IDS', 1, '1-0')
    await first.call('XNACK', dead, 'g', 'FATAL', 'IDS', 1, '1-0')
    await first.call('XCFGSET', own, 'GROUP', 'g', 'MAXPENDING', 2)
    await add(ready, '1')
    await add(`q:${HIGH}stays`, '1')
    const states = (node: ClusterNode) => Promise.all(keys.map(key => fields(node, 'XCFGGET', key, 'GROUP', 'g')))
    const [before, packed] = [await states(first), await packedKeys(first)]

    await must(cluster, 'add', second.address)
    await move(cluster, LOW, second)
    t.same(await states(second), before)
    // One with options of its own is rebuilt in pages, and packed only when another such stream follows it.
    t.ok((await packedKeys(first)) + (await packedKeys(second)) >= packed - 1, 'the other small streams stay packed')
    t.has(await totals(first, 'q:'), { streams: 1, backlog: 1 })
    t.has(await totals(second, 'q:'), { streams: 6, backlog: 10, pending: 4, adopting: 0 })
    t.same(await read(first, 'q:'), [`q:${HIGH}stays 1`])
    t.same(await read(second, 'q:'), [`${dead} 2`, `${own} 2`, `${ready} 1`, `${retry} 1`])
    await second.call('XACK', inFlight, 'g', '1-0')
    t.same(await read(second, 'q:'), [`${inFlight} 2`])

    t.has(before[3], { deadletter: `q:dead:${LOW}`, 'dead-lettered': 1 })
    t.same(await second.call('XINFO', 'GROUPS', `q:dead:${LOW}`), [], 'dead letters do not feed their group')
    await second.call('XACK', dead, 'g', '2-0')
    t.equal(await second.call('XREDRIVE', dead, 'g'), 1)
    t.same(await read(second, 'q:'), [`${dead} 1`])
  })

  await t.test('a stream without a hash tag has dead letters of its own', async t => {
    await first.call('XPREFIXSET', 'd:', 'GROUP', 'g', 'MAXDELIVER', 1, 'ACKWAIT', 1, 'DEADLETTER', 'letters')
    for (const key of ['d:plain', 'd:}odd{']) {
      await add(key, '1')
      const primary = await cluster.primaryOf(key)
      t.same(await until('it is delivered', () => read(primary, 'd:')), [`${key} 1`])
      const target = (await fields(primary, 'XCFGGET', key, 'GROUP', 'g')).deadletter as string
      t.match(target, key === 'd:plain' ? /^letters:\{d:plain\}$/ : /^letters:\{\d+\}$/)
      await until('the letter is written', async () => (await primary.call('XLEN', target)) === 1)
    }
    await first.call('ACL', 'SETUSER', 'narrow', 'on', 'nopass', '+@all', '~d:*', '~letters')
    const client = new NodeClient(first.port)
    await client.call('AUTH', 'narrow', '')
    await t.rejects(client.call('XPREFIXSET', 'd:', 'GROUP', 'g', 'DEADLETTER', 'letters'), /^NOPERM /)
    client.close()
  })

  await t.test(
    'a copy is not served before the switch, which wakes a reader; a new definition starts it over',
    async t => {
      await first.call('XPREFIXSET', 'm:', 'GROUP', 'g')
      const key = `m:${HIGH}`
      await add(key, '1')
      const waiting = new NodeClient(second.port)
      t.teardown(() => waiting.close())
      await until('the target has the definition', () => totals(second, 'm:'))
      const woken = waiting.call<ReadReply>('XREADPREFIX', 'm:', 'g', 'bob', 'BLOCK', 0)
      await shows(second, 'blocked_clients', 1)
      const copied = new Promise<() => void>(resolve => {
        cluster.network.onBytes = (port, _, bytes) => {
          if (port !== first.port || !bytes.includes('SYNC')) return
          cluster.network.onBytes = () => undefined
          resolve(cluster.network.block([second], [first]))
        }
      })
      await must(cluster, 'rebalance', '--slots', String(hashSlot(HIGH)), '--to', second.address, '--no-wait')
      const heal = await copied
      t.same(await read(second, 'm:'), [])
      t.same(await read(first, 'm:'), [`${key} 1`])
      await second.call('XPREFIXSET', 'm:', 'GROUP', 'g', 'MAXDELIVER', 9)
      await add(key, '2')
      heal()
      t.same(entriesIn(await woken), [`${key} 2`])
      t.has(await fields(second, 'XCFGGET', key, 'GROUP', 'g'), { maxdeliver: 9, 'in-flight': 2 })
      await move(cluster, HIGH, second)
      t.has(await totals(first, 'm:'), { streams: 0, backlog: 0 })
    },
  )

  await t.test('more streams than are tracked singly come back, under writes, and survive a crash', async t => {
    await second.call('XPREFIXSET', 'many:', 'GROUP', 'g', 'ACKWAIT', HOUR_MS)
    const keys = Array.from({ length: 1500 }, (_, i) => `many:${LOW}${i}`)
    await Promise.all(keys.map(key => second.call('XADD', key, '1-0', 'n', 1)))
    const delivered: string[] = []
    let isMoving = true
    const moving = move(cluster, LOW, first).finally(() => (isMoving = false))
    while (isMoving) {
      const key = `many:${LOW}${keys.length}`
      keys.push(key)
      await add(key, '1')
      for (const node of [first, second]) delivered.push(...(await read(node, 'many:', 'COUNT', 2)))
    }
    await moving
    await first.kill()
    await first.start()
    await cluster.healthy({ leases: false })
    delivered.push(...(await read(first, 'many:')))
    t.same(delivered.sort(), keys.map(key => `${key} 1`).sort())
    t.has(await totals(first, 'many:'), { streams: keys.length, pending: keys.length, lag: 0 })
    t.has(await totals(second, 'many:'), { streams: 0, backlog: 0, 'ready-streams': 0 })
  })
})
