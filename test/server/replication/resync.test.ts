// When a replica resumes and when it is copied anew: restarts, the backlog, role changes and chains.

import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { assertSameState } from '../../fault/simulation/state.js'
import '../../support/slow-setup.js'
import { caughtUp, info, Proxy, startNode, until, words } from './harness.js'
import type { Node } from './harness.js'

const [a, b, c] = [await startNode(t), await startNode(t), await startNode(t)]
const proxy = await Proxy.start(t, a.port)
const backlog = join(a.dir, 'journal/backlog')

/** Waits until both hold the same data. Returns the full syncs that `primary` has served since the last call. */
async function fullSyncs(primary: Node, replica: Node): Promise<number> {
  await caughtUp(primary.client, replica.client)
  assertSameState(replica.server, primary.server)
  const count = Number((await info(primary.client)).sync_full)
  await primary.say('CONFIG RESETSTAT')
  return count
}

/** Cuts b off while a goes through three checkpoints. */
async function outage(): Promise<void> {
  proxy.cut()
  await until('a notices', async () => (await info(a.client)).connected_slaves === '0')
  for (let i = 0; i < 3; i++) await a.say('XADD s * f v', 'INCR n', 'SAVE')
}

const failoverEnded = (node: Node): Promise<unknown> =>
  until('the failover ends', async () => (await info(node.client)).master_failover_state === 'no-failover')

t.test('a server keeps no backlog until a replica connects', async t => {
  await a.say('SET k v', 'SAVE')
  t.notOk(existsSync(backlog))
  await b.follow(a, proxy)
  t.equal(await fullSyncs(a, b), 1)
})

t.test('the backlog outlasts checkpoints and restarts of both sides', async t => {
  await outage()
  await a.say('INCR n', 'DEBUG LOADAOF', 'INCR n')
  await b.say('DEBUG RELOAD')
  proxy.target = a.port
  t.equal(await fullSyncs(a, b), 0)
})

t.test('a torn backlog file costs a full sync', async t => {
  await outage()
  truncateSync(join(backlog, readdirSync(backlog).at(-2)!), 100)
  proxy.target = a.port
  t.equal(await fullSyncs(a, b), 1)
})

t.test('repl-backlog-size bounds the backlog', async t => {
  await a.say('CONFIG SET repl-backlog-size 1')
  await outage()
  await until('it is trimmed', () => readdirSync(backlog).length === 0)
  await a.say('CONFIG SET repl-backlog-size 1gb')
  proxy.target = a.port
  t.equal(await fullSyncs(a, b), 1)
})

t.test('a long argument survives a cut link and a checkpoint between its chunks', async t => {
  let passed = 0
  proxy.filter = bytes => ((passed += bytes.length) < 2_000_000 ? bytes : Buffer.alloc(0))
  const before = Number((await info(b.client)).slave_repl_offset)
  await a.client.text('SET', 'long', Buffer.alloc(4_000_000, 'abcdefg'))
  await until('some chunks are applied', async () => Number((await info(b.client)).slave_repl_offset) > before)
  proxy.cut()
  t.equal(await b.say('SAVE', 'EXISTS long'), 'OK 0')
  proxy.filter = bytes => bytes
  proxy.target = a.port
  await a.say('WAIT 1 0')
  t.equal(await b.say('DEBUG LOADAOF', 'STRLEN long'), 'OK 4000000')
  t.equal(await fullSyncs(a, b), 0)
})

t.test('a replica passes changes and messages on to its own replicas', async t => {
  await c.follow(b)
  const subscriber = await c.connect()
  await subscriber.text('SUBSCRIBE', 'news')
  await b.say('PUBLISH news local')
  await a.say('DEL long', 'PUBLISH news relayed')
  t.equal(words(await subscriber.reply()), 'message news relayed')
  t.equal(await c.say('EXISTS long'), '0')
  await c.follow(a)
  t.same([await fullSyncs(a, c), await fullSyncs(b, c)], [0, 1])
})

t.test('FAILOVER is refused, times out or is aborted without a change of roles', async t => {
  t.match(await b.say('FAILOVER'), /not valid when server is a replica/)
  t.match(await a.say(`FAILOVER TO 127.0.0.1 ${a.port}`), /is not a replica/)
  t.match(await a.say('FAILOVER FORCE'), /requires both/)
  t.match(await a.say('FAILOVER ABORT'), /No failover in progress/)
  await b.say('CLIENT PAUSE 600000 WRITE')
  t.equal(await a.say('SET k 1', `FAILOVER TO 127.0.0.1 ${b.port} TIMEOUT 10`, 'SET k 2'), 'OK OK OK')
  await a.say(`FAILOVER TO 127.0.0.1 ${b.port}`, 'CLIENT UNPAUSE')
  const write = (await a.connect()).text('SET', 'k', 3)
  await until('the write waits', () => a.server.blockedCount === 1)
  t.equal(await a.say('REPLICAOF NO ONE', 'FAILOVER ABORT'), '-ERR REPLICAOF not allowed while failing over. OK')
  t.equal(await write, '+OK\r\n')
  await b.say('CLIENT UNPAUSE')
})

t.test('FAILOVER swaps the roles without a copy', async t => {
  t.match(await a.say('SET k 4', `FAILOVER TO 127.0.0.1 ${b.port}`, 'SET k 5'), /^OK OK -READONLY/)
  await failoverEnded(a)
  t.equal(await b.say('INCR k'), '5')
  t.same([await fullSyncs(b, a), await fullSyncs(a, c)], [0, 0])
})

t.test('after a promotion the other replica resumes, and the diverged primary is copied anew', async t => {
  await a.say('REPLICAOF NO ONE', 'SET k kept')
  await b.say('SET lost 1')
  t.equal(await fullSyncs(a, c), 0)
  t.equal((await info(a.client)).master_repl_offset, (await info(b.client)).master_repl_offset)
  await b.follow(a)
  t.equal(await fullSyncs(a, b), 1)
  t.equal(await b.say('MGET k lost'), 'kept nil')
})

t.test('a shutdown waits for the replicas', async t => {
  await b.say('CLIENT PAUSE 600000 WRITE')
  await until('both are online', async () => (await a.say('WAIT 2 1')) === '2')
  await a.say('CONFIG SET shutdown-timeout 600', 'SET k last')
  const closed = a.server.close({ save: false })
  await b.say('CLIENT UNPAUSE')
  await closed
  t.equal(await b.say('GET k'), 'last')
})

t.test('the backlog outgrows its limits for a full sync, and shrinks once the replica has caught up', async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  const link = await Proxy.start(t, primary.port)
  const write = async (keys: number): Promise<void> => {
    for (let i = 0; i < keys; i++) await primary.client.text('SET', `k${i}`, randomBytes(500_000))
    await primary.say('SAVE')
    primary.server.replication.replicas.tick()
  }
  await primary.say('CONFIG SET repl-backlog-size 1 client-output-buffer-limit "replica 1mb 0 0"')
  await write(60)
  const held = Promise.withResolvers<() => void>()
  link.filter = (bytes, at) => {
    if (at < 100_000) return bytes
    link.filter = same => same
    held.resolve(link.hold())
    return bytes
  }
  await replica.say(`REPLICAOF 127.0.0.1 ${link.port}`)
  const release = await held.promise
  await write(10)
  t.equal((await info(primary.client)).connected_slaves, '1')
  release()
  t.equal(await fullSyncs(primary, replica), 1)
  await until('the replica is online', async () => (await info(primary.client)).slave0.includes('state=online'))
  await primary.say('SET k0 v', 'WAIT 1 0')
  link.hold()
  await write(50)
  t.equal((await info(primary.client)).connected_slaves, '0')
})
