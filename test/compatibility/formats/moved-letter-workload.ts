// A letter in a former dead-letter stream and a missing one, for the fixtures from version 15 on.

import type { Redis } from 'ioredis'
import { run } from './workload.js'

/** The letter of job a is in the queue's former stream. That of job b is missing, and lies in `key:away`. */
export async function writeMovedLetters(client: Redis, key: string): Promise<void> {
  for (const [i, job] of ['a', 'b'].entries()) {
    await run(
      client,
      `XCFGSET ${key} QUEUE KEEP 10000000000000 DEADLETTER ${key}:${job}`,
      `XADD ${key} ${i + 1} job ${job}`,
      `XREADGROUP GROUP workers c STREAMS ${key} >`,
      `XNACK ${key} workers FATAL IDS 1 ${i + 1} STACK stack-of-${job}`,
    )
  }
  await run(client, `XCFGRESTORE ${key} FORGETJOBS 2`, `RENAME ${key}:b ${key}:away`, `XJOBCOUNTS ${key}`)
}
