// The bullmq workload: jobs go through BullMQ's own Queue and Worker, in waves.

import { setTimeout as sleep } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import { check, metered, payload, scaled } from './load-generator.js'
import type { Context } from './load-generator.js'
import type { Figures } from './results.js'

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
