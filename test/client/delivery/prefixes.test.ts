// The prefix calls of millrace/delivery on a single node. test/cluster/prefixes/library.test.ts has the cluster.

import t from 'tap'
import * as delivery from '../../../src/sdk/delivery/index.js'
import type { PrefixEntry } from '../../../src/sdk/delivery/index.js'
import { until } from '../../cluster/harness.js'
import { CLIENT_VARIANTS, startDeployment } from '../../support/deployments.js'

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

    const reader = new delivery.PrefixReader({ redis: client, prefix, group: 'g' })
    const entry = (await reader.next())!
    t.hasStrict(entry, { ...added, fields: { n: '1' } }, name)
    t.equal(await entry.extend(), true, name)
    await entry.nack()
    await (await reader.next())!.ack()
    await reader.close()
    t.hasStrict(await delivery.getPrefixGroup(client, prefix, 'g'), { backlog: 0 }, name)
    t.same(
      [await delivery.deletePrefix(client, prefix, 'g'), await delivery.deletePrefix(client, prefix, 'g')],
      [true, false],
    )
    t.equal(await delivery.getPrefixGroup(client, prefix, 'g'), null, name)
  })
  await Promise.all(variants)
})

t.test('a reader that closes gives back what it fetched ahead, under any name', async t => {
  await delivery.setPrefixGroup(redis, 'back:', 'g', { ...PATIENT, maxDeliver: 3 })
  const key = Buffer.from('back:\xff', 'latin1')
  for (const n of [1, 2, 3]) await redis.xadd(key, '*', 'n', n)
  const taken: string[] = []
  for (let i = 0; i < 3; i++) {
    const reader = new delivery.PrefixReader({ redis, prefix: 'back:', group: 'g' })
    const entry = (await reader.next())!
    taken.push(entry.fields.n)
    await entry.ack()
    await reader.close()
    t.equal(await reader.next(), undefined)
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
  const handler = async (entry: PrefixEntry): Promise<void> => {
    const { name } = entry.fields
    const isFirst = !calls.includes(name)
    calls.push(name)
    peak = Math.max(peak, ++running)
    await (name === 'slow' ? finished : name === 'poison' ? entry.nack({ mode: 'fatal' }) : redis.ping())
    running--
    if (name === 'fails-once' && isFirst) throw new Error('not yet')
  }
  const worker = await delivery.PrefixWorker.start({ redis, prefix: 'w:', group: 'g', handler, concurrency: 2 })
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
  await t.rejects(delivery.PrefixWorker.start(options), /has no group 'g'/)
  await t.rejects(delivery.PrefixWorker.start({ ...options, concurrency: 0 }), /concurrency must be/)
  t.throws(() => new delivery.PrefixReader({ ...options, group: undefined as never }), /must be strings/)
  const reader = new delivery.PrefixReader(options)
  const next = reader.next()
  t.match(await new Promise(resolve => reader.on('error', resolve)), { message: /^NOGROUP/ })
  await delivery.setPrefixGroup(redis, 'm:', 'g')
  await t.rejects(delivery.PrefixWorker.start(options), /needs ackWaitMs/)
  await redis.xadd('m:1', '*', 'n', 1)
  t.equal((await next)?.stream, 'm:1', 'and the reader goes on once the group exists')
  await reader.close()
})
