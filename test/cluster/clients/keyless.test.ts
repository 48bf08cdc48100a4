// The libraries' commands without keys reach the node of the key that they are about, whatever the client's map says.

import { Cluster } from 'ioredis'
import t from 'tap'
import { systemClock } from 'millrace-shared/clock'
import { hashSlot } from 'millrace-shared/hash-slot'
import { Connection } from '../../../client/src/common/connection.js'
import { MailboxKeys } from '../../../client/src/mailbox/mailbox-keys.js'
import { runMailboxTool } from '../../../src/cli/admin/mailbox.js'
import { RedisRegistry } from '../../../client/src/mailbox/redis-registry.js'
import { streamFigures } from '../../../client/src/worker/group-figures.js'
import { StreamGroup } from '../../../client/src/worker/stream-group.js'
import { runWorkerCommand } from '../../../src/cli/admin/worker.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, until } from '../harness.js'
import { startShards } from './fixture.js'

const NEVER = 600_000
t.setTimeout(NEVER)

t.test('commands without keys', { ...SLOW, ...needsEtcd }, async t => {
  const { nodes, setOwnerOfC } = await startShards(t)
  const redis = new Cluster([{ host: '127.0.0.1', port: nodes[0].port }], { lazyConnect: true })
  t.teardown(() => redis.disconnect())
  await redis.connect()
  const calls = (name: string) => nodes.map(({ server }) => server.stats.commands.get(name)?.calls ?? 0)
  const reset = () => nodes.forEach(({ server }) => server.stats.reset())

  await t.test("TIME is asked of the stream's node when the map names another", async t => {
    await redis.xadd('{a}s', '*', 'n', 1)
    reset()
    redis.slots[hashSlot('a')] = [`127.0.0.1:${nodes[0].port}`]
    await streamFigures(redis, '{a}s')
    t.same(calls('time'), [0, 1, 0, 0])
  })

  await t.test('so is a command after one that found its node by chance', async t => {
    const connection = Connection.borrow(redis)
    reset()
    for (let i = 0; i < 20; i++) {
      await connection.send('XLEN', '{a}s')
      Reflect.deleteProperty(redis.slots, hashSlot('a'))
      await connection.textAt('{a}s', 'TIME')
    }
    t.same(calls('time'), [0, 20, 0, 0])
  })

  await t.test('an epoch is confirmed by the node that stores it', async t => {
    const keys = new MailboxKeys('')
    for (let shard = 0; shard < 4; shard++) {
      const slot = hashSlot(keys.registry(shard))
      const owner = nodes.findIndex(({ server }) => server.cluster!.router.owns(slot))
      const client = redis.duplicate()
      t.teardown(() => client.disconnect())
      // After each reply, the map is refreshed from a node that is behind.
      const send = client.sendCommand.bind(client)
      const spoilMap = () => (client.slots[slot] = [`127.0.0.1:${nodes[1 - owner].port}`])
      client.sendCommand = (command, ...rest) => {
        command.promise.then(spoilMap, spoilMap)
        return send(command, ...rest)
      }
      reset()
      await new RedisRegistry(client, { keys, clock: systemClock }).takeOver(shard, 'owner')
      t.same(
        calls('waitaof'),
        nodes.map((_, i) => Number(i === owner)),
      )
    }
  })

  await t.test("a worker's read is ended on the node where it waits, after its slot has moved", async t => {
    const group = new StreamGroup(redis, '{c}work', 'g', 'me', false, NEVER)
    t.teardown(() => group.close())
    await group.create('0')
    let isStopping = false
    const reading = (async () => {
      while (!isStopping) await group.read(1, NEVER, NEVER).catch(() => undefined)
    })()
    const waitsOn = (node: number) => async () => {
      const before = calls('xreadgroup')[node]
      await new Promise(resolve => setTimeout(resolve, 200))
      return nodes[node].server.blockedCount === 1 && calls('xreadgroup')[node] === before
    }
    await until('it waits', waitsOn(0))
    await setOwnerOfC(1)
    await (await nodes[1].connect()).text('XGROUP', 'CREATE', '{c}work', 'g', '0', 'MKSTREAM')
    await until('it waits on the other node', waitsOn(1))
    reset()
    isStopping = true
    await group.wakeReader()
    t.same(calls('client|unblock'), [0, 1, 0, 0])
    await reading
  })

  await t.test('the tools reach every shard through one node', async t => {
    await redis.xadd('{b}s', '*', 'n', 1)
    let text = ''
    const output = { out: (more: string) => void (text += more), err: (more: string) => void (text += more) }
    const url = `redis://127.0.0.1:${nodes[0].port}`
    t.equal(await runWorkerCommand([url, '--json', '--count', '1'], output), 0)
    const { streams } = JSON.parse(text) as { streams: { stream: string }[] }
    t.same(
      streams.map(({ stream }) => stream),
      ['{a}s', '{b}s', '{c}work'],
    )
    for (let shard = 0; shard < 8; shard++) {
      t.equal(await runMailboxTool(['fence', '--create', '--url', url, '--shard', String(shard)], output), 0)
    }
  })
})
