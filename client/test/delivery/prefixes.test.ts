// The prefix calls of millrace-client on a single node. test/cluster/prefixes/library.test.ts has the cluster.

import t from 'tap'
import * as delivery from '../../src/delivery/index.js'
import type { Entry } from '../../src/delivery/index.js'
import { until } from '../../../test/cluster/harness.js'
import { CLIENT_VARIANTS, startDeployment } from '../../../test/support/deployments.js'

const deployment = await startDeployment('millrace')
t.teardown(() => deployment.stop())
const redis = await deployment.connect()
const PATIENT = { ackWaitMs: 3_600_000 }

t.test('the partition of a key is fixed', async t => {
  // The SHA-256 of "abc" begins with ba7816bf.
  t.equal(delivery.partitionOf('abc', 2 ** 32), 0xba7816bf)
  t.equal(delivery.partitionOf(Buffer.from('abc'), 256), 0xbf)
  for (const bad of [0, 1.5, NaN, '4']) t.throws(() => delivery.partitionOf('a', bad as number), /partitions must be/)
  t.throws(() => delivery.partitionOf(undefined as never, 4), /expected a string/)
})

t.test('a group is started, moved and destroyed in all streams, and takes HOLD and GROUPTTL', async t => {
  const client = await deployment.connect({ keyPrefix: 'app:' })
  for (const key of ['o:a', 'o:b']) for (const id of [1, 2]) await client.xadd(key, id, 'n', id)
  await delivery.setPrefixGroup(client, 'o:', 'g', { start: '$', hold: 'no' })
  t.hasStrict(await delivery.getPrefixGroup(client, 'o:', 'g'), { streams: 2, lag: 0, hold: 'no' })
  await delivery.movePrefixGroup(client, 'o:', 'g', '1')
  t.hasStrict(await delivery.getPrefixGroup(client, 'o:', 'g'), { lag: 2 })
  t.hasStrict(await delivery.getGroupPolicy(client, 'o:a', 'g'), { hold: 'no', missed: 0 })
  await delivery.setPrefixPolicy(client, 'o:', { groupTtlMs: '7d' })
  t.hasStrict(await delivery.getStreamPolicy(client, 'o:a'), { groupTtlMs: 604_800_000 })
  await t.rejects(delivery.setPrefixGroup(client, 'o:', 'k', { start: undefined as never }), /start is undefined/)
  await t.rejects(delivery.movePrefixGroup(client, 'o:', 'g', undefined as never), /id must be a string/)
  await t.rejects(delivery.deletePrefix(client, 'o:', 'g', { destory: true } as never), /unknown option/)
  t.equal(await delivery.deletePrefix(client, 'o:', 'g', { destroy: true }), true)
  await t.rejects(delivery.getGroupPolicy(client, 'o:a', 'g'), /NOGROUP/)
  await delivery.deletePrefix(client, 'o:')
})

t.test('with every kind of client', async t => {
  const variants = [{}, ...CLIENT_VARIANTS].map(async (variant, number) => {
    const client = await deployment.connect(variant)
    const [prefix, name] = [`v${number}é:`, JSON.stringify(variant)]
    const policy = { ...PATIENT, maxPending: 1, deadLetter: 'dead', backoff: { minMs: 1, maxMs: 2 } }
    t.equal(await delivery.getPrefixPolicy(client, prefix), null, name)
    await delivery.setPrefixPolicy(client, prefix, { maxLen: 50 })
    await delivery.setPrefixGroup(client, prefix, 'g', policy)
    const producer = new delivery.PartitionedProducer({ redis: client, prefix, partitions: 4 })
    const added = await producer.add('ann', { n: 1 }, { producer: 'p', id: '1' })
    t.same(await producer.add('ann', { n: 1 }, { producer: 'p', id: '1' }), added, name)
    t.hasStrict(await delivery.getPrefixPolicy(client, prefix), { maxLen: 50, maxAgeMs: null, groups: ['g'] }, name)
    t.hasStrict(await delivery.getPrefixGroup(client, prefix, 'g'), { ...policy, streams: 1, backlog: 1 }, name)
    t.same((await delivery.listPrefixes(client)).find(one => one.prefix === prefix)?.groups, ['g'], name)

    const seen: [Entry, boolean][] = []
    const handler = async (entry: Entry): Promise<void> => {
      seen.push([entry, await entry.extend()])
      await (entry.attempt === 1 ? entry.nack() : entry.ack())
    }
    const worker = await delivery.Worker.start({ redis: client, prefix, group: 'g', handler })
    await until('it has run twice', () => seen.length === 2)
    await worker.stop()
    t.hasStrict(seen[0], [{ ...added, fields: { n: '1' } }, true], name)
    t.hasStrict(await delivery.getPrefixGroup(client, prefix, 'g'), { backlog: 0 }, name)
    t.same(
      [await delivery.deletePrefix(client, prefix, 'g'), await delivery.deletePrefix(client, prefix, 'g')],
      [true, false],
    )
    t.equal(await delivery.getPrefixGroup(client, prefix, 'g'), null, name)
  })
  await Promise.all(variants)
})

t.test('a worker that stops gives back what it has not started, under any name', async t => {
  await delivery.setPrefixGroup(redis, 'back:', 'g', { ...PATIENT, maxDeliver: 3 })
  const key = Buffer.from('back:\xff', 'latin1')
  for (const n of [1, 2, 3]) await redis.xadd(key, '*', 'n', n)
  const taken: string[] = []
  const options = { redis, prefix: 'back:', group: 'g', concurrency: 1 }
  for (let i = 0; i < 3; i++) {
    let stopped: Promise<void> | undefined
    const worker = await delivery.Worker.start({
      ...options,
      handler({ fields }) {
        taken.push(fields.n)
        stopped = worker.stop()
      },
    })
    await until('it has run', () => taken.length > i)
    await stopped
  }
  t.same(taken, ['1', '2', '3'])
  t.hasStrict(await delivery.getPrefixGroup(redis, 'back:', 'g'), { backlog: 0 })
})

t.test('a worker retries, leaves answered entries alone, keeps its limit and finishes at stop', async t => {
  await delivery.setPrefixGroup(redis, 'w:', 'g', { ...PATIENT, maxDeliver: 5, deadLetter: 'w-dead' })
  const names = ['fails-once', 'poison', 'a', 'b', 'c', 'slow']
  for (const name of names) await redis.xadd(`w:${name}`, '*', 'name', name)
  const [calls, failed]: string[][] = [[], []]
  let [running, peak] = [0, 0]
  let finish!: () => void
  const finished = new Promise<void>(resolve => (finish = resolve))
  const handler = async (entry: Entry): Promise<void> => {
    const { name } = entry.fields
    const isFirst = !calls.includes(name)
    calls.push(name)
    peak = Math.max(peak, ++running)
    await (name === 'slow' ? finished : name === 'poison' ? entry.nack({ mode: 'fatal' }) : redis.ping())
    running--
    if (name === 'fails-once' && isFirst) throw new Error('not yet')
  }
  const worker = await delivery.Worker.start({ redis, prefix: 'w:', group: 'g', handler, concurrency: 2 })
  worker.on('failed', ({ entry, error }) => failed.push(`${entry.stream} ${error.message}`))
  worker.on('error', error => t.error(error))
  await until('all have begun', () => calls.length === names.length + 1)
  const stopped = worker.stop()
  finish()
  await stopped
  t.same([calls.toSorted(), failed, peak], [[...names, 'fails-once'].sort(), ['w:fails-once not yet'], 2])
  t.equal(await redis.xlen('w-dead'), 1)
  t.hasStrict(await delivery.getPrefixGroup(redis, 'w:', 'g'), { backlog: 0 })
})

t.test('mistakes are reported', async t => {
  const options = { redis, prefix: 'm:', group: 'g', handler: () => undefined }
  await t.rejects(delivery.Worker.start(options), /has no group 'g'/)
  await t.rejects(delivery.Worker.start({ ...options, concurrency: 0 }), /concurrency must be/)
  await t.rejects(delivery.Worker.start({ ...options, group: undefined as never }), /must be strings/)
  await delivery.setPrefixGroup(redis, 'm:', 'g')
  await t.rejects(delivery.Worker.start(options), /needs ackWaitMs/)
})
