// The memory bounds of import, export and full syncs.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { StoredKeys } from '../../../src/keyspace/stored-keys.js'
import { dumpOf } from '../../../src/rdb/dump-payload.js'
import { OWN_DIALECT } from '../../../src/rdb/rdb-dialect.js'
import { ReadRows } from '../../../src/storage/read-rows.js'
import type { Store } from '../../../src/storage/store.js'
import { caughtUp, info, Proxy, startNode, until } from '../../server/replication/harness.js'
import type { Node } from '../../server/replication/harness.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { aofFile } from './handmade.js'
import { imported, REDIS7, startRedis } from './peers.js'

const MIB = 1 << 20
const LONG_KEYS = Array.from({ length: 3000 }, (_, i) => `SET ${String(i).padStart(400, 'k')} 1`)

/** For every key directory of this process, until the test ends or the result is called. */
function exhaustMemory(t: Test, { server }: Node): () => void {
  const { system } = server.keyspace.directoryMemory
  const { availableBytes } = system
  const restore = (): void => void (system.availableBytes = availableBytes)
  system.availableBytes = () => 0
  t.teardown(restore)
  return restore
}

t.test('an export keeps few groups, consumers and producers loaded', SLOW, async t => {
  const { server, client, say } = await startNode(t, { streamIdmpDuration: 86_400 })
  const fill = `
    local function deliver(key, group, count)
      redis.call('XGROUP', 'CREATE', key, group, 0)
      for i = 1, count do redis.call('XREADGROUP', 'GROUP', group, 'c' .. i, 'COUNT', 1, 'STREAMS', key, '>') end
    end
    for n = 1, 2 do
      for i = 1, 1100 * n do redis.call('XADD', 'consumers' .. n, i, 'f', 'v') end
      deliver('consumers' .. n, 'g', 1100 * n)
      for i = 1, 50 * n do redis.call('XADD', 'producers' .. n, 'IDMP', 'p' .. i, 'id', '*', 'f', 'v') end
      for i = 1, 3 do redis.call('XADD', 'groups' .. n, i, 'f', 'v') end
      for i = 1, 50 * n do deliver('groups' .. n, 'g' .. i, 3) end
    end`
  await client.text('EVAL', fill, 0)
  await say('SAVE')
  const encode = (key: string): { payload: Buffer; heldBytes: number } => {
    const rows = new ReadRows(server.durability as Store)
    const payload = dumpOf(new StoredKeys(rows).find(0, key)!.load(), Infinity, OWN_DIALECT)
    return { payload, heldBytes: rows.cache.heldBytes }
  }
  for (const [kind, added] of Object.entries({ consumers: 1100, producers: 50, groups: 50 })) {
    const [small, large] = [encode(`${kind}1`), encode(`${kind}2`)]
    const bytesEach = (large.heldBytes - small.heldBytes) / added
    t.ok(bytesEach < 100, `further ${kind} take only index entries: ${bytesEach} bytes each`)
    t.equal(await client.text('RESTORE', kind, 0, large.payload), '+OK\r\n')
    t.ok((await client.command('DUMP', kind)).equals(await client.command('DUMP', `${kind}2`)), kind)
  }
})

t.test(
  'the child processes of full syncs take their memory from the budget',
  { ...SLOW, skip: REDIS7.skip },
  async t => {
    const redis = await startRedis(t, REDIS7, ['--repl-diskless-sync-delay', '0'])
    const node = await startNode(t, { memoryBudget: 256 * MIB })
    const { budget } = node.server.memory
    const withReserved = budget.withReserved.bind(budget)
    const shares = new Map<number, object>()
    budget.withReserved = bytes =>
      withReserved(bytes, () => {
        const { bytesUsed, heldBytes } = (node.server.durability as Store).cache
        const { totalBytes, dataBytes } = budget.plan
        shares.set(bytes / MIB, { server: totalBytes / MIB, fits: bytesUsed + heldBytes <= dataBytes })
        return Promise.reject(new Error('the child has failed'))
      })
    for (let i = 0; i < 300; i++) await node.client.text('XADD', 'old', '*', 'f', Buffer.alloc(100_000))
    await node.say(`REPLICAOF 127.0.0.1 ${redis.port}`)
    await until('the import is due', () => shares.size === 1)
    await node.say('REPLICAOF NO ONE')
    await until('the budget is whole again', () => budget.plan.totalBytes === 256 * MIB)
    await redis.client.text('REPLICAOF', '127.0.0.1', node.port)
    await until('the export is due', () => shares.size === 2)
    t.same(Object.fromEntries(shares), { 128: { server: 128, fits: true }, 80: { server: 176, fits: true } })
  },
)

t.test('without memory for more keys', SLOW, async t => {
  const [primary, replica] = [await startNode(t), await startNode(t)]
  const proxy = await Proxy.start(t, primary.port)
  await replica.follow(primary, proxy)
  proxy.cut()
  await primary.client.lines(LONG_KEYS)

  await t.test('a replica pauses, serves reads, and resumes when there is some', async t => {
    const restore = exhaustMemory(t, replica)
    proxy.target = primary.port
    await until('it has paused', () => replica.lines.some(line => line.includes('Replication is paused')))
    t.equal(await primary.say('WAIT 1 200'), '0')
    t.ok(Number(await replica.say('DBSIZE')) < LONG_KEYS.length / 2)
    restore()
    await caughtUp(primary.client, replica.client)
    t.equal(await replica.say('DBSIZE'), String(LONG_KEYS.length))
    t.equal((await info(primary.client)).sync_full, '1')
  })

  await t.test('a full sync fails and leaves the old data', async t => {
    await replica.say('REPLICAOF NO ONE', 'FLUSHALL', 'SET old 1')
    exhaustMemory(t, replica)
    await replica.say(`REPLICAOF 127.0.0.1 ${proxy.port}`)
    await until('it has failed', () => replica.lines.some(line => /no memory is left for the primary's/.test(line)))
    proxy.cut()
    let keys = ''
    await until('it has loaded', async () => !(keys = await replica.say('KEYS *')).startsWith('-LOADING'))
    t.equal(keys, 'old')
  })

  await t.test('an import fails', async t => {
    const file = join(tempDir(t), 'keys.aof')
    writeFileSync(file, Buffer.concat(LONG_KEYS.map(command => aofFile(command))))
    exhaustMemory(t, replica)
    await t.rejects(imported(t, file), /at offset \d+: no memory is left for new keys/)
  })
})
