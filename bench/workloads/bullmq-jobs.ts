// Jobs through BullMQ's own Queue and Worker: the bullmq workload, and BullMQ's side of the retries workload.

import { setTimeout as sleep } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload, scaled } from '../harness/load-generator.js'
import type { Context } from '../harness/load-generator.js'
import type { Peer } from '../harness/peer.js'
import { ATTEMPTS_MAX, PREFETCH, WORKERS } from './retries.js'
import type { Handler, Job, JobQueue } from './retries.js'

const WAVE_JOBS = 10_000
const BULK_JOBS = 1000
const KEPT_JOBS = 1000
const POLL_MS = 20

export async function bullmqJobs(context: Context): Promise<Figures> {
  const { peer, phaseSeconds } = context
  const count = scaled(200_000, context)
  const connection = { host: peer.host, port: peer.port }
  const queue = new Queue('q', { connection })
  const options = { connection, concurrency: 100, removeOnComplete: { count: KEPT_JOBS } }
  const worker = new Worker('q', async () => 'sent', options)
  let [added, completed] = [0, 0]
  let failure: Error | undefined
  const onFailure = (error: Error): void => void (failure ??= error)
  queue.on('error', onFailure)
  worker.on('error', onFailure).on('completed', () => completed++)
  const runWave = async (end: number): Promise<void> => {
    while (added < end) {
      const length = Math.min(BULK_JOBS, end - added)
      await queue.addBulk(Array.from({ length }, () => ({ name: 'mail', data: { b: payload(added++, 300) } })))
    }
    const isWorking = (): boolean => completed < end && failure === undefined
    while (isWorking()) await sleep(POLL_MS)
    if (failure !== undefined) throw failure
  }
  const deadlineMs = performance.now() + phaseSeconds * 1000
  const figures = await metered(peer, count, async () => {
    for (let end = 0; end < count && performance.now() < deadlineMs;) {
      end = Math.min(end + WAVE_JOBS, count)
      await runWave(end)
    }
    return completed
  })
  check('the number of jobs kept', await queue.getCompletedCount(), Math.min(completed, KEPT_JOBS))
  await Promise.all([worker.close(), queue.close()])
  return figures
}

export function openBullQueue({ host, port }: Peer, handler: Handler): JobQueue {
  const connection = { host, port }
  const queue = new Queue<Job>('q', { connection, defaultJobOptions: { attempts: ATTEMPTS_MAX } })
  const run = async ({ data }: { data: Job }): Promise<void> => {
    if (!handler.attempt(data.number)) throw new Error('the first attempt fails')
  }
  const options = { connection, concurrency: PREFETCH, removeOnComplete: { count: 0 } }
  const workers = Array.from({ length: WORKERS }, () => new Worker<Job>('q', run, options))
  queue.on('error', handler.onError)
  for (const worker of workers) worker.on('error', handler.onError).on('completed', () => handler.onAcknowledged(1))
  return {
    add: jobs => queue.addBulk(jobs.map(data => ({ name: 'mail', data }))),
    close: () => Promise.all([queue, ...workers].map(each => each.close())),
  }
}
