// A replica keeps data that its primary lacks until it gets a new REPLICAOF.

import { cpSync } from 'node:fs'
import t from 'tap'
import type { Test } from 'tap'
import { REDIS7, startRedis } from '../../compatibility/migration/peers.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { caughtUp, info, Proxy, startNode, until } from './harness.js'
import type { Node } from './harness.js'

async function startPair(t: Test) {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  const proxy = await Proxy.start(t, primary.port)
  await replica.follow(primary, proxy)
  await primary.say('SET k old', 'WAIT 1 0')
  return { primary, replica, proxy }
}

async function halted(replica: Node, reason: RegExp): Promise<void> {
  await until('the replica halts', async () => {
    const fields = await info(replica.client)
    return fields.master_link_halted === '1' && reason.test(fields.master_link_last_error)
  })
}

const has = (node: Node, value: string) => until(`k is ${value}`, async () => (await node.say('GET k')) === value)

t.test('an emptied primary is copied only after REPLICAOF, also by a restarted replica', async t => {
  const { replica, proxy } = await startPair(t)
  const emptied = await startNode(t)
  proxy.cut(emptied.port)
  await halted(replica, /another history.*until REPLICAOF/)
  t.match(replica.lines.join(''), /another history/)
  t.has(await info(replica.client), { master_link_status: 'down', slave_repl_offset: '1' })

  await replica.server.close()
  await emptied.say('SET k new')
  const restarted = await startNode(t, { replicaof: `127.0.0.1 ${proxy.port}` }, replica.dir)
  await halted(restarted, /another history/)
  t.same([await restarted.say('GET k'), (await info(emptied.client)).sync_full], ['old', '0'])
  t.equal(await restarted.say(`REPLICAOF 127.0.0.1 ${proxy.port}`), 'OK')
  await caughtUp(emptied.client, restarted.client)
  t.same([await restarted.say('GET k'), (await info(restarted.client)).master_link_halted], ['new', undefined])
})

t.test(
  'a restored primary is not copied, however much it writes, and the right one is followed again',
  SLOW,
  async t => {
    const { primary, replica, proxy } = await startPair(t)
    const backup = tempDir(t)
    await primary.server.close()
    cpSync(primary.dir, backup, { recursive: true })
    const [original, restored] = [await startNode(t, {}, primary.dir), await startNode(t, {}, backup)]
    proxy.cut(original.port)
    await original.say('SET k later', 'WAIT 1 0')
    for (const writes of [0, 5]) {
      for (let i = 0; i < writes; i++) await restored.say('SET k restored', 'SAVE')
      proxy.cut(restored.port)
      await halted(replica, /lacks this replica's latest writes/)
      t.equal(await replica.say('GET k'), 'later')
      proxy.cut(original.port)
      await caughtUp(original.client, replica.client)
    }
    t.equal((await info(original.client)).sync_full, '0')
  },
)

t.test('the end of a chain waits for a new history, and resumes once its primary has caught up', SLOW, async t => {
  const { primary, replica: middle, proxy } = await startPair(t)
  const [end, other] = [await startNode(t), await startNode(t)]
  await end.follow(middle)
  await primary.say('SET k later')
  await has(end, 'later')
  await middle.follow(other)
  await halted(end, /another history/)
  t.equal(await end.say('GET k'), 'later')
  await middle.follow(primary, proxy)
  await primary.say('SET k last')
  await has(end, 'last')
  t.equal((await info(middle.client)).sync_full, '1')
})

t.test('a replica without data follows any primary', SLOW, async t => {
  const { primary, replica, proxy } = await startPair(t)
  const other = await startNode(t)
  await primary.say('DEL k', 'WAIT 1 0')
  await other.say('SET k other')
  proxy.cut(other.port)
  await has(replica, 'other')
  t.equal((await info(other.client)).sync_full, '1')
})

t.test('Redis is copied again while it has the history, down a chain', { ...SLOW, skip: REDIS7.skip }, async t => {
  const flags = ['--repl-diskless-sync-delay', '0', '--repl-backlog-size', '16kb', '--rename-command', 'MSET', 'PUT']
  let redis = await startRedis(t, REDIS7, flags)
  const proxy = await Proxy.start(t, redis.port)
  await redis.client.lines(['SET k old', 'ACL SETUSER copier on >secret +psync +replconf'])
  const replica = await startNode(t, { replicaof: `127.0.0.1 ${proxy.port}` })
  const end = await startNode(t, { replicaof: `127.0.0.1 ${replica.port}` })
  await has(end, 'old')
  const outrunBacklog = async (value: string, last: Node): Promise<void> => {
    for (let i = 0; i < 20; i++) await redis.client.text('SET', 'filler', Buffer.alloc(20_000))
    await redis.client.text('SET', 'k', value)
    proxy.cut(redis.port)
    await has(last, value)
  }

  proxy.cut()
  await replica.say('CONFIG SET masteruser copier masterauth secret')
  await outrunBacklog('without INFO', end)
  t.equal((await info(redis.client)).sync_full, '2')

  await end.server.close()
  proxy.cut()
  await replica.say('CONFIG SET masterauth ""')
  await redis.client.text('SAVE')
  await redis.stop()
  redis = await startRedis(t, REDIS7, flags, redis.dir)
  await outrunBacklog('restarted', replica)
  await redis.client.lines(['MULTI', 'SET other 1', 'PUT k unapplied', 'EXEC'])
  await has(replica, 'unapplied')
  t.equal((await info(redis.client)).sync_full, '2')

  const emptied = await startRedis(t, REDIS7, flags)
  await emptied.client.text('SET', 'k', 'new')
  proxy.cut(emptied.port)
  await halted(replica, /may lack this replica's data/)
  t.equal(await replica.say('GET k', `REPLICAOF 127.0.0.1 ${proxy.port}`), 'unapplied OK')
  await has(replica, 'new')
})
