// Dead jobs, failures, labels, a stale ID and the reply to a ONCE token, for the fixtures from version 14 on.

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
    `XADD ${key} 1 job a name mail tenant acme`,
    `XADD ${key} 2 job b name mail`,
    `XREADGROUP GROUP g c STREAMS ${key} >`,
    `XNACK ${key} g FATAL IDS 2 1 2 REASON boom STACK at-line-1`,
  )
  while ((await client.xlen(`${key}:dead`)) < 2) await sleep(1)
  await run(client, addOnce(key))
  await writeRenamedQueue(client, `${key}:old`, `${key}:new`)
}

/** Job a has expired and left its ID in the index. Job b has died under the queue's former name. */
async function writeRenamedQueue(client: Redis, from: string, to: string): Promise<void> {
  await run(
    client,
    `XCFGSET ${from} QUEUE KEEP 10000000000000`,
    ...['a', 'b'].map((job, i) => `XADD ${from} ${i + 1} job ${job}`),
    `XREADGROUP GROUP workers c STREAMS ${from} >`,
    `XACK ${from} workers 1`,
    `XCFGRESTORE ${from} FORGETJOBS 1 KEEPIDS`,
    `XNACK ${from} workers FATAL IDS 1 2 REASON before-rename`,
    `RENAME ${from} ${to}`,
  )
}

export function deadJobsOf(client: Redis): Promise<unknown[]> {
  const reads = [
    'XJOBCOUNTS #',
    'XJOBHISTORY #',
    'XJOBDETAILS # b',
    'XJOBSCAN # 0 STATE dead TENANT acme NAME mail DETAILS',
    'XJOBGET #:new a',
    'XJOBSCAN #:new 0 STATE dead',
  ]
  return Promise.all(['stored', 'journaled'].flatMap(key => reads.map(read => run(client, read.replace('#', key)))))
}
