// One shard of three nodes. No timeout fires unless a case shortens it on the nodes that are to act.

import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { timedQueues } from '../../server/delivery/timed-queues.js'
import { SLOW } from '../../support/slow.js'
import { NodeClient } from '../client.js'
import type { Argument } from '../client.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'

const NEVER = 3_600_000
const SOON = 500

const setTimeouts = (nodes: readonly ClusterNode[], ms: number) =>
  Promise.all(nodes.map(node => node.call('CONFIG', 'SET', 'cluster-node-timeout', ms)))
const shows = (node: ClusterNode, field: string, value: unknown) =>
  until(`${node.name} shows ${field}:${value}`, async () => (await node.info())[field] === String(value))
const offsetOf = async (node: ClusterNode) => Number((await node.info()).cluster_journal_offset)
const hasRun = (node: ClusterNode, command: string, calls = 1) =>
  until(`${command} has run`, async () =>
    (await node.call<string>('INFO', 'commandstats')).includes(`_${command}:calls=${calls},`),
  )

/** Sends commands on a connection of their own. `reply` is the last one's result or error text. */
function begin(node: ClusterNode, ...commands: Argument[][]) {
  const client = new NodeClient(node.port)
  const replies = commands.map(command => client.call(...command).catch((error: Error) => error.message))
  const reply = replies.at(-1)!.finally(() => {
    call.isAnswered = true
    client.close()
  })
  const call = { reply, isAnswered: false }
  return call
}

t.test('a shard', { ...SLOW, ...needsEtcd, timeout: 1_200_000 }, async t => {
  const cluster = await startCluster(t, {
    replicas: 2,
    proxied: true,
    light: true,
    args: ['--cluster-node-timeout', String(NEVER), '--repl-timeout', '3600'],
  })
  const { network, nodes, etcd } = cluster
  const acknowledged: string[] = []
  const write = async () => acknowledged.push(await cluster.call<string>('log', 'XADD', 'log', '*', 'f', 'v'))
  const epoch = async () => (await cluster.shardOf('log')).epoch
  const replaced = (node: ClusterNode) => until('it is replaced', async () => (await cluster.primaryOf('log')) !== node)
  const scenario = (name: string, run: (test: typeof t, roles: ClusterNode[]) => Promise<void>) =>
    t.test(name, { timeout: 300_000 }, async t => {
      await write()
      for (const node of nodes) await node.call('CONFIG', 'RESETSTAT')
      await run(t, cluster.nodesOf(await cluster.shardOf('log')))
      await setTimeouts(nodes, NEVER)
      await cluster.healthy()
      const entries = await cluster.call<string[][]>('log', 'XRANGE', 'log', '-', '+')
      t.same(
        entries.map(([id]) => id),
        acknowledged,
      )
    })

  await scenario('shows nothing that one member lacks', async (t, [primary, near, far]) => {
    await primary.call('XGROUP', 'CREATE', 's', 'g', '0', 'MKSTREAM')
    await primary.call('CONFIG', 'SET', 'notify-keyspace-events', 'Kt')
    const subscriber = await primary.connect()
    t.teardown(() => subscriber.close())
    await subscriber.command('SUBSCRIBE', '__keyspace@0__:s')
    const delivery = begin(primary, ['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 's', '>'])
    await shows(primary, 'blocked_clients', 1)
    await primary.call('EXISTS', 's')
    await subscriber.command('PING')
    await subscriber.reply()
    const heardBytes = subscriber.socket.bytesRead
    const heal = network.block([primary], [far])
    const added = begin(primary, ['XADD', 's', '1-1', 'f', 'v'])
    await shows(primary, 'blocked_clients', 0)
    await shows(near, 'cluster_journal_offset', await offsetOf(primary))
    const reads = [
      begin(primary, ['XLEN', 's']),
      begin(primary, ['EVAL', "return redis.call('XLEN', KEYS[1])", 1, 's']),
      begin(primary, ['MULTI'], ['XLEN', 's'], ['EXEC']),
      begin(near, ['READONLY'], ['XLEN', 's']),
    ]
    await hasRun(primary, 'xlen', 3)
    await hasRun(near, 'xlen')
    t.equal(await primary.call('PING'), 'PONG')
    t.notOk([delivery, added, ...reads].some(({ isAnswered }) => isAnswered))
    t.equal(subscriber.socket.bytesRead, heardBytes)
    heal()
    t.same(await Promise.all([added, ...reads].map(({ reply }) => reply)), ['1-1', 1, 1, [1], 1])
    t.same(await delivery.reply, [['s', [['1-1', ['f', 'v']]]]])
    t.match(String(await subscriber.reply()), /xadd/)
  })

  await scenario('confirms long values and expiry under appendfsync always', async (t, [primary, replica]) => {
    for (const node of nodes) await node.call('CONFIG', 'SET', 'appendfsync', 'always')
    const value = 'x'.repeat(5 << 20)
    await primary.call('SET', 'long', value)
    t.ok((await primary.call('GET', 'long')) === value)
    await primary.call('DEL', 'long')
    await primary.call('SET', 'expiring', 1, 'PX', 3_600_000)
    const offset = await offsetOf(primary)
    const heal = network.block([replica], [primary])
    const shortened = begin(primary, ['PEXPIRE', 'expiring', 1])
    await shows(primary, 'expired_keys', 1)
    const read = begin(primary, ['EXISTS', 'expiring'])
    await hasRun(primary, 'exists')
    t.same([Number((await primary.info()).cluster_confirmed_offset), read.isAnswered], [offset, false])
    heal()
    t.same([await shortened.reply, await read.reply], [1, 0])
    for (const node of nodes) await node.call('CONFIG', 'SET', 'appendfsync', 'everysec')
  })

  await scenario('hands over without an error or a full sync', async (t, [primary, successor]) => {
    const fullSyncs = (await successor.info()).sync_full
    const blocked = begin(primary, ['XREAD', 'BLOCK', 0, 'STREAMS', 'idle', '$'])
    await shows(primary, 'blocked_clients', 1)
    await successor.call('CLUSTER', 'FAILOVER')
    while (!blocked.isAnswered) await write()
    t.match(await blocked.reply, new RegExp(`^MOVED \\d+ ${successor.address}$`))
    await cluster.healthy()
    t.equal((await successor.info()).sync_full, fullSyncs)
  })

  await scenario('neither redelivers nor times out during a handover', async (t, [primary, successor]) => {
    const idleMs = 300
    const heal = network.block([successor], [primary])
    // The entry that the first case left pending passes from one reader to the next.
    const readers = Array.from({ length: 100 }, (_, i) =>
      begin(primary, ['XREADGROUP', 'GROUP', 'g', i, 'BLOCK', 0, 'CLAIM', idleMs, 'STREAMS', 's', '>']),
    )
    const pollers = readers.map((_, i) => begin(primary, ['XREAD', 'BLOCK', (i + 1) * idleMs, 'STREAMS', 'idle', '$']))
    for (const command of ['xreadgroup', 'xread']) await hasRun(primary, command, readers.length)
    await successor.call('CLUSTER', 'FAILOVER')
    await shows(primary, 'cluster_writable', 0)
    const { cluster_journal_offset, blocked_clients } = await primary.info()
    await sleep(3 * idleMs)
    t.has(await primary.info(), { cluster_journal_offset, blocked_clients })
    heal()
    const replies = await Promise.all([...readers, ...pollers].map(({ reply }) => reply))
    t.same(
      replies.filter(reply => !/^(s,1-1|null|MOVED)/.test(String(reply))),
      [],
    )
  })

  await scenario('leaves timers that fall due in a handover to the successor', async (t, [primary, successor]) => {
    const dueMs = 500
    const queues = timedQueues('log', dueMs)
    await begin(primary, ...queues.flatMap(({ setup }) => setup.map(line => line.split(' ')))).reply
    const heal = network.block([successor], [primary])
    const readers = queues.map(({ read }) => begin(primary, read.split(' ')))
    await hasRun(primary, 'xreadgroup', 2 * queues.length)
    await successor.call('CLUSTER', 'FAILOVER')
    await shows(primary, 'cluster_writable', 0)
    const offset = await offsetOf(primary)
    await sleep(dueMs + 200)
    t.equal(await offsetOf(primary), offset)
    heal()
    await replaced(primary)
    for (const [i, { key, read }] of queues.entries()) {
      // On a slow machine, a reader is served before the handover.
      const reply = await readers[i].reply
      const isMoved = String(reply).startsWith('MOVED')
      t.match(isMoved ? await cluster.call(key, ...read.split(' ')) : reply, [[key, [Array]]])
      await cluster.call(key, 'DEL', key)
    }
  })

  await scenario('keeps subscribers through a change of roles', async (t, [primary, successor]) => {
    const subscribers = await Promise.all(nodes.map(node => node.connect()))
    t.teardown(() => subscribers.forEach(one => one.close()))
    for (const one of subscribers) for (const command of ['SUBSCRIBE', 'SSUBSCRIBE']) await one.command(command, 'news')
    await successor.call('CLUSTER', 'FAILOVER')
    await replaced(primary)
    await cluster.healthy()
    for (const command of ['PUBLISH', 'SPUBLISH']) {
      await successor.call(command, 'news', `by ${command}`)
      for (const one of subscribers) t.match(String(await one.reply()), `by ${command}`)
    }
  })

  await scenario('serves while etcd is down', async (t, [primary]) => {
    const before = await epoch()
    await etcd.members[0].kill()
    await shows(primary, 'cluster_etcd_status', 'down')
    acknowledged.push(await primary.call('XADD', 'log', '*', 'f', 'v'))
    await etcd.members[0].start()
    for (const node of nodes) await shows(node, 'cluster_etcd_status', 'up')
    t.equal(await epoch(), before)
  })

  await scenario('fences a primary that keeps one replica', async (t, [primary, loyal, other]) => {
    const healLoyal = network.partition([loyal], [other, ...etcd.members])
    const heal = network.partition([primary], [other, ...etcd.members])
    const stale = [begin(primary, ['XLEN', 'log']), begin(primary, ['XADD', 'log', '*', 'never', 'acknowledged'])]
    for (const command of ['xlen', 'xadd']) await hasRun(primary, command)
    await shows(loyal, 'cluster_journal_offset', await offsetOf(primary))
    const reader = await loyal.connect()
    await reader.command('READONLY')
    const replicaRead = reader.text('XLEN', 'log')
    await hasRun(loyal, 'xlen')
    await setTimeouts([other], SOON)
    await shows(other, 'cluster_role', 'primary')
    healLoyal()
    t.match(await replicaRead, /^-CLUSTERDOWN /, 'which clients retry')
    await until('the old primary is out', async () => Object.keys((await cluster.shardOf('log')).inSync).length === 2)
    await setTimeouts([other], NEVER)
    await write()
    t.notOk(stale.some(({ isAnswered }) => isAnswered))
    heal()
    for (const { reply } of stale) t.match(await reply, /^UNCONFIRMED /)
  })

  await scenario('replaces a primary that can send but not receive', async (t, [primary, caller, other]) => {
    const heal = network.block([caller, other, ...etcd.members], [primary])
    // Longer than the interval of the link's keep-alives.
    await setTimeouts([caller], 1500)
    await replaced(primary)
    await setTimeouts([caller], NEVER)
    t.equal((await primary.info()).cluster_role, 'primary')
    heal()
  })

  await scenario('refuses writes below the minimum', async (t, [primary, ...replicas]) => {
    const blocked = begin(primary, ['BLPOP', 'idle', 0])
    await shows(primary, 'blocked_clients', 1)
    const heal = network.partition([primary], replicas)
    const inFlight = begin(primary, ['SET', 'unknown', 1])
    await hasRun(primary, 'set')
    await setTimeouts([primary], SOON)
    t.match(await inFlight.reply, /^UNCONFIRMED /)
    t.match(await blocked.reply, /^NOREPLICAS /)
    await t.rejects(primary.call('XADD', 'log', '*', 'f', 'v'), /^NOREPLICAS .* 1 of 2 /)
    await t.rejects(primary.call('GET', 'unknown'), /^CLUSTERDOWN /)
    await setTimeouts([primary], NEVER)
    heal()
  })

  await scenario('replaces a primary that comes back empty', async (t, [primary]) => {
    const id = await primary.call('CLUSTER', 'MYID')
    await primary.wipe()
    await primary.start()
    await replaced(primary)
    t.equal(await primary.call('CLUSTER', 'MYID'), id)
  })

  await scenario('hands over at shutdown, and keeps its incarnation', async (t, [primary, ...replicas]) => {
    const { primary: id, inSync } = await cluster.shardOf('log')
    // A shutdown does not wait long for etcd.
    for (let tries = 0; tries < 5 && (await cluster.primaryOf('log')) === primary; tries++) {
      await primary.kill('SIGTERM')
      await primary.start()
      await cluster.healthy()
    }
    t.equal((await cluster.topology()).nodes.get(id)?.incarnation, inSync[id])
    t.ok(replicas.includes(await cluster.primaryOf('log')))
  })

  await scenario('waits for all members after all lost power', async (t, [primary, ...replicas]) => {
    const before = await epoch()
    await Promise.all(nodes.map(node => node.cutPower()))
    await Promise.all(replicas.map(node => node.start()))
    await setTimeouts(replicas, SOON)
    for (const node of replicas) {
      await until('it gives up', async () => /not confirmed/.test((await node.info()).cluster_last_error))
    }
    t.equal(await epoch(), before)
    await setTimeouts(replicas, NEVER)
    await primary.start()
  })
})
