// One worker process empties a backlog with a handler that does nothing: the Worker of millrace-client under the
// README's policy, or BullMQ's Worker on the peer.

import { setTimeout as sleep } from 'node:timers/promises'
import * as bullmq from 'bullmq'
import { Redis } from 'ioredis'
import { addMany, ensureGroup, getStreamPolicy, setStreamPolicy, Worker } from 'millrace-client'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload } from '../harness/load-generator.js'
import type { Peer } from '../harness/peer.js'

const BULK_JOBS = 1000
const JOB_BYTES = 300
const POLL_MS = 20
const SECONDS_MAX = 10

interface Library {
  /** The backlog at full size, which lasts for some seconds. */
  readonly jobs: number
  add(bodies: readonly string[]): Promise<unknown>
  /** Resolves with a function that stops the worker and counts the jobs that are left. */
  start(concurrency: number, handler: () => Promise<void>): Promise<() => Promise<number>>
}

async function openDelivery({ host, port }: Peer): Promise<Library> {
  const redis = new Redis(port, host)
  const policy = { ackWaitMs: 30_000, maxDeliver: 5, backoff: { minMs: 1000, maxMs: 60_000 }, deadLetter: 'dead' }
  await ensureGroup(redis, 'q', 'g', policy)
  await setStreamPolicy(redis, 'q', { maxLen: 0 })
  return {
    jobs: 400_000,
    add: bodies =>
      addMany(
        redis,
        'q',
        bodies.map(b => ({ b })),
      ),
    async start(concurrency, handler) {
      const worker = await Worker.start({ redis, key: 'q', group: 'g', concurrency, handler })
      return async () => {
        await worker.stop()
        return (await getStreamPolicy(redis, 'q').finally(() => redis.disconnect())).backlog
      }
    },
  }
}

function openBullMq({ host, port }: Peer): Library {
  const connection = { host, port }
  const queue = new bullmq.Queue('q', { connection })
  return {
    jobs: 100_000,
    add: bodies => queue.addBulk(bodies.map(b => ({ name: 'mail', data: { b } }))),
    async start(concurrency, handler) {
      const worker = new bullmq.Worker('q', handler, { connection, concurrency, removeOnComplete: { count: 0 } })
      return async () => {
        await worker.close()
        return queue.count().finally(() => queue.close())
      }
    },
  }
}

export async function measureWorker(peer: Peer, concurrency: number, scale: number): Promise<Figures> {
  const library = peer.name === 'millrace' ? await openDelivery(peer) : openBullMq(peer)
  const count = Math.ceil(library.jobs * scale)
  for (let added = 0; added < count;) {
    await library.add(Array.from({ length: Math.min(BULK_JOBS, count - added) }, () => payload(added++, JOB_BYTES)))
  }
  const state = { done: 0 }
  let stop!: () => Promise<number>
  const figures = await metered(peer, count, async () => {
    const deadlineMs = performance.now() + SECONDS_MAX * 1000
    stop = await library.start(concurrency, async () => void state.done++)
    while (state.done < count && performance.now() < deadlineMs) await sleep(POLL_MS)
    return state.done
  })
  const left = await stop()
  check('the number of jobs that are left', left, count - state.done)
  return figures
}
