// Job records and the start of an extended delivery, for the fixtures from version 13 on.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

/** Job a is done, b runs, c waits for a retry, and d is scheduled. */
export async function writeJobs(client: Redis, key: string): Promise<void> {
  await run(
    client,
    `XGROUP CREATE ${key} g 0 MKSTREAM`,
    `XCFGSET ${key} GROUP g ACKWAIT 2000000000`,
    `XJOBSET ${key} g job KEEP 10000000000000`,
    ...['a', 'b', 'c'].map((job, i) => `XADD ${key} ${i + 1} job ${job}`),
    `XREADGROUP GROUP g c STREAMS ${key} >`,
    `XJOBDONE ${key} g 1 result 100`,
    `XEXTEND ${key} g c IDS 1 2 PROGRESS 40`,
    `XNACK ${key} g FAIL IDS 1 3 REASON boom`,
    `XJOBADD ${key} 9000000000000 job d`,
    `XJOBADD ${key} 0 job a`,
  )
}

export async function jobsOf(client: Redis): Promise<unknown[]> {
  return [await run(client, 'XJOBGET stored a b c d'), await run(client, 'XJOBGET journaled a b c d')]
}
