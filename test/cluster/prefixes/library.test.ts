// millrace-client's prefix worker and producer on a cluster that changes under them, and the programs of the docs.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Cluster, Redis } from 'ioredis'
import t from 'tap'
import {
  add,
  getPrefixGroup,
  nack,
  PartitionedProducer,
  redrive,
  redrivePrefix,
  setPrefixGroup,
  Worker,
} from '../../../client/src/delivery/index.js'
import type { Entry } from '../../../client/src/delivery/index.js'
import { runProgramOf } from '../../support/document-program.js'
import { documentedRights } from '../../support/restricted-client.js'
import { sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { ROOT } from '../../support/sources.js'
import { needsEtcd, startCluster, until } from '../harness.js'
import type { ClusterNode } from '../harness.js'
import { LONG, must, PATIENT, setTimeouts, shows } from '../recovery/support.js'

const USERS = Array.from({ length: 40 }, (_, i) => `user${i}`)
/** One move's worth, with the stream 'one' and some streams of each prefix. */
const SOME_SLOTS = '13312-14335'

t.test('one queue over all shards', { ...SLOW, ...needsEtcd, ...LONG }, async t => {
  const cluster = await startCluster(t, { replicas: 1, spares: 1, args: PATIENT, light: [0] })
  const [[first, second], [added]] = [cluster.nodes, cluster.spares]
  const seeds = cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port }))
  const options = { keyPrefix: 'app:', maxRedirections: 1000, slotsRefreshInterval: 2000 }
  const redis = new Cluster(seeds, options).on('error', () => undefined)
  t.teardown(() => {
    redis.disconnect()
    // A refresh in progress sets the timer again, and this ends that chain.
    redis.refreshSlotsCache = () => undefined
  })
  await setPrefixGroup(redis, 'q:', 'g', { maxPending: 1, ackWaitMs: 1000 })
  const producer = new PartitionedProducer({ redis, prefix: 'q:', partitions: 16 })
  const handled = new Map(USERS.map(user => [user, new Set<number>()]))
  const handler = ({ fields }: Entry): unknown => handled.get(fields.user)!.add(Number(fields.round))
  const worker = await Worker.start({ redis, prefix: 'q:', group: 'g', handler, refreshMs: 300 })
  t.teardown(() => worker.stop())
  await setPrefixGroup(redis, 'one', 'g', { ackWaitMs: 1000 })
  await add(redis, 'one', { round: 0 })
  const ofKey = new Set<string>()
  const single = await Worker.start({ redis, key: 'one', group: 'g', handler: ({ fields }) => ofKey.add(fields.round) })
  t.teardown(() => single.stop())
  const rounds: number[] = []
  const produce = async (): Promise<void> => {
    const round = rounds.push(rounds.length) - 1
    await Promise.all(USERS.map(user => producer.add(user, { user, round }, { producer: user, id: String(round) })))
    await add(redis, 'one', { round }, { producer: 'p', id: String(round) })
  }
  const through = (what: string, change: () => Promise<unknown>) =>
    t.test(what, async t => {
      await Promise.all([produce(), change()])
      await produce()
      await until('the worker of one key has got all', () => ofKey.size === rounds.length)
      await until('all is handled', () => USERS.every(user => handled.get(user)!.size === rounds.length))
      t.same(
        Array.from(handled.values(), seen => [...seen]),
        USERS.map(() => rounds),
        "each user's entries came in order",
      )
    })

  await through('a planned failover', () => must(cluster, 'failover', second.address))
  await through('a new shard', async () => {
    await must(cluster, 'add', added.address)
    await must(cluster, 'rebalance', ...sized(['--slots', SOME_SLOTS, '--to', added.address], []))
  })
  await t.test('figures are those of all shards', async t => {
    t.ok((await added.call<number>('DBSIZE')) > 0 && (await second.call<number>('DBSIZE')) > 0)
    const streams = new Set(USERS.map(user => producer.streamOf(user))).size
    await until('all is acknowledged', async () => (await getPrefixGroup(redis, 'q:', 'g'))?.backlog === 0)
    t.has(await getPrefixGroup(redis, 'q:', 'g'), { streams, maxPending: 1 })
  })
  await t.test('dead letters are redriven on all shards', async t => {
    await setPrefixGroup(redis, 'r:', 'g', { deadLetter: 'r-dead', fairBy: 'key' })
    const keys = USERS.slice(0, 12).map(user => `r:${user}`)
    for (const key of keys) {
      const id = await add(redis, key, { key })
      await redis.xreadgroup('GROUP', 'g', 'c', 'STREAMS', key, '>')
      await nack(redis, key, 'g', [id], { mode: 'fatal' })
    }
    await redis.del(keys[0])
    t.equal(await redrive(redis, keys[0], 'g', { tenant: keys[0] }), 1, 'by the key of a stream that is gone')
    t.equal(await redrivePrefix(redis, 'r:', 'g', { tenant: keys[1] }), 1)
    t.same([await redrivePrefix(redis, 'r:', 'g'), await redrivePrefix(redis, 'r:', 'g')], [keys.length - 2, 0])
    for (const key of keys)
      t.match(String(await redis.xreadgroup('GROUP', 'g', 'c', 'STREAMS', key, '>')), `key,${key}`)
  })
  await t.test('a worker combines only the answers of one slot', async t => {
    await setPrefixGroup(redis, 'tagged:', 'g', { ackWaitMs: 60_000 })
    await Promise.all(USERS.map((user, i) => add(redis, `tagged:{${i % 4}}${user}`, { user })))
    const tagged = await Worker.start({
      redis,
      prefix: 'tagged:',
      group: 'g',
      batch: { size: USERS.length },
      handler: entries => entries.map(({ attempt }) => attempt === 1 && new Error('not yet')),
    })
    t.teardown(() => tagged.stop())
    await until('all are done', async () => (await getPrefixGroup(redis, 'tagged:', 'g'))!.backlog === 0)
    const info = String(await Promise.all(redis.nodes('master').map(node => node.info('all'))))
    for (const name of ['xmack', 'xmnack']) t.match(info, new RegExp(`cmdstat_${name}:calls=[1-9]`))
    t.notMatch(info, /errorstat_CROSSSLOT/)
  })

  await t.test('a client of one node is refused, since it would miss the other shards', async t => {
    const [url, refusal] = [`redis://${added.address}`, /is a node of a cluster; pass an ioredis Cluster/]
    await t.rejects(Worker.start({ redis: url, prefix: 'app:q:', group: 'g', handler }), refusal)
    const plain = new Redis(url)
    t.teardown(() => plain.disconnect())
    await t.rejects(getPrefixGroup(plain, 'app:q:', 'g'), refusal)
  })
  await t.test('the example and the guide run', async t => {
    const script = join(ROOT, 'examples/webhooks/run.mjs')
    const { stdout } = await promisify(execFile)(process.execPath, [script, String(first.port), '10', '2'])
    t.match(stdout, /2 dead letters in hooks-dead-\w+:\{hooks-\w+:shop-0\}\nshop-0 is back and got its 2 events/)
    t.match((await runProgramOf('docs/operations/cluster.md', [String(added.port)])).stdout, /^\d+-0\n$/)
    const guide = await runProgramOf('docs/guides/prefix-groups.md', [String(added.port)])
    t.equal(guide.stdout, 'created\npaid\nshipped\n')
  })
  await t.test('with the rights in the guide, a worker starts while a shard hangs', async t => {
    const rights = documentedRights('docs/reference/node-api.md').filter(right => right.startsWith('+'))
    for (const node of [first, second, added])
      await node.call('ACL', 'SETUSER', 'w', 'on', '>pw', '~app:ask:*', ...rights)
    await setPrefixGroup(redis, 'ask:', 'g', { ackWaitMs: 3_600_000 })
    const client = new Cluster(seeds, {
      ...options,
      lazyConnect: true,
      redisOptions: { username: 'w', password: 'pw' },
    })
    const answered = new Set<string>()
    added.pause()
    const starting = Worker.start({
      redis: client,
      prefix: 'ask:',
      group: 'g',
      handler: ({ fields }) => answered.add(fields.user),
      startTimeoutMs: 120_000,
    })
    const limited = await starting.finally(() => added.resume())
    const errors: string[] = []
    limited.on('error', ({ message }) => errors.push(message))
    t.teardown(() => limited.stop())
    await Promise.all(USERS.map(user => add(redis, `ask:${user}`, { user })))
    await until('all are done', async () => (await getPrefixGroup(redis, 'ask:', 'g'))!.backlog === 0)
    t.same([...answered].sort(), USERS.toSorted())
    t.notMatch(errors.join(), 'NOPERM')
  })
  const promoted = async (node: ClusterNode): Promise<void> => {
    await setTimeouts([node], 300)
    await shows(node, 'cluster_writable', 1)
    await setTimeouts([node], 3_600_000)
  }
  second.pause()
  await through('a primary that hangs', () => promoted(first))
  second.resume()
  await cluster.healthy({ leases: false })
  await through('a primary that dies', () => first.kill().then(() => promoted(second)))
  await through('a shard that is removed', () => must(cluster, 'remove', '--shard', added.address))
})
