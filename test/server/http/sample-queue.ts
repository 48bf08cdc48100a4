// Ends jobs of a queue as a test wants them, without a worker.

import type { Cluster, Redis } from 'ioredis'

export interface EndedJob {
  readonly id: string
  readonly tenant?: string
  readonly name?: string
  readonly data?: string
  /** Without it the job succeeds, and its data is its result. */
  readonly error?: string
}

/** Creates the queue if needed. No other job may be waiting in it. */
export async function endJobs(redis: Redis | Cluster, key: string, jobs: readonly EndedJob[]): Promise<void> {
  const byId = new Map(jobs.map(job => [job.id, job]))
  const words = jobs.flatMap(({ id, tenant = 'acme', name = 'send', data = '1' }) => [
    'REUSE',
    0,
    4,
    ...Object.entries({ job: id, data, tenant, name }).flat(),
  ])
  await redis.call('XCFGSET', key, 'QUEUE', 'ACKWAIT', 600_000)
  await redis.call('XJOBADD', key, 'JOBS', ...words)
  for (let left = jobs.length; left > 0;) {
    const reply = await redis.xreadgroup('GROUP', 'workers', 'ann', 'BLOCK', 0, 'STREAMS', key, '>')
    const answers = (reply as [string, [string, string[]][]][])[0][1].map(([entry, [, id, , data]]) => {
      const { error } = byId.get(id)!
      if (error === undefined) return redis.call('XJOBDONE', key, 'workers', entry, data, '')
      const stack = `Error: ${error}\n    at send (mail.js:7:1)`
      return redis.call('XNACK', key, 'workers', 'FATAL', 'IDS', 1, entry, 'REASON', error, 'STACK', stack)
    })
    left -= (await Promise.all(answers)).length
  }
}

export function jobsLike(prefix: string, length: number, more: (n: number) => Partial<EndedJob>): EndedJob[] {
  return Array.from({ length }, (_, n) => ({ id: `${prefix}${n}`, ...more(n) }))
}

/** Reads the jobs that are due, and lets each attempt end with XNACK in this mode. */
export async function failAll(redis: Redis | Cluster, key: string, mode = 'FAIL'): Promise<void> {
  const reply = await redis.xreadgroup('GROUP', 'workers', 'ann', 'STREAMS', key, '>')
  const ids = (reply as [string, [string][]][] | null)?.[0][1].map(([id]) => id) ?? []
  if (ids.length > 0) await redis.call('XNACK', key, 'workers', mode, 'IDS', ids.length, ...ids)
}
