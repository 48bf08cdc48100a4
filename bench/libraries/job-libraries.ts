// The same calls on JobQueue, and on BullMQ with Redis or PostgreSQL. All keep a record of each job.

import * as bullmq from 'bullmq'
import { JobQueue } from 'millrace-client'
import { payload } from '../harness/load-generator.js'
import type { Peer } from '../harness/peer.js'
import { POSTGRES_USER } from '../harness/postgres.js'

export const QUEUE = 'q'
export const DAY_MS = 86_400_000
const BULK_JOBS = 1000
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2
/** As JobQueue does by default. */
const RETRIES = { attempts: 5, backoff: { type: 'exponential', delay: 1000 } }

export interface Data {
  readonly number: number
  readonly body: string
}

interface NewJob {
  readonly data: Data
  readonly delayMs?: number
}

export interface Library {
  add(data: Data): Promise<unknown>
  addMany(jobs: readonly NewJob[]): Promise<unknown>
  /** @param run by default, the result of a job is its number */
  work(concurrency: number, onCompleted: () => void, run?: (data: Data) => number): Promise<unknown>
  call(data: Data): Promise<number>
  close(): Promise<unknown>
}

export const dataOf = (number: number, bytes = 300): Data => ({ number, body: payload(number, bytes) })

/** A job of 1 KB that is due in an hour and up to `days` more. Consecutive numbers are due far apart. */
export function reminderOf(number: number, days: number): NewJob {
  const share = (number * GOLDEN_RATIO) % 1
  return { data: dataOf(number, 1000), delayMs: Math.floor(DAY_MS / 24 + share * days * DAY_MS) }
}

/** Adds `count` jobs in bulk. Two calls are under way, so that the client and the server work at the same time. */
export async function addAll(library: Library, count: number, jobOf: (number: number) => NewJob): Promise<number> {
  let added = 0
  const producer = async (): Promise<void> => {
    while (added < count) {
      await library.addMany(Array.from({ length: Math.min(BULK_JOBS, count - added) }, () => jobOf(added++)))
    }
  }
  await Promise.all([producer(), producer()])
  return count
}

function openJobQueue({ host, port }: Peer): Library {
  const queue = new JobQueue<Data, number>(QUEUE, { redis: { host, port } })
  queue.on('failed', () => undefined)
  return {
    add: data => queue.add(data),
    addMany: jobs => queue.addMany(jobs),
    work(concurrency, onCompleted, run = data => data.number) {
      queue.on('completed', onCompleted)
      return queue.work(async job => run(job.data), { concurrency })
    },
    call: async data => queue.result((await queue.add(data)).id),
    close: () => queue.close(),
  }
}

function openBullMq({ name, host, port }: Peer, retries: boolean): Library {
  // BullMQ's types depend on the backend, but the calls below do not.
  const backend = (name === 'postgres' ? bullmq.createPostgresBackend : undefined) as undefined
  const connection = { host, port, ...(name === 'postgres' && { user: POSTGRES_USER, migrate: true }) }
  const defaultJobOptions = retries ? RETRIES : {}
  const queue = new bullmq.Queue<Data, number>(QUEUE, { connection, defaultJobOptions }, backend).setMaxListeners(0)
  let worker: bullmq.Worker<Data, number> | undefined
  let events: bullmq.QueueEvents | undefined
  return {
    add: data => queue.add('job', data),
    addMany: jobs => queue.addBulk(jobs.map(({ data, delayMs: delay }) => ({ name: 'job', data, opts: { delay } }))),
    work(concurrency, onCompleted, run = data => data.number) {
      worker = new bullmq.Worker<Data, number>(QUEUE, async job => run(job.data), { connection, concurrency }, backend)
      return worker.on('completed', onCompleted).waitUntilReady()
    },
    async call(data) {
      events ??= new bullmq.QueueEvents(QUEUE, { connection, lastEventId: '0' }, backend)
      return (await queue.add('job', data)).waitUntilFinished(events)
    },
    close: () => Promise.all([queue, worker, events].map(each => each?.close())),
  }
}

/** @param retries whether BullMQ retries a failed job too */
export async function withLibrary<T>(peer: Peer, work: (library: Library) => Promise<T>, retries = false): Promise<T> {
  const library = peer.name === 'millrace' ? openJobQueue(peer) : openBullMq(peer, retries)
  const result = await work(library)
  await library.close()
  return result
}
