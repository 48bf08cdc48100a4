// The five end-to-end workloads of docs/benchmarks.md, and the queue workload at rising rates.

import { randomBytes } from 'node:crypto'
import { percentiles } from '../figures.js'
import { atRate } from '../open-loop.js'
import { ownCpuSeconds } from '../peer.js'
import type { Peer } from '../peer.js'
import { Client } from './client.js'
import type { Figures } from './results.js'

export interface Context {
  readonly peer: Peer
  readonly scale: number
  /** A phase that takes longer ends early, with `done` below 1. */
  readonly phaseSeconds: number
}

type Entry = [id: string, fields: string[]]

const WRITERS = 4
const IN_FLIGHT = 50
const PROBE_INTERVAL_MS = 2
const QUEUE_RATE = 10_000
const CURVE_RATES = [1000, 3000, 10_000, 20_000, 40_000]
/** A prime: multiplying by it permutes every range whose size is not a multiple of it. */
const STRIDE = 7919
/** Far larger than any compression window. */
const RANDOM_TEXT = randomBytes(24 * 2 ** 20).toString('base64')

function payload(i: number, bytes: number): string {
  const start = (i * 1_000_003) % (RANDOM_TEXT.length - bytes)
  return RANDOM_TEXT.slice(start, start + bytes)
}

function scaled(size: number, { scale }: Context): number {
  const count = Math.max(1, Math.round(size * scale))
  return count % STRIDE === 0 ? count + 1 : count
}

function check(what: string, actual: unknown, expected: number): void {
  if (actual !== expected) throw new Error(`${what} is ${actual}, expected ${expected}`)
}

function connectAll({ port }: Peer, length: number): Promise<Client[]> {
  return Promise.all(Array.from({ length }, () => Client.connect(port)))
}

/** Kvrocks rejects the syntax with an error that does not name it. */
async function requireApproximateTrim(client: Client): Promise<void> {
  await client.call('XADD', 'live', 'MAXLEN', 1, '*', 'a', 1)
  await client.call('XADD', 'live', 'MAXLEN', '~', 1, '*', 'a', 1).catch((cause: Error) => {
    throw new Error(`XADD MAXLEN ~ is not supported: ${cause.message}`, { cause })
  })
}

/** @param work resolves with the number of operations that it completed */
async function metered(peer: Peer, planned: number, work: () => Promise<number>): Promise<Figures> {
  const [serverCpu, clientCpu, startMs] = [peer.cpuSeconds(), ownCpuSeconds(), performance.now()]
  const operations = await work()
  const seconds = (performance.now() - startMs) / 1000
  return {
    operations,
    done: operations / planned,
    perS: operations / seconds,
    cpuUs: ((peer.cpuSeconds() - serverCpu) * 1e6) / operations,
    clientCpuShare: (ownCpuSeconds() - clientCpu) / seconds,
  }
}

/** Closed-loop load: each writer sends its next batch when the previous one has been answered. */
async function saturate(
  { peer, phaseSeconds }: Context,
  count: number,
  operation: (client: Client, i: number) => Promise<unknown>,
): Promise<Figures> {
  const writers = await connectAll(peer, WRITERS)
  const deadlineMs = performance.now() + phaseSeconds * 1000
  let started = 0
  const write = async (client: Client): Promise<void> => {
    do {
      const length = Math.min(IN_FLIGHT, count - started)
      await Promise.all(Array.from({ length }, () => operation(client, started++)))
    } while (started < count && performance.now() < deadlineMs)
  }
  return metered(peer, count, () => Promise.all(writers.map(write)).then(() => started))
}

/** Adds the response times of an unrelated open-loop client. */
async function withProbe({ peer }: Context, work: () => Promise<Figures>): Promise<Figures> {
  const client = await Client.connect(peer.port)
  const latenciesMs: number[] = []
  let failure: unknown
  const probe = (): void => {
    const sentMs = performance.now()
    client.call('XADD', 'live', '*', 'a', 1).then(
      () => latenciesMs.push(performance.now() - sentMs),
      error => (failure ??= error),
    )
  }
  const timer = setInterval(probe, PROBE_INTERVAL_MS)
  const figures = await work().finally(() => clearInterval(timer))
  await client.call('PING')
  if (failure !== undefined) throw failure
  return { ...figures, ...percentiles(latenciesMs) }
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
    const [acknowledged] = await Promise.all([consume(workers, { isComplete: () => isComplete, onEntry }), produce()])
    return acknowledged
  })
  // The workers' last reads time out, which is no part of the delivery time.
  const perS = (figures.operations * 1000) / (lastDeliveryMs - startMs)
  return { ...figures, rate, perS, ...percentiles(latenciesMs) }
}

function queue({ peer, scale }: Context): Promise<Figures> {
  return queueAt(peer, QUEUE_RATE, 20 * scale, 'sent')
}

async function drain(context: Context): Promise<Figures> {
  const { peer } = context
  const count = scaled(1_000_000, context)
  const fill = await saturate(context, count, (client, i) => client.call('XADD', 'q', '*', 'b', payload(i, 1000)))
  await (await Client.connect(peer.port)).call('XGROUP', 'CREATE', 'q', 'g', 0)
  await peer.crash()
  peer.dropFileCache()
  const restartMs = await peer.start()
  const workers = await connectAll(peer, 2)
  const figures = await withProbe(context, () => metered(peer, count, () => consume(workers)))
  check('the number of entries after the restart', figures.operations, fill.operations)
  return { ...figures, fillPerS: fill.perS, restartMs }
}

function inboxes(context: Context): Promise<Figures> {
  const users = scaled(200_000, context)
  // In a small run two writers can overtake each other on one inbox, which must then wait its turn.
  const inFlight = new Map<number, Promise<unknown>>()
  const deliver = async (client: Client, i: number): Promise<void> => {
    const previous = inFlight.get(i - users)
    if (previous !== undefined) await previous
    const [key, id] = [`inbox:${(i * STRIDE) % users}`, `${i + 1}-0`]
    const calls = i < users ? [client.call('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')] : []
    calls.push(
      client.call('XADD', key, id, 'b', payload(i, 300)),
      client.call('XREADGROUP', 'GROUP', 'g', 'phone', 'COUNT', 10, 'STREAMS', key, '>'),
      client.call('XACK', key, 'g', id),
    )
    check('XACK', (await Promise.all(calls)).at(-1), 1)
    inFlight.delete(i)
  }
  const start = (client: Client, i: number): Promise<void> => {
    const delivery = deliver(client, i)
    inFlight.set(i, delivery)
    return delivery
  }
  return withProbe(context, () => saturate(context, 3 * users, start))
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

const WORKLOADS = { queue, drain, inboxes, jobs, capped }
export type WorkloadName = keyof typeof WORKLOADS

export async function measureWorkload(name: WorkloadName, context: Context): Promise<Figures> {
  const { peer } = context
  const [figures, peakBytes] = await peer.withPeakMemory(() => WORKLOADS[name](context))
  const writtenBytes = peer.writtenBytes()
  await peer.end('SIGKILL')
  return { ...figures, peakBytes, writtenBytes, diskBytes: peer.diskBytes() }
}

/** One point for each rate, after a warm-up of the same length. */
export async function measureLatencyCurve(peer: Peer, seconds: number): Promise<Figures[]> {
  await queueAt(peer, QUEUE_RATE, seconds, 'due')
  const points: Figures[] = []
  for (const rate of CURVE_RATES) points.push(await queueAt(peer, rate, seconds, 'due'))
  return points
}
