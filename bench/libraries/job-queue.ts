// JobQueue beside BullMQ on Redis, both with their defaults and so with a record of each job: one worker empties a
// backlog, and 64 callers each add a job and wait for its result. The callers and the worker share a process.

import { setTimeout as sleep } from 'node:timers/promises'
import * as bullmq from 'bullmq'
import { JobQueue } from 'millrace/delivery'
import { alternate, PAIR } from '../harness/alternate.js'
import type { Figures } from '../harness/figures.js'
import { check, metered, payload } from '../harness/load-generator.js'
import { benchmarkCommand, positive, sectionsOption, whole } from '../harness/options.js'
import { printHead, printRow } from '../harness/output.js'
import type { Peer } from '../harness/peer.js'

const BULK_JOBS = 1000
const JOB_BYTES = 300
const CONCURRENCY = 16
const CALLERS = 64
const POLL_MS = 10

interface Data {
  readonly number: number
  readonly body: string
}

interface Library {
  addMany(jobs: readonly Data[]): Promise<unknown>
  /** The result of a job is its number. */
  work(concurrency: number, onCompleted: () => void): Promise<unknown>
  call(job: Data): Promise<number>
  close(): Promise<unknown>
}

const dataOf = (number: number): Data => ({ number, body: payload(number, JOB_BYTES) })

function openJobQueue({ host, port }: Peer): Library {
  const queue = new JobQueue<Data, number>('q', { redis: { host, port } })
  return {
    addMany: jobs => queue.addMany(jobs.map(data => ({ data }))),
    work(concurrency, onCompleted) {
      queue.on('completed', onCompleted)
      return queue.work(async job => job.data.number, { concurrency })
    },
    call: async job => queue.result((await queue.add(job)).id),
    close: () => queue.close(),
  }
}

function openBullMq({ host, port }: Peer): Library {
  const connection = { host, port }
  const queue = new bullmq.Queue<Data, number>('q', { connection }).setMaxListeners(0)
  let worker: bullmq.Worker<Data, number> | undefined
  let events: bullmq.QueueEvents | undefined
  return {
    addMany: jobs => queue.addBulk(jobs.map(data => ({ name: 'job', data }))),
    work(concurrency, onCompleted) {
      worker = new bullmq.Worker<Data, number>('q', async job => job.data.number, { connection, concurrency })
      return worker.on('completed', onCompleted).waitUntilReady()
    },
    async call(job) {
      events ??= new bullmq.QueueEvents('q', { connection, lastEventId: '0' })
      return (await queue.add('job', job)).waitUntilFinished(events)
    },
    close: () => Promise.all([queue, worker, events].map(each => each?.close())),
  }
}

const WORKLOADS: Record<string, (peer: Peer, library: Library, count: number) => Promise<Figures>> = {
  async backlog(peer, library, count) {
    for (let added = 0; added < count;) {
      await library.addMany(Array.from({ length: Math.min(BULK_JOBS, count - added) }, () => dataOf(added++)))
    }
    const state = { completed: 0 }
    return metered(peer, count, async () => {
      await library.work(CONCURRENCY, () => state.completed++)
      while (state.completed < count) await sleep(POLL_MS)
      return count
    })
  },

  async results(peer, library, count) {
    await library.work(CALLERS, () => undefined)
    let next = 0
    const caller = async (): Promise<void> => {
      for (let number = next++; number < count; number = next++)
        check('a result', await library.call(dataOf(number)), number)
    }
    return metered(peer, count, () => Promise.all(Array.from({ length: CALLERS }, caller)).then(() => count))
  },
}

const { only, rounds, scale } = benchmarkCommand('jobs')
  .addOption(sectionsOption(Object.keys(WORKLOADS)))
  .option('--rounds <n>', 'rounds, of which the median counts', whole, 3)
  .option('--scale <factor>', 'times 100,000 jobs', positive, 1)
  .parse()
  .opts<{ only: string[]; rounds: number; scale: number }>()

printHead('workload', 'library', 'jobs/s', 'server µs', 'client µs', 'rate against BullMQ')
for (const name of only) {
  const median = await alternate(rounds, async peer => {
    const library = peer.name === 'millrace' ? openJobQueue(peer) : openBullMq(peer)
    const { perS, cpuUs, clientCpuShare } = await WORKLOADS[name](peer, library, Math.ceil(100_000 * scale))
    await library.close()
    return { perS, cpuUs, clientUs: (1e6 * clientCpuShare) / perS }
  })
  for (const side of PAIR) {
    const figures = (['perS', 'cpuUs', 'clientUs'] as const).map(figure => Math.round(median(side, figure)))
    printRow(
      name,
      side === 'redis' ? 'BullMQ' : 'JobQueue',
      ...figures,
      (median(side, 'perS') / median('redis', 'perS')).toFixed(1),
    )
  }
}
