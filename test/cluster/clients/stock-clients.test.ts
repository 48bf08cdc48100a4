// Stock clients, Redis' tools, BullMQ and our libraries on a cluster.

import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { promisify } from 'node:util'
import * as bullmq from 'bullmq'
import { Cluster } from 'ioredis'
import type { ClusterOptions } from 'ioredis'
import { createCluster } from 'redis'
import t from 'tap'
import type { Test } from 'tap'
import { findOnPath } from '../../../src/cli/cluster/local-process.js'
import {
  CursorSigner,
  MailboxReader,
  Materializer,
  StreamDispatchLog,
  streamsMailbox,
  systemClock,
} from '../../../client/src/mailbox/index.js'
import { MessageStorage, RedisBackend } from '../../../client/src/queue/index.js'
import { RedisAuthority, Worker } from '../../../client/src/worker/index.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { TestCluster } from '../harness.js'

/** In the second and the first shard. */
const TAGS = ['a', 'b']

function ioredis(t: Test, { nodes }: TestCluster, options: ClusterOptions = {}): Cluster {
  const client = new Cluster([nodes[0].address], { slotsRefreshTimeout: 60_000, ...options })
  t.teardown(() => client.disconnect())
  return client
}

/** Redis 8's, if it is there. */
function toolPath(name: string): string | undefined {
  const sibling = process.env.REDIS8_SERVER?.replace(/redis-server$/, name)
  return sibling?.endsWith(name) && existsSync(sibling) ? sibling : findOnPath(name)
}

async function redisTools(t: Test, { nodes }: TestCluster): Promise<void> {
  const tool = async (name: string, args: string) =>
    (await promisify(execFile)(toolPath(name)!, args.split(' '))).stdout
  for (const key of TAGS) t.equal(await tool('redis-cli', `-c -p ${nodes[2].port} INCR ${key}`), '1\n')
  const report = await tool('redis-cli', `--cluster check ${nodes[0].address}`)
  t.match(report, /2 keys in 2 masters[^]*All nodes agree[^]*All 16384 slots covered/)
  t.match(
    await tool('redis-benchmark', `--cluster -p ${nodes[0].port} -n 400 -c 4 -q XADD s{tag} * f v`),
    /requests per second/,
  )
  for (const node of nodes.slice(0, 2)) t.ok((await node.call<number>('DBSIZE')) > 1)
}

const CASES: Record<string, (t: Test, cluster: TestCluster) => Promise<void>> = {
  ioredis: async (t, cluster) => {
    const redis = ioredis(t, cluster)
    const subscriber = ioredis(t, cluster, { scaleReads: 'slave', shardedSubscribers: true })
    for (const key of TAGS) {
      t.same(await redis.multi().xadd(key, '1-1', 'f', 'v').xlen(key).exec(), [
        [null, '1-1'],
        [null, 1],
      ])
      await until('a replica has it', async () => (await subscriber.xlen(key)) === 1)
      await subscriber.subscribe(key)
      await subscriber.ssubscribe(key)
      const received = Promise.all([once(subscriber, 'message'), once(subscriber, 'smessage')])
      await Promise.all([redis.publish(key, 'plain'), redis.spublish(key, 'sharded')])
      t.has(await received, [
        [key, 'plain'],
        [key, 'sharded'],
      ])
    }
    await t.rejects(redis.mget(TAGS), /CROSSSLOT/)
  },

  'node-redis': async (t, { nodes }) => {
    for (const RESP of [2, 3] as const) {
      const defaults = { socket: { connectTimeout: 60_000 } }
      const redis = createCluster({
        rootNodes: [{ url: `redis://${nodes[0].address}` }],
        useReplicas: true,
        RESP,
        defaults,
        commandOptions: { timeout: 60_000 },
      })
      await redis.connect()
      t.teardown(() => redis.destroy())
      for (const key of TAGS.map(tag => `{${tag}}${RESP}`)) {
        t.same(await redis.multi().xAdd(key, '1-1', { f: 'v' }).xLen(key).exec(), ['1-1', 1])
        const received: string[] = []
        await redis.subscribe(key, message => received.push(message))
        await redis.sSubscribe(key, message => received.push(message))
        await Promise.all([redis.publish(key, 'plain'), redis.sPublish(key, 'sharded')])
        await until('both messages arrive', () => received.length >= 2)
        t.same(received.sort(), ['plain', 'sharded'])
      }
    }
  },

  'the worker': async (t, cluster) => {
    const redis = ioredis(t, cluster)
    for (const tag of TAGS) {
      const [stream, authority] = [`{${tag}}:work`, new RedisAuthority(redis, tag)]
      const worker = await Worker.start({ redis, stream, group: 'g', authority, handler: async job => job.fields.tag })
      await authority.dispatch({ stream, jobId: 'j', fields: { tag } })
      t.equal(await until('the job is done', () => authority.resultOf('j')), tag)
      await worker.stop()
    }
  },

  'the queue': async (t, cluster) => {
    const backend = new RedisBackend(ioredis(t, cluster))
    for (const tag of TAGS) {
      const storage = await MessageStorage.open(tag, backend)
      const queue = await storage.declareQueue('q', { leaseMs: 600_000 })
      await storage.distribute({ filter: () => true })
      await storage.publishMany([tag])
      const stop = new AbortController()
      await queue.work(async delivery => stop.abort(delivery.text()), { signal: stop.signal })
      t.equal(stop.signal.reason, tag)
      await storage.dispose()
    }
    await backend.dispose()
  },

  'the mailbox': async (t, cluster) => {
    const redis = ioredis(t, cluster)
    const mailbox = streamsMailbox(redis, { clock: systemClock, retentionS: 86_400, keyPrefix: 'mail:' })
    const log = new StreamDispatchLog(redis, 'mail:')
    const recipients = [{ user: 'alice', events: [{ ordinal: 0, messageId: 'm', payload: Buffer.from('hello') }] }]
    await log.append({ partition: 0 }, { dispatchId: 'd', committedAtMs: Date.now(), recipients })
    const owner = new Materializer(mailbox, log, { shard: 0, owner: 'o', clock: systemClock })
    await owner.open()
    while (await owner.step());
    const reader = new MailboxReader(mailbox, new CursorSigner([Buffer.alloc(32)]))
    const { events } = await reader.pull('alice', await reader.begin('alice', 0), 10)
    t.same(
      events.map(({ payload }) => String(payload)),
      ['hello'],
    )
  },

  'BullMQ, across a planned failover': async (t, cluster) => {
    const connection = ioredis(t, cluster, {
      maxRedirections: 1000,
      retryDelayOnMoved: 50,
      redisOptions: { maxRetriesPerRequest: null },
    })
    const options = { connection: connection as unknown as bullmq.ConnectionOptions }
    const queue = new bullmq.Queue('{b}', options)
    const worker = new bullmq.Worker('{b}', async job => job.name, options)
    t.teardown(() => queue.close())
    t.teardown(() => worker.close())
    await queue.addBulk([
      { name: 'plain', data: {} },
      { name: 'delayed', data: {}, opts: { delay: 10 } },
    ])
    await until('two jobs are done', async () => (await queue.getCompletedCount()) === 2)
    await cluster.nodes[2].call('CLUSTER', 'FAILOVER')
    await queue.add('during', {})
    await until('the replica leads', async () => (await cluster.primaryOf('b')) === cluster.nodes[2])
    await queue.add('after', {})
    await until('all jobs are done', async () => (await queue.getCompletedCount()) === 4)
    t.same((await queue.getCompleted()).map(job => job.returnvalue).sort(), ['after', 'delayed', 'during', 'plain'])
  },
}

t.setTimeout(600_000)
t.test('a cluster of two shards', { ...SLOW, ...needsEtcd, timeout: 600_000 }, async t => {
  const cluster = await startCluster(t, {
    shards: 2,
    replicas: 1,
    args: ['--cluster-node-timeout', '120000'],
    light: true,
  })
  for (const node of cluster.nodes) {
    await until(
      'it sees all nodes',
      async () => String(await node.call('CLUSTER', 'SHARDS')).match(/online/g)?.length === 4,
    )
  }
  const skip = !['redis-cli', 'redis-benchmark'].every(toolPath) && "Redis' tools are not installed"
  await t.test('redis-cli and redis-benchmark', { skip }, t => redisTools(t, cluster))
  for (const [title, check] of Object.entries(CASES)) {
    for (const key of TAGS) await cluster.call(key, 'FLUSHALL')
    await t.test(title, t => check(t, cluster))
  }
})
