// A client's quit() waits for the adds that were called before it.

import { once } from 'node:events'
import { Cluster, Redis } from 'ioredis'
import { Cluster as Cluster5, Redis as Redis5 } from 'ioredis5'
import t from 'tap'
import type { Test } from 'tap'
import { add, addMany } from '../../src/delivery/index.js'
import { needsEtcd, startCluster } from '../../../test/cluster/harness.js'
import { startInProcess } from '../../../test/support/in-process.js'
import { sized } from '../../../test/support/seeded.js'
import { SLOW } from '../../../test/support/slow.js'
import { tempDir } from '../../../test/support/temp-dir.js'
import { until } from '../../../test/support/until.js'
import { queue, relay } from './queue.js'

const jobsOf = (length: number) => Array.from({ length }, (_, n) => ({ n }))
const JOBS = jobsOf(250)
const idempotenceOf = ({ n }) => ({ producer: 'p', id: String(n) })
const CALLS = {
  add: (redis, key) =>
    Promise.all(JOBS.map(job => add(redis, key, job, job.n === 200 ? undefined : idempotenceOf(job)))),
  addMany: (redis, key) => addMany(redis, key, JOBS, idempotenceOf),
  plain: (redis, key) => addMany(redis, key, jobsOf(1100)),
}

const host = '127.0.0.1'
const CLIENTS = [5, 6].flatMap(ioredis => [false, true].map(isConnected => ({ ioredis, isConnected })))
/** Each version and each state once. */
const COVERING = [CLIENTS[1], CLIENTS[2]]

async function quitsAfterAdds(t: Test, clients: typeof CLIENTS, create: (ioredis: number, keyPrefix: string) => Redis) {
  const open = (ioredis: number, keyPrefix = ''): Redis => {
    const client = create(ioredis, keyPrefix).on('error', () => undefined)
    t.teardown(() => client.disconnect())
    return client
  }
  const observer = open(6)
  for (const { ioredis, isConnected } of clients) {
    const keyPrefix = `${ioredis}:${isConnected}:`
    const redis = open(ioredis, keyPrefix)
    if (isConnected) await once(redis, 'ready')
    const calls = Object.entries(CALLS).map(async ([key, call]) => ({ key, ends: await call(redis, key) }))
    t.equal(await redis.quit(), 'OK')
    for (const { key, ends } of await Promise.all(calls)) {
      const stored = (await observer.xrange(keyPrefix + key, '-', '+')).map(([, [, n]]) => n)
      t.equal(stored.join(), [...ends.keys()].join(), keyPrefix + key)
    }
  }
}

t.test('every earlier job is added once and in order', async t => {
  const { port } = await startInProcess(t, tempDir(t))
  await quitsAfterAdds(t, sized(COVERING, CLIENTS), (ioredis, keyPrefix) => {
    const Client = (ioredis === 5 ? Redis5 : Redis) as typeof Redis
    return new Client({ host, port, keyPrefix })
  })
})

t.test('every earlier job is added once and in order on a cluster', { ...SLOW, ...needsEtcd }, async t => {
  const { nodes } = await startCluster(t, { shards: 3, light: true })
  const seeds = nodes.map(({ port }) => ({ host, port }))
  await quitsAfterAdds(t, CLIENTS, (ioredis, keyPrefix) => {
    const Client = (ioredis === 5 ? Cluster5 : Cluster) as typeof Cluster
    return new Client(seeds, { keyPrefix, slotsRefreshTimeout: 30_000 }) as unknown as Redis
  })
})

t.test('quit() waits across a reset, and calls its callback', async t => {
  const { f, redis } = await queue(t)
  await redis.ping()
  redis.stream.pause()
  const added = CALLS.add(redis, 'q')
  const quit = new Promise(resolve => void redis.quit((error, reply) => resolve(error ?? reply)))
  await until(async () => (await f.run('XLEN app:q')) >= 100)
  redis.stream.destroy()
  t.equal(await quit, 'OK')
  await added
  t.equal(await f.contents('app:q'), [...JOBS.keys()].join(' '))
})

t.test('later adds do not hold quit() up', async t => {
  const { redis } = await queue(t)
  let n = 0
  const producers = JOBS.map(async () => {
    for (;;) await add(redis, 'q', { n }, idempotenceOf({ n: n++ }))
  })
  // A command that follows QUIT can make the server reset the connection.
  redis.on('error', () => undefined)
  await Promise.allSettled([redis.quit(), ...producers])
  t.equal(redis.status, 'end')
})

t.test('a refused add and a disconnect end the wait', async t => {
  const { redis } = await queue(t)
  await redis.set('text', 'x')
  const refused = t.rejects(CALLS.addMany(redis, 'text'), /WRONGTYPE/)
  t.equal(await redis.quit(), 'OK')
  await refused
  const other = redis.duplicate()
  await other.ping()
  const calls = [CALLS.addMany(other, 'q'), other.quit()]
  other.disconnect()
  await Promise.all(calls.map(call => t.rejects(call, /closed/)))
})

t.test('a Cluster that reaches no node quits', async t => {
  const link = await relay(t, 0)
  link.isDown = true
  const cluster = new Cluster([link.options]).on('error', () => undefined)
  t.teardown(() => cluster.disconnect())
  CALLS.addMany(cluster, 'q').catch(() => undefined)
  t.equal(await cluster.quit(), 'OK')
})
