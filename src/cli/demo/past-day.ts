// Gives the demo's job queues a day of history, with an outage. A server whose clock is behind runs those jobs.

import { Redis } from 'ioredis'
import { encodeValue } from 'millrace-client/internal'
import { systemClock } from 'millrace-shared/clock'
import type { Clock } from 'millrace-shared/clock'
import { QUEUE_GROUP } from 'millrace-shared/queue-defaults'
import { silentLog } from '../../base/log.js'
import { Config } from '../../config/config.js'
import { MillraceServer } from '../../server/server.js'
import { sampleJob } from './sample-jobs.js'
import type { SampleJob, SampleQueue } from './sample-jobs.js'

const HOUR_MS = 3_600_000
const FRAMES = '\n    at deliver (/app/mail.js:41:11)\n    at async sendInvoice (/app/invoices.js:18:3)'

type ReadReply = [stream: string, entries: [id: string, fields: string[]][]][] | null

function errorOf({ data: { order }, tenant }: SampleJob, hoursAgo: number): string | undefined {
  if (hoursAgo > 7 && hoursAgo < 9.5 && order % 6 > 0) return `connect ETIMEDOUT 192.0.2.${order % 9}:587`
  if (hoursAgo > 6 && hoursAgo <= 7 && order % 3 === 0) return `Too many messages, try again in ${order % 60} seconds`
  return order % 61 === 0 ? `The mailbox billing-${order % 50}@${tenant}.example does not exist` : undefined
}

async function runJobs(redis: Redis, queue: SampleQueue, jobs: readonly SampleJob[], hoursAgo: number): Promise<void> {
  const add = ({ id, name, tenant, data }: SampleJob): Promise<unknown> =>
    redis.call('XJOBADD', queue, 0, 'job', id, 'data', encodeValue(data, 'data'), 'name', name, 'tenant', tenant)
  const answer = ([entry, [, id]]: [string, string[]]): Promise<unknown> => {
    const error =
      queue === 'invoices' &&
      errorOf(
        jobs.find(job => job.id === id)!,
        hoursAgo,
      )
    if (!error) return redis.call('XJOBDONE', queue, QUEUE_GROUP, entry, '"sent"', '')
    const texts = ['REASON', error, 'STACK', `Error: ${error}${FRAMES}`]
    return redis.call('XNACK', queue, QUEUE_GROUP, 'FAIL', 'IDS', 1, entry, 'DELAY', 0, ...texts)
  }
  await Promise.all(jobs.map(add))
  for (;;) {
    const reply = (await redis.xreadgroup('GROUP', QUEUE_GROUP, 'worker-1', 'STREAMS', queue, '>')) as ReadReply
    if (reply === null) return
    await Promise.all(reply[0][1].map(answer))
  }
}

/** @param dir a data directory that no server uses yet */
export async function writePastDay(dir: string): Promise<void> {
  let hoursAgo = 23.75
  const clock: Clock = {
    nowMs: () => systemClock.nowMs() - hoursAgo * HOUR_MS,
    nowUs: () => systemClock.nowUs() - hoursAgo * HOUR_MS * 1000,
    monotonicUs: () => systemClock.monotonicUs() + (24 - hoursAgo) * HOUR_MS * 1000,
  }
  const config = new Config({ dir, bind: ['127.0.0.1'], port: 0 })
  const server = await MillraceServer.start({ config, log: silentLog(), clock })
  const redis = new Redis(server.tcpPort, '127.0.0.1', { maintNotifications: 'disabled' })
  const queues = ['invoices', 'webhooks'] as const
  try {
    for (const queue of queues) await redis.call('XCFGSET', queue, 'QUEUE', 'MAXDELIVER', 3)
    for (let order = 10_000; hoursAgo > 0; hoursAgo -= 0.25) {
      const length = Math.round(24 + 10 * Math.cos((hoursAgo + 3) / 3.8)) + (order % 7)
      for (const queue of queues) {
        const jobs = Array.from({ length: queue === 'invoices' ? length : length >> 2 }, (_, n) =>
          sampleJob(queue, order + n, clock.nowMs()),
        )
        await runJobs(redis, queue, jobs, hoursAgo)
      }
      order += length + 1
    }
  } finally {
    redis.disconnect()
    await server.close()
  }
}
