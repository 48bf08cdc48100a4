// The end-to-end workloads of docs/reference/benchmarks.md, and the queue workload at rising rates.

import { randomUUID } from 'node:crypto'
import { Client } from '../harness/client.js'
import { deviceWrittenBytes, flushFileSystem } from '../harness/device.js'
import { percentiles } from '../harness/figures.js'
import type { Figures } from '../harness/figures.js'
import {
  check,
  connectAll,
  metered,
  ordered,
  payload,
  saturate,
  scaled,
  STRIDE,
  withProbe,
} from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import { atRate } from '../harness/open-loop.js'
import { fromEmpty } from '../harness/passes.js'
import type { Peer } from '../harness/peer.js'
import { pool } from './prefix-pool.js'
import { retries } from './retries.js'

type Entry = [id: string, fields: string[]]

const QUEUE_RATE = 10_000
const QUEUE_SECONDS = 20
const CURVE_RATES = [1000, 3000, 10_000, 20_000, 40_000]

/** Kvrocks rejects the syntax with an error that does not name it. */
async function requireApproximateTrim(client: Client): Promise<void> {
  await client.call('XADD', 'live', 'MAXLEN', 1, '*', 'a', 1)
  await client.call('XADD', 'live', 'MAXLEN', '~', 1, '*', 'a', 1).catch((cause: Error) => {
    throw new Error(`XADD MAXLEN ~ is not supported: ${cause.message}`, { cause })
  })
}

/** Reads and acknowledges until the stream is drained; resolves with the number acknowledged. */
async function consume(
  workers: Client[],
  live?: { isComplete(): boolean; onEntry(entry: Entry): void },
): Promise<number> {
  const options = ['COUNT', 100, ...(live === undefined ? [] : ['BLOCK', 100]), 'STREAMS', 'q', '>']
  let acknowledged = 0
  const work = async (client: Client, worker: number): Promise<void> => {
    for (;;) {
      const wasComplete = live?.isComplete() ?? true
      const reply = await client.call<[string, Entry[]][] | null>('XREADGROUP', 'GROUP', 'g', `w${worker}`, ...options)
      const entries = reply?.[0]?.[1] ?? []
      if (entries.length > 0) {
        for (const entry of entries) live?.onEntry(entry)
        check('XACK', await client.call('XACK', 'q', 'g', ...entries.map(([id]) => id)), entries.length)
        acknowledged += entries.length
      } else if (wasComplete) return
    }
  }
  await Promise.all(workers.map(work))
  return acknowledged
}

/**
 * Latency excludes the first quarter. `done` is below 1 if trimming overtook the workers.
 * @param origin 'due' includes the time that a message waited for an overloaded producer
 */
async function queueAt(peer: Peer, rate: number, seconds: number, origin: 'sent' | 'due'): Promise<Figures> {
  const [producer, ...workers] = await connectAll(peer, 5)
  await requireApproximateTrim(producer)
  await producer.call('DEL', 'q')
  await producer.call('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM')
  const count = Math.ceil(rate * seconds)
  const latenciesMs: number[] = []
  let [startMs, lastDeliveryMs, isComplete] = [0, 0, false]
  let failure: unknown
  const onFailure = (error: unknown): void => void (failure ??= error)
  const produce = async (): Promise<void> => {
    startMs = performance.now()
    await atRate(rate, count, (i, dueMs) => {
      if (failure !== undefined) throw failure
      const stampMs = origin === 'due' ? dueMs : performance.now()
      producer.call('XADD', 'q', 'MAXLEN', '~', 100_000, '*', 't', stampMs, 'b', payload(i, 300)).catch(onFailure)
    })
    await producer.call('PING')
    if (failure !== undefined) throw failure
    isComplete = true
  }
  const onEntry = ([, fields]: Entry): void => {
    lastDeliveryMs = performance.now()
    const stampMs = Number(fields[1])
    if (stampMs >= startMs + (seconds * 1000) / 4) latenciesMs.push(lastDeliveryMs - stampMs)
  }
  const figures = await metered(peer, count, async () => {
    const live = { isComplete: () => isComplete, onEntry }
    const [acknowledged] = await Promise.all([consume(workers, live), produce()])
    return acknowledged
  })
  // The workers' last reads time out, which is no part of the delivery time.
  const perS = (figures.operations * 1000) / (lastDeliveryMs - startMs)
  return { ...figures, rate, perS, ...percentiles(latenciesMs) }
}

function queue({ peer, scale }: Context): Promise<Figures> {
  return queueAt(peer, QUEUE_RATE, QUEUE_SECONDS * scale, 'sent')
}

async function durable(context: Context): Promise<Figures> {
  const { peer, scale } = context
  if (peer.name === 'rabbitmq') {
    const { quorumQueue } = await import('./quorum-queue.js')
    return quorumQueue(context, QUEUE_RATE, QUEUE_SECONDS * scale)
  }
  await (await Client.connect(peer.port)).call('CONFIG', 'SET', 'appendfsync', 'always')
  return queue(context)
}

async function drain(context: Context): Promise<Figures> {
  const { peer } = context
  const count = scaled(1_000_000, context)
  const fill = await saturate(context, count, (client, i) => client.call('XADD', 'q', '*', 'b', payload(i, 1000)))
  await (await Client.connect(peer.port)).call('XGROUP', 'CREATE', 'q', 'g', 0)
  let restartMs = NaN
  if (context.isRepeat === true) await peer.dropCaches()
  else {
    await peer.crash()
    peer.dropFileCache()
    restartMs = await peer.start()
  }
  const workers = await connectAll(peer, 2)
  const figures = await withProbe(context, () => metered(peer, count, () => consume(workers)))
  check('the number of entries after the restart', figures.operations, fill.operations)
  return { ...figures, fillPerS: fill.perS, restartMs }
}

function inboxes(context: Context): Promise<Figures> {
  const users = scaled(200_000, context)
  const deliver = async (client: Client, i: number): Promise<void> => {
    const [key, id] = [`inbox:${(i * STRIDE) % users}`, `${i + 1}-0`]
    const calls = i < users ? [client.call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')] : []
    calls.push(
      client.call('XADD', key, id, 'b', payload(i, 300)),
      client.call('XREADGROUP', 'GROUP', 'g', 'phone', 'COUNT', 10, 'STREAMS', key, '>'),
      client.call('XACK', key, 'g', id),
    )
    check('XACK', (await Promise.all(calls)).at(-1), 1)
  }
  return withProbe(context, () => saturate(context, 3 * users, ordered([users], deliver)))
}

/** A server without policies gets an XDEL in place of the retention. */
async function policy(context: Context): Promise<Figures> {
  const queues = scaled(20_000, context)
  const hasPolicies = context.peer.name === 'millrace'
  const create = async (client: Client, i: number): Promise<void> => {
    const key = `queue:${i}`
    await client.call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
    if (!hasPolicies) return
    await client.call('XCFGSET', key, 'GROUP', 'g', 'ACKWAIT', 30_000, 'MAXDELIVER', 5, 'DEADLETTER', 'dead')
    await client.call('XCFGSET', key, 'MAXLEN', 0)
  }
  const deliver = async (client: Client, i: number): Promise<void> => {
    const [key, id] = [`queue:${(i * STRIDE) % queues}`, `${i + 1}-0`]
    const [, , acknowledged] = await Promise.all([
      client.call('XADD', key, id, 'b', payload(i, 300)),
      client.call('XREADGROUP', 'GROUP', 'g', 'w', 'COUNT', 10, 'STREAMS', key, '>'),
      client.call('XACK', key, 'g', id),
      hasPolicies || client.call('XDEL', key, id),
    ])
    check('XACK', acknowledged, 1)
  }
  await saturate(context, queues, create)
  return withProbe(context, () => saturate(context, 20 * queues, ordered([queues], deliver)))
}

async function jobs(context: Context): Promise<Figures> {
  const add = (client: Client, i: number): Promise<unknown> => {
    const key = `job:${i}`
    return Promise.all([
      client.call('HSET', key, 'name', 'mail', 'data', payload(i, 500)),
      client.call('EXPIRE', key, 86_400),
      client.call('ZADD', 'delayed', i + ((i * STRIDE) % 60_000), i),
    ])
  }
  const figures = await withProbe(context, () => saturate(context, scaled(1_000_000, context), add))
  check('ZCARD', await (await Client.connect(context.peer.port)).call('ZCARD', 'delayed'), figures.operations)
  return figures
}

async function capped(context: Context): Promise<Figures> {
  await requireApproximateTrim(await Client.connect(context.peer.port))
  const streams = scaled(2000, context)
  const add = (client: Client, i: number): Promise<unknown> =>
    client.call('XADD', `feed:${(i * STRIDE) % streams}`, 'MAXLEN', '~', 200, '*', 'b', payload(i, 1000))
  return withProbe(context, () => saturate(context, scaled(1_000_000, context), add))
}

async function bullmq(context: Context): Promise<Figures> {
  const { bullmqJobs } = await import('./bullmq-jobs.js')
  return bullmqJobs(context)
}

async function scattered(context: Context): Promise<Figures> {
  const add = (client: Client, i: number): Promise<unknown> => {
    const id = randomUUID()
    return Promise.all([client.call('ZADD', 'due', i, id), client.call('HSET', 'seen', id, payload(i, 60))])
  }
  const figures = await withProbe(context, () => saturate(context, scaled(2_000_000, context), add))
  const client = await Client.connect(context.peer.port)
  check('ZCARD', await client.call('ZCARD', 'due'), figures.operations)
  check('HLEN', await client.call('HLEN', 'seen'), figures.operations)
  return figures
}

function rooms(context: Context): Promise<Figures> {
  const count = scaled(20_000, context)
  const post = async (client: Client, i: number): Promise<void> => {
    const [room, round] = [(i * STRIDE) % count, Math.floor(i / count)]
    const [key, id, consumer] = [`room:${room}`, `${i + 1}-0`, `c${round % 3}`]
    const groups = ['push', 'archive']
    const calls = round === 0 ? groups.map(group => client.call('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM')) : []
    calls.push(client.call('XADD', key, 'MAXLEN', 30, id, 'b', payload(i, 120)))
    for (const group of groups) {
      calls.push(client.call('XREADGROUP', 'GROUP', group, consumer, 'COUNT', 10, 'STREAMS', key, '>'))
    }
    const acknowledging = (room + round) % 4 === 0 ? ['archive'] : groups
    for (const group of acknowledging) calls.push(client.call('XACK', key, group, id))
    for (const reply of (await Promise.all(calls)).slice(-acknowledging.length)) check('XACK', reply, 1)
  }
  return withProbe(context, () => saturate(context, scaled(1_000_000, context), ordered([count], post)))
}

function lifecycle(context: Context): Promise<Figures> {
  const [waiting, active] = [scaled(200_000, context), scaled(1000, context)]
  const keys = new Map<number, string>()
  const advance = async (client: Client, i: number): Promise<void> => {
    const [added, started, finished] = [`job:${randomUUID()}`, keys.get(i - waiting), keys.get(i - waiting - active)]
    keys.set(i, added).delete(i - waiting - active)
    const [, lock, , attempts, deleted] = await Promise.all([
      client.call('HSET', added, 'name', 'mail', 'data', payload(i, 300)),
      started && client.call('SET', `${started}:lock`, i, 'NX', 'PX', 30_000),
      started && client.call('HSET', started, 'state', 'active', 'startedAt', Date.now()),
      started && client.call('HINCRBY', started, 'attempts', 1),
      finished && client.call('DEL', finished, `${finished}:lock`),
    ])
    if (started) check('the attempts of a locked job', lock && attempts, 1)
    if (finished) check('DEL', deleted, 2)
  }
  return withProbe(context, () => saturate(context, scaled(1_000_000, context), ordered([waiting, active], advance)))
}

export const WORKLOADS = {
  queue,
  durable,
  retries,
  policy,
  drain,
  inboxes,
  pool,
  rooms,
  jobs,
  lifecycle,
  bullmq,
  capped,
  scattered,
}
export type WorkloadName = keyof typeof WORKLOADS

export function measureWorkload(name: WorkloadName, context: Context): Promise<Figures> {
  return fromEmpty(context, each => withResources(name, each))
}

async function withResources(name: WorkloadName, context: Context): Promise<Figures> {
  const { peer } = context
  flushFileSystem(peer.dir)
  const deviceBefore = deviceWrittenBytes(peer.dir)
  const [figures, peakBytes] = await peer.withPeakMemory(() => WORKLOADS[name](context))
  const writtenBytes = peer.writtenBytes()
  flushFileSystem(peer.dir)
  const deviceBytes = deviceWrittenBytes(peer.dir) - deviceBefore
  return { ...figures, peakBytes, writtenBytes, deviceBytes, diskBytes: peer.diskBytes() }
}

/** One point for each rate, after a warm-up of the same length. */
export async function measureLatencyCurve(peer: Peer, seconds: number): Promise<Figures[]> {
  await queueAt(peer, QUEUE_RATE, seconds, 'due')
  const points: Figures[] = []
  for (const rate of CURVE_RATES) points.push(await queueAt(peer, rate, seconds, 'due'))
  return points
}
