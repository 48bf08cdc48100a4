// Followed streams that are cold, corrupt or many, and those of a replica.

import t from 'tap'
import { RowStatus } from '../../../src/native/row-file.js'
import { emptyKernelCache } from '../../support/cold-device.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { caughtUp, info, Proxy, startNode } from '../replication/harness.js'
import { Follower } from './follower.js'
import type { Report } from './follower.js'

const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_, i) => `s${i}`)

for (const [form, values] of [
  ['packed', {}],
  ['paged', { packedMaxBytes: 0 }],
] as const) {
  t.test(`cold ${form} streams are followed and read without blocking the server, and do not stay loaded`, async t => {
    const node = await startNode(t, values)
    const [reader, other] = [new Follower(t, node), new Follower(t, node)]
    const keys = keysUpTo(150)
    const expected = keys.map(key => `${key}=2,3`).join(' ')
    await Promise.all(keys.map(key => other.add(key, 1, 2, 3)))
    const device = emptyKernelCache(t)
    const cool = async (): Promise<void> => {
      await unloadEverything(node.server)
      device.clear()
    }
    await cool()
    t.equal(await reader.follow(keys, '1'), keys.length)
    t.same(device.blocking, [])
    await cool()
    t.equal(await reader.read(), expected)
    t.same([device.blocking, device.inFlightMax > 1], [[], true])

    // The reader is held back as during a load, until the streams are cold again.
    const id = await reader.call<number>('CLIENT', 'ID')
    const { reply } = await reader.block()
    const held = t.capture(node.server.followers.host, 'isLoading', () => true)
    await other.send(['XFOLLOW', 'CLIENT', id, 'STREAMS', ...keys, ...keys.map(() => 1)])
    await cool()
    held.restore()
    t.equal(await reply, expected, 'a woken reader')
    t.same(device.blocking, [])
  })
}

t.test('a corrupt stream is reported and dropped, and the others go on', async t => {
  const node = await startNode(t, { packedMaxBytes: 0 })
  const reader = new Follower(t, node)
  await reader.run('XFOLLOW STREAMS bad fenced good 0 0 0; XADD bad 1 f v; XADD fenced 1 f v')
  await unloadEverything(node.server)
  await reader.add('good', 1)
  node.server.keyspace.database(0).quarantine('fenced')
  const device = emptyKernelCache(t)
  device.failure = () => RowStatus.BadChecksum
  t.match(await reader.read(), /^bad!\(CORRUPT .*\(key 'bad'\)\) fenced!\(CORRUPT .*\(key 'fenced'\)\) good=1$/)
  device.failure = () => undefined
  t.equal(await reader.run('XUNFOLLOW STREAMS bad fenced good'), 1)
})

t.test('a replica serves its followers, also across a full sync', async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  const proxy = await Proxy.start(t, primary.port)
  const reader = new Follower(t, replica)
  await replica.follow(primary, proxy)
  const keys = ['kept', 'trimmed', 'deleted', 'idle']
  await reader.follow([...keysUpTo(1200), ...keys], '0')
  let { reply } = await reader.block()
  await primary.say('MULTI', ...keys.map(key => `XADD ${key} 1 f v`), 'EXEC')
  t.equal(await reply, 'kept=1 trimmed=1 deleted=1 idle=1')
  await primary.say('XADD kept MAXLEN 1 2 f v', 'XADD s1 1 f v', 'XADD s1 MAXLEN 1 2 f v', 'XADD s2 1 f v', 'DEL s2')
  await caughtUp(primary.client, replica.client)
  t.equal(await reader.read(), 'kept=2 s1!=2 s2!')

  // A write of its own makes the replica diverge.
  proxy.cut()
  await replica.say('REPLICAOF NO ONE', 'SET own 1', `REPLICAOF 127.0.0.1 ${proxy.port}`)
  ;({ reply } = await reader.block())
  await primary.say('XADD kept 3 f v', 'XADD trimmed 2 f v', 'XADD trimmed MAXLEN 1 3 f v', 'XADD deleted 2 f v')
  await primary.say('DEL deleted')
  proxy.cut(primary.port)
  t.equal(await reply, 'kept=3 trimmed!=3 deleted!')
  t.equal((await info(primary.client)).sync_full, '2')
  t.equal(await reader.read(), '')
})

t.test('a read visits only the streams that changed, in a large set', SLOW, async t => {
  const node = await startNode(t)
  const [reader, other] = [new Follower(t, node), new Follower(t, node)]
  const keys = keysUpTo(sized(10_000, 100_000))
  const last = keys.at(-1)
  t.equal(await reader.follow(keys, '$'), keys.length)
  const db = node.server.keyspace.database(0)
  const lookups = t.capture(db, 'peek', db.peek)
  const { reply } = await reader.block()
  await other.add('s7777', 1)
  t.equal(await reply, 's7777=1')
  t.same([...new Set(lookups().map(({ args }) => args[0]))], ['s7777'])
  lookups.restore()

  await other.run(`FLUSHALL; XADD ${last} 1 f v`)
  t.equal(await reader.read(), `${last}=1`, 'a flush makes all ready, and the read works through them')
  await other.run(`FLUSHALL; XADD ${last} 2 f v`)
  t.equal(((await reader.run('MULTI; XREADFOLLOWED; EXEC')) as Report[][])[0][0][0], last, 'also in one run')
})
