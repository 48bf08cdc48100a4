// `millrace read`, `write` and `erase` reach every shard from the URL of one node, also while the cluster changes.

import { Cluster } from 'ioredis'
import type { Redis } from 'ioredis'
import { hashSlot } from 'millrace-shared/hash-slot'
import t from 'tap'
import type { Test } from 'tap'
import { eraseTool } from '../../../src/cli/events/erase.js'
import { readTool } from '../../../src/cli/events/read.js'
import { Selection } from '../../../src/cli/events/selection.js'
import { Server } from '../../../src/cli/events/server.js'
import { needsRedis8 } from '../../compatibility/differential/reference.js'
import { linesOf, numbered, placesOf, Rig } from '../../server/cli/events/rig.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { TestCluster } from '../harness.js'
import { startReference } from './reference.js'

/** So many lines of `large()` fill several pages and batches. */
const COUNT = 400
const PADDING = 'x'.repeat(8000)
const large = (): string => numbered(COUNT).replaceAll('}', `,"v":"${PADDING}"}`)
const upTo = (count: number): string => String(Array.from({ length: count }, (_, i) => i + 1))
const numbersOf = (out: string): string => String(linesOf(out).map(line => line.fields.n))

function rigAt(t: Test, port: number): Rig {
  return new Rig(t, new Cluster([{ host: '127.0.0.1', port }]) as unknown as Redis, `redis://127.0.0.1:${port}`)
}

/** For Rig.start(): takes the next step after each page. */
function inTurn(...steps: (() => Promise<unknown>)[]): () => Promise<unknown> {
  return async () => steps.shift()?.()
}

t.test('the tools work on all shards, and --follow goes on after a failover', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1, light: true })
  await cluster.healthy()
  const rig = rigAt(t, cluster.nodes[0].port)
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

t.test('the tools lose and repeat nothing while the cluster changes', { ...SLOW, ...needsEtcd }, async t => {
  const cluster = await startCluster(t, { shards: 2, replicas: 1, light: true })
  await cluster.healthy()
  const shards = [(await cluster.shardOf('{a}')).id, (await cluster.shardOf('{b}')).id]
  const move = async (key = '{a}'): Promise<void> => {
    const { id } = await cluster.shardOf(key)
    const to = shards.find(other => other !== id)!
    t.equal((await cluster.cli('rebalance', '--slots', String(hashSlot(key)), '--to', to)).status, 0)
  }
  const failOver = async (): Promise<void> => {
    await cluster.healthy()
    t.equal((await cluster.cli('failover', (await cluster.replicasOf('{a}'))[0].address)).status, 0)
  }
  const rig = rigAt(t, cluster.nodes[0].port)

  for (const key of ['p:{a}1', 'p:{a}2', 'p:{b}1', 'p:{b}2']) await cluster.call(key, 'XADD', key, '1', 'n', '1')
  const listed = new Set<string>()
  await Server.use(rig.url, {}, async server => {
    for await (const [key] of new Selection([], 'p:').lists(server, 1)) {
      // To the shard that has been listed already.
      if (listed.size === 0) await move(key.includes('{a}') ? '{b}' : '{a}')
      listed.add(key)
    }
  })
  t.equal(listed.size, 4)

  // All three are under way during each change.
  await rig.write('{a}s', rig.file(large()))
  await cluster.call('{a}', 'COPY', '{a}s', '{a}erased')
  const changes = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const waits = changes.map(change => () => change.promise)
  const piped = rig.spawn('write', '{a}piped')
  const read = rig.start(readTool, ['{a}s'], inTurn(...waits))
  const listing = rig.start(eraseTool, ['{a}s', '--contains', 'xx'], inTurn(...waits))
  await until(() => read.said.out !== '' && listing.said.out !== '')
  for (const [i, change] of [move, failOver].entries()) {
    piped.child.stdin.write(numbered(1, i + 1))
    await until(async () => (await cluster.call<number>('{a}', 'XLEN', '{a}piped')) > i)
    await Promise.all([change(), i === 0 && rig.erase('{a}erased', '--contains', 'xx', '--yes')])
    changes[i].resolve()
  }
  piped.child.stdin.end(numbered(1, 3))
  t.same(await Promise.all([piped.ended, read.ended, listing.ended]), [0, 0, 0], piped.said.err)
  t.same([numbersOf(read.said.out), read.said.err, numbersOf(listing.said.out)], [upTo(COUNT), '', upTo(COUNT)])
  t.same([numbersOf((await rig.read('{a}piped')).out), (await rig.read('{a}erased')).out], [upTo(3), ''])
  await checkDeath(t, cluster)
})

/** A tool that the death of a primary ends says so, and finishes when it is run again. */
async function checkDeath(t: Test, cluster: TestCluster): Promise<void> {
  await cluster.healthy()
  const primary = await cluster.primaryOf('{a}')
  const rig = rigAt(t, cluster.nodes.find(node => node !== primary)!.port)
  const file = rig.file(large())
  const runBoth = (): Promise<unknown>[] => [rig.write('{a}load', file), rig.erase('{a}s', '--contains', 'xx', '--yes')]
  const results = Promise.allSettled(runBoth())
  await until(() => cluster.call<number>('{a}', 'XLEN', '{a}load'))
  await primary.kill()
  for (const result of await results) if (result.status === 'rejected') t.match(result.reason.message, '127.0.0.1:')
  await until('a replica takes over', async () => (await cluster.primaryOf('{a}')) !== primary)
  await until(async () => (await Promise.allSettled(runBoth())).every(({ status }) => status === 'fulfilled'))
  t.same([numbersOf((await rig.read('{a}load')).out), (await rig.read('{a}s')).out], [upTo(COUNT), ''])
}

t.test('read and write work on a Redis Cluster, also while a slot moves', { ...SLOW, ...needsRedis8 }, async t => {
  const ports = await startReference(t, process.env.REDIS8_SERVER!)
  const rig = rigAt(t, ports[2])
  const [target, source] = ports.slice(0, 2).map(port => Rig.at(t, port))
  const [targetId, sourceId] = await Promise.all([target.run('CLUSTER MYID'), source.run('CLUSTER MYID')])
  const slot = hashSlot('a')
  await rig.write('p:{a}', rig.file(large()))
  await rig.write('p:{b}', rig.file(`{"id":"1-0","fields":{"n":0}}`), '--keep-ids')
  const migrate = async (): Promise<void> => {
    await target.run(`CLUSTER SETSLOT ${slot} IMPORTING ${sourceId}`)
    await source.run(`CLUSTER SETSLOT ${slot} MIGRATING ${targetId}`)
    await source.redis.migrate('127.0.0.1', ports[0], '', 0, 60_000, 'KEYS', ...(await source.redis.keys('*')))
  }
  const { said, ended } = rig.start(readTool, ['--prefix', 'p:'], inTurn(migrate))
  await ended
  t.same([numbersOf(said.out), said.err], [`0,${upTo(COUNT)}`, ''])
  await t.rejects(rig.read('--prefix', 'p:'), new RegExp(`^Slot ${slot} is being moved`))
  t.match((await rig.write('p:{a}', rig.file(large() + numbered(1, COUNT + 1)))).out, 'Added 1 entry')
  for (const node of [target, source]) await node.run(`CLUSTER SETSLOT ${slot} NODE ${targetId}`)
  t.equal(numbersOf((await rig.read('--prefix', 'p:{a')).out), upTo(COUNT + 1))
})
