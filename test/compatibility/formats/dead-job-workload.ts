// Dead jobs, failures, labels and the reply to a ONCE token, for the fixtures from version 14 on.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Redis } from 'ioredis'
import { run } from './workload.js'

export const addOnce = (key: string): string => `XJOBADD ${key} ONCE token JOBS REUSE MAXDELIVER 7 0 1 job b`

/** Jobs a and b are dead, and a new job has taken the ID of b. */
export async function writeDeadJobs(client: Redis, key: string): Promise<void> {
  await run(
    client,
    `XGROUP CREATE ${key} g 0 MKSTREAM`,
    `XCFGSET ${key} GROUP g ACKWAIT 2000000000 DEADLETTER ${key}:dead`,
    `XJOBSET ${key} g job KEEP 10000000000000`,
    ...['a', 'b'].map((job, i) => `XADD ${key} ${i + 1} job ${job} name mail tenant acme`),
    `XREADGROUP GROUP g c STREAMS ${key} >`,
    `XNACK ${key} g FATAL IDS 2 1 2 REASON boom STACK at-line-1`,
  )
  while ((await client.xlen(`${key}:dead`)) < 2) await sleep(1)
  await run(client, addOnce(key))
}

export function deadJobsOf(client: Redis): Promise<unknown[]> {
  const reads = [
    'XJOBCOUNTS #',
    'XJOBHISTORY #',
    'XJOBDETAILS # b',
    'XJOBSCAN # 0 STATE dead TENANT acme NAME mail DETAILS',
  ]
  return Promise.all(['stored', 'journaled'].flatMap(key => reads.map(read => run(client, read.replace('#', key)))))
}
