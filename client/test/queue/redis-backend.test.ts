// The queue on servers: the contract on redis-server and on Millrace, then what only a server can do wrong.

import { once } from 'node:events'
import { createServer } from 'node:net'
import type { AddressInfo } from 'node:net'
import { Redis } from 'ioredis'
import t from 'tap'
import type { Test } from 'tap'
import { FakeClock } from 'millrace-shared/clock'
import { LuaScripts } from '../../src/common/lua-scripts.js'
import { MessageStorage, RedisBackend } from '../../src/queue/index.js'
import type { StorageFailure } from '../../src/queue/index.js'
import { onEachDeployment } from '../../../test/support/deployments.js'
import type { Deployment } from '../../../test/support/deployments.js'
import { startRedisServer } from '../../../test/support/redis-server.js'
import { SLOW } from '../../../test/support/slow.js'
import { startServer } from '../../../test/support/start-server.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { until } from '../../../test/support/until.js'
import { distributing } from './contract-round-trips.js'
import { eventually, queueContract } from './contract.js'

async function contractOn(t: Test, deployment: Deployment): Promise<void> {
  const client = deployment.client()
  const backends: RedisBackend[] = []
  t.teardown(async () => {
    for (const backend of backends) await backend.dispose()
  })
  const cases = await queueContract(t, {
    backend: () => {
      const backend = new RedisBackend(client)
      backends.push(backend)
      return backend
    },
  })
  t.ok(cases >= 27, `${cases} cases`)
}

async function storageOnRedis(t: Test) {
  const server = await startRedisServer()
  t.teardown(() => server.stop())
  const redis = new Redis(server.port, '127.0.0.1')
  const backend = new RedisBackend(redis)
  t.teardown(async () => {
    await backend.dispose()
    redis.disconnect()
  })
  return { redis, backend, storage: await MessageStorage.open('s', backend) }
}

async function onRedis(t: Test) {
  const one = await storageOnRedis(t)
  return { ...one, queue: await one.storage.declareQueue('q') }
}

await onEachDeployment(t, 'the contract', contractOn)

t.test("a lease ends although the server's clock has stepped back", async t => {
  const { redis, backend, storage } = await storageOnRedis(t)
  const queue = await storage.declareQueue('q', { leaseMs: 200 })
  await storage.publish('a')
  await backend.enqueue('s', [{ queue: 'q', from: 0, to: 1, accepted: (await backend.read('s', 0, 1)).messages }])
  await redis.hincrby('{mq:s}:meta', 'clock', 3_600_000_000)
  t.equal((await queue.fetch(1)).length, 1)
  await until(async () => (await queue.fetch(1)).length === 1)
  await redis.hset('{mq:s}:meta', 'clock', 1)
  await storage.publish('b')
  t.equal(await redis.hget('{mq:s}:meta', 'behind'), '0', 'the difference goes once the clock has caught up')
})

t.test('the keys are those of the layout, all in one slot', async t => {
  const { redis, backend, storage, queue } = await onRedis(t)
  await storage.publishMany(['1', '2', '3', '4'])
  const { messages } = await backend.read('s', 0, 4)
  await backend.enqueue('s', [{ queue: 'q', from: 0, to: 4, accepted: messages }])
  const deliveries = await queue.fetch(3)
  await deliveries[0].confirm()
  await deliveries[1].drop()
  t.same((await redis.keys('*')).sort(), [
    'mq:storages',
    '{mq:s}:meta',
    '{mq:s}:msgs',
    '{mq:s}:msgs:bytime',
    '{mq:s}:msgs:counter',
    '{mq:s}:q:q:confirmed',
    '{mq:s}:q:q:consuming',
    '{mq:s}:q:q:counter',
    '{mq:s}:q:q:dropped',
    '{mq:s}:q:q:idle',
    '{mq:s}:q:q:msgs',
    '{mq:s}:queues',
    '{mq:s}:queues:watermark',
  ])
  t.same(await redis.hkeys('{mq:s}:msgs'), ['1', '2', '3', '4'])
  t.same(await redis.hgetall('{mq:s}:queues:watermark'), { q: '4' })
  t.same(await redis.zrange('{mq:s}:msgs:bytime', '0', '-1'), ['1', '2', '3', '4'])
  t.same(await redis.smembers('mq:storages'), ['s'])
  t.equal(await redis.hget('{mq:s}:meta', 'expirationPolicy'), '{"kind":"never"}')
  await backend.destroyStorage('s')
  t.same(await redis.keys('*'), [], 'destroying leaves nothing')
})

/** Runs a script, and returns its numbers of calls and of ACL probes before its reply. */
const counted = (script: string): string => `
  local calls, probes, real = 0, 0, redis
  local redis = { error_reply = real.error_reply }
  function redis.call(...) calls = calls + 1 return real.call(...) end
  function redis.pcall(...) calls = calls + 1 return real.pcall(...) end
  function redis.acl_check_cmd(...) probes = probes + 1 return real.acl_check_cmd(...) end
  local reply = (function() ${script.replace(/^#!.*/, '')} end)()
  return { calls, probes, reply }`

t.test("a message's scripts keep to their calls, and probe each right once", async t => {
  const { redis, backend } = await onRedis(t)
  const costs: string[] = []
  const run: LuaScripts['run'] = async function (this: LuaScripts, _, name, keys, args) {
    const reply = await redis.callBuffer('EVAL', counted(this.text(name)), keys.length, ...keys, ...args)
    const [calls, probes, result] = reply as unknown[]
    costs.push(`${name}: ${calls} calls, ${probes} probes`)
    return result
  }
  t.capture(LuaScripts.prototype, 'run', run)
  t.capture(LuaScripts.prototype, 'runAll', async function (this: LuaScripts, client, [{ script, keys, args }]) {
    return [{ reply: await this.run(client, script, keys, args) }]
  } as LuaScripts['runAll'])
  await backend.store('s', 'p', 1, [Buffer.from('a')], [{ queue: 'q' }])
  await backend.store('s', 'p', 2, [Buffer.from('b'), Buffer.from('c')])
  const [b, c] = (await backend.read('s', 1, 2)).messages
  await backend.enqueue('s', [{ queue: 'q', from: 1, to: 2, accepted: [b], offered: [b] }])
  await backend.enqueue('s', [{ queue: 'q', from: 2, to: 3, accepted: [], offered: [c] }])
  await backend.fetch('s', 'q', 1, (await backend.fetch('s', 'q', 1)).messages)
  t.same(costs, [
    'store: 17 calls, 4 probes',
    'store: 9 calls, 4 probes',
    'enqueue: 12 calls, 4 probes',
    'enqueue: 3 calls, 0 probes',
    'fetch: 10 calls, 2 probes',
    'settle: 13 calls, 3 probes',
  ])
})

t.test('an enqueue checks every sample', async t => {
  const { backend, storage } = await onRedis(t)
  for (const body of 'abc') await storage.publish(body)
  const { messages } = await backend.read('s', 0, 3)
  const moves = async (offered: typeof messages, to = 3): Promise<unknown> =>
    (await backend.enqueue('s', [{ queue: 'q', from: 0, to, accepted: [], offered }]))[0]?.moved
  const replaced = messages.with(1, { ...messages[1], publishedUs: 7 })
  t.same([await moves(replaced), await moves(messages, 4), await moves(messages)], [false, false, true])
})

t.test('a filter shares its rounds among messages that are published without a break', async t => {
  const { backend } = await storageOnRedis(t)
  const storage = await MessageStorage.open('s', backend, { clock: new FakeClock(0) })
  const queue = await storage.declareQueue('q')
  const distribution = await distributing(storage, queue, { filter: () => true })
  const rounds = t.capture(backend, 'enqueue', backend.enqueue)
  // With the clock and the timers at rest, only the publisher and the stop end a delay.
  t.capture(globalThis, 'setTimeout', () => undefined)
  for (let i = 0; i < 50; i++) await storage.publish('x')
  while ((await queue.counts()).idle < 50);
  t.ok(rounds().length <= 3, 'a publisher that rests ends the delay')
  for (let i = 0; i < 50; i++) await storage.publish('x')
  await distribution.stop()
  t.equal((await queue.counts()).idle, 100, 'a stop leaves nothing behind')
})

t.test('scripts that the server has forgotten are loaded again', async t => {
  const { redis, backend, storage } = await storageOnRedis(t)
  await redis.call('SCRIPT', 'FLUSH')
  t.equal((await storage.publish('a')).uid, 1)
  const queue = await storage.declareQueue('q')
  await redis.call('SCRIPT', 'FLUSH')
  const { messages } = await backend.read('s', 0, 4)
  await backend.enqueue('s', [{ queue: 'q', from: 0, to: 1, accepted: messages }])
  t.equal((await queue.fetch()).length, 1)
})

t.test('a server that refuses is a typed failure and an event', async t => {
  const { redis, storage } = await storageOnRedis(t)
  const failures: StorageFailure[] = []
  storage.on('failure', failure => failures.push(failure))
  await redis.config('SET', 'maxmemory', '1')
  await t.rejects(storage.publish('big'), { name: 'StorageFailure', code: 'oom', operation: 'store', uncertain: false })
  await redis.config('SET', 'maxmemory', '0')
  const primary = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  t.teardown(() => void primary.close())
  await once(primary, 'listening')
  await redis.replicaof('127.0.0.1', (primary.address() as AddressInfo).port)
  await t.rejects(storage.publish('late'), { code: 'readonly' })
  await t.rejects(storage.declareQueue('q'), { code: 'readonly' })
  await redis.replicaof('NO', 'ONE')
  t.same(
    failures.map(({ code }) => code),
    ['oom', 'readonly', 'readonly'],
  )
  t.equal((await storage.publish('fine')).uid, 1, 'nothing was stored by what failed')
  const counted = storage.metrics().find(({ name }) => name === 'millrace_queue_failures_total')
  t.equal(counted?.samples.length, 2)
})

t.test('a server that is killed is told, and work goes on when it is back', SLOW, async t => {
  const first = await startServer()
  const backend = new RedisBackend({ port: first.port, host: '127.0.0.1' })
  t.teardown(() => backend.dispose())
  const storage = await MessageStorage.open('s', backend, { publishRetryMs: 60_000 })
  const queue = await storage.declareQueue('q')
  await storage.distribute({ pollMs: 50, upkeepMs: 100 })
  await storage.publishMany(['1', '2'])
  const failures: StorageFailure[] = []
  storage.on('failure', failure => failures.push(failure))
  await first.kill9()
  await t.rejects(queue.fetch(), { name: 'StorageFailure', code: 'unreachable' })
  t.ok(failures.length > 0)
  const stop = new AbortController()
  const loop = (async () => {
    for await (const delivery of queue.consume({ signal: stop.signal })) t.fail(`got ${delivery.text()} from nobody`)
  })()
  await t.rejects(loop, { name: 'StorageFailure' }, 'a loop ends with the failure instead of hanging')
  const published = storage.publish('3')
  const second = await startServer({ dir: first.dir, port: first.port })
  t.teardown(async () => void (await second.stop()))
  t.equal((await published).uid, 3, 'publish waited for the server')
  const got: string[] = []
  while (got.length < 3) {
    const deliveries = await queue.fetch(3, { waitMs: 1000 }).catch(() => [])
    got.push(...deliveries.map(delivery => delivery.text()))
    await queue.confirm(deliveries)
  }
  t.same(got, ['1', '2', '3'], 'nothing is lost and nothing comes twice')
  await storage.dispose()
})

t.test('work survives a restart, and confirms what finished while the server was down', SLOW, async t => {
  let server = await startServer({ dir: tempDir(t) })
  t.teardown(async () => void (await server.stop()))
  const backend = new RedisBackend({ port: server.port, host: '127.0.0.1' })
  const storage = await MessageStorage.open('s', backend, { publishRetryMs: 60_000 })
  const queue = await storage.declareQueue('q', { leaseMs: 600_000 })
  await storage.distribute({ pollMs: 50 })
  const outage = new Promise(resolve => storage.on('failure', resolve))
  const ran: string[] = []
  const work = queue.work(delivery => (ran.push(delivery.text()), outage), { concurrency: 2, pollMs: 10 })
  await storage.publish('before')
  await eventually('the handler runs', async () => ran.length === 1)
  await server.kill9()
  await new Promise(resolve => storage.on('failure', ({ operation }) => operation === 'settle' && resolve(true)))
  server = await startServer({ dir: server.dir, port: server.port })
  await storage.publish('after')
  await eventually('both are confirmed', async () => (await queue.counts()).confirmed === 2)
  t.same(ran, ['before', 'after'])
  await storage.dispose()
  await backend.dispose()
  await t.rejects(work, /the backend was disposed of/)
})

t.test('long lists ask for their bodies in slices', async t => {
  const { redis, backend, storage, queue } = await onRedis(t)
  await storage.publishMany(Array.from({ length: 2500 }, (_, i) => `body ${i + 1}`))
  const { messages, through } = await backend.read('s', 0, 2500)
  t.equal(messages.length, 2500)
  t.equal(through, 2500)
  await backend.enqueue('s', [{ queue: 'q', from: 0, to: 2500, accepted: messages }])
  await redis.config('RESETSTAT')
  const listed = await queue.list('idle', 2500)
  t.same(
    listed.map(({ uid, body }) => `${uid} ${String(body)}`),
    Array.from({ length: 2500 }, (_, i) => `${i + 1} body ${i + 1}`),
  )
  t.match(await redis.info('commandstats'), /cmdstat_hmget:calls=6,/, 'three slices of bodies and of delivery counts')
  t.same(await queue.list('dropped', 10), [])
})
