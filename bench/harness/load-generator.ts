// What the workloads share: payloads, closed-loop writers, the latency probe and the CPU meter.

import { randomBytes } from 'node:crypto'
import { Client } from './client.js'
import { percentiles } from './figures.js'
import type { Figures } from './figures.js'
import type { Peer } from './peer.js'
import { ownCpuSeconds } from './processes.js'

export interface Context {
  readonly peer: Peer
  readonly scale: number
  /** A phase that takes longer ends early, with `done` below 1. */
  readonly phaseSeconds: number
  /** The server has run this work before, and must not be restarted. */
  readonly isRepeat?: boolean
}

export type Operation = (client: Client, i: number) => Promise<unknown>

const WRITERS = 4
const IN_FLIGHT = 50
const PROBE_INTERVAL_MS = 2
/** A prime: multiplying by it permutes every range whose size is not a multiple of it. */
export const STRIDE = 7919
/** Far larger than any compression window. */
const RANDOM_TEXT = randomBytes(24 * 2 ** 20).toString('base64')

export function payload(i: number, bytes: number): string {
  const start = (i * 1_000_003) % (RANDOM_TEXT.length - bytes)
  return RANDOM_TEXT.slice(start, start + bytes)
}

export function scaled(size: number, { scale }: Context): number {
  const count = Math.max(1, Math.round(size * scale))
  return count % STRIDE === 0 ? count + 1 : count
}

export function check(what: string, actual: unknown, expected: number): void {
  if (actual !== expected) throw new Error(`${what} is ${actual}, expected ${expected}`)
}

export function connectAll({ port }: Peer, length: number): Promise<Client[]> {
  return Promise.all(Array.from({ length }, () => Client.connect(port)))
}

/** @param work resolves with the number of operations that it completed */
export async function metered(peer: Peer, planned: number, work: () => Promise<number>): Promise<Figures> {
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
export async function saturate({ peer, phaseSeconds }: Context, count: number, operation: Operation): Promise<Figures> {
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
export async function withProbe({ peer }: Context, work: () => Promise<Figures>): Promise<Figures> {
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

/** Writers can overtake each other. This holds operation `i` back until `i - distance` is done, for each distance. */
export function ordered(distances: readonly number[], operation: Operation): Operation {
  const inFlight = new Map<number, Promise<void>>()
  const run = async (client: Client, i: number): Promise<void> => {
    for (const distance of distances) {
      const previous = inFlight.get(i - distance)
      if (previous !== undefined) await previous
    }
    await operation(client, i)
    inFlight.delete(i)
  }
  return (client, i) => {
    const running = run(client, i)
    inFlight.set(i, running)
    return running
  }
}
