// BullMQ and our libraries, producing and consuming while their shard fails over and their slots move.

import { setTimeout as sleep } from 'node:timers/promises'
import * as bullmq from 'bullmq'
import { Cluster } from 'ioredis'
import t from 'tap'
import * as mail from '../../../client/src/mailbox/index.js'
import { MessageStorage, RedisBackend } from '../../../client/src/queue/index.js'
import { RedisAuthority, Worker } from '../../../client/src/worker/index.js'
import { serviceOf } from '../../../client/test/mailbox/contract/service.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'

const ROUNDS = process.env.LONG ? 10 : 1
const LEASE_MS = 3000
const NEVER = 600_000
const LOST_REPLY = /^Connection is closed. The server may have run/

interface Setup {
  readonly redis: Cluster
  readonly signal: AbortSignal
  received(name: string): void
}

interface Application {
  send(name: string): Promise<unknown>
  /** The consumer, which must run until `signal` aborts. */
  readonly running: Promise<unknown>
  /** An error that the manual allows `send`, besides those of the cluster. */
  readonly mayFail?: RegExp
}

const APPLICATIONS: Record<string, (setup: Setup) => Promise<Application>> = {
  async worker({ redis, signal, received }) {
    const [stream, authority] = ['{w}:work', new RedisAuthority(redis, 'w')]
    const handler = async (job: { fields: Record<string, string> }) => received(job.fields.name)
    const worker = await Worker.start({
      redis,
      stream,
      group: 'g',
      authority,
      signal,
      handler,
      idleMs: LEASE_MS,
      reconcileMs: LEASE_MS,
      deliveriesMax: 100,
      backoffMs: () => 100,
    })
    return { send: name => authority.dispatch({ stream, jobId: name, fields: { name } }), running: worker.ended }
  },

  async queue({ redis, signal, received }) {
    const backend = new RedisBackend(redis)
    const storage = await MessageStorage.open('q', backend, { publishRetryMs: NEVER })
    const queue = await storage.declareQueue('q', { leaseMs: LEASE_MS })
    await storage.distribute({})
    const running = queue.work(async delivery => received(delivery.text()), { signal })
    const dispose = () => storage.dispose().then(() => backend.dispose())
    return { send: name => storage.publish(name), running: running.finally(dispose) }
  },

  async mailbox({ redis, signal, received }) {
    const clock = mail.systemClock
    const mailbox = mail.streamsMailbox(redis, { clock, retentionS: 86_400, keyPrefix: 'mail:' })
    const log = new mail.StreamDispatchLog(redis, 'mail:')
    const owner = new mail.Materializer(mailbox, log, { shard: 0, owner: 'o', clock, retriesMax: 1000 })
    await owner.open()
    const reader = new mail.MailboxReader(mailbox, new mail.CursorSigner([Buffer.alloc(32)]))
    let token = await reader.begin('alice', 0)
    const read = async () => {
      for (; !signal.aborted; await sleep(100)) {
        const page = await reader
          .pull('alice', token, 100)
          .catch(error => ({ events: [], token: error instanceof mail.CursorRebased ? error.newCursor : token }))
        for (const { payload } of page.events) received(String(payload))
        token = page.token
      }
    }
    const send = (name: string) => {
      const recipients = [{ user: 'alice', events: [{ ordinal: 0, messageId: name, payload: Buffer.from(name) }] }]
      return log.append({ partition: 0 }, { dispatchId: name, committedAtMs: Date.now(), recipients })
    }
    return { send, running: Promise.all([owner.run(signal, 200), read()]), mayFail: LOST_REPLY }
  },

  async gateway({ redis, signal, received }) {
    const clock = mail.systemClock
    const mailbox = mail.millraceMailbox(redis, { clock, retentionS: 7 * 86_400, keyPrefix: 'gateway:' })
    const { log, reader, send } = serviceOf(mailbox, new mail.StreamDispatchLog(redis, 'gateway:'))
    const owner = new mail.Materializer(mailbox, log, { shard: 0, owner: 'o', clock, retriesMax: 1000 })
    await owner.open()
    const [gateway, token] = [reader.gateway(), await reader.begin('u', 0)]
    const following = new Promise((resolve, reject) => {
      const listener: mail.MailboxListener = {
        onEvents: events => events.forEach(one => received(one.messageId)),
        onError(error) {
          if (!(error instanceof mail.CursorRebased)) reject(error)
          else if (!signal.aborted) gateway.follow('u', error.newCursor, listener)
        },
      }
      gateway.follow('u', token, listener)
      signal.addEventListener('abort', () => resolve(gateway.close()))
    })
    return { send, running: Promise.all([owner.run(signal, 200), following]), mayFail: LOST_REPLY }
  },

  async BullMQ({ redis, signal, received }) {
    const connection = redis as unknown as bullmq.ConnectionOptions
    const options = { connection, autorun: false, lockDuration: LEASE_MS, stalledInterval: 1000, maxStalledCount: 100 }
    const queue = new bullmq.Queue('{b}', { connection }).on('error', () => undefined)
    const worker = new bullmq.Worker('{b}', async job => received(job.name), { ...options, runRetryDelay: 200 })
    worker.on('error', () => undefined)
    signal.addEventListener('abort', () => void worker.close(true))
    return { send: name => queue.add(name, {}), running: worker.run().finally(() => queue.close()) }
  },
}

async function startLoad(name: string, redis: Cluster, signal: AbortSignal) {
  const [acknowledged, errors, seen] = [[] as string[], [] as string[], new Set<string>()]
  const { send, running, mayFail } = await APPLICATIONS[name]({ redis, signal, received: one => void seen.add(one) })
  const produce = async () => {
    for (let i = 0; !signal.aborted; i++) {
      await send(`m${i}`).then(
        () => acknowledged.push(`m${i}`),
        (error: Error) => mayFail?.test(error.message) || errors.push(error.message),
      )
      await sleep(100)
    }
  }
  const ended = Promise.all([running, produce()])
  const catchUp = async () => {
    const count = acknowledged.length + 2
    await until(`${name} sends`, () => acknowledged.length >= count)
    await until(`${name} has received all`, () => acknowledged.slice(0, count).every(one => seen.has(one)))
  }
  return { errors, ended, caughtUp: () => Promise.race([catchUp(), ended]) }
}

t.test('applications receive all that was acknowledged', { ...SLOW, ...needsEtcd }, async t => {
  const args = ['--cluster-node-timeout', String(NEVER)]
  const cluster = await startCluster(t, { replicas: 2, spares: 1, proxied: true, args, light: true })
  const { nodes, spares, network, etcd } = cluster
  const stop = new AbortController()
  const loads = await Promise.all(
    Object.keys(APPLICATIONS).map(name => {
      const options = {
        maxRedirections: 100,
        slotsRefreshTimeout: 60_000,
        redisOptions: { maxRetriesPerRequest: null },
      }
      const redis = new Cluster(
        nodes.map(({ address }) => address),
        options,
      ).on('error', () => undefined)
      t.teardown(() => redis.disconnect())
      return startLoad(name, redis, stop.signal)
    }),
  )
  t.teardown(() => stop.abort())
  const survives = (what: string) => t.resolves(Promise.all(loads.map(load => load.caughtUp())), what)
  const failOver = async (fault: (primary: ClusterNode) => unknown) => {
    const [primary, replica] = cluster.nodesOf(await cluster.shardOf('b'))
    await fault(primary)
    await replica.call('CONFIG', 'SET', 'cluster-node-timeout', 1500)
    await until('the primary is replaced', async () => (await cluster.primaryOf('b')) !== primary)
    await replica.call('CONFIG', 'SET', 'cluster-node-timeout', NEVER)
    return primary
  }

  await survives('no fault')
  for (let round = 0; round < ROUNDS; round++) {
    if (sized(false, true)) {
      const killed = await failOver(primary => primary.kill())
      await killed.start()
      await survives('kill -9')
      await cluster.healthy()
    }
    let heal!: () => void
    await failOver(primary => (heal = network.partition([primary], [...nodes, ...etcd.members])))
    heal()
    await survives('a partition')
    await cluster.healthy()
  }
  t.match(await cluster.cli('add', spares[0].address), { status: 0 })
  t.match(await cluster.cli('rebalance', '--slots', '0-16383', '--to', spares[0].address), { status: 0 })
  await survives('a move')
  stop.abort()
  await Promise.all(loads.map(({ ended }) => ended))
  t.same(
    loads
      .flatMap(({ errors }) => errors)
      .filter(error => !/UNCONFIRMED|NOREPLICAS|LOADING|Too many Cluster redirections/.test(error)),
    [],
  )
})
