// LMOVEM, ZMOVE, their variants and INCREX in a cluster: routing, a slot move with blocked clients, and a failover.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { encodeCommand } from '../../support/resp-client.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'

const SLOT = hashSlot('{a}')
const commandsOn = (from: string, to: string) => [
  `LMOVEM ${from}list ${to}list2 LEFT RIGHT COUNT 2 BULK`,
  `BLMOVEM ${from}list ${to}list2 LEFT RIGHT 0 EXACTLY 2 OBO`,
  `ZMOVE ${from}zset ${to}zset2 MIN COUNT 2`,
  `BZMOVE ${from}zset ${to}zset2 MIN 0 COUNT 2`,
  `ZMOVEMEMBER ${from}zset ${to}zset2 MEMBERS 1 m4`,
]

t.test('moves are routed by both keys, and follow their slot and its primary', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1, light: true })
  await cluster.healthy()
  const call = (command: string) => cluster.call('{a}', ...command.split(' '))
  const first = await cluster.primaryOf('{a}')
  const other = await cluster.primaryOf('{b}')
  for (const command of commandsOn('{a}', '{b}')) await t.rejects(call(command), /^CROSSSLOT/, command)
  for (const command of [...commandsOn('{a}', '{a}'), 'INCREX {a}count']) {
    await t.rejects(other.call(...command.split(' ')), { message: `MOVED ${SLOT} ${first.address}` }, command)
  }
  await t.rejects(call('MOVE {a}list 1 REPLACE'), /not allowed in cluster mode/)

  await call('RPUSH {a}list e0 e1 e2 e3 e4')
  await call('ZADD {a}zset 0 m0 1 m1 2 m2 3 m3 4 m4 5 m5')
  for (const command of [...commandsOn('{a}', '{a}'), 'INCREX {a}count']) await call(command)
  const waiting = ['BLMOVEM {a}list {a}list2 LEFT RIGHT 0 EXACTLY 2 BULK', 'BZMOVE {a}empty {a}zset2 MIN 0']
  const clients = await Promise.all(waiting.map(() => first.connect()))
  t.teardown(() => clients.forEach(client => client.close()))
  clients.forEach((client, i) => client.send(encodeCommand(waiting[i].split(' '))))
  await until('both wait', async () => (await first.info()).blocked_clients === '2')
  const { id } = await cluster.shardOf('{b}')
  t.match(await cluster.cli('rebalance', '--slots', String(SLOT), '--to', id), { status: 0 })
  for (const client of clients) t.equal(String(await client.reply()), `-MOVED ${SLOT} ${other.address}\r\n`)

  await call('RPUSH {a}list e5 e6')
  t.same(await call(waiting[0]), ['e4', 'e5'])
  await call('ZMOVE {a}zset {a}zset2 MAX')
  await call('INCREX {a}count')
  await other.kill()
  await until('a replica takes over', async () => (await cluster.primaryOf('{a}')) !== other)
  t.same(await call('LRANGE {a}list 0 -1'), ['e6'])
  t.same(await call('LRANGE {a}list2 0 -1'), ['e0', 'e1', 'e2', 'e3', 'e4', 'e5'])
  t.equal(await call('EXISTS {a}zset'), 0)
  t.same(await call('ZRANGE {a}zset2 0 -1'), ['m0', 'm1', 'm2', 'm3', 'm4', 'm5'])
  t.equal(await call('GET {a}count'), '2')
})
