// One job on three systems: a durable queue with retries, as a delivery policy, in BullMQ and as a quorum queue.

import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../harness/client.js'
import type { Figures } from '../harness/figures.js'
import { check, connectAll, metered, payload, scaled } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import type { Peer } from '../harness/peer.js'

export const ATTEMPTS_MAX = 5
export const WORKERS = 4
export const PREFETCH = 100
const WAVE_JOBS = 10_000
const BULK_JOBS = 1000
const FAILING_EVERY = 10
const POLL_MS = 10

export interface Job {
  readonly number: number
  readonly body: string
}

export interface Handler {
  /** False if this attempt fails. */
  attempt(job: number): boolean
  onAcknowledged(count: number): void
  onError(error: unknown): void
}

export interface JobQueue {
  /** Resolves when the jobs are durable. */
  add(jobs: readonly Job[]): Promise<unknown>
  close(): Promise<unknown>
}

async function openPolicyQueue(peer: Peer, handler: Handler): Promise<JobQueue> {
  const [producer, ...workers] = await connectAll(peer, 1 + WORKERS)
  await producer.call('XGROUP', 'CREATE', 'q', 'g', 0, 'MKSTREAM')
  await producer.call('XCFGSET', 'q', 'GROUP', 'g', 'ACKWAIT', 30_000, 'MAXDELIVER', ATTEMPTS_MAX, 'DEADLETTER', 'dead')
  await producer.call('XCFGSET', 'q', 'MAXLEN', 0)
  const state = { isOpen: true }
  const work = async (client: Client, worker: number): Promise<void> => {
    const read = ['GROUP', 'g', `w${worker}`, 'COUNT', PREFETCH, 'BLOCK', 100, 'STREAMS', 'q', '>']
    while (state.isOpen) {
      const reply = await client.call<[string, [string, string[]][]][] | null>('XREADGROUP', ...read)
      const [done, failed]: string[][] = [[], []]
      for (const [id, fields] of reply?.[0][1] ?? []) (handler.attempt(Number(fields[1])) ? done : failed).push(id)
      const [acknowledged] = await Promise.all([
        done.length === 0 ? 0 : client.call<number>('XACK', 'q', 'g', ...done),
        failed.length > 0 && client.call('XNACK', 'q', 'g', 'FAIL', 'IDS', failed.length, ...failed),
      ])
      handler.onAcknowledged(acknowledged)
    }
  }
  const working = Promise.all(workers.map(work)).catch(handler.onError)
  return {
    add: jobs => Promise.all(jobs.map(({ number, body }) => producer.call('XADD', 'q', '*', 'n', number, 'b', body))),
    close: () => ((state.isOpen = false), working),
  }
}

async function openQueue(peer: Peer, handler: Handler): Promise<JobQueue> {
  if (peer.name === 'rabbitmq') return (await import('./quorum-queue.js')).openQuorumQueue(peer, handler)
  await (await Client.connect(peer.port)).call('CONFIG', 'SET', 'appendfsync', 'always')
  if (peer.name === 'millrace') return openPolicyQueue(peer, handler)
  return (await import('./bullmq-jobs.js')).openBullQueue(peer, handler)
}

export async function retries(context: Context): Promise<Figures> {
  const { peer, phaseSeconds } = context
  const count = scaled(100_000, context)
  const failed = new Set<number>()
  const state = { added: 0, completed: 0, failure: undefined as unknown }
  const queue = await openQueue(peer, {
    attempt: job => job % FAILING_EVERY !== 0 || failed.has(job) || !failed.add(job),
    onAcknowledged: jobs => void (state.completed += jobs),
    onError: error => void (state.failure ??= error),
  })
  const nextJob = (): Job => ({ number: state.added, body: payload(state.added++, 300) })
  const deadlineMs = performance.now() + phaseSeconds * 1000
  const figures = await metered(peer, count, async () => {
    while (state.added < count && performance.now() < deadlineMs) {
      const end = Math.min(state.added + WAVE_JOBS, count)
      while (state.added < end) await queue.add(Array.from({ length: Math.min(BULK_JOBS, end - state.added) }, nextJob))
      while (state.completed < end && state.failure === undefined) await sleep(POLL_MS)
      if (state.failure !== undefined) throw state.failure
    }
    return state.completed
  })
  await queue.close()
  check('the number of completed jobs', state.completed, state.added)
  check('the number of retried jobs', failed.size, Math.ceil(state.added / FAILING_EVERY))
  return figures
}
